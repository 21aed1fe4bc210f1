// Command observer-patch builds, verifies, packages and installs Kafka with observer replicas.
package main

import (
	"os"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder"
)

// stamp is the version or commit, set with -ldflags.
var stamp string

func main() { os.Exit(cli.Main(builder.Run, stamp)) }
