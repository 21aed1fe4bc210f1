//go:build cluster

package smoke

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
)

// testTwoSites protects a cluster that lives in the east, then switches over and back under Java's transactions.
func testTwoSites(t *testing.T, version, bundle string) {
	const partitions = 100
	s := startFixture(t, version, bundle, localkafka.Spec{
		Mode: release.KRaft, Brokers: 4, Controllers: 1, Racks: map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
	})
	require.NoError(t, s.cluster.CreateTopic(t.Context(), "orders",
		slices.Repeat([][]int32{{1, 2}, {2, 1}}, partitions/2)))
	l := s.startLedger()
	l.awaitProgress()
	require.Contains(t, s.run(exit.Refused, "switchover", "--to", "west", "orders"), "protect orders --count 2")

	protect := []string{"protect", "--all", "--rack", "west", "--count", "2"}
	require.Contains(t, s.run(0, protect...), "__transaction_state-0")
	require.NotContains(t, s.run(0, protect...), "moved")
	for _, topics := range []string{"orders", "--all"} {
		for i, site := range []string{"west", "east"} {
			l.awaitProgress()
			s.run(0, "switchover", "--to", site, topics)
			isr := [][]int32{{3, 4}, {1, 2}}[i]
			require.NoError(t, s.cluster.AwaitPartitions(t.Context(), "orders", partitions, fmt.Sprint("ISR ", isr),
				func(p localkafka.Partition) bool { return slices.Equal(p.ISR, isr) && slices.Contains(isr, p.Leader) }))
		}
	}
	l.awaitProgress()
	want := map[string]int{}
	for key := range l.stop() {
		want[fmt.Sprint(key)] = 1
	}
	require.Equal(t, want, s.committedKeys(partitions))
	t.Logf("all %d acknowledged records are there exactly once", len(want))
}

// ledger is a running testdata/Ledger.java.
type ledger struct {
	*fixture
	cmd          *exec.Cmd
	stdin        io.Writer
	acknowledged atomic.Int64
	exited       chan struct{}
}

func (s *fixture) startLedger() *ledger {
	cmd := exec.CommandContext(s.Context(), "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-cp", strings.Join(s.cluster.Spec.Classpath, ":"), "testdata/Ledger.java", strings.Join(s.cluster.Addrs(), ","))
	cmd.Stderr = s.Output()
	stdin, err := cmd.StdinPipe()
	require.NoError(s, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(s, err)
	require.NoError(s, cmd.Start())
	l := &ledger{fixture: s, cmd: cmd, stdin: stdin, exited: make(chan struct{})}
	go func() {
		defer close(l.exited)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			var count int64
			if _, err := fmt.Sscanf(lines.Text(), "acknowledged %d", &count); err == nil {
				l.acknowledged.Store(count)
			}
		}
	}()
	return l
}

func (l *ledger) awaitProgress() {
	want := l.acknowledged.Load() + 50
	require.Eventually(l, func() bool { return l.acknowledged.Load() >= want }, 4*time.Minute, 50*time.Millisecond,
		"the producers have stopped")
}

// stop requires that no producer saw an error, and returns the number of acknowledged records.
func (l *ledger) stop() int64 {
	_, err := fmt.Fprintln(l.stdin)
	require.NoError(l, err)
	<-l.exited
	require.NoError(l, l.cmd.Wait())
	return l.acknowledged.Load()
}

// committedKeys counts the keys of orders as a read_committed consumer sees them.
func (s *fixture) committedKeys(partitions int32) map[string]int {
	ctx, cancel := context.WithTimeout(s.Context(), 4*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.Addrs()...), kgo.ConsumeTopics("orders"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(s, err)
	defer client.Close()
	const end = "end"
	for p := range partitions {
		require.NoError(s, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: p, Key: []byte(end)}).FirstErr())
	}
	keys := map[string]int{}
	for keys[end] < int(partitions) {
		fetches := client.PollFetches(ctx)
		require.NoError(s, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { keys[string(r.Key)]++ })
	}
	delete(keys, end)
	return keys
}
