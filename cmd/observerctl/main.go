// Command observerctl inspects, configures and recovers Kafka clusters that have observer replicas.
//
// The go:debug setting below makes Go accept certificates with a negative serial number. Java accepts them, so some
// Kafka trust stores contain them.
//
//go:debug x509negativeserial=1
package main

import (
	"os"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl"
)

// stamp is the version or commit, set with -ldflags.
var stamp string

func main() { os.Exit(cli.Main(observerctl.Run, stamp)) }
