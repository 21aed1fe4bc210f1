package evidence

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/lab/scenario"
	"observer-patch/internal/upstream/release"
)

// storeRun makes a small stored run.
func storeRun(t *testing.T, root string) Run {
	t.Helper()
	s, err := scenario.Find("s17")
	require.NoError(t, err)
	dir, rec, err := Record(root, s.NewPlan("4.1.0", release.KRaft))
	require.NoError(t, err)
	rec.Mark("some", 1, "mark")
	require.NoError(t, rec.Close())
	r, err := Evaluate(dir)
	require.NoError(t, err)
	require.NoError(t, r.Write())
	return r
}

func TestEvaluateRoundTrip(t *testing.T) {
	root := t.TempDir()
	r := storeRun(t, root)
	require.Equal(t, scenario.Fail, r.Outcome.Verdict, "nothing was recorded that shows anything")
	runs, err := Load(root)
	require.NoError(t, err)
	require.Equal(t, []Run{r}, runs)
	require.True(t, runs[0].HasEvents())
	again, err := Evaluate(runs[0].Dir)
	require.NoError(t, err)
	require.Equal(t, runs[0], again)
}

func TestReportClaimsRequirePass(t *testing.T) {
	root := t.TempDir()
	r := storeRun(t, root)
	page, err := Report(root, []Run{r})
	require.NoError(t, err)
	require.Contains(t, page, "[fail](4.1.0-kraft/S17/README.md)")
	require.NotContains(t, page, "S17 on 4.1.0-kraft")
	r.Outcome.Verdict = scenario.Pass
	r.Outcome.Measurements = []scenario.Measurement{{Name: claims[0].figure, MS: 1234}}
	r.Plan.Scenario = claims[0].scenario
	page, err = Report(root, []Run{r})
	require.NoError(t, err)
	require.Contains(t, page, "| 1.2 s | ["+claims[0].scenario+" on 4.1.0-kraft](4.1.0-kraft/S17/README.md)")
	for _, c := range claims {
		_, err := scenario.Find(c.scenario)
		require.NoError(t, err, c.text)
	}
}

func TestEvaluateRequiresPlan(t *testing.T) {
	r := storeRun(t, t.TempDir())
	require.NoError(t, os.WriteFile(filepath.Join(r.Dir, EventsFile), nil, 0o644))
	_, err := Evaluate(r.Dir)
	require.Error(t, err)
	_, err = Load(t.TempDir())
	require.ErrorContains(t, err, "no run below")
}

func TestRecordKeepsUnrelatedFiles(t *testing.T) {
	root := t.TempDir()
	r := storeRun(t, root)
	notes := filepath.Join(r.Dir, "notes.txt")
	require.NoError(t, os.WriteFile(notes, nil, 0o644))
	_, rec, err := Record(root, r.Plan)
	require.NoError(t, err)
	require.NoError(t, rec.Close())
	require.FileExists(t, notes)
	require.NoFileExists(t, filepath.Join(r.Dir, ResultFile))
}

// A new generation of the patch must not leave the index presenting older runs as current.
func TestStoredIndexIsCurrent(t *testing.T) {
	const root = "../../../evidence"
	runs, err := Load(root)
	require.NoError(t, err)
	want, err := Report(root, runs)
	require.NoError(t, err)
	got, err := os.ReadFile(filepath.Join(root, PageFile))
	require.NoError(t, err)
	require.Equal(t, want, string(got), "run: observer-lab report evidence --out evidence/README.md")
}

func TestDescribeGenerations(t *testing.T) {
	current := Run{Plan: scenario.Plan{Generation: release.Generation}}
	require.NotContains(t, describeGenerations([]Run{current}), "newer")
	require.Regexp(t, `1 of 2 runs describe generation 1 .* is newer`, describeGenerations([]Run{current, {}}))
}
