// Command observer-patch builds, verifies and operates upstream Kafka with observer replicas.
package main

import (
	"os"

	"observer-patch/internal/cli"
)

// stamp is the version or commit, set with -ldflags.
var stamp string

func main() { os.Exit(cli.Main(cli.Run, stamp)) }
