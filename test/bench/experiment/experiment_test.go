// These tests check how experiments are evaluated, using the runs stored in evidence/ and hand-written samples. They
// start no cluster.
//
// An experiment makes claims about its measurements. An invariant is a claim about correctness, and a target is a claim
// about performance.

package experiment

import (
	"errors"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gonum.org/v1/gonum/floats"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/tier"
)

const stored = "../../../evidence/experiments"

func eachStored(t *testing.T, test func(*testing.T, Experiment, Data)) {
	for _, e := range All {
		d, err := e.Load(stored)
		if errors.Is(err, fs.ErrNotExist) {
			continue // not every experiment has a stored run
		}
		t.Run(e.Name, func(t *testing.T) {
			require.NoError(t, err)
			test(t, e, d)
		})
	}
}

func TestStoredRunsKeepTheInvariants(t *testing.T) {
	eachStored(t, func(t *testing.T, e Experiment, d Data) {
		assert.NoError(t, e.evaluate(d).Err())
	})
}

func TestStoredPlotsFollowFromTheirData(t *testing.T) {
	eachStored(t, func(t *testing.T, e Experiment, d Data) {
		path := filepath.Join(stored, e.Name, PlotFile)
		redrawn, err := e.Evaluate(d, evidence.Current{}).Plot()
		require.NoError(t, err)
		svg, err := os.ReadFile(path)
		require.NoError(t, err)

		wantText, wantCoordinates := splitPlot(t, redrawn)
		text, coordinates := splitPlot(t, svg)
		if text != wantText || !floats.EqualFunc(coordinates, wantCoordinates, roundsAlike) {
			golden.Assert(t, path, string(redrawn))
		}
	})
}

func roundsAlike(a, b float64) bool { return math.Abs(a-b) <= 0.1 }

var (
	svgTag    = regexp.MustCompile(`<[^>]+>`)
	svgNumber = regexp.MustCompile(`-?\d+(\.\d+)?(e-\d+)?`)
)

// splitPlot separates the numbers in a plot's tags, whose rounding may differ between architectures, from the rest.
func splitPlot(t *testing.T, svg []byte) (text string, coordinates []float64) {
	text = svgTag.ReplaceAllStringFunc(string(svg), func(tag string) string {
		for _, digits := range svgNumber.FindAllString(tag, -1) {
			value, err := strconv.ParseFloat(digits, 64)
			require.NoError(t, err)
			coordinates = append(coordinates, value)
		}
		return svgNumber.ReplaceAllString(tag, "0")
	})
	return text, coordinates
}

func TestStoreRoundTrip(t *testing.T) {
	d, err := failover.Load(stored)
	require.NoError(t, err)
	root := t.TempDir()
	require.NoError(t, failover.Evaluate(d, evidence.Current{}).Store(root))

	loaded, err := failover.Load(root)
	require.NoError(t, err)
	assert.Equal(t, d, loaded)
	assert.FileExists(t, filepath.Join(root, failover.Name, PageFile))
	assert.FileExists(t, filepath.Join(root, failover.Name, PlotFile))
}

func TestPageDescribesTheMethodOfItsRun(t *testing.T) {
	d := Data{Conditions: Conditions{Method: "An earlier method."}}
	assert.Contains(t, failover.Evaluate(d, evidence.Current{}).Page(), "## Conditions\n\n"+d.Method+"\n\n")
}

// The guides print the current settings next to the stored results, so a run with other settings must be labeled stale.
func TestRunWithOtherSettingsIsStale(t *testing.T) {
	jars := map[string]string{"kafka.jar": "aa"}
	locked := map[string][]bundle.LockedOutput{"4.1.0-kraft-full": {{Jars: jars}}}
	current := evidence.Current{Outputs: bundle.Outputs{Targets: locked}}
	for _, e := range []Experiment{failover, zoneOutage, replication} {
		t.Run(e.Name, func(t *testing.T) {
			require.NotEmpty(t, e.settings)
			d := Data{Conditions: Conditions{Release: "4.1.0", Profile: "full", Jars: jars}, Texts: maps.Clone(e.settings)}
			assert.Equal(t, evidence.Fresh, e.Evaluate(d, current).Staleness)
			assert.Equal(t, evidence.PatchChanged, e.Evaluate(d, evidence.Current{}).Staleness)

			clear(d.Texts)
			assert.Equal(t, evidence.SettingsChanged, e.Evaluate(d, current).Staleness)
		})
	}
}

func claimsOf(r Report) []Claim { return slices.Concat(r.Invariants, r.Targets) }

func TestNoClaimHoldsWithoutData(t *testing.T) {
	for _, e := range All {
		for _, c := range claimsOf(e.evaluate(Data{})) {
			assert.False(t, c.Holds, c.Text)
		}
	}
}

// Each claim must fail for some corruption of a single series or digest.
func TestEveryClaimRejectsBadData(t *testing.T) {
	tier.Slow(t)
	eachStored(t, func(t *testing.T, e Experiment, d Data) {
		rejected := map[int]bool{}
		evaluate := func() {
			for i, c := range claimsOf(e.evaluate(d)) {
				rejected[i] = rejected[i] || !c.Holds
			}
		}
		for name, samples := range d.Samples {
			for _, wrong := range []float64{0, 1000} {
				d.Samples[name] = slices.Repeat([]float64{wrong}, len(samples))
				evaluate()
			}
			d.Samples[name] = samples
		}
		for name, text := range d.Texts {
			d.Texts[name] = "wrong"
			evaluate()
			d.Texts[name] = text
		}
		for i, c := range claimsOf(e.evaluate(d)) {
			assert.True(t, rejected[i], c.Text)
		}
	})
}

// tally compares the expected records (first argument) with the records that were found (second argument).
func TestTally(t *testing.T) {
	d := Data{Samples: map[string][]float64{}}
	d.tally([]string{"a", "b", "c"}, []string{"a", "a", "c", "a"}, "x")
	assert.Equal(t, map[string][]float64{"x/expected": {3}, "x/found": {4}, "x/missing": {1}, "x/duplicates": {2}},
		d.Samples)
}

// The arguments of longestGap are the times of the acknowledgments, and the time of the fault.
func TestLongestGap(t *testing.T) {
	assert.EqualValues(t, 7, longestGap([]int64{0, 90, 107, 108}, 100), "counts from the fault")
	assert.EqualValues(t, 50, longestGap([]int64{101, 103, 153, 154}, 100), "an early recovery hides no later outage")
}

// outage takes the IDs of the leader and of the active controller, and returns the nodes to take down.
func TestOutageIncludesLeaderAndActiveController(t *testing.T) {
	assert.ElementsMatch(t, []int32{3, 1, 105, 101}, topologies[0].outage(3, 105))
	assert.ElementsMatch(t, []int32{2, 4, 101}, topologies[3].outage(2, 101))
}

func TestAnOutageEndedByTheExperimentIsALowerBound(t *testing.T) {
	assert.EqualValues(t, []any{3, "4.0", "42.0", "over 60"}, rtoCells([]float64{61.2, 4, 42}))
}

func TestAnIntervalAroundTheLimitIsInconclusive(t *testing.T) {
	tests := []struct {
		name      string
		low, high float64
		want      Claim
	}{
		{name: "an interval that ends at the limit holds", low: 1, high: 3, want: Claim{Holds: true}},
		{name: "an interval around the limit is inconclusive", low: 2, high: 4, want: Claim{Inconclusive: true}},
		{name: "an interval above the limit fails", low: 4, high: 5},
		{name: "a missing measurement fails", low: math.NaN(), high: math.NaN()},
	}
	for _, test := range tests {
		var r Report
		r.targetWithin(test.low, test.high, 3, "")
		assert.Equal(t, []Claim{test.want}, r.Targets, test.name)
	}
}

func TestAnApplicationWorksOnceEveryPartitionHasANewRecord(t *testing.T) {
	cut := time.UnixMilli(100)
	events := []event{
		{partition: 1, sentAt: 99, at: 101}, // sent before the cut, so it does not count
		{partition: 0, sentAt: 101, at: 200},
		{partition: 0, sentAt: 102, at: 300},
		{partition: 1, sentAt: 103, at: 400},
	}

	_, works := timeUntilAllPartitions(events[:3], 2, cut)
	assert.False(t, works)

	took, works := timeUntilAllPartitions(events, 2, cut)
	assert.True(t, works)
	assert.Equal(t, 300*time.Millisecond, took)
}
