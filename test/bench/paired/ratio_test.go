// These tests check the confidence interval that Compare computes for known samples, and its handling of invalid input.

package paired

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompareConfidenceInterval(t *testing.T) {
	var speeds, baseline []float64
	for _, log := range []float64{-2, -1, 0, 1, 2} { // standard deviation 1.5811, standard error 0.7071
		speeds = append(speeds, math.Exp(log))
		baseline = append(baseline, 1)
	}
	r, err := Compare(speeds, baseline)
	require.NoError(t, err)
	require.InDelta(t, 1, r.Mean, 1e-9)
	require.InDelta(t, 2.776*0.7071, math.Log(r.High), 1e-3, "2.776 for 5 pairs, from a table")
	require.InDelta(t, -2.776*0.7071, math.Log(r.Low), 1e-3)
}

func TestCompareRefusesUnpairedSamples(t *testing.T) {
	for name, c := range map[string][2][]float64{
		"none":           {nil, nil},
		"one":            {{1}, {1}},
		"one is missing": {{1, 2}, {1}},
		"zero":           {{1, 0}, {1, 1}},
		"negative":       {{1, 1}, {1, -1}},
	} {
		_, err := Compare(c[0], c[1])
		require.Error(t, err, name)
	}
}
