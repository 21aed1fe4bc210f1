// This file contains the helpers that start the Streams and Connect processes and generate their input.

package compatibility

import (
	"context"
	"flag"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework"
)

var protect = flag.Bool("protect-all", true, "false leaves the internal topics unprotected, so that the test fails")

// path returns the path of a file in the cluster's directory.
func path(f framework.Fixture, name string) string { return filepath.Join(f.Cluster.Dir, name) }

func protection(t require.TestingT, f framework.Fixture) (report struct {
	Partitions int
	Protection status.Protection
}) {
	f.CommandJSON(t, &report, "status")
	require.Positive(t, report.Partitions)
	return report
}

// startJVM runs a main class or source file whose argument is a properties file. It logs to NAME.log.
func startJVM(f framework.Fixture, name, main string, properties ...string) (kill func()) {
	config := f.File(name+".properties", "bootstrap.servers="+f.Bootstrap()+"\n"+strings.Join(properties, "\n"))
	// RocksDB unpacks its library to the temporary directory, and a killed JVM leaves it there.
	kill, err := f.Cluster.StartClient(path(f, name+".log"), framework.ApplicationJars(f),
		"-Djava.io.tmpdir="+f.Cluster.Dir, main, config)
	require.NoError(f, err)
	f.Cleanup(kill)
	return kill
}

// load emits the numbers 1, 2, 3 and so on, 100 per second.
type load struct {
	// last is the highest number that has been, or is being, emitted.
	last atomic.Int64
	stop func()
}

func startLoad(f framework.Fixture, emit func(n int64)) *load {
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	l := &load{}
	l.stop = func() {
		cancel()
		running.Wait()
	}
	running.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
			emit(l.last.Add(1))
		}
	})
	f.Cleanup(l.stop)
	return l
}
