//go:build cluster

package brokertest

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
)

// TestSalvage lets the leader lose all records but one. After the recovery, a read_committed consumer must see exactly
// what it saw before.
func TestSalvage(t *testing.T) {
	for _, mode := range []release.Mode{release.KRaft, release.ZK} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			testSalvage(newFixture(t, clusterDir(t), localkafka.Spec{Mode: mode, Brokers: 2, Properties: map[string]string{
				"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
				"transaction.state.log.num.partitions": "1",
			}}))
		})
	}
}

func testSalvage(f fixture) {
	f.set("observer.broker.ids", "2")
	f.create("orders", []int32{1, 2})
	f.create("copy", []int32{1}, "message.timestamp.type=LogAppendTime", "compression.type=gzip")
	f.writeVariety("orders")
	want := f.readCommitted("orders", "before")
	require.Len(f, want, 14)
	open := f.client(kgo.TransactionalID("open"))
	require.NoError(f, open.BeginTransaction())
	last, err := open.ProduceSync(f.Context(), &kgo.Record{Topic: "orders", Value: []byte("open")}).First()
	require.NoError(f, err)
	f.awaitCommitted(2, "orders", last.Offset+1)

	f.powerLoss(1, ledger{topic: "orders"})
	f.awaitLeader("orders", -1)
	f.start(1)
	f.awaitLogLine(2, "error occurred during truncation for orders-0")
	server := "--bootstrap-server=" + f.cluster.Node(2).Addr()
	logDir := "--log-dir=" + f.path(2, "")
	fromBroker := filepath.Join(f.TempDir(), "broker")
	fromFiles := filepath.Join(f.TempDir(), "files")
	f.tool("elect", "--discard-diverged=2", "--yes", "--export-dir", fromBroker, server)
	f.tool("salvage", "export", logDir, "--export-dir", fromFiles)
	require.Regexp(f, `orders-0 +14 +0 +1 +1 +0`, f.tool("salvage", "replay", fromBroker, server))
	require.Contains(f, f.tool("salvage", "replay", fromFiles, server), "replayed 0 records")
	require.Equal(f, want, f.readCommitted("orders", "after"))
	f.awaitLeader("copy", 1)
	require.Contains(f, f.tool("salvage", "replay", fromBroker, "--to-topic=copy", server), "replayed 14 records")
	require.Contains(f, f.tool("salvage", "replay", fromFiles, "--to-topic=copy", server), "replayed 0 records")
	f.tool("salvage", "delete", logDir, "--export-dir", fromBroker, "--yes")
	require.Empty(f, f.glob(2, "*.saved.log"))

	f.awaitReplicated(2, "orders", 0)
	f.awaitISR("orders", 1)
	f.kill(1)
	f.awaitLeader("orders", -1)
	configs := f.defaults(f, 2)
	f.tool("elect", "orders", "--yes", "--export-dir", f.TempDir(), server)
	require.Equal(f, configs, f.defaults(f, 2))
	require.Equal(f, want, f.readCommitted("orders", "elected"), "from the rebuilt observer")
}

// tool runs observer-patch, which must succeed, and returns its output.
func (f fixture) tool(args ...string) string {
	f.Helper()
	var out bytes.Buffer
	code := cli.Run(f.Context(), &cli.Env{Out: &out, Err: &out}, args)
	f.Logf("$ observer-patch %s\n%s", strings.Join(args, " "), &out)
	require.Zero(f, code)
	return out.String()
}

// writeVariety writes 14 committed records and an aborted one, with all codecs, headers, and null and empty fields.
func (f fixture) writeVariety(topic string) {
	require.NoError(f, f.produce(f.client(), topic, "survivor", 1))
	for i, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		client, err := kgo.NewClient(kgo.SeedBrokers(f.cluster.Addrs()...), kgo.ProducerBatchCompression(codec))
		require.NoError(f, err)
		defer client.Close()
		require.NoError(f, client.ProduceSync(f.Context(),
			&kgo.Record{Topic: topic, Value: bytes.Repeat([]byte{byte(i)}, 500), Timestamp: time.Now().Add(-time.Hour)},
			&kgo.Record{Topic: topic, Key: []byte{}, Headers: []kgo.RecordHeader{{Key: "h"}, {Key: "h", Value: []byte{1}}}},
		).FirstErr())
	}
	client := f.client(kgo.TransactionalID("decided"))
	for i, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit, kgo.TryCommit} {
		require.NoError(f, client.BeginTransaction())
		require.NoError(f, f.produce(client, topic, fmt.Sprint("transaction-", i), 1))
		require.NoError(f, client.EndTransaction(f.Context(), outcome))
	}
}

// readCommitted appends an end mark, and describes the records that precede it, except for other marks.
func (f fixture) readCommitted(topic, mark string) (records []string) {
	ctx, cancel := context.WithTimeout(f.Context(), *patience)
	defer cancel()
	client := f.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	require.NoError(f, f.produce(client, topic, "mark-"+mark, 0))
	for {
		fetches := client.PollFetches(ctx)
		require.NoError(f, fetches.Err())
		for _, r := range fetches.Records() {
			if name, isMark := strings.CutPrefix(string(r.Key), "mark-"); !isMark {
				records = append(records, fmt.Sprintf("%#v %#v %#v %d", r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli()))
			} else if name == mark {
				return records
			}
		}
	}
}
