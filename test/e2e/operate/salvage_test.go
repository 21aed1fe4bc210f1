package operate

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestSalvage lets the leader lose all records but one. After the recovery, a read_committed consumer must see exactly
// what it saw before.
func TestSalvage(t *testing.T) {
	tier.Shard(t, "operate")
	testSalvage(startForSalvage(t, versions.KRaft))
}

func TestSalvageWithZooKeeper(t *testing.T) {
	tier.Shard(t, "operate")
	testSalvage(startForSalvage(t, versions.ZK))
}

func startForSalvage(t *testing.T, mode versions.Mode) framework.Fixture {
	return framework.Start(t, localtest.Spec{
		Mode:    mode,
		Brokers: 2,
		Properties: framework.LedgerProperties(map[string]string{
			"transaction.state.log.replication.factor": "1",
			"transaction.state.log.min.isr":            "1",
			"transaction.state.log.num.partitions":     "1",
		}),
	})
}

func testSalvage(f framework.Fixture) {
	f.Set("observer.broker.ids", "2")
	f.Create("orders", []int32{1, 2})
	f.Create("copy", []int32{1}, "message.timestamp.type=LogAppendTime", "compression.type=gzip")
	writeVariety(f, "orders")
	want := readCommitted(f, "orders", "before")
	require.Len(f, want, 14)
	aborted := f.Client(kgo.TransactionalID("aborted"))
	require.NoError(f, aborted.BeginTransaction())
	last, err := aborted.ProduceSync(f.Context(), &kgo.Record{Topic: "orders", Value: []byte("aborted")}).First()
	require.NoError(f, err)
	require.NoError(f, aborted.EndTransaction(f.Context(), kgo.TryAbort))
	f.AwaitCommitted(2, "orders", last.Offset+2)

	f.PowerLoss(1, framework.Ledger{Topic: "orders"})
	f.AwaitLeader("orders", -1)
	f.Restart(1)
	f.AwaitLogLine(2, "error occurred during truncation for orders-0")
	logDir := "--log-dir=" + f.Path(2, "")
	fromBroker := filepath.Join(f.TempDir(), "broker")
	fromFiles := filepath.Join(f.TempDir(), "files")
	// Even with --write-off, salvage exports the reachable records before it truncates the observer.
	f.Command(exit.Done, "salvage", "--write-off", "--yes", "--export-dir", fromBroker)
	clitest.MustRun(f, "salvage", "export", logDir, "--export-dir", fromFiles)

	f.AwaitLeader("copy", 1)
	require.Contains(f, f.Command(exit.Done, "salvage", "copy", fromFiles, "orders", "--to", "copy", "--yes"),
		"wrote 14 records")
	f.CopyBack(fromBroker, "orders")
	require.Equal(f, want, readCommitted(f, "orders", "after"))
	clitest.MustRun(f, "salvage", "delete", logDir, "--export-dir", fromBroker, "--yes")
	require.Empty(f, f.Glob(2, "*.saved.log"))

	f.AwaitSameLogs()
	f.AwaitISR("orders", 1)
	f.Kill(1)
	f.AwaitLeader("orders", -1)
	configs := f.Defaults(f, 2)
	f.Command(exit.Done, "elect", "orders", "--yes", "--fenced", "--export-dir", f.TempDir())
	notes := []string{"observer.note.recovery.0", "observer.note.failovers.0", "observer.note.report.0"}
	isSetting := func(key string, _ *string) bool { return !slices.Contains(notes, key) }
	require.Equal(f, lo.PickBy(configs, isSetting), lo.PickBy(f.Defaults(f, 2), isSetting))
	require.Equal(f, want, readCommitted(f, "orders", "elected"), "from the truncated observer")
}

// writeVariety writes 14 committed records and an aborted one, with all codecs, headers, and null and empty fields.
func writeVariety(f framework.Fixture, topic string) {
	require.NoError(f, f.Produce(f.Client(), topic, "survivor", 1))
	for i, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		// Lingering puts both records into one batch.
		client := f.Client(kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(10*time.Millisecond))
		require.NoError(f, client.ProduceSync(f.Context(),
			&kgo.Record{Topic: topic, Value: bytes.Repeat([]byte{byte(i)}, 500), Timestamp: time.Now().Add(-time.Hour)},
			&kgo.Record{Topic: topic, Key: []byte{}, Headers: []kgo.RecordHeader{{Key: "h"}, {Key: "h", Value: []byte{1}}}},
		).FirstErr())
	}
	client := f.Client(kgo.TransactionalID("variety"))
	for i, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit, kgo.TryCommit} {
		require.NoError(f, client.BeginTransaction())
		require.NoError(f, f.Produce(client, topic, fmt.Sprint("transaction-", i), 1))
		require.NoError(f, client.EndTransaction(f.Context(), outcome))
	}
}

// readCommitted writes a record with the key "mark-"+mark, and consumes the topic up to that record. It returns a
// description of each record, omitting the marks of earlier calls.
func readCommitted(f framework.Fixture, topic, mark string) (records []string) {
	ctx, cancel := context.WithTimeout(f.Context(), framework.Patience)
	defer cancel()
	client := f.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	require.NoError(f, f.Produce(client, topic, "mark-"+mark, 0))
	for {
		fetches := client.PollFetches(ctx)
		require.NoError(f, fetches.Err())
		for _, r := range fetches.Records() {
			if name, isMark := strings.CutPrefix(string(r.Key), "mark-"); !isMark {
				isOrigin := func(h kgo.RecordHeader, _ int) bool { return strings.HasPrefix(h.Key, "observer-patch.") }
				headers := lo.Reject(r.Headers, isOrigin)
				records = append(records, fmt.Sprintf("%#v %#v %#v %d", r.Key, r.Value, headers, r.Timestamp.UnixMilli()))
			} else if name == mark {
				return records
			}
		}
	}
}
