package export_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/errkind"
)

var defaults export.ReplayOptions

func TestReplay(t *testing.T) {
	type result = export.Result
	type counts = export.Counts
	tests := []struct {
		name   string
		common string
		lost   string
		later  string
		want   string
		result result
	}{
		{name: "plain", common: "a", lost: "b c", later: "d", want: "b c", result: result{Counts: counts{Replayed: 2}}},
		{name: "equal records", common: "a", lost: "a a", want: "a a", result: result{Counts: counts{Replayed: 2}}},
		{
			name:   "the producer retried",
			common: "a",
			lost:   "b c",
			later:  "c",
			want:   "b",
			result: result{Counts: counts{Replayed: 1, Present: 1}},
		},
		{
			name:   "interleaved",
			lost:   "1a 2b 3c 2- 1+ 2d 2+",
			want:   "1a 2d",
			result: result{Counts: counts{Replayed: 2, Aborted: 1, Open: 1}},
		},
		{
			name:   "after a transaction",
			common: "1a 1-",
			lost:   "1b 1+",
			want:   "1b",
			result: result{Counts: counts{Replayed: 1}},
		},
		{
			name:   "beginning aborted",
			common: "1z 1- 1a x",
			lost:   "1b 1+",
			later:  "1-",
			want:   "1a 1b",
			result: result{Counts: counts{Replayed: 2}, Spanning: 1},
		},
		{
			name:   "beginning committed",
			common: "1a",
			lost:   "1b 1+",
			later:  "1+",
			want:   "1b",
			result: result{Counts: counts{Replayed: 1, Present: 1}, Spanning: 1},
		},
		{
			name:   "beginning hangs",
			common: "1a",
			lost:   "1b 1+ c",
			want:   "c",
			result: result{Counts: counts{Replayed: 1, Blocked: 2}, Spanning: 1},
		},
		{
			name:   "only the marker lost",
			common: "1a",
			lost:   "1+",
			later:  "1-",
			want:   "1a",
			result: result{Counts: counts{Replayed: 1}, Spanning: 1},
		},
		{name: "open on both sides", common: "1a", lost: "1b", result: result{Counts: counts{Open: 2}, Spanning: 1}},
		{
			name:   "beginning far back",
			common: "1a" + strings.Repeat(" x", 1100),
			lost:   "1+",
			later:  "1-",
			want:   "1a",
			result: result{Counts: counts{Replayed: 1}, Spanning: 1},
		},
	}
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, "orders", c.common, c.lost, c.later)
			from := len(strings.Fields(c.common))
			until := from + len(strings.Fields(c.lost))
			got, result := f.replay(f.export(from, until), defaults)
			require.Equal(t, c.result, result)
			require.Equal(t, c.want, got)
			f.requireReplay("", f.export(from, until), defaults) // without a journal
		})
	}
}

func TestReplayOverlappingExports(t *testing.T) {
	f := newFixture(t, "orders", "a", "1b 1c 1+ d e 2f", "")
	f.requireReplay("e", f.export(5, 6), defaults)
	f.write("u v w x y")
	f.requireReplay("", f.export(5, 6), defaults) // the copy is below the exported offsets
	e := f.export(0, 3, 2, 7, 1, 2)
	f.requireReplay("1b 1c d", e, defaults)
}

func TestProgressSpeaksOnlyForCleanedOffsets(t *testing.T) {
	defaults := export.ReplayOptions{Evidence: export.Evidence{Known: map[string][]export.Tail{}}}
	f := newFixture(t, "orders", "a", "b c", "")
	e := f.export(1, 3)
	f.requireReplay("b c", e, defaults)
	f.lose(1)
	f.write("another-key")
	f.requireReplay("c", e, defaults)

	f.s.Topic("orders").Compacted = true
	f.lose(1)
	f.write("another-key")
	f.requireReplay("c", e, defaults)
	f.write("e")
	f.Compact("orders")
	f.requireReplay("", e, defaults)

	f.s.Topic("orders").Compacted = false
	f.Expire("orders")
	f.requireReplay("", e, defaults)
}

func TestReplayRefusals(t *testing.T) {
	tests := []struct {
		name  string
		alter func(*fixture, export.Export)
		want  string
	}{
		{
			name:  "another cluster",
			alter: func(f *fixture, _ export.Export) { f.s.ClusterID = "another" },
			want:  "has no topic",
		},
		{
			name:  "another topic id",
			alter: func(f *fixture, _ export.Export) { f.s.Topic("orders").ID[3]++ },
			want:  "has no topic",
		},
		{
			name: "a concurrent replay",
			alter: func(f *fixture, e export.Export) {
				lock := flock.New(e.Dir, flock.SetFlag(os.O_RDONLY))
				require.NoError(f.t, lock.Lock())
				f.t.Cleanup(func() { _ = lock.Close() })
			},
			want: "another process",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			f := newFixture(t, "orders", "", "a", "")
			e := f.export(0, 1)
			test.alter(f, e)
			_, err := e.Replay(t.Context(), f.client, f.s, defaults)
			require.ErrorContains(t, err, test.want)
			require.Equal(t, errkind.Refused, errkind.Of(err))
		})
	}
}

func TestReplayRefusesInternalTopics(t *testing.T) {
	f := newFixture(t, "__consumer_offsets", "", "a", "")
	_, err := f.export(0, 1).Replay(t.Context(), f.client, f.s, defaults)
	require.Equal(t, errkind.Refused, errkind.Of(err))
}

func TestReplayVerifiesFirst(t *testing.T) {
	f := newFixture(t, "orders", "", "a b", "")
	e := f.export(0, 2)
	files, _ := filepath.Glob(filepath.Join(e.Dir, "*.log"))
	for _, size := range []int64{e.Segments[0].Bytes - 1, e.Segments[0].Bytes / 2} {
		require.NoError(t, os.Truncate(files[0], size))
		got, result := f.replay(e, defaults)
		require.Empty(t, got)
		require.Equal(t, errkind.Integrity, errkind.Of(result.Err))
	}
}

func TestALimitedSurveyErrsTowardsMissing(t *testing.T) {
	f := newFixture(t, "orders", "a", "b", "")
	e := f.export(1, 2)
	f.write("x y z")
	f.requireReplay("b", e, defaults)

	for limit, missing := range map[int]int64{0: 0, 1: 1} {
		results, err := e.Survey(t.Context(), f.client, f.s, export.Evidence{}, limit)
		require.NoError(t, err)
		require.Equal(t, missing, results[0].Tails[0].Missing)
		f.requireReplay("", e, defaults)
	}
}
