// Package tier assigns each test to the one suite that runs it.
//
// A test that calls nothing in this package runs in 'make quick' and 'make test', so it must be fast and need neither
// Java nor a network. [Slow] and [Full] leave a test out of 'make quick'. [CI], [Shard] and [Benchmark] move it to
// another suite. These three must be the first statement of a top-level test, because ci/select-tests finds them by
// reading the source. That script also moves the tests of the scripts, the lab and the framework to 'make test-ci'.
//
// A plain 'go test' installs nothing, so it skips [Full] and [CI] tests unless they are selected with -run.
package tier

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// The environment variables that ci/test sets.
const (
	// tierVariable is "test" in 'make test', "ci" in 'make test-ci', and "all" in a shard.
	tierVariable = "TIER"
	// runVariable has a different value in every run.
	runVariable = "TEST_RUN"
)

// Slow skips the test in 'make quick'. Use it for a test that takes seconds, but needs only Go code and files of the
// repository. Go may cache its result.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs in 'make test'")
	}
}

// Full skips the test in 'make quick'. Use it for a test that needs Java, Maven, a real cluster or another program. It
// also stops the make targets from using cached results for the package, because Go's test cache does not notice when
// those programs change.
func Full(t testing.TB) {
	t.Helper()
	Slow(t)
	requireSuite(t, "test")
	_ = os.Getenv(runVariable) // Go's test cache is keyed on the environment variables that a test reads
}

// CI moves the test to 'make test-ci', which runs as root on every push. It is for a short test that needs root or a
// program that 'make kafka' does not install, for a few essential tests on real clusters, and for slower variants of
// the tests in 'make test'.
func CI(t testing.TB) {
	t.Helper()
	requireSuite(t, "test-ci")
	Full(t)
}

// Shard moves the test to 'make test-NAME'. The name must be a string literal, and one of SHARDS in ci/shards.mk. A
// plain 'go test' skips the test unless TIER=all is set.
func Shard(t testing.TB, name string) {
	t.Helper()
	if !All() {
		reportSkipped("test-" + name)
		t.Skipf("runs in 'make test-%s', or with TIER=all", name)
	}
	Full(t)
}

// isPlainRun reports whether neither a make target nor the user has chosen the tests.
func isPlainRun() bool {
	selection := flag.Lookup("test.run").Value.String() + flag.Lookup("test.bench").Value.String()
	return os.Getenv(tierVariable) == "" && selection == "" && !testing.Short()
}

// requireSuite skips a test of the given make target in a plain run.
func requireSuite(t testing.TB, target string) {
	t.Helper()
	if isPlainRun() {
		reportSkipped(target)
		t.Skipf("needs more than Go; runs in 'make %s', or with -run", target)
	}
}

var reportedTargets sync.Map

// reportSkipped says once per package that a plain run skips the tests of a make target. It writes to the terminal,
// because 'go test ./...' discards the output of a package that passes. Without a terminal, only -v shows the skips.
func reportSkipped(target string) {
	if _, isReported := reportedTargets.LoadOrStore(target, true); isReported || !isPlainRun() {
		return
	}
	if terminal, err := os.OpenFile("/dev/tty", os.O_WRONLY, 0); err == nil {
		defer terminal.Close()
		fmt.Fprintf(terminal, "skip\t%s: the tests of 'make %s'\n", filepath.Base(os.Args[0]), target)
	}
}

// Benchmark marks a test that only measures, and runs in 'make bench' or 'make throughput'. It skips the test unless
// requested is true.
func Benchmark(t testing.TB, requested bool) {
	t.Helper()
	if !requested {
		t.Skip("measures only on request")
	}
}

// All reports whether TIER=all is set, in which case a test that samples its inputs should try more of them. Call All
// and [Choose] in the top-level test rather than in a helper, because 'make test-exhaustive' selects its tests by
// searching for these calls.
func All() bool {
	return os.Getenv(tierVariable) == "all" && !testing.Short()
}

// Choose returns quick in 'make quick', all if [All] is true, and full otherwise. The values are typically numbers of
// random inputs.
func Choose[T any](quick, full, all T) T {
	switch {
	case testing.Short():
		return quick
	case All():
		return all
	default:
		return full
	}
}

// Requires skips the test if missing is not nil. The error describes the prerequisite that the machine lacks. With
// CI=true the test fails instead, because a skip would go unnoticed.
func Requires(t testing.TB, missing error) {
	t.Helper()
	if missing == nil {
		return
	}

	if os.Getenv("CI") == "true" {
		t.Fatalf("CI must run this test: %v", missing)
	}
	t.Skipf("NOT TESTED on this machine: %v", missing)
}

// Program returns the path of a program that 'make kafka' does not install. name is a path, or is looked up in PATH.
// A missing program is handled as in [Requires].
func Program(t testing.TB, name string) string {
	t.Helper()
	Full(t)
	path, err := exec.LookPath(name)
	Requires(t, err)
	return path
}

// Root skips the test as [Requires] does unless it runs as root. In 'make test' it fails the test even for root,
// because that target must work for every user.
func Root(t testing.TB) {
	t.Helper()
	Full(t)
	if os.Getenv(tierVariable) == "test" {
		t.Fatal("this test needs root, but 'make test' must not; begin the test with tier.CI(t)")
	}
	if os.Geteuid() != 0 {
		Requires(t, errors.New("needs root"))
	}
}
