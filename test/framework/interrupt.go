package framework

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// KillAfterElections runs observerctl, and sends it SIGKILL as soon as a broker knows a leader for every partition of
// the topics. The test fails if the command has exited by then.
func (f Fixture) KillAfterElections(broker int32, topics []string, args ...string) {
	f.Helper()
	command := StartDaemon(f, Observerctl(f), slices.Concat(args, f.Connection)...)
	exited := make(chan error, 1)
	go func() { exited <- command.wait() }()

	require.EventuallyWithT(f, func(t *assert.CollectT) {
		if len(exited) > 0 {
			return
		}
		for _, topic := range topics {
			for _, p := range f.Describe(t, broker, topic).Partitions {
				require.GreaterOrEqual(t, p.Leader, int32(0), topic)
			}
		}
	}, Patience, 10*time.Millisecond, "the elections")
	command.Kill()

	output, err := os.ReadFile(command.LogPath)
	require.NoError(f, err)
	f.Logf("$ observerctl %s (killed)\n%s", strings.Join(args, " "), output)
	var status *exec.ExitError
	require.ErrorAs(f, <-exited, &status, "the command has finished before it was killed")
	require.False(f, status.Exited(), "the command has failed before it was killed")
}
