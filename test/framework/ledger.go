package framework

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/segment"
)

// Batches maps the base offset of each record batch to a checksum of its bytes.
type Batches map[int64]uint32

// From returns the batches at and after offset.
func (b Batches) From(offset int64) Batches {
	out := maps.Clone(b)
	maps.DeleteFunc(out, func(base int64, _ uint32) bool { return base < offset })
	return out
}

// ReadBatches returns the batches in all the segment files, except those that compaction has emptied. It fails the test
// if two files contain different batches at the same offset.
func ReadBatches(t require.TestingT, files ...string) Batches {
	out := Batches{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		for reader := recordbatch.NewReader(bytes.NewReader(data)); ; {
			batch, err := reader.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			require.NoError(t, err, file)
			if batch.Header.NumRecords == 0 {
				continue
			}
			sum := crc32.ChecksumIEEE(batch.Raw)
			if other, ok := out[batch.BaseOffset]; ok {
				require.Equal(t, other, sum, "offset %d in %s", batch.BaseOffset, file)
			}
			out[batch.BaseOffset] = sum
		}
	}
	return out
}

// Path returns the path of a file in a broker's log directory.
func (f Fixture) Path(broker int32, name string) string {
	return filepath.Join(f.Cluster.Node(broker).DataDir(), name)
}

// Glob returns the files in a broker's log directory that match a pattern.
func (f Fixture) Glob(broker int32, pattern string) []string {
	files, _ := filepath.Glob(f.Path(broker, pattern)) // fails only for a malformed pattern
	return files
}

// Replica returns the batches that a broker has on disk for partition 0 of a topic.
func (f Fixture) Replica(t require.TestingT, broker int32, topic string) Batches {
	return ReadBatches(t, f.Glob(broker, topic+"-0/*.log")...)
}

// AwaitReplicated waits until a broker's log is identical to broker 1's, starting at the offset from.
func (f Fixture) AwaitReplicated(broker int32, topic string, from int64) {
	f.Helper()
	f.Await(fmt.Sprintf("broker %d replicates %s", broker, topic), func(t *assert.CollectT) {
		want := f.Replica(t, 1, topic).From(from)
		require.NotEmpty(t, want)
		require.Equal(t, want, f.Replica(t, broker, topic).From(from))
	})
}

// AwaitSameLogs waits until the replicas of each partition contain the same batches on all running brokers. Call it at
// the end of every test of a recovery.
func (f Fixture) AwaitSameLogs() {
	f.Helper()
	AwaitSameLogs(f, LiveLogDirs(f.Cluster)...)
}

// AwaitSameLogs waits until a [segment.Comparison] of the log directories succeeds.
func AwaitSameLogs(t require.TestingT, logDirs ...string) {
	comparison := segment.NewComparison(logDirs...)
	check := func(t *assert.CollectT) { require.NoError(t, comparison.Check()) }
	require.EventuallyWithT(t, check, Patience, 200*time.Millisecond, "all replicas have the same batches")
}

// LiveLogDirs returns the log directories of the running brokers, except those that a fault has removed.
func LiveLogDirs(cluster *localtest.Cluster) (dirs []string) {
	for _, broker := range cluster.LiveBrokers() {
		for _, dir := range cluster.Node(broker).LogDirs() {
			if info, err := os.Stat(dir); err == nil && info.IsDir() {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// HighWatermarks is the file in which a broker checkpoints the high watermarks of a log directory.
const HighWatermarks = "replication-offset-checkpoint"

// CheckpointLine returns the line of [HighWatermarks] for partition 0 of a topic, with a newline before and after it.
func CheckpointLine(topic string, offset int64) string {
	return fmt.Sprintf("\n%s 0 %d\n", topic, offset)
}

// AwaitCommitted waits until a broker has checkpointed the high watermark.
func (f Fixture) AwaitCommitted(broker int32, topic string, offset int64) {
	f.Helper()
	f.Await("the high watermark is checkpointed", func(t *assert.CollectT) {
		text, err := os.ReadFile(f.Path(broker, HighWatermarks))
		require.NoError(t, err)
		require.Contains(t, string(text), CheckpointLine(topic, offset))
	})
}

// RewindCheckpoint lowers the checkpointed high watermark of a stopped broker.
func (f Fixture) RewindCheckpoint(broker int32, topic string, from, to int64) {
	path := f.Path(broker, HighWatermarks)
	text, err := os.ReadFile(path)
	require.NoError(f, err)

	before, after, found := strings.Cut(string(text), CheckpointLine(topic, from))
	require.True(f, found, "%s", text)
	require.NoError(f, os.WriteFile(path, []byte(before+CheckpointLine(topic, to)+after), 0o644))
}

// Written is the number of records in a new [Ledger]. They span five segments. Kept is an offset within the second
// segment, for use with [Fixture.PowerLoss].
const (
	Written = 45
	Kept    = 15
)

// Ledger is a test topic with one partition, one full replica on broker 1, and one observer. Truncating broker 1's log
// loses acknowledged records, which the observer must then save to files.
type Ledger struct {
	Topic    string
	Observer int32
	// Suffix is the end of the names of the observer's saved files, after FROM.UNTIL.EPOCH.
	Suffix       string
	Acknowledged Batches
}

// LedgerProperties returns the server properties that a [Ledger] needs, merged with the overrides in more.
func LedgerProperties(more map[string]string) map[string]string {
	properties := map[string]string{
		"min.insync.replicas": "1",
	}
	maps.Copy(properties, more)
	return properties
}

// NewLedger creates a ledger, and waits until its observer has all records and knows that they are committed.
func (f Fixture) NewLedger(topic string, observer int32, settings ...string) Ledger {
	f.Helper()
	f.Create(topic, []int32{1, observer}, append(settings, smallSegments)...)
	l := Ledger{Topic: topic, Observer: observer}
	f.Await("the topic ID is known", func(t *assert.CollectT) {
		id := f.Describe(t, 1, topic).TopicID
		l.Suffix = fmt.Sprintf(".%s.%.120s-0.saved.log", base64.RawURLEncoding.EncodeToString(id[:]), topic)
	})
	f.Write(topic, Written)
	f.AwaitReplicated(observer, topic, 0) // the checkpoint alone could stem from a deleted topic of this name
	f.AwaitCommitted(observer, topic, Written)
	l.Acknowledged = f.Replica(f, 1, topic)
	require.Len(f, l.Acknowledged, Written)
	return l
}

// PowerLoss kills broker 1, unless it is down, and discards its records from offset on.
func (f Fixture) PowerLoss(offset int64, ledgers ...Ledger) {
	f.Helper()
	f.Kill(1)
	for _, l := range ledgers {
		require.NoError(f, segment.Truncate(f.Path(1, l.Topic+"-0"), offset))
	}
}

// SavedFiles returns the paths of the files in which the observer has saved records of a ledger.
func (f Fixture) SavedFiles(l Ledger) []string { return f.Glob(l.Observer, "*"+l.Suffix) }

// AwaitSaved waits until the saved files contain exactly the acknowledged records at and after offset. Each file must
// contain the range of offsets that its name specifies.
func (f Fixture) AwaitSaved(l Ledger, offset int64) {
	f.Helper()
	f.Await("the lost records of "+l.Topic+" are saved", func(t *assert.CollectT) {
		files := f.SavedFiles(l)
		require.NotEmpty(t, files, "saved files")
		require.Equal(t, l.Acknowledged.From(offset), ReadBatches(t, files...))
		for _, file := range files {
			var from, until int64
			_, err := fmt.Sscanf(filepath.Base(file), "%d.%d.", &from, &until)
			require.NoError(t, err)
			content := ReadBatches(t, file)
			require.Len(t, content, int(until-from), file)
			require.Contains(t, content, from, file)
		}
		require.Empty(t, f.Glob(l.Observer, "*"+l.Suffix+".tmp"))
	})
}

// AwaitFetchingStopped waits until the observer's current process has stopped fetching, and requires its log to be
// intact.
func (f Fixture) AwaitFetchingStopped(l Ledger) {
	f.Helper()
	f.AwaitLogLine(l.Observer, "error occurred during truncation for "+l.Topic+"-0")
	require.Equal(f, l.Acknowledged, f.Replica(f, l.Observer, l.Topic))
}

// AwaitSavedAndFollowing writes new records at the lost offsets. It then waits until the observer has replicated them,
// and its saved files contain the original records at and after offset.
func (f Fixture) AwaitSavedAndFollowing(l Ledger, offset int64) {
	f.Helper()
	f.Write(l.Topic, 3)
	f.AwaitReplicated(l.Observer, l.Topic, 0)
	f.AwaitSaved(l, offset)
}
