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

// lineKind says how the patch affects a line. It is zero for an untouched one.
type lineKind int

const (
	added lineKind = iota + 1
	changed
)

// countSamples adds the stack samples in 'jfr print' output to p. Time in the callees of an added line is attributed to
// the patch. Time in the callees of a changed line is not, because unpatched Kafka makes the same calls.
func countSamples(p *evidence.Profile, printed []byte, lines map[string]lineKind) {
	for _, sample := range bytes.Split(printed, []byte("jdk.ExecutionSample {"))[1:] {
		p.Samples++
		for depth, f := range frame.FindAllSubmatch(sample, -1) {
			kind := lines[string(f[1])+":"+string(f[2])]
			if kind == added || kind == changed && depth == 0 {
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
	countSamples(&p, []byte(printed), map[string]lineKind{
		"a.b.Partition:12": added,
		"a.b.Partition:13": changed,
		"a.b.Other:12":     changed,
	})
	require.Equal(t, evidence.Profile{Samples: 3, Patched: 2}, p)
}
