// Command observer-lab injects faults into patched Kafka clusters and records the evidence.
package main

import (
	"os"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/experimentcmd"
)

// stamp is the version or commit, set with -ldflags.
var stamp string

func main() { os.Exit(cli.Main(cli.RunLabWith(experimentcmd.New), stamp)) }
