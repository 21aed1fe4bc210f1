// Package throughput measures the patch's effect on producer throughput.
package throughput

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/evidence"
)

var frame = regexp.MustCompile(`(?m)^\s+([\w.]+)[\w$]*\.[^.]+\(.*\)\s+line: (\d+)`)

// countSamples adds 'jfr print' output to p. A sample is attributed to the patch if any frame is in added
// (class:line), so callees are included.
func countSamples(p *evidence.Profile, printed []byte, added map[string]bool) {
	for _, sample := range bytes.Split(printed, []byte("jdk.ExecutionSample {"))[1:] {
		p.Samples++
		for _, f := range frame.FindAllSubmatch(sample, -1) {
			if added[string(f[1])+":"+string(f[2])] {
				p.Patched++
				break
			}
		}
	}
}

func TestCountSamples(t *testing.T) {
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
	var p evidence.Profile
	countSamples(&p, []byte(printed), map[string]bool{"a.b.Partition:12": true, "a.b.Partition:13": true})
	require.Equal(t, evidence.Profile{Samples: 3, Patched: 2}, p)
}
