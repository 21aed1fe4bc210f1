// A run is one execution of a fault scenario, such as S17. It is stored as a history of events and the outcome computed
// from them. These tests cover storing runs, and detecting edited or deleted runs.

package evidence

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/history"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/scenario"
)

const storedEvidence = "../../evidence"

// storeRun stores a run of a scenario in which nothing happens.
func storeRun(t *testing.T, root, id string) Run {
	t.Helper()
	s, err := scenario.Find(id)
	require.NoError(t, err)
	rec, err := Record(filepath.Join(t.TempDir(), "events"), s.NewPlan("4.1.0", versions.KRaft))
	require.NoError(t, err)
	rec.Mark("some", 1, "mark")
	require.NoError(t, rec.Close())
	r, err := Store(root, rec.History())
	require.NoError(t, err)
	return r
}

func TestEvaluateRoundTrip(t *testing.T) {
	root := t.TempDir()
	stored := storeRun(t, root, "S17")
	require.Equal(t, scenario.Fail, stored.Outcome.Verdict, "a run without any traffic must fail")

	runs, err := Load(root)
	require.NoError(t, err)
	require.Equal(t, []Run{stored}, runs)

	again, err := Evaluate(stored.Path)
	require.NoError(t, err)
	require.Equal(t, stored, again)
}

func TestEvaluateRequiresPlan(t *testing.T) {
	r := storeRun(t, t.TempDir(), "S17")
	require.NoError(t, os.WriteFile(r.Path, nil, 0o644))
	_, err := Evaluate(r.Path)
	require.Error(t, err)
}

func TestStoreKeepsUnrelatedFiles(t *testing.T) {
	root := t.TempDir()
	first := storeRun(t, root, "S17")
	notes := filepath.Join(filepath.Dir(first.Path), "notes.txt")
	require.NoError(t, os.WriteFile(notes, nil, 0o644))
	storeRun(t, root, "S17")
	require.FileExists(t, notes)
}

func TestFindIgnoresADeletedRun(t *testing.T) {
	root := t.TempDir()
	stored := storeRun(t, root, "S17")
	found, err := Find(root, stored.Plan)
	require.NoError(t, err)
	require.Equal(t, stored, found)

	require.NoError(t, os.Remove(stored.Path))
	found, err = Find(root, stored.Plan)
	require.NoError(t, err)
	require.Zero(t, found)
}

func TestRecheckRequiresRuns(t *testing.T) {
	_, _, err := Recheck(t.TempDir(), false)
	require.ErrorContains(t, err, "no run below")
}

func TestRecheckDetectsTampering(t *testing.T) {
	h, err := history.Load(filepath.Join(storedEvidence, "4.1.0-kraft-full", "S20.events.zst"))
	require.NoError(t, err)
	for _, tc := range []struct {
		name   string
		tamper func(root string, r Run) error
	}{
		{
			name: "an edited measurement",
			tamper: func(_ string, r Run) error {
				r.Outcome.Measurements[0].MS++
				return r.Write()
			},
		},
		{
			name: "a run that claims other jars",
			tamper: func(_ string, r Run) error {
				r.Plan.Jars = map[string]string{"kafka.jar": "aa"}
				return r.Write()
			},
		},
		{name: "a deleted outcome", tamper: func(_ string, r Run) error { return r.forget() }},
		{name: "a deleted history", tamper: func(_ string, r Run) error { return os.Remove(r.Path) }},
		{
			name: "a deleted history, after another run was stored",
			tamper: func(root string, r Run) error {
				err := os.Remove(r.Path)
				storeRun(t, root, "S2")
				return err
			},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			root := t.TempDir()
			storeRun(t, root, "S1")
			run, err := Store(root, h)
			require.NoError(t, err)
			require.NoError(t, tc.tamper(root, run))

			for _, rewrite := range []bool{false, true} {
				_, differences, err := Recheck(root, rewrite)
				require.NoError(t, err)
				require.Len(t, differences, 1)
				assert.Equal(t, run.Path, differences[0].Path)
			}

			_, differences, err := Recheck(root, false)
			require.NoError(t, err)
			assert.Empty(t, differences, "after the rewrite")
		})
	}
}

// This test ignores -update on purpose: 'make update' must not make an edited or deleted run look right.
func TestStoredVerdictsFollowFromTheirHistories(t *testing.T) {
	tier.Slow(t)
	_, differences, err := Recheck(storedEvidence, false)
	require.NoError(t, err)
	assert.Empty(t, differences, "after changing a rule, run: observer-lab recheck --rewrite evidence")
}

// Soak runs use consecutive seeds, so a gap reveals a deleted run, even after 'recheck --rewrite'.
func TestStoredSoakSkipsNoSeed(t *testing.T) {
	runs, err := Load(storedEvidence)
	require.NoError(t, err)
	seeds := map[string]uint64{}
	for _, r := range runs {
		if r.Plan.Scenario != scenario.Soak {
			continue
		}
		target := Target(r.Plan)
		seeds[target]++
		require.Equal(t, seeds[target], r.Plan.Seed, "the soak on %s skips a seed; run 'make soak'", target)
	}
	require.NotEmpty(t, seeds)
}

func TestStoredEvidenceIsSmall(t *testing.T) {
	const block = 4096
	var size int64
	require.NoError(t, filepath.Walk(storedEvidence, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += (info.Size() + block - 1) / block * block
		}
		return err
	}))
	require.Less(t, size, int64(5_000_000), "bytes on disk")
}
