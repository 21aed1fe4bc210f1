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
	require.InDelta(t, 2.776*0.7071, math.Log(r.High), 1e-3, "2.776 is Student's t at 95% for 5 pairs")
	require.InDelta(t, -2.776*0.7071, math.Log(r.Low), 1e-3)
}

func TestCompareRefusesUnpairedSamples(t *testing.T) {
	for name, c := range map[string][2][]float64{
		"no samples":        {nil, nil},
		"only one pair":     {{1}, {1}},
		"different lengths": {{1, 2}, {1}},
		"a zero sample":     {{1, 0}, {1, 1}},
		"a negative sample": {{1, 1}, {1, -1}},
	} {
		_, err := Compare(c[0], c[1])
		require.Error(t, err, name)
	}
}
