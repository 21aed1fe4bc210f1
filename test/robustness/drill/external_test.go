//go:build cluster

package drill_test

import (
	"context"
	"flag"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/fakekafka"
	"observer-patch/test/robustness/drill"
)

var tool = flag.String("tool", "", "absolute path of the observer-patch binary for TestExternalBinary")

// earlierAdvice rewrites the advice that earlier versions gave in prose as steps.
var earlierAdvice = []struct {
	prose *regexp.Regexp
	steps string
}{
	{regexp.MustCompile(`(To keep the observer's records), (stop .*), and run`), "$1:\n  $2"},
	{regexp.MustCompile(`(To keep the leader's records), run`), "$1:"},
	{regexp.MustCompile(`Next: start the other brokers.*`), "\nNext:\n  start brokers 1, 2, 3, 4 and 5"},
	{regexp.MustCompile(`finish it, or run '(.*)'\.`), "finish it, or run:\n    $1"},
	{regexp.MustCompile(`the dead controllers`), "the offline controllers"},
	{regexp.MustCompile(`loses nothing`), "no data loss"},
}

// TestExternalBinary runs another build of the tool against the model, over TCP and in real time.
func TestExternalBinary(t *testing.T) {
	if *tool == "" {
		t.Skip("needs -tool")
	}
	eachSeed(t, func(seed uint64) drill.Result {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		c := fakekafka.New(drill.Layout(seed))
		bootstrap, err := c.Listen(ctx)
		require.NoError(t, err)
		return drill.Run(ctx, seed, drill.Model{Cluster: c}, func(ctx context.Context, args []string) (string, int) {
			cmd := exec.CommandContext(ctx, *tool, withBootstrap(args, bootstrap)...)
			cmd.Stdin = strings.NewReader(answers)
			output, err := cmd.CombinedOutput()
			require.NotNil(t, cmd.ProcessState, err)
			for _, advice := range earlierAdvice {
				output = advice.prose.ReplaceAll(output, []byte(advice.steps))
			}
			return string(output), cmd.ProcessState.ExitCode()
		})
	})
}
