//go:build cluster

package brokertest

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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/recordbatch"
	"observer-patch/test/framework/segment"
)

// batches maps the base offset of each record batch to a checksum of its bytes.
type batches map[int64]uint32

// from returns the batches at and after offset.
func (b batches) from(offset int64) batches {
	out := maps.Clone(b)
	maps.DeleteFunc(out, func(base int64, _ uint32) bool { return base < offset })
	return out
}

// readBatches returns the union of segment files, which must agree where they overlap.
func readBatches(t require.TestingT, files ...string) batches {
	out := batches{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		for reader := recordbatch.NewReader(bytes.NewReader(data)); ; {
			batch, err := reader.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			require.NoError(t, err, file)
			sum := crc32.ChecksumIEEE(batch.Raw)
			if other, ok := out[batch.BaseOffset]; ok {
				require.Equal(t, other, sum, "offset %d in %s", batch.BaseOffset, file)
			}
			out[batch.BaseOffset] = sum
		}
	}
	return out
}

// path returns the path of a file in a broker's log directory.
func (f fixture) path(broker int32, name string) string {
	return filepath.Join(f.cluster.Node(broker).DataDir(), name)
}

func (f fixture) glob(broker int32, pattern string) []string {
	files, _ := filepath.Glob(f.path(broker, pattern)) // fails only for a malformed pattern
	return files
}

// replica returns what a broker has on disk of a topic.
func (f fixture) replica(t require.TestingT, broker int32, topic string) batches {
	return readBatches(t, f.glob(broker, topic+"-0/*.log")...)
}

// awaitReplicated waits until, from an offset on, a broker has the same log as broker 1.
func (f fixture) awaitReplicated(broker int32, topic string, from int64) {
	f.Helper()
	f.await(fmt.Sprintf("broker %d replicates %s", broker, topic), func(t *assert.CollectT) {
		want := f.replica(t, 1, topic).from(from)
		require.NotEmpty(t, want)
		require.Equal(t, want, f.replica(t, broker, topic).from(from))
	})
}

const highWatermarks = "replication-offset-checkpoint"

func checkpointLine(topic string, offset int64) string {
	return fmt.Sprintf("\n%s 0 %d\n", topic, offset)
}

// awaitCommitted waits until a broker has checkpointed the high watermark.
func (f fixture) awaitCommitted(broker int32, topic string, offset int64) {
	f.Helper()
	f.await("the high watermark is checkpointed", func(t *assert.CollectT) {
		text, err := os.ReadFile(f.path(broker, highWatermarks))
		require.NoError(t, err)
		require.Contains(t, string(text), checkpointLine(topic, offset))
	})
}

// A ledger has written records in five segments, and a power loss leaves kept of them: it cuts the second segment.
const written, kept = 45, 15

// ledger is a topic whose only full replica is on broker 1.
type ledger struct {
	topic    string
	observer int32
	// suffix follows FROM.UNTIL.EPOCH in the names of its saved files.
	suffix       string
	acknowledged batches
}

func (f fixture) newLedger(topic string, observer int32, settings ...string) ledger {
	f.Helper()
	f.create(topic, []int32{1, observer}, append(settings, smallSegments)...)
	l := ledger{topic: topic, observer: observer}
	f.await("the topic ID is known", func(t *assert.CollectT) {
		id := f.describe(t, 1, topic).TopicID
		l.suffix = fmt.Sprintf(".%s.%.120s-0.saved.log", base64.RawURLEncoding.EncodeToString(id[:]), topic)
	})
	f.write(topic, written)
	f.awaitCommitted(observer, topic, written)
	l.acknowledged = f.replica(f, 1, topic)
	require.Len(f, l.acknowledged, written)
	return l
}

// powerLoss kills broker 1, unless it is down, and discards its records from offset on.
func (f fixture) powerLoss(offset int64, ledgers ...ledger) {
	f.Helper()
	f.kill(1)
	for _, l := range ledgers {
		require.NoError(f, segment.Truncate(f.path(1, l.topic+"-0"), offset))
	}
}

func (f fixture) savedFiles(l ledger) []string { return f.glob(l.observer, "*"+l.suffix) }

// awaitSaved waits until the saved files hold exactly the acknowledged records from offset on, and each file the
// offsets in its name.
func (f fixture) awaitSaved(l ledger, offset int64) {
	f.Helper()
	f.await("the lost records of "+l.topic+" are saved", func(t *assert.CollectT) {
		files := f.savedFiles(l)
		require.NotEmpty(t, files, "saved files")
		require.Equal(t, l.acknowledged.from(offset), readBatches(t, files...))
		for _, file := range files {
			var from, until int64
			_, err := fmt.Sscanf(filepath.Base(file), "%d.%d.", &from, &until)
			require.NoError(t, err)
			content := readBatches(t, file)
			require.Len(t, content, int(until-from), file)
			require.Contains(t, content, from, file)
		}
		require.Empty(t, f.glob(l.observer, "*"+l.suffix+".tmp"))
	})
}

// awaitStopped waits until the observer's current process has stopped fetching, and requires its log to be intact.
func (f fixture) awaitStopped(l ledger) {
	f.Helper()
	f.awaitLogLine(l.observer, "error occurred during truncation for "+l.topic+"-0")
	require.Equal(f, l.acknowledged, f.replica(f, l.observer, l.topic))
}

// awaitOverwritten reuses lost offsets, and waits until only the saved files have the records from offset on.
func (f fixture) awaitOverwritten(l ledger, offset int64) {
	f.Helper()
	f.write(l.topic, 3)
	f.awaitReplicated(l.observer, l.topic, 0)
	f.awaitSaved(l, offset)
}
