package quorum

import (
	"bytes"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/state"
)

// These tests build KRaft metadata logs with the helpers in fixture_test.go. batch(epoch, offset, records...) encodes
// a batch, Position{1, 3} is offset 3 in epoch 1, and newPartition takes a topic, a leader epoch and a partition
// epoch. A torn write is an incomplete batch at the end of a segment.

func topicNames(l *metadataLog) []string { return slices.Sorted(maps.Values(l.topics)) }

// patched returns a copy of data with the given bytes written at the given index.
func patched(data []byte, at int, other ...byte) []byte {
	data = slices.Clone(data)
	copy(data[at:], other)
	return data
}

func TestReadLog(t *testing.T) {
	a := batch(1, 0, newTopic("a"))
	b := batch(1, 1, newTopic("b"))
	c := batch(1, 2, newTopic("c"))
	only := func(batches ...[]byte) files { return files{segmentAt(0): slices.Concat(batches...)} }
	tests := []struct {
		name   string
		files  files
		topics string
		end    Position
		torn   int64
		err    errkind.Kind
	}{
		{name: "a new controller has nothing"},
		{
			name:   "segments follow each other",
			files:  files{segmentAt(0): a, segmentAt(1): slices.Concat(b, c), segmentAt(3): nil},
			topics: "a b c", end: Position{1, 3},
		},
		{
			name:   "the bootstrap snapshot is ignored",
			files:  files{snapshotAt(0, 0): snapshotOf(newTopic("x")), segmentAt(0): a},
			topics: "a", end: Position{1, 1},
		},
		{
			name: "only the newest whole snapshot counts",
			files: files{
				snapshotAt(1, 1): nil, snapshotAt(1, 2): snapshotOf(newTopic("x")), snapshotAt(2, 9) + ".part": nil,
				segmentAt(0): []byte("not needed"), segmentAt(1): slices.Concat(b, c),
			},
			topics: "c x", end: Position{1, 3},
		},
		{
			name: "a snapshot ends within a batch",
			files: files{
				snapshotAt(1, 1): snapshotOf(newTopic("x")), segmentAt(0): batch(1, 0, newTopic("a"), newTopic("b")),
			},
			topics: "b x", end: Position{1, 2},
		},
		{
			name:   "a downloaded snapshot supersedes a longer log of an older epoch",
			files:  files{snapshotAt(3, 1): snapshotIn(3, newTopic("x")), segmentAt(0): slices.Concat(a, b, c)},
			topics: "x", end: Position{3, 1},
		},
		{name: "preallocated zeros", files: only(a, make([]byte, 100)), topics: "a", end: Position{1, 1}},
		{name: "a torn write", files: only(a, b[:70]), topics: "a", end: Position{1, 1}, torn: 70},
		{
			name:   "a transaction spans batches",
			files:  only(batch(1, 0, begin, newTopic("a")), batch(1, 2, noOp, newTopic("b"), end)),
			topics: "a b", end: Position{1, 5},
		},
		{
			name:   "an aborted transaction",
			files:  only(batch(1, 0, begin, newTopic("a"), abort, newTopic("b"))),
			topics: "b", end: Position{1, 4},
		},
		{
			name:   "an open transaction",
			files:  only(a, batch(1, 1, begin, removeTopic("a"), newTopic("b"))),
			topics: "a", end: Position{1, 4},
		},
		{name: "nested transactions", files: only(batch(1, 0, begin, begin)), err: errkind.Integrity},
		{name: "an end without a beginning", files: only(batch(1, 0, end)), err: errkind.Integrity},
		{name: "a flipped bit", files: only(a, patched(b, 70, 0xff), c), err: errkind.Integrity},
		{name: "a flipped bit in the last batch", files: only(a, patched(b, 70, 0xff)), err: errkind.Integrity},
		{name: "a length that looks like a torn write", files: only(a, patched(b, 9, 1), c), err: errkind.Integrity},
		{name: "zeros that look like the end", files: only(a, make([]byte, len(b)), c), err: errkind.Integrity},
		{name: "a missing batch", files: only(a, c), err: errkind.Integrity},
		{name: "a falling epoch", files: only(a, b, batch(0, 2, noOp)), err: errkind.Integrity},
		{
			name:  "a new leader",
			files: only(a, controlBatch(2, 1, leaderChangeControl, nil)), topics: "a", end: Position{2, 2},
		},
		{name: "a misnamed snapshot", files: files{snapshotAt(3, 1): snapshotOf(noOp)}, err: errkind.Integrity},
		{name: "a missing segment", files: files{segmentAt(0): a, segmentAt(2): nil}, err: errkind.Integrity},
		{name: "a missing snapshot", files: files{segmentAt(1): b}, err: errkind.Integrity},
		{
			name:  "a torn write before the last segment",
			files: files{segmentAt(0): slices.Concat(a, b[:70]), segmentAt(1): b},
			err:   errkind.Integrity,
		},
		{
			name:  "a snapshot without its footer",
			files: files{snapshotAt(1, 5): slices.Concat(controlBatch(1, 0, snapshotHeaderControl, nil), b)},
			err:   errkind.Integrity,
		},
		{name: "a change of an unknown partition", files: only(batch(1, 0, changeISR("a"))), err: errkind.Integrity},
		{name: "a short record", files: only(batch(1, 0, newPartition("a", 0, 0)[:30])), err: errkind.Integrity},
		{name: "an unknown type", files: only(batch(1, 0, metadataRecord(99, nil))), err: errkind.Refused},
		{name: "an unknown version", files: only(batch(1, 0, patched(newTopic("a"), 2, 1))), err: errkind.Refused},
		{name: "an unknown frame", files: only(batch(1, 0, patched(noOp, 0, 2))), err: errkind.Refused},
		{name: "an unknown control record", files: only(controlBatch(1, 0, 7, nil)), err: errkind.Refused},
		{
			name:  "an unknown kraft.version",
			files: only(controlBatch(1, 0, kraftVersionControl, []byte{0, 2})),
			err:   errkind.Refused,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			l, err := readLog(test.files.write(t, filepath.Join(t.TempDir(), LogName)))
			require.Equal(t, test.err, errkind.Of(err), "%v", err)
			if err == nil {
				assert.Equal(t, test.topics, strings.Join(topicNames(l), " "))
				assert.Equal(t, test.end, l.end)
				assert.Equal(t, test.torn, l.tornBytes)
			}
		})
	}
}

// rewritten writes the given metadata to a snapshot, as a recovery does, and reads the snapshot back.
func rewritten(t *testing.T, m *metadata, start Start) *metadataLog {
	var content bytes.Buffer
	require.NoError(t, snapshot{metadata: m, start: start, time: lastWrite}.write(&content))
	l, err := readLog(files{snapshotAt(start.Epoch, start.Offset): content.Bytes()}.write(t, t.TempDir()))
	require.NoError(t, err)
	return l
}

func TestSnapshot(t *testing.T) {
	start := Start{Epoch: 1000, Offset: 2000, ProducerID: 3000}
	topicConfig := func(value string) []byte { return encodeConfig(kmsg.ConfigResourceTypeTopic, "a", "key", value) }
	recreated := patched(newTopic("a"), 5, 'x')
	large := encodeConfig(kmsg.ConfigResourceTypeBroker, "", "key", strings.Repeat("x", 30_000))
	tests := []struct {
		name string
		log  [][]byte
		want [][]byte
	}{
		{
			name: "partition epochs equal the start epoch after all changes are replayed",
			log:  [][]byte{newTopic("a"), newPartition("a", 5, 9), changeLeader("a"), changeISR("a")},
			want: [][]byte{newTopic("a"), newPartition("a", 999, 998), changeLeader("a"), changeISR("a")},
		},
		{
			name: "a deleted topic's records are dropped, and a recreated topic's records are kept",
			log: [][]byte{
				newTopic("a"), newPartition("a", 0, 0), topicConfig("old"), changeISR("a"),
				metadataRecord(clearELRRecord, kbin.AppendCompactString(nil, "a")), removeTopic("a"),
				recreated, topicConfig("new"),
			},
			want: [][]byte{recreated, topicConfig("new")},
		},
		{
			name: "old producer IDs and controllers are dropped",
			log:  [][]byte{encodeProducerIDs(1000), metadataRecord(registerControllerRecord, nil), noOp},
		},
		{
			name: "more than one batch",
			log:  slices.Repeat([][]byte{large}, 40),
			want: slices.Repeat([][]byte{large}, 40),
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			m := newMetadata()
			for _, value := range test.log {
				require.NoError(t, m.replay(value))
			}
			l := rewritten(t, m, start)
			var got [][]byte
			for _, r := range l.records {
				got = append(got, r.value)
			}
			note := encodeConfig(kmsg.ConfigResourceTypeBroker, "", state.QuorumRecoveredKey, "2026-03-01T00:00:00Z")
			assert.Equal(t, append(test.want, note), got)
			assert.Equal(t, start.ProducerID, l.nextProducerID)
		})
	}
}

func TestSecondRecoveryKeepsTheFormerVoters(t *testing.T) {
	note := func(voters string) []byte {
		return encodeConfig(kmsg.ConfigResourceTypeBroker, "", state.FormerVotersKey, voters)
	}
	m := newMetadata()
	require.NoError(t, m.replay(note("3")))
	values := snapshot{metadata: m, formerVoters: 2}.values()
	assert.Contains(t, values, note("3"))
	assert.NotContains(t, values, note("2"))
}

// The recovered quorum must start above every epoch, offset and producer ID that the lost site may have used. Each
// case makes one of these values very high.
func TestStartExceedsWhatAnotherSiteCanHaveUsed(t *testing.T) {
	const high = 900_000_000
	tests := []struct {
		name        string
		record      []byte
		end         Position
		quorumEpoch int32
		now         time.Time
	}{
		{name: "a leader epoch", record: newPartition("a", high, 0), now: lastWrite},
		{name: "a partition epoch", record: newPartition("a", 0, high), now: lastWrite},
		{name: "a producer ID", record: encodeProducerIDs(high * perEpoch), now: lastWrite},
		{name: "an offset", record: noOp, end: Position{Offset: high * perEpoch}, now: lastWrite},
		{name: "an election", record: noOp, quorumEpoch: high, now: lastWrite},
		{name: "a clock that was reset", record: noOp, end: Position{Epoch: high}, now: time.Unix(0, 0)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			l := &metadataLog{metadata: newMetadata(), end: test.end, written: lastWrite}
			require.NoError(t, l.replay(test.record))
			start, err := chooseStart(l, test.quorumEpoch, test.now)
			require.NoError(t, err)
			assert.GreaterOrEqual(t, start.Epoch, int32(high+epochMargin))
			assert.Greater(t, start.Offset, int64(high*perEpoch))
			assert.Greater(t, start.ProducerID, int64(high*perEpoch))
		})
	}
}

func TestTwoRecoveriesFromOneLogDiffer(t *testing.T) {
	for name, epoch := range map[string]int32{"never recovered": 3, "recovered before": 900_000_000} {
		t.Run(name, func(t *testing.T) {
			l := &metadataLog{metadata: newMetadata(), end: Position{Epoch: epoch}, written: lastWrite}
			first, err := chooseStart(l, 0, lastWrite.Add(time.Minute))
			require.NoError(t, err)
			second, err := chooseStart(l, 0, lastWrite.Add(time.Minute+time.Hour))
			require.NoError(t, err)
			assert.EqualValues(t, 3600, second.Epoch-first.Epoch)
		})
	}
}

func TestAWrongClockCannotUseUpTheEpochs(t *testing.T) {
	_, err := chooseStart(&metadataLog{metadata: newMetadata(), written: lastWrite}, 0, lastWrite.AddDate(70, 0, 0))
	assert.Equal(t, errkind.Refused, errkind.Of(err))
}

func FuzzReadLog(f *testing.F) {
	f.Add(snapshotOf(newTopic("a")), slices.Concat(batch(1, 1, newPartition("a", 0, 0)), batch(1, 2, changeISR("a"))))
	f.Fuzz(func(t *testing.T, snapshot, segment []byte) {
		_, err := readLog(files{snapshotAt(1, 1): snapshot, segmentAt(0): segment}.write(t, t.TempDir()))
		require.Contains(t, []errkind.Kind{errkind.None, errkind.Integrity, errkind.Refused}, errkind.Of(err))
	})
}

// FuzzRecords replays records directly, bypassing the checksums. If the records are accepted, a snapshot written from
// them must contain the same topics, and every partition must have the new epoch.
func FuzzRecords(f *testing.F) {
	voters := controlRecord(votersControl, encodeOnlyVoter(Member{Endpoints: []Endpoint{{Host: "h"}}}, [16]byte{}))
	f.Add(voters.Value, newPartition("a", 1, 2), changeLeader("a"), registerBroker(1, Endpoint{}, "west"))
	f.Add(voters.Value, begin, removeTopic("a"), end)
	f.Fuzz(func(t *testing.T, control, first, second, third []byte) {
		m := newMetadata()
		_, _ = m.replayControl(voters.Key, control) // must not panic
		for _, value := range [][]byte{newTopic("a"), first, second, third} {
			if m.replay(value) != nil {
				return
			}
		}
		start := Start{Epoch: 1000, Offset: 1}
		l := rewritten(t, m, start)
		require.Equal(t, m.topics, l.topics)
		for _, p := range l.partitions {
			require.Equal(t, start.Epoch, p.leaderEpoch+p.leaderChanges)
			require.Equal(t, start.Epoch, p.partitionEpoch+p.changes)
		}
	})
}

func FuzzListener(f *testing.F) {
	f.Add(fetchRequest(clusterID, Position{})[4:])
	f.Fuzz(func(_ *testing.T, request []byte) {
		(&listener{clusterID: clusterID, reports: map[int32]report{}}).handle(request)
	})
}
