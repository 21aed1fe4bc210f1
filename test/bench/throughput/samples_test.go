// Package throughput measures the patch's effect on producer throughput.
package throughput

import (
	"bytes"
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/gonum/stat/distuv"
)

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
	return fmt.Sprintf("%.2f %%, at most %.2f %% (%d of %d samples)", 100*float64(p.patched)/float64(p.samples), 100*most,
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
	require.Equal(t, "0.00 %, at most 0.30 % (0 of 1000 samples)", profile{samples: 1000}.String(), "the rule of three")
}
