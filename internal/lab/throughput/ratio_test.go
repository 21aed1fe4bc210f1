// Package throughput measures the patch's effect on producer throughput.
package throughput

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/gonum/stat"
	"gonum.org/v1/gonum/stat/distuv"
)

// Ratio is throughput relative to a baseline.
type Ratio struct {
	// Mean is the geometric mean over all pairs. Low and High are its 95% confidence interval.
	Mean, Low, High float64
}

// Compare returns the paired ratio of speeds to baseline. It requires at least two pairs.
func Compare(speeds, baseline []float64) (Ratio, error) {
	if len(speeds) != len(baseline) || len(speeds) < 2 {
		return Ratio{}, fmt.Errorf("%d speeds and %d of the baseline: expected as many, and at least two",
			len(speeds), len(baseline))
	}
	var logs []float64
	for i, s := range speeds {
		if s <= 0 || baseline[i] <= 0 {
			return Ratio{}, fmt.Errorf("speeds %v and %v: expected them above 0", s, baseline[i])
		}
		logs = append(logs, math.Log(s/baseline[i]))
	}
	mean, deviation := stat.MeanStdDev(logs, nil)
	student := distuv.StudentsT{Sigma: 1, Nu: float64(len(logs) - 1)}
	off := student.Quantile(0.975) * stat.StdErr(deviation, float64(len(logs)))
	return Ratio{Mean: math.Exp(mean), Low: math.Exp(mean - off), High: math.Exp(mean + off)}, nil
}

// String returns the mean with its bounds.
func (r Ratio) String() string { return fmt.Sprintf("%.3f (%.3f to %.3f)", r.Mean, r.Low, r.High) }

func TestCompareConfidenceInterval(t *testing.T) {
	var speeds, baseline []float64
	for _, log := range []float64{-2, -1, 0, 1, 2} { // standard deviation 1.5811, standard error 0.7071
		speeds, baseline = append(speeds, math.Exp(log)), append(baseline, 1)
	}
	r, err := Compare(speeds, baseline)
	require.NoError(t, err)
	require.InDelta(t, 1, r.Mean, 1e-9)
	require.InDelta(t, 2.776*0.7071, math.Log(r.High), 1e-3, "2.776 for 5 pairs, from a table")
	require.InDelta(t, -2.776*0.7071, math.Log(r.Low), 1e-3)
}

func TestCompareRefusesUnpairedSamples(t *testing.T) {
	for name, c := range map[string][2][]float64{
		"none": {nil, nil}, "one": {{1}, {1}}, "one is missing": {{1, 2}, {1}}, "zero": {{1, 0}, {1, 1}},
		"negative": {{1, 1}, {1, -1}},
	} {
		_, err := Compare(c[0], c[1])
		require.Error(t, err, name)
	}
}

// profile counts execution samples, in total and in patched lines.
type profile struct{ samples, patched int }

var frame = regexp.MustCompile(`(?m)^\s+([\w.]+)[\w$]*\.[^.]+\(.*\)\s+line: (\d+)`)

// count adds 'jfr print' output. A sample is attributed to the patch if any frame is in added (class:line), so
// callees are included.
func (p *profile) count(printed []byte, added map[string]bool) {
	for _, look := range bytes.Split(printed, []byte("jdk.ExecutionSample {"))[1:] {
		p.samples++
		for _, f := range frame.FindAllSubmatch(look, -1) {
			if added[string(f[1])+":"+string(f[2])] {
				p.patched++
				break
			}
		}
	}
}

// String returns the patch's share of samples and its 95% Clopper-Pearson upper bound.
func (p profile) String() string {
	most := distuv.Beta{Alpha: float64(p.patched + 1), Beta: float64(p.samples - p.patched)}.Quantile(0.95)
	return fmt.Sprintf("%.2f %%, at most %.2f %% (%d of %d looks)", 100*float64(p.patched)/float64(p.samples), 100*most,
		p.patched, p.samples)
}

func TestProfileCount(t *testing.T) {
	const printed = `jdk.ExecutionSample {
  stackTrace = [
    java.util.HashMap.getNode(Object) line: 7
    a.b.Partition.isObserver(int) line: 12
    a.b.Partition.isObserver(int) line: 12
    java.lang.Thread.run() line: 840
  ]
}
jdk.ExecutionSample {
  stackTrace = [
    a.b.Partition$Inner.$anonfun$apply$1(Partition, int) line: 13
  ]
}
jdk.ExecutionSample {
  stackTrace = [
    a.b.Partition.other(int) line: 14
    a.b.Other.isObserver(int) line: 12
  ]
}
`
	var p profile
	p.count([]byte(printed), map[string]bool{"a.b.Partition:12": true, "a.b.Partition:13": true})
	require.Equal(t, profile{samples: 3, patched: 2}, p)
}

func TestProfileUpperBound(t *testing.T) {
	require.Equal(t, "0.00 %, at most 0.30 % (0 of 1000 looks)", profile{samples: 1000}.String(), "the rule of three")
}
