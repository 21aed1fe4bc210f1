package ledger

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
)

// failOver runs 'observerctl failover', and calls elected as soon as the data topics have their new leaders.
func (l *ledger) failOver(elected func()) {
	args := append([]string{"failover", "--to", "west", "--yes"}, l.Connection...)
	if l.usesZooKeeper() {
		args = append(args, "--fenced")
	}
	var output strings.Builder
	cmd := exec.CommandContext(l.Context(), l.observerctl, args...)
	cmd.Stdout = &output
	cmd.Stderr = &output
	began := time.Now()
	require.NoError(l, cmd.Start())
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()

	haveLeaders := func(t require.TestingT, topics []string) bool {
		return lo.EveryBy(topics, func(topic string) bool { return slices.Contains(west, l.leader(t, topic, 0)) })
	}
	awaitLeaders := func(topics []string) {
		require.EventuallyWithT(l, func(t *assert.CollectT) {
			require.True(t, len(exited) > 0 || haveLeaders(t, topics))
		}, framework.Patience, 20*time.Millisecond, "the elections")
	}
	awaitLeaders(dataTopics)
	elected()
	if *stall > 0 {
		awaitLeaders(internalTopics)
		l.suspend(cmd.Process)
	}

	err := <-exited
	l.Logf("$ observerctl %s (%.1f s)\n%s", strings.Join(args, " "), time.Since(began).Seconds(), &output)
	assert.NoError(l, err, "failover")
	require.True(l, haveLeaders(l, allTopics), "west must lead all partitions")
}

// suspend stops the command for the time given with -stall. It cannot renew its hold in that time.
func (l *ledger) suspend(command *os.Process) {
	require.NoError(l, command.Signal(syscall.SIGSTOP))
	isHold := func(key string) bool { return strings.HasPrefix(key, "observer.note.hold") }
	assert.Positive(l, lo.CountBy(lo.Keys(l.Defaults(l, west[0])), isHold), "the command was suspended outside the hold")
	time.AfterFunc(*stall, func() { assert.NoError(l, command.Signal(syscall.SIGCONT)) })
}
