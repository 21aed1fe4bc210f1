package export_test

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/test/fakekafka"
)

func TestExportIsPrivateAndAtomic(t *testing.T) {
	f := newFixture(t, "orders", "", "1a 2b 2- \x01", "")
	e := f.export(0, 4)
	tooLong := []export.Range{{PartitionID: kafka.PartitionID{Topic: "orders"}, Broker: 2, Until: 5}}
	_, err := export.FromBrokers(t.Context(), f.client, f.s, tooLong, e.Dir)
	require.ErrorContains(t, err, "no records at offsets 4 to 4")
	files, _ := filepath.Glob(filepath.Join(e.Dir, "*"))
	require.Len(t, files, 2)
	for _, file := range append(files, e.Dir) {
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.Zero(t, info.Mode()&0o077, file)
	}
	var view strings.Builder
	require.NoError(t, e.WriteJSON(t.Context(), &view))
	require.Regexp(t, `^{"topic":"orders".*"open","key":"key","value":"1a"}\n.*"2b"}\n.*{"base64":"AQ=="}}\n$`, &view)
}

func TestSavedFiles(t *testing.T) {
	f := newFixture(t, strings.Repeat("a.b-1", 40), "", "", "")
	dir := t.TempDir()
	log := script(t, "a 1b 1c 1+ d e f")
	for offset, batch := range log {
		binary.BigEndian.PutUint64(batch, uint64(offset))
	}
	id := base64.RawURLEncoding.EncodeToString(f.s.Topic(f.topic).ID[:])
	save := func(offsets, extension string, content ...[]byte) {
		name := fmt.Sprintf("%s.0.%s.%.120s-0.saved.%s", offsets, id, f.topic, extension)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), slices.Concat(content...), 0o600))
	}
	save("1.3", "log", log[:3]...) // a link to a whole segment
	save("1.3", "log.tmp", log[1][:9])
	save("2.3", "log", log[2])
	save("3.5", "log", log[3:]...) // appended to since
	save("5.7", "log", log[5], log[6][:30])
	files, err := export.FindSaved(t.Context(), []string{dir, dir}, func(export.Origin) bool { return true })
	require.NoError(t, err)
	require.Len(t, files, 5)
	require.Contains(t, files[4].Damage, "offsets 6 to 6 are unreadable")

	partial, err := export.FromFiles(t.Context(), files[:1], t.TempDir())
	require.NoError(t, err)
	lacking, err := partial.Lacks(t.Context(), files)
	require.NoError(t, err)
	require.Equal(t, files[3:], lacking)

	e, err := export.FromFiles(t.Context(), files, t.TempDir())
	require.NoError(t, err)
	lacking, err = e.Lacks(t.Context(), files)
	require.NoError(t, err)
	require.Equal(t, files[4:], lacking)
	require.Equal(t, "1b:committed 1c:committed d e", f.show(e))
}

// endlessLog answers each Fetch with a new batch of 1 MiB and the start of another, and samples the heap.
type endlessLog struct {
	*fakekafka.Cluster
	peak uint64
}

func (l *endlessLog) Broker(int32) kmsg.Requestor { return l }

func (l *endlessLog) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	fetch, ok := req.(*kmsg.FetchRequest)
	if !ok {
		return l.Cluster.Request(ctx, req)
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	l.peak = max(l.peak, memory.HeapInuse)
	offset := fetch.Topics[0].Partitions[0].FetchOffset
	raw := recordbatch.Seal(kmsg.RecordBatch{FirstOffset: offset, Records: make([]byte, 1<<20)}).Raw
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{
		{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: append(raw, raw[:100]...)}}},
	}}, nil
}

// BenchmarkExport fails if the heap grows with the size of an export.
func BenchmarkExport(b *testing.B) {
	for _, mebibytes := range []int64{32, 512} {
		b.Run(fmt.Sprint(mebibytes, "MiB"), func(b *testing.B) {
			log := &endlessLog{Cluster: fakekafka.New(fakekafka.Spec{Racks: []string{"a"}})}
			log.CreateTopic("orders", 1, []int32{1})
			client := kafka.NewClient(log)
			dir := b.TempDir()
			s, err := client.Snapshot(b.Context())
			require.NoError(b, err)
			ranges := []export.Range{{PartitionID: kafka.PartitionID{Topic: "orders"}, Broker: 1, Until: mebibytes}}
			b.SetBytes(mebibytes << 20)
			for b.Loop() {
				_, err := export.FromBrokers(b.Context(), client, s, ranges, dir)
				require.NoError(b, err)
			}
			b.ReportMetric(float64(log.peak>>20), "peak-heap-MB")
			require.Less(b, log.peak, uint64(128<<20))
		})
	}
}
