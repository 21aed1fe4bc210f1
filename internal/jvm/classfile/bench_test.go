package classfile

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/jar"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/framework/maventest"
)

// pair is a class and its copy.
type pair struct {
	name string
	a    []byte
	b    []byte
}

// releasePairs pairs each Kafka class of 4.1.0 with a copy that has an extra constant, which forces Compare to
// parse both.
func releasePairs(b *testing.B) []pair {
	b.Helper()
	var pairs []pair
	for _, a := range maventest.Resolve(b.Context(), b, "4.1.0", "classpath/2.13", func(c maven.Coordinates) bool {
		return c.Group == "org.apache.kafka"
	}) {
		j, err := jar.Open(a.Path)
		require.NoError(b, err)
		for _, name := range j.Names() {
			if strings.HasSuffix(name, ".class") {
				class, err := j.Read(name)
				require.NoError(b, err)
				pairs = append(pairs, pair{name: name, a: class, b: withConstant(b, class)})
			}
		}
		require.NoError(b, j.Close())
	}
	return pairs
}

// withConstant adds a constant that nothing refers to at the end of the pool.
func withConstant(b *testing.B, class []byte) []byte {
	b.Helper()
	r := &reader{b: class, at: 8}
	p := readPool(r)
	require.NoError(b, r.err)
	out := slices.Insert(slices.Clone(class), r.at, tagUtf8, 0, 1, 'x')
	binary.BigEndian.PutUint16(out[8:], uint16(len(p.constants)+1))
	return out
}

// BenchmarkCompareAllClassesOfARelease compares every class of 4.1.0 with its own copy,
// instruction by instruction.
func BenchmarkCompareAllClassesOfARelease(b *testing.B) {
	pairs := releasePairs(b)
	for b.Loop() {
		for _, p := range pairs {
			r, err := Compare(p.a, p.b)
			require.NoError(b, err)
			require.Equal(b, Equivalent, r.Level, "%s: %v", p.name, r.Diff)
		}
	}
	b.ReportMetric(float64(len(pairs)), "classes")
}
