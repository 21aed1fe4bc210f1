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
	"observer-patch/internal/cli/clustercmd"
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
	tier.Full(t)
	eachSeed(t, *count, func(seed uint64) drill.Result { return onModel(t, seed) })
}

// eachSeed runs the selected drills in an empty directory each, prints the summary, and requires that the
// checks have fired.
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
			reported[seed] = result // later, because synctest.Test stops a test that has failed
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
		// Each prompt buffers its input, and must not take the answers to later ones.
		stdin := iotest.OneByteReader(strings.NewReader(answers))
		env := &cli.Env{Transport: transport, In: stdin, Out: &stdout, Err: &stderr}
		code := cli.Execute(ctx, env, commandsFor(args[0]), withBootstrap(args, bootstrap))
		echoed := strings.ReplaceAll(stderr.String(), "Type yes: ", "Type yes: yes\n")
		return drill.Output{Code: code, Stdout: stdout.String(), Stderr: echoed}
	}
}

// frequentCommands get a command tree of their own, because building the whole tree took an eighth of a drill's time.
var frequentCommands = map[string]func(*cli.Env) *cobra.Command{
	"status":   clustercmd.NewStatus,
	"failover": clustercmd.NewFailover,
	"salvage":  clustercmd.NewSalvage,
}

func commandsFor(name string) func(*cli.Env) *cobra.Command {
	newCommand, isFrequent := frequentCommands[name]
	if !isFrequent {
		return cli.Commands
	}
	return func(env *cli.Env) *cobra.Command { return cli.NewProgram(env, "observer-patch", "", newCommand(env)) }
}

func withBootstrap(args []string, bootstrap string) []string {
	if bootstrap == "" || slices.Contains(args, "--bootstrap-server") {
		return args
	}
	return append(slices.Clone(args), "--bootstrap-server", bootstrap)
}

// formerFailures are seeds that have found a defect. They guard it only until the generator changes, so a new
// defect gets a directed test instead.
var formerFailures = map[uint64]string{
	1029: "the failback is advised while a controller is offline",
	2045: "a topic without a trace of its loss has lost exactly 0",
	3099: "the old site returns empty during a failover, and salvage is advised",
	3185: "a topic whose export has failed needs no decision",
}

func TestFormerFailures(t *testing.T) {
	for seed, defect := range formerFailures {
		t.Run(defect, func(t *testing.T) {
			t.Chdir(t.TempDir())
			report(t, seed, onModel(t, seed))
		})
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
