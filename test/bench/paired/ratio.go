// Package paired compares paired measurements.
package paired

import (
	"fmt"
	"math"

	"gonum.org/v1/gonum/stat"
	"gonum.org/v1/gonum/stat/distuv"
)

// Ratio is a measurement relative to a baseline.
type Ratio struct {
	// Mean is the geometric mean over all pairs.
	Mean float64 `json:"mean"`
	// Low and High are its 95% confidence interval.
	Low  float64 `json:"low"`
	High float64 `json:"high"`
}

// Compare returns the paired ratio of samples to baseline. It requires at least two pairs.
func Compare(samples, baseline []float64) (Ratio, error) {
	if len(samples) != len(baseline) || len(samples) < 2 {
		return Ratio{}, fmt.Errorf("%d samples and %d of the baseline: expected as many, and at least two",
			len(samples), len(baseline))
	}
	var logs []float64
	for i, s := range samples {
		if s <= 0 || baseline[i] <= 0 {
			return Ratio{}, fmt.Errorf("samples %v and %v: expected them above 0", s, baseline[i])
		}
		logs = append(logs, math.Log(s/baseline[i]))
	}
	mean, deviation := stat.MeanStdDev(logs, nil)
	student := distuv.StudentsT{Sigma: 1, Nu: float64(len(logs) - 1)}
	margin := student.Quantile(0.975) * stat.StdErr(deviation, float64(len(logs)))
	return Ratio{Mean: math.Exp(mean), Low: math.Exp(mean - margin), High: math.Exp(mean + margin)}, nil
}

// String returns the mean with its bounds.
func (r Ratio) String() string { return fmt.Sprintf("%.3f (%.3f to %.3f)", r.Mean, r.Low, r.High) }
