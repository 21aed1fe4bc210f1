package ledger

import (
	"bytes"
	"encoding/json"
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

// repeatDelay is the time between a killed failover and the next. It is long enough for a new coordinator to expire
// the members of aiokafka and sarama, whose sessions last 10 s.
const repeatDelay = 20 * time.Second

func (l *ledger) failoverArgs() []string {
	args := []string{"failover", "--to", "west", "--yes", "-o", "json"}
	if l.usesZooKeeper() {
		args = append(args, "--fenced")
	}
	return args
}

// failOver runs 'observerctl failover', and calls elected as soon as the data topics have their new leaders. It returns
// the groups that the command has named because they may read records twice.
func (l *ledger) failOver(elected func()) (named []string) {
	args := slices.Concat(l.failoverArgs(), l.Connection)
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(l.Context(), l.observerctl, args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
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
	l.Logf("$ observerctl %s (%.1f s)\n%s", strings.Join(args, " "), time.Since(began).Seconds(), &stderr)
	assert.NoError(l, err, "failover")
	require.True(l, haveLeaders(l, allTopics), "west must lead all partitions")

	var outcome struct {
		AbsentGroups []string `json:"absentGroups"`
	}
	require.NoError(l, json.Unmarshal(stdout.Bytes(), &outcome))
	return outcome.AbsentGroups
}

// failOverTwice is like failOver, but kills the command before it can repair the groups, and repeats it later.
func (l *ledger) failOverTwice(elected func()) (named []string) {
	l.KillAfterElections(west[0], append([]string{offsetsTopic}, dataTopics...), l.failoverArgs()...)
	elected()
	time.Sleep(repeatDelay)
	return l.failOver(func() {})
}

// suspend stops the command for the time given with -stall. It cannot renew its hold in that time.
func (l *ledger) suspend(command *os.Process) {
	require.NoError(l, command.Signal(syscall.SIGSTOP))
	isHold := func(key string) bool { return strings.HasPrefix(key, "observer.note.hold") }
	assert.Positive(l, lo.CountBy(lo.Keys(l.Defaults(l, west[0])), isHold), "the command was suspended outside the hold")
	time.AfterFunc(*stall, func() { assert.NoError(l, command.Signal(syscall.SIGCONT)) })
}
