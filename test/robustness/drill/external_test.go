package drill_test

import (
	"cmp"
	"context"
	"flag"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/drill"
)

var tool = flag.String("tool", "", "absolute path of the binary for TestExternalBinary (default: this build)")

func TestMain(m *testing.M) { clitest.Main(m, nil) }

// TestExternalBinary runs drills with observerctl as a separate process, which connects to the simulated cluster over
// TCP. Unlike TestModel, it uses the real clock.
func TestExternalBinary(t *testing.T) {
	tier.Shard(t, "drills")
	binary := cmp.Or(*tool, "observerctl")
	eachSeed(t, *realCount, func(seed uint64) drill.Result {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		model := drill.NewModel(seed)
		_, err := model.Listen(ctx)
		require.NoError(t, err)
		return drill.Run(ctx, seed, model, func(ctx context.Context, args []string) drill.Output {
			return runProcess(t, exec.CommandContext(ctx, binary, withBootstrap(args, model.Bootstrap())...))
		})
	})
}

func runProcess(t *testing.T, cmd *exec.Cmd) drill.Output {
	var stdout, stderr strings.Builder
	cmd.Stdin = strings.NewReader(answers)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr

	err := cmd.Run()
	require.NotNil(t, cmd.ProcessState, err)
	return drill.Output{Code: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String()}
}
