// These tests check the pages that are generated from the results in evidence/. A run is one execution of a fault
// scenario such as S17, and the soak is the scenario with random faults. A run is stale if the patch or the settings
// have changed since it was recorded.

package inventory

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/bench/experiment"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/scenario"
)

const storedEvidence = "../../../evidence"

var someJars = map[string]string{"kafka.jar": "aa"}

func newPlan(t *testing.T, id string) scenario.Plan {
	t.Helper()
	s, err := scenario.Find(id)
	require.NoError(t, err)
	p := s.NewPlan("4.1.0", versions.KRaft)
	p.Jars = someJars
	return p
}

// storeRun stores a run in which nothing happens, and which therefore fails.
func storeRun(t *testing.T, root string, p scenario.Plan) evidence.Run {
	t.Helper()
	rec, err := evidence.Record(filepath.Join(t.TempDir(), "events"), p)
	require.NoError(t, err)
	require.NoError(t, rec.Close())
	r, err := evidence.Store(root, rec.History())
	require.NoError(t, err)
	return r
}

// locking simulates an outputs.lock in which exactly the given patches are current.
func locking(patches ...evidence.Patch) evidence.Current {
	locked := lo.Map(patches, func(p evidence.Patch, _ int) bundle.LockedOutput {
		return bundle.LockedOutput{JDK: ReleaseJDK, Diff: p.Diff, Jars: p.Jars}
	})
	return evidence.Current{Outputs: bundle.Outputs{Targets: map[string][]bundle.LockedOutput{"4.1.0-kraft-full": locked}}}
}

func renderIndex(t *testing.T, runs ...Run) string {
	t.Helper()
	page, err := (&Inventory{Runs: runs}).renderIndex()
	require.NoError(t, err)
	return page
}

// A noisier repetition can turn a missed target into an inconclusive one, which must not remove it from the index.
func TestIndexListsEveryTargetThatIsNotMet(t *testing.T) {
	targets := []experiment.Claim{
		{Text: "target A", Holds: true},
		{Text: "target B", Inconclusive: true},
		{Text: "target C"},
	}
	inv := Inventory{Experiments: []experiment.Result{{Report: experiment.Report{Targets: targets}}}}
	page, err := inv.renderIndex()
	require.NoError(t, err)

	for _, target := range targets {
		assert.Equal(t, !target.Holds, strings.Contains(page, target.Text), target.Text)
	}
}

func TestStalenessOfARun(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(*scenario.Plan)
		want   evidence.Staleness
	}{
		{name: "the locked jars", change: func(*scenario.Plan) {}, want: evidence.Fresh},
		{
			name:   "other jars",
			change: func(p *scenario.Plan) { p.Jars = map[string]string{"kafka.jar": "bb"} },
			want:   evidence.PatchChanged,
		},
		{
			name:   "another failover profile",
			change: func(p *scenario.Plan) { p.Settings["broker.session.timeout.ms"] = "1" },
			want:   evidence.SettingsChanged,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			root := t.TempDir()
			p := newPlan(t, scenario.Soak)
			tc.change(&p)
			storeRun(t, root, p)
			inv, err := Load(root, locking(evidence.Patch{Jars: someJars}))
			require.NoError(t, err)
			assert.Equal(t, tc.want, inv.Runs[0].Staleness)
		})
	}
}

func TestTamperingIsDetected(t *testing.T) {
	for _, tc := range []struct {
		name   string
		tamper func(root string, r evidence.Run) error
		want   string
	}{
		{
			name: "a copied run",
			tamper: func(root string, r evidence.Run) error {
				return os.CopyFS(filepath.Join(root, "copy"), os.DirFS(filepath.Dir(r.Path)))
			},
			want: "belongs in",
		},
		{
			name:   "a deleted history",
			tamper: func(_ string, r evidence.Run) error { return os.Remove(r.Path) },
			want:   "S17.events.zst was deleted",
		},
		{
			name:   "a deleted target",
			tamper: func(_ string, r evidence.Run) error { return os.RemoveAll(filepath.Dir(r.Path)) },
			want:   "4.1.0.md has no stored result",
		},
		{
			name: "an edited page",
			tamper: func(root string, _ evidence.Run) error {
				return os.WriteFile(filepath.Join(root, "4.1.0.md"), []byte("pass"), 0o644)
			},
			want: "4.1.0.md does not match",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			root := t.TempDir()
			run := storeRun(t, root, newPlan(t, "S17"))
			inv, err := Load(root, evidence.Current{})
			require.NoError(t, err)
			require.NoError(t, inv.WritePages())
			require.NoError(t, inv.CheckPages())

			require.NoError(t, tc.tamper(root, run))
			inv, err = Load(root, evidence.Current{})
			if err == nil {
				err = inv.CheckPages()
			}
			assert.ErrorContains(t, err, tc.want)
		})
	}
}

func TestClaimsQuoteTheWorstRun(t *testing.T) {
	recovery := func(verdict string, ms float64) Run {
		return Run{Run: evidence.Run{
			Plan: newPlan(t, "S17"),
			Outcome: scenario.Outcome{
				Verdict:      verdict,
				Measurements: []scenario.Measurement{{Name: scenario.LongestRecovery, MS: ms}},
			},
		}}
	}
	good := recovery(scenario.Pass, 1234)
	slow := recovery(scenario.Pass, 1900)
	failed := recovery(scenario.Fail, 100)
	stale := slow
	stale.Staleness = evidence.PatchChanged
	other := Run{Run: evidence.Run{Plan: newPlan(t, "S1")}}
	ofOtherProfile := slow
	ofOtherProfile.Plan.Profile = versions.Minimal
	for _, tc := range []struct {
		name string
		runs Runs
		want string
	}{
		{name: "a single run", runs: Runs{good}, want: "| 1.2 s | [S17 on 4.1.0-kraft-full](4.1.0.md#s17-kraft-full) |"},
		{name: "the slowest run is quoted", runs: Runs{good, slow, good}, want: "| 1.9 s |"},
		{name: "a failed run hides the figure", runs: Runs{good, failed, good}, want: "| **not shown: fail** |"},
		{name: "a current run is preferred", runs: Runs{stale, good}, want: "| 1.2 s |"},
		{name: "a run of the other profile is not quoted", runs: Runs{good, ofOtherProfile}, want: "| 1.2 s |"},
		{name: "a stale run is labeled", runs: Runs{stale}, want: evidence.PatchChanged.Notice()},
		{name: "a current run of another scenario hides nothing", runs: Runs{stale, other}, want: "| 1.9 s |"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			assert.Contains(t, renderIndex(t, tc.runs...), tc.want)
		})
	}
}

func TestClaimsNameScenarios(t *testing.T) {
	for _, c := range slices.Concat(minimalClaims, fullClaims) {
		_, err := scenario.Find(c.scenario)
		require.NoError(t, err, c.text)
	}
}

func TestNoFiguresWithoutResults(t *testing.T) {
	page := renderIndex(t)
	require.NotRegexp(t, `\s\d[\d.,]* [a-z%]`, page)
}

func TestIndexExplainsFailedRuns(t *testing.T) {
	failed := Run{Run: storeRun(t, t.TempDir(), newPlan(t, "S17"))}
	assert.Contains(t, renderIndex(t, failed), "(4.1.0.md#s17-kraft-full). **Verdict: fail.** "+failed.Outcome.Reason())
}

// The run ends early, with a false failover and an outage that spans a fault and never ends.
func TestSoakTotalsComeFromTheHistory(t *testing.T) {
	soak, err := scenario.Find(scenario.Soak)
	require.NoError(t, err)
	p := newPlan(t, scenario.Soak)
	p.Seconds = 7200
	outcome := soak.Evaluate(history.History{
		{Mark: &history.Mark{Name: "cycle"}},
		{At: 100, View: &history.View{Brokers: []int32{1, 2}}},
		{At: 200, View: &history.View{Brokers: []int32{1}}},
		{At: 90_000, Op: &history.Op{Topic: p.Topic, End: 90_000}},
		{At: 95_000, Fault: &history.Fault{Phase: history.Inject, Began: 95_000, Targets: []int32{1}}},
		{At: 99_000, Op: &history.Op{Topic: p.Topic, End: 99_000, Outcome: history.Unknown}},
	}, p)
	fresh := Run{Run: evidence.Run{Plan: p, Outcome: outcome}}

	table := soakTable(Runs{fresh, fresh}).String()
	assert.Contains(t, table, "| 0 of 2 | 3 | 2 | 2 | "+fresh.link("9.0 s")+" | "+fresh.link("not measured")+" |")
}

func TestMatrixCellShowsEveryVerdict(t *testing.T) {
	soak, err := scenario.Find(scenario.Soak)
	require.NoError(t, err)
	var runs Runs
	for i, verdict := range []string{scenario.Pass, scenario.Fail} {
		p := newPlan(t, scenario.Soak)
		p.Seed = uint64(i + 1)
		runs = append(runs, Run{Run: evidence.Run{Plan: p, Outcome: scenario.Outcome{Verdict: verdict}}})
	}
	assert.Equal(t, "[pass](4.1.0.md#s16-seed1-kraft-full), [fail](4.1.0.md#s16-seed2-kraft-full)", matrixCell(soak, runs))
}

// With an empty outputs.lock, every result that is stored in the repository counts as stale.
func TestEveryStalePageSaysSo(t *testing.T) {
	inv, err := Load(storedEvidence, evidence.Current{})
	require.NoError(t, err)
	pages, err := inv.Pages()
	require.NoError(t, err)
	require.Greater(t, len(pages), len(inv.Experiments)+len(inv.Suites))
	for name, page := range pages {
		assert.True(t, strings.Contains(page, string(evidence.PatchChanged)), "%s has no label", name)
	}
}
