// Command observer-lab injects faults into patched Kafka clusters and records the evidence.
package main

import (
	"os"
	"strings"

	"observer-patch/internal/cli"
	"observer-patch/test/cmd/observer-lab/labcmd"
	"observer-patch/test/evidence/worktree"
)

// stamp is the commit from which 'make build-lab' has built this binary.
var stamp string

func main() { os.Exit(cli.Main(labcmd.Run, commit())) }

// commit returns the commit of the working directory, which runs record. It is empty if this binary is from another
// one.
func commit() string {
	present, err := worktree.ReadCommit(".")
	if err != nil || stamp == "" || !strings.HasPrefix(string(present), stamp) {
		return ""
	}
	return string(present)
}
