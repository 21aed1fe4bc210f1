// Package tier assigns each test to the one suite that runs it.
//
// A test that calls nothing in this package runs in 'make quick' and 'make test', so it must be fast and need neither
// Java nor a network. [Slow] and [Full] leave a test out of 'make quick'. [CI], [Shard] and [Benchmark] move it to
// another suite. These three must be the first statement of a top-level test, because ci/select-tests finds them by
// reading the source.
package tier

import (
	"errors"
	"os"
	"os/exec"
	"testing"
)

// The environment variables that ci/test sets.
const (
	// tierVariable is "test" in 'make test', "ci" in 'make test-ci', and "all" in a shard.
	tierVariable = "TIER"
	// runVariable has a different value in every run.
	runVariable = "TEST_RUN"
)

// Slow leaves out of 'make quick' a test that takes seconds, but uses only Go code and files of the repository. Go may
// cache its result.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs in 'make test'")
	}
}

// Full leaves out of 'make quick' a test that needs Java, Maven, a real cluster or another program. The make targets
// never use a cached result of its package, because Go's test cache does not notice changes to those.
func Full(t testing.TB) {
	t.Helper()
	Slow(t)
	_ = os.Getenv(runVariable) // a variable that a test has read is part of the key of its cached result
}

// CI moves the test to 'make test-ci', which runs as root on every push. It is for a short test that needs root or a
// program that 'make kafka' does not install, and for a few essential tests on real clusters.
func CI(t testing.TB) {
	t.Helper()
	Full(t)
}

// Shard moves the test to 'make test-NAME'. The name must be a string literal, and one of SHARDS in ci/shards.mk. A
// plain 'go test' skips the test unless TIER=all is set.
func Shard(t testing.TB, name string) {
	t.Helper()
	if !All() {
		t.Skipf("runs in 'make test-%s', or with TIER=all", name)
	}
	Full(t)
}

// Benchmark leaves a test that only measures to 'make bench' or 'make throughput'. It skips the test unless the flag
// that requests the measurement is set.
func Benchmark(t testing.TB, requested bool) {
	t.Helper()
	if !requested {
		t.Skip("measures only on request")
	}
}

// All reports whether TIER=all is set. A test that samples its inputs takes more of them then. 'make test-exhaustive'
// repeats every test that calls All or [Choose], so call them in the top-level test and not in a helper.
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

// Requires skips the test if missing, which says what the machine lacks, is not nil. With CI=true the test fails
// instead, because nobody reads the output of a green run.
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

// Root is [Requires] for a test that must run as root. It fails in 'make test' even for root, because that target has
// to work for every user.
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
