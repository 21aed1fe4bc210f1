// Command observer-lab injects faults into patched Kafka clusters and records the evidence.
package main

import (
	"os"

	"observer-patch/internal/cli"
	"observer-patch/test/cmd/observer-lab/labcmd"
)

// stamp is the version or commit, set with -ldflags.
var stamp string

func main() { os.Exit(cli.Main(labcmd.Run, stamp)) }
