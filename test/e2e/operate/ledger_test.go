package operate

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync/atomic"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
)

// ledger controls testdata/Ledger.java, which writes numbered records with a transactional and a plain Java producer.
// Tests use it to check that an operation neither loses nor duplicates records.
type ledger struct {
	framework.Fixture
	cmd      *exec.Cmd
	stdin    io.Writer
	progress atomic.Pointer[ledgerProgress]
	exited   chan struct{}
}

// ledgerProgress is a line of the ledger's output.
type ledgerProgress struct {
	// Acknowledged counts records.
	Acknowledged int `json:"acknowledged"`
	// Restarts counts the transactions that were repeated with a new producer.
	Restarts int  `json:"restarts"`
	Paused   bool `json:"paused"`
}

func startLedger(f framework.Fixture) *ledger {
	cmd := exec.CommandContext(f.Context(), f.Cluster.Spec.Java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-cp", strings.Join(f.Cluster.Spec.Classpath, ":"), "testdata/Ledger.java", f.Bootstrap())
	cmd.Stderr = f.Output()
	stdin, err := cmd.StdinPipe()
	require.NoError(f, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(f, err)
	require.NoError(f, cmd.Start())
	l := &ledger{Fixture: f, cmd: cmd, stdin: stdin, exited: make(chan struct{})}
	l.progress.Store(&ledgerProgress{})
	go func() {
		defer close(l.exited)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			var progress ledgerProgress
			if json.Unmarshal(lines.Bytes(), &progress) == nil { // the other lines are Kafka's log
				l.progress.Store(&progress)
			}
		}
	}()
	return l
}

func (l *ledger) await(what string, cond func(*ledgerProgress) bool) {
	l.Await(what, func(t *assert.CollectT) {
		require.True(t, cond(l.progress.Load()) || l.hasExited())
	})
	require.False(l, l.hasExited(), "a producer has reported an error")
}

func (l *ledger) awaitProgress() {
	want := l.progress.Load().Acknowledged + 50
	l.await("the producers make progress", func(p *ledgerProgress) bool { return p.Acknowledged >= want })
}

// whilePaused runs do between two transactions.
func (l *ledger) whilePaused(do func()) {
	l.send("p")
	l.await("the producers pause", func(p *ledgerProgress) bool { return p.Paused })
	do()
	l.send("\n")
}

func (l *ledger) send(text string) {
	_, err := io.WriteString(l.stdin, text)
	require.NoError(l, err)
}

func (l *ledger) hasExited() bool {
	select {
	case <-l.exited:
		return true
	default:
		return false
	}
}

// stop ends the ledger, and requires that a read_committed consumer sees each acknowledged record once, and no other.
func (l *ledger) stop(partitions int32) *ledgerProgress {
	l.send("\n")
	<-l.exited
	require.NoError(l, l.cmd.Wait())
	progress := l.progress.Load()
	want := map[string]int{}
	for key := range progress.Acknowledged {
		want[fmt.Sprint(key)] = 1
	}
	require.Equal(l, want, committedKeys(l.Fixture, partitions))
	l.Logf("all %d acknowledged records are there exactly once, after %d restarts", len(want), progress.Restarts)
	return progress
}

// committedKeys counts the keys of orders as a read_committed consumer sees them.
func committedKeys(f framework.Fixture, partitions int32) map[string]int {
	ctx, cancel := context.WithTimeout(f.Context(), framework.Patience)
	defer cancel()
	client := f.Client(
		kgo.ConsumeTopics("orders"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)
	const end = "end"
	for p := range partitions {
		require.NoError(f, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: p, Key: []byte(end)}).FirstErr())
	}
	keys := map[string]int{}
	for keys[end] < int(partitions) {
		fetches := client.PollFetches(ctx)
		require.NoError(f, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { keys[string(r.Key)]++ })
	}
	delete(keys, end)
	return keys
}
