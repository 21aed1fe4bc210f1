package experiment

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/pipeline/bundle"
)

const stored = "../../../evidence/experiments"

func eachStored(t *testing.T, test func(*testing.T, Experiment, Data)) {
	for _, e := range All {
		t.Run(e.Name, func(t *testing.T) {
			d, err := e.Load(stored)
			require.NoError(t, err)
			test(t, e, d)
		})
	}
}

func TestStoredPagesFollowFromTheirData(t *testing.T) {
	outputs, err := bundle.ReadOutputs(observerpatch.Data())
	require.NoError(t, err)
	eachStored(t, func(t *testing.T, e Experiment, d Data) {
		redrawn := t.TempDir()
		report, err := e.Store(redrawn, d)
		require.NoError(t, err)
		assert.NoError(t, report.Err())
		page, err := os.ReadFile(filepath.Join(stored, e.Name, PageFile))
		require.NoError(t, err)
		assert.Equal(t, e.page(d), string(page), "regenerate it with 'observer-lab experiment --redraw'")
		wantText, wantCoordinates := readPlot(t, redrawn, e)
		text, coordinates := readPlot(t, stored, e)
		require.Equal(t, wantText, text, "regenerate it with 'observer-lab experiment --redraw'")
		assert.InDeltaSlice(t, wantCoordinates, coordinates, 0.1)
		locked := slices.Concat(outputs.Targets[d.Release+"-kraft"], outputs.Targets[d.Release+"-both"])
		assert.True(t, slices.ContainsFunc(locked, func(o bundle.LockedOutput) bool { return maps.Equal(o.Jars, d.Jars) }),
			"the run used other jars than those in outputs.lock; run 'make experiment NAME=%s'", e.Name)
	})
}

func TestEveryStoredPageHasAnExperiment(t *testing.T) {
	entries, err := os.ReadDir(stored)
	require.NoError(t, err)
	for _, entry := range entries {
		known := slices.ContainsFunc(All, func(e Experiment) bool { return e.Name == entry.Name() })
		assert.True(t, known, "no experiment generates %s; delete it", entry.Name())
	}
}

func TestPageDescribesTheMethodOfItsRun(t *testing.T) {
	eachStored(t, func(t *testing.T, e Experiment, d Data) {
		d.Method = "An earlier method."
		assert.Contains(t, e.page(d), "## Conditions\n\n"+d.Method+"\n\n")
	})
}

// readPlot separates the numbers in a plot's tags, whose rounding may differ between architectures, from the rest.
func readPlot(t *testing.T, root string, e Experiment) (text string, coordinates []float64) {
	svg, err := os.ReadFile(filepath.Join(root, e.Name, PlotFile))
	require.NoError(t, err)
	number := regexp.MustCompile(`-?\d+(\.\d+)?(e-\d+)?`)
	text = regexp.MustCompile(`<[^>]+>`).ReplaceAllStringFunc(string(svg), func(tag string) string {
		for _, digits := range number.FindAllString(tag, -1) {
			value, err := strconv.ParseFloat(digits, 64)
			require.NoError(t, err)
			coordinates = append(coordinates, value)
		}
		return number.ReplaceAllString(tag, "0")
	})
	return text, coordinates
}

// The guides recommend the stored profile, and the soak runs the one in the code.
func TestStoredRunsUsedTheCurrentProfile(t *testing.T) {
	for _, e := range []Experiment{failover, zoneOutage} {
		d, err := e.Load(stored)
		require.NoError(t, err)
		for _, p := range profiles {
			for role, settings := range map[string]map[string]string{"broker": p.broker, "producer": p.producer} {
				assert.Equal(t, strings.Join(properties(settings), " "), d.Texts[key(p.name, role)],
					"run 'make experiment NAME=%s'", e.Name)
			}
		}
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

func TestTally(t *testing.T) {
	d := Data{Samples: map[string][]float64{}}
	d.tally([]string{"a", "b", "c"}, []string{"a", "a", "c", "a"}, "x")
	assert.Equal(t, map[string][]float64{"x/expected": {3}, "x/found": {4}, "x/missing": {1}, "x/duplicates": {2}},
		d.Samples)
}

func TestLongestGap(t *testing.T) {
	assert.EqualValues(t, 7, longestGap([]int64{0, 90, 107, 108}, 100), "counts from the fault")
	assert.EqualValues(t, 50, longestGap([]int64{101, 103, 153, 154}, 100), "an early recovery hides no later outage")
}

func TestOutageIncludesLeaderAndActiveController(t *testing.T) {
	assert.ElementsMatch(t, []int32{3, 1, 105, 101}, topologies[0].outage(3, 105))
	assert.ElementsMatch(t, []int32{2, 4, 101}, topologies[3].outage(2, 101))
}

func TestAnOutageEndedByTheExperimentIsALowerBound(t *testing.T) {
	assert.EqualValues(t, []any{3, "4.0", "42.0", "over 60"}, rtoCells([]float64{61.2, 4, 42}))
}
