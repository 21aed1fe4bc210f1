// These tests run drills on a simulated cluster. Each drill injects a random incident, follows the advice of
// observerctl, and checks that the cluster recovers without losing further records.

package drill_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/drill"
)

var (
	firstSeed  = flag.Uint64("seed", 0, "first seed")
	count      = flag.Uint64("drills", drill.FullRun, "number of consecutive seeds")
	transcript = flag.Bool("transcript", false, "also print the transcripts of successful drills")
)

func TestModel(t *testing.T) {
	tier.CI(t)
	eachSeed(t, *count, func(seed uint64) drill.Result { return onModel(t, seed) })
}

// A change to the generator can give a seed another incident. This test notices that without waiting for real brokers.
func TestShortRunFiresItsChecks(t *testing.T) {
	for seed := range uint64(drill.ShortRun) {
		t.Chdir(t.TempDir())
		summary := drill.Summary{}
		summary.Add(onModel(t, seed))
		assert.NoError(t, summary.Verify(drill.RequiredChecks(seed, 1)), "seed %d", seed)
	}
}

// eachSeed runs each selected drill in an empty directory, prints a summary, and verifies that the required checks ran.
func eachSeed(t *testing.T, count uint64, run func(seed uint64) drill.Result) {
	t.Chdir(t.TempDir())
	summary := drill.Summary{}
	reported := map[uint64]drill.Result{}
	failed := 0
	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		result := run(seed)
		summary.Add(result)
		if result.Err != nil {
			failed++
			fmt.Printf("seed %d: %v (%s)\n", seed, result.Err, result.Scenario())
		}
		if *transcript || result.Err != nil && failed == 1 {
			reported[seed] = result // report it later, because synctest.Test stops a test that has failed
		}
		exports, err := os.ReadDir(".")
		require.NoError(t, err)
		for _, export := range exports {
			require.NoError(t, os.RemoveAll(export.Name()))
		}
	}
	for seed, result := range reported {
		report(t, seed, result)
	}
	fmt.Printf("%s%d drills from seed %d, %d failed\n", summary, count, *firstSeed, failed)
	assert.NoError(t, summary.Verify(drill.RequiredChecks(*firstSeed, count)))
}

func report(t *testing.T, seed uint64, result drill.Result) {
	if result.Err != nil || *transcript {
		t.Logf("seed %d (%s)\n%s", seed, result.Scenario(), result.Transcript)
	}
	if result.Err != nil {
		t.Errorf("seed %d: %v", seed, result.Err)
	}
}

const answers = "yes\nyes\nyes\n"

// inProcess runs the commands of this checkout, through a transport or against bootstrap servers.
func inProcess(transport kafka.Transport, bootstrap string) drill.Runner {
	return func(ctx context.Context, args []string) drill.Output {
		var stdout, stderr strings.Builder
		// Supply one byte at a time. Each prompt buffers its input, and would otherwise consume the answers to later prompts.
		stdin := iotest.OneByteReader(strings.NewReader(answers))
		env := &cli.Env{In: stdin, Out: &stdout, Err: &stderr}
		code := execute(ctx, env, cmdutil.Options{Transport: transport}, withBootstrap(args, bootstrap))
		echoed := strings.ReplaceAll(stderr.String(), "Type yes: ", "Type yes: yes\n")
		return drill.Output{Code: code, Stdout: stdout.String(), Stderr: echoed}
	}
}

// frequentCommands get a command tree of their own, because building the whole tree took an eighth of a drill's time.
var frequentCommands = map[string]func(*cmdutil.Env) *cobra.Command{
	"status":   observerctl.NewStatus,
	"failover": recoverycmd.NewFailover,
	"salvage":  recoverycmd.NewSalvage,
}

func execute(ctx context.Context, env *cli.Env, options cmdutil.Options, args []string) int {
	newCommand, isFrequent := frequentCommands[args[0]]
	if !isFrequent {
		return observerctl.RunWith(ctx, options, env, args)
	}
	onlyThisCommand := func(process *cli.Env) *cobra.Command {
		command := newCommand(&cmdutil.Env{Env: process, Options: options, Full: recoverycmd.Profile()})
		group := cli.Group{Commands: []*cobra.Command{command}}
		return cli.NewRoot(process, cli.Program{Name: cli.Observerctl, Groups: []cli.Group{group}})
	}
	return cli.Execute(ctx, env, onlyThisCommand, args)
}

func withBootstrap(args []string, bootstrap string) []string {
	readsOnlyFiles := len(args) > 1 && args[1] == "show"
	if bootstrap == "" || readsOnlyFiles || slices.Contains(args, "--bootstrap-server") {
		return args
	}
	return append(slices.Clone(args), "--bootstrap-server", bootstrap)
}

// formerFailures lists seeds that have revealed a bug in observerctl or in the drill's checks. Each name describes the
// former bug, and every seed must now pass. A seed reproduces its bug only until the drill's random choices change, so
// prefer a dedicated test if the bug takes few steps to reproduce.
var formerFailures = []struct {
	name  string
	seeds []uint64
}{
	{name: "an election that was never made explains a loss, so no group is rewound", seeds: []uint64{920656}},
	{name: "an election advised a salvage that refuses to empty the only copy of a partition", seeds: []uint64{7100349}},
	{name: "a failover repaired no groups whose coordinators stay outside its site", seeds: []uint64{7104726}},
	{name: "an old leader returned empty, and emptied the observer that won another partition", seeds: []uint64{8200029}},
	{name: "a check expected an unregistered broker to be an observer again", seeds: []uint64{8301426}},
	{name: "a check expected a copy to recognize the records of a reverted copy", seeds: []uint64{8300331}},
	{name: "a check required a reader to go back for a published record", seeds: []uint64{8800707}},
	{name: "the operator chose observers among too few brokers", seeds: []uint64{8901476}},
	{name: "the note of a reversed failover shortened an epoch of the leader", seeds: []uint64{9100229, 9100342}},
	{name: "the resume offset ignores where a winner without a saved file has diverged", seeds: []uint64{600020}},
	{name: "a second failover brings back commits that the first had rewound", seeds: []uint64{703035}},
	{name: "a resumed failover needs the truncation that its first run has blocked", seeds: []uint64{1002110}},
	{name: "a failover takes its own winner for a broker that has returned early", seeds: []uint64{1002385}},
	{name: "a second copy repeats the records that two exported replicas share", seeds: []uint64{1004735}},
	{name: "a second failover needs --revert-failover once it was interrupted", seeds: []uint64{1101748}},
	{name: "a failover takes the observers of topics without a replica in its racks", seeds: []uint64{1101842}},
	{name: "a failover promotes observers beside a leader that has lost records", seeds: []uint64{1004240, 1101575}},
	{name: "a group that consumes during a salvage is taken for idle", seeds: []uint64{1201003}},
	{name: "a drain makes the rack of a promoted observer a home rack", seeds: []uint64{1302854}},
	{name: "a failback counts on drained brokers", seeds: []uint64{1304454}},
	{name: "an interrupted salvage forgets which records were copied", seeds: []uint64{1404616}},
	{name: "an election brings back the commits for a deleted topic", seeds: []uint64{1103381, 1603301}},
	{name: "electing diverged replicas reverts the failover of other partitions", seeds: []uint64{1601743}},
	{name: "the former leaders of one partition prevent the rescue of the others", seeds: []uint64{2202640}},
	{name: "a diverged observer blocks the second step of a drain", seeds: []uint64{2103341}},
	{name: "brokers return empty while a full replica is being elected", seeds: []uint64{2004720, 2201773}},
	{name: "a second election takes an earlier export in its directory for a new loss", seeds: []uint64{1902814}},
	{name: "two diverged full replicas block each other", seeds: []uint64{1801445}},
	{name: "a drain waits for a broker that has returned with lost records", seeds: []uint64{1800145}},
	{name: "a diverged observer blocks the removal of a diverged full replica", seeds: []uint64{1700132}},
	{name: "an election without work advises a salvage that is refused", seeds: []uint64{1700381}},
	{name: "a broker returns empty during a failover, and hands over to the new site", seeds: []uint64{1501415}},
	{name: "the report omits replicas that are diverged now", seeds: []uint64{28}},
	{name: "the beginning of a transaction that spans the loss is not exported", seeds: []uint64{92, 333}},
	{name: "the failback is advised while a controller is offline", seeds: []uint64{1029}},
	{name: "the old site returns empty during a failover, and salvage is advised", seeds: []uint64{3099}},
	{name: "a diverged winner's committed transaction is not exported", seeds: []uint64{6015271, 6096826}},
	{name: "a group without commits skips to the end of an emptied log", seeds: []uint64{6048018, 6078493, 6085008}},
	{name: "a failover of one topic leaves another's transaction to be published", seeds: []uint64{6070192}},
	{name: "Kafka elects a shorter log during a killed failover", seeds: []uint64{6087243}},
	{name: "a second incident aborts a transaction of the first", seeds: []uint64{6046547}},
	{name: "a second incident commits a transaction of the first", seeds: []uint64{6039276, 6067304, 6085222, 6085870}},
	{name: "the failback is advised while the other site is offline", seeds: []uint64{6000870, 6004863, 6054264, 6080235}},
	{name: "a check wants readers to get an aborted record", seeds: []uint64{6086944}},
	{name: "a check blames a switchover that has changed nothing", seeds: []uint64{6027984, 6037623, 6047025}},
	{name: "the operator promotes a broker of which no trace is left", seeds: []uint64{6026221, 6069993}},
	{name: "a check expects writes despite a stopped fetcher", seeds: []uint64{6042088, 6099577}},
	{name: "a check expects writes despite a failed log directory", seeds: []uint64{6073926, 6075445, 6096722}},
	{name: "salvage is advised until an idle transaction times out", seeds: []uint64{7000021}},
	{name: "a check expects a promotion to help an unprotected topic", seeds: []uint64{9100250}},
	{name: "a sole copy that cannot be elected prevents the rescue of the others", seeds: []uint64{921018}},
	{name: "a check takes a command that is killed repeatedly for a loop", seeds: []uint64{921503}},
	{name: "a check expects writes despite an undetectable stall in the ISR", seeds: []uint64{920723}},
}

func TestFormerFailures(t *testing.T) {
	for _, test := range formerFailures {
		for _, seed := range test.seeds {
			t.Run(fmt.Sprint(test.name, "/", seed), func(t *testing.T) {
				t.Chdir(t.TempDir())
				report(t, seed, onModel(t, seed))
			})
		}
	}
}

func onModel(t *testing.T, seed uint64) (result drill.Result) {
	synctest.Test(t, func(t *testing.T) {
		model := drill.NewModel(seed)
		model.Delay = 10 * time.Second
		result = drill.Run(t.Context(), seed, model, inProcess(model, ""))
	})
	return result
}
