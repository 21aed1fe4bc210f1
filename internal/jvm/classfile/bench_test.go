package classfile_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/classfile"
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
				pairs = append(pairs, pair{name: name, a: class, b: classfile.WithConstant(b, class)})
			}
		}
		require.NoError(b, j.Close())
	}
	return pairs
}

// BenchmarkCompareAllClassesOfARelease compares every class of 4.1.0 with its own copy,
// instruction by instruction.
func BenchmarkCompareAllClassesOfARelease(b *testing.B) {
	pairs := releasePairs(b)
	for b.Loop() {
		for _, p := range pairs {
			r, err := classfile.Compare(p.a, p.b)
			require.NoError(b, err)
			require.Equal(b, classfile.Equivalent, r.Level, "%s: %v", p.name, r.Diff)
		}
	}
	b.ReportMetric(float64(len(pairs)), "classes")
}
