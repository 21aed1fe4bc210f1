// Command suites runs the suites of 'make test', 'make test-rest' or 'make test-all', and ends with a summary of what
// ran and what was skipped. Run it in the repository's root. The exit code is 1 if a suite has failed.
//
//	suites test|test-rest|test-all
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"observer-patch/test/framework/tier"

	"github.com/samber/lo"
)

// A stage is a set of lanes that run at the same time. A lane runs its suites one after the other.
type (
	stage []lane
	lane  []suite
)

// concurrent has the packages that the race detector runs.
var concurrent = []string{
	"./internal/cluster/kafka",
	"./internal/cluster/operate",
	"./internal/cluster/watch",
	"./internal/jvm/toolchain",
	"./internal/localkafka",
	"./internal/pipeline/compile",
	"./internal/safefs/outdir",
	"./internal/sentinel",
	"./internal/upstream/cache",
	"./internal/upstream/maven",
	"./internal/upstream/source",
	"./test/framework/history",
	"./test/framework/traffic",
}

// tiers has the value of TIER for each target.
var tiers = map[string]string{"test": tier.Light, "test-rest": "", "test-all": "all"}

// plan returns the stages of a target. Without the race detector, test-all has each package once, and so have test and
// test-rest together. test-rest also has the tests that the last run of test has deferred.
func plan(target string, packages []string, deferred deferral) []stage {
	remaining := packages
	take := func(suffixes ...string) []string {
		var taken []string
		for _, suffix := range suffixes {
			taken = append(taken, lo.Filter(remaining, func(p string, _ int) bool {
				directory, isTree := strings.CutSuffix(suffix, "...")
				return strings.HasSuffix(p, suffix) || isTree && strings.Contains(p, directory)
			})...)
			remaining = lo.Without(remaining, taken...)
		}
		return taken
	}

	var quiet, slowest []string
	if target == "test-all" {
		// The scenarios have deadlines, so they get the machine to themselves.
		quiet = take("/test/robustness")
		// The mutants run one at a time, and would leave a core idle if they came last.
		slowest = take("/test/patch")
	}

	// The longest come first, so that a lane does not end with one cluster and an idle core.
	basic := take("/test/e2e/tutorial", "/test/e2e/deploy", "/test/robustness/drill")
	further := take("/test/e2e/operate", "/test/e2e/broker", "/test/e2e/applications", "/test/e2e/...", "/test/bench")

	// Clusters mostly wait for timeouts, and the other lane uses that time. More than two at once would starve each
	// other on two cores, until sessions expire.
	others := goTest("packages", slices.Concat(slowest, remaining), "-p=2").yielding()
	lint := command("lint", "make", "--no-print-directory", "lint")
	race := goTest("race detector", concurrent, "-p=2", "-race", "-short").with("CGO_ENABLED=1").yielding()

	switch target {
	case "test":
		return []stage{{lane{goTest("end to end", basic, "-p=1")}, lane{others}}}
	case "test-rest":
		return []stage{{
			lane{goTest("clusters", further, "-p=2"), deferred.suite("deferred clusters", basic)},
			lane{lint, deferred.suite("deferred packages", remaining).yielding(), race},
		}}
	}

	fuzzing := command("fuzzing", "ci/fuzz", "5s").yielding()
	return []stage{
		{lane{goTest("clusters", slices.Concat(further, basic), "-p=2")}, lane{lint, others, race, fuzzing}},
		{lane{goTest("scenarios", quiet)}},
	}
}

func main() {
	if len(os.Args) != 2 || !lo.HasKey(tiers, os.Args[1]) {
		fmt.Fprintln(os.Stderr, "usage: suites test|test-rest|test-all")
		os.Exit(2)
	}

	passed, err := run(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
	}
	if !passed {
		os.Exit(1)
	}
}

func run(target string) (passed bool, err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	packages, err := testedPackages(ctx)
	if err != nil {
		return false, err
	}
	// The tier is the one that was asked for, whatever the caller's environment says.
	if err := os.Setenv("TIER", tiers[target]); err != nil {
		return false, err
	}
	if err := os.MkdirAll(eventsDir, 0o755); err != nil {
		return false, err
	}

	var deferred deferral
	if target == "test-rest" {
		if deferred, err = readDeferral(); err != nil {
			return false, err
		}
	}

	began := time.Now()
	var results []result
	for _, s := range plan(target, packages, deferred) {
		results = append(results, s.run(ctx)...)
	}

	if target == "test" {
		fmt.Println("\n'make test-rest' adds lint, the race detector, containers, ZooKeeper and more clusters, as root.")
		if err := deferralOf(results).write(); err != nil {
			return false, err
		}
	}
	return summarize(os.Stdout, results, time.Since(began)), nil
}

// run returns the results in the order of the lanes. A failure stops nothing, so that one run shows all of them.
func (s stage) run(ctx context.Context) []result {
	results := make([][]result, len(s))
	var lanes sync.WaitGroup
	for i, l := range s {
		lanes.Go(func() {
			for _, suite := range l {
				results[i] = append(results[i], suite.run(ctx, os.Stdout))
			}
		})
	}
	lanes.Wait()
	return slices.Concat(results...)
}
