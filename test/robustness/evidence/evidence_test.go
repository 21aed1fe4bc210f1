package evidence

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/scenario"
)

// storeRun makes a small stored run.
func storeRun(t *testing.T, root string) Run {
	t.Helper()
	s, err := scenario.Find("s17")
	require.NoError(t, err)
	p := s.NewPlan("4.1.0", release.KRaft)
	p.Generation = 1
	rec, err := Record(filepath.Join(t.TempDir(), "events"), p)
	require.NoError(t, err)
	rec.Mark("some", 1, "mark")
	require.NoError(t, rec.Close())
	r, err := Store(root, rec.History())
	require.NoError(t, err)
	return r
}

func TestEvaluateRoundTrip(t *testing.T) {
	root := t.TempDir()
	r := storeRun(t, root)
	require.Equal(t, scenario.Fail, r.Outcome.Verdict, "nothing was recorded that shows anything")
	runs, err := Load(root)
	require.NoError(t, err)
	require.Equal(t, []Run{r}, runs)
	again, err := Evaluate(runs[0].Path)
	require.NoError(t, err)
	require.Equal(t, runs[0], again)
}

func TestEvaluateRequiresPlan(t *testing.T) {
	r := storeRun(t, t.TempDir())
	require.NoError(t, os.WriteFile(r.Path, nil, 0o644))
	_, err := Evaluate(r.Path)
	require.Error(t, err)
	_, err = Load(t.TempDir())
	require.ErrorContains(t, err, "no run below")
}

func TestDescribeGenerations(t *testing.T) {
	current := Run{Plan: scenario.Plan{Generation: release.Generation}}
	require.NotContains(t, describeGenerations([]Run{current}), "newer")
	old := Run{Plan: scenario.Plan{Generation: 1}}
	require.Regexp(t, `1 of 2 runs describe generation 1 .* is newer`, describeGenerations([]Run{current, old}))
}

func TestClaimsRequirePass(t *testing.T) {
	root := t.TempDir()
	index := func(runs ...Run) string {
		page, err := renderIndex(root, runs)
		require.NoError(t, err)
		return page
	}
	failed := storeRun(t, root)
	good := failed
	good.Outcome = scenario.Outcome{
		Verdict: scenario.Pass, Measurements: []scenario.Measurement{{Name: scenario.LongestRecovery, MS: 1234}},
	}
	require.Contains(t, index(failed), "[fail (generation 1)](4.1.0.md#s17-kraft)")
	require.Contains(t, index(good), "| 1.2 s | [S17 on 4.1.0-kraft](4.1.0.md#s17-kraft)")
	require.Contains(t, index(good, failed, good), "not shown: fail")
	slow := good
	slow.Outcome.Measurements = []scenario.Measurement{{Name: scenario.LongestRecovery, MS: 1900}}
	require.Contains(t, index(good, slow, good), "| 1.9 s |")
	good.Plan.Generation = release.Generation
	require.Contains(t, index(good, failed), "| 1.2 s |")
	for _, c := range claims {
		_, err := scenario.Find(c.scenario)
		require.NoError(t, err, c.text)
	}
}

func TestNoFiguresWithoutRuns(t *testing.T) {
	page, err := renderIndex(t.TempDir(), nil)
	require.NoError(t, err)
	for _, s := range scenario.All() {
		page = strings.ReplaceAll(page, s.Title, "") // titles state parameters
	}
	require.NotRegexp(t, `\s\d[\d.,]* [a-z%]`, page)
}

func TestIndexEmbedsPlots(t *testing.T) {
	var b strings.Builder
	require.NoError(t, writeReports(&b, fstest.MapFS{
		"experiments/a/README.md": {Data: []byte("# Latency\n\n- **Target not met:** x.")},
		"experiments/a/plot.svg":  {},
	}))
	require.Contains(t, b.String(), "[Latency](experiments/a/README.md)\n\n![Latency](experiments/a/plot.svg)")
	require.Contains(t, b.String(), "**Targets or invariants not met: 1.**")
}

func TestStoreKeepsUnrelatedFiles(t *testing.T) {
	root := t.TempDir()
	notes := filepath.Join(filepath.Dir(storeRun(t, root).Path), "notes.txt")
	require.NoError(t, os.WriteFile(notes, nil, 0o644))
	storeRun(t, root)
	require.FileExists(t, notes)
}

func TestCopiedRunsAreRejected(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(root, "copy"), os.DirFS(filepath.Dir(storeRun(t, root).Path))))
	require.ErrorContains(t, WritePages(root), "belongs in")
}

func TestPageWithoutRunsIsRejected(t *testing.T) {
	root := t.TempDir()
	runs := []Run{storeRun(t, root)}
	require.NoError(t, WritePages(root))
	require.NoError(t, os.WriteFile(filepath.Join(root, "3.7.1.md"), []byte("pass"), 0o644))
	require.ErrorContains(t, CheckPages(root, runs), "3.7.1.md has no stored run")
}

// The run ends early, with a false failover and an outage that spans a fault and never ends.
func TestSoakTotalsComeFromTheHistory(t *testing.T) {
	s, err := scenario.Find(scenario.Soak)
	require.NoError(t, err)
	p := s.NewPlan("4.1.0", release.KRaft)
	p.Seconds = 7200
	r := Run{Plan: p, Outcome: s.Evaluate(history.History{
		{Mark: &history.Mark{Name: "cycle"}},
		{At: 100, View: &history.View{Brokers: []int32{1, 2}}},
		{At: 200, View: &history.View{Brokers: []int32{1}}},
		{At: 90_000, Op: &history.Op{Topic: p.Topic, End: 90_000}},
		{At: 95_000, Fault: &history.Fault{Phase: history.Inject, Began: 95_000, Targets: []int32{1}}},
		{At: 99_000, Op: &history.Op{Topic: p.Topic, End: 99_000, Outcome: history.Unknown}},
	}, p)}
	require.Equal(t, "0 of 2 | 3 | 2 | 2 | [9.0 s]("+r.link()+") | [not measured]("+r.link()+")", soakTotals([]Run{r, r}))
}

func TestMatrixCellShowsEveryVerdict(t *testing.T) {
	soak, err := scenario.Find(scenario.Soak)
	require.NoError(t, err)
	var leg []Run
	for i, verdict := range []string{scenario.Pass, scenario.Fail, scenario.Pass} {
		p := soak.NewPlan("4.1.0", release.KRaft)
		p.Seed = uint64(i + 1)
		p.Generation = release.Generation
		leg = append(leg, Run{Plan: p, Outcome: scenario.Outcome{Verdict: verdict}})
	}
	require.Equal(t, "[pass](4.1.0.md#s16-seed1-kraft) (2 runs), [fail](4.1.0.md#s16-seed2-kraft)", matrixCell(soak, leg))
}

func TestSoakExplainsFailedRuns(t *testing.T) {
	failed := storeRun(t, t.TempDir())
	var b strings.Builder
	writeSoak(&b, []Run{failed})
	require.Contains(t, b.String(), "("+failed.link()+"): fail (generation 1).** "+failed.Outcome.Reason())
}
