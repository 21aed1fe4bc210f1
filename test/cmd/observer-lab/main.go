// Command observer-lab injects faults into patched Kafka clusters and records the evidence.
package main

import (
	"os"

	"observer-patch/internal/cli"
	"observer-patch/test/cmd/observer-lab/labcmd"
)

// 'make build-lab' sets these with -ldflags; see ci/labstamp.
var stamp, codeDigest string

func main() {
	labcmd.CodeDigest = codeDigest
	os.Exit(cli.Main(labcmd.Run, stamp))
}
