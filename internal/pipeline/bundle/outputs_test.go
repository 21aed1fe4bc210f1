package bundle

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/upstream/versions"
)

// outputs.lock records the expected build result for each target (a Kafka version and mode) and JDK. Catalog is the
// digest of the entire patch definition, and Diff is the digest of the diff for one target.

func TestPutLeavesNoStaleResultOfAnotherJDK(t *testing.T) {
	result := func(jdk int, catalog, diff string) LockedOutput {
		return LockedOutput{JDK: jdk, Generation: versions.Generation, Catalog: catalog, Diff: diff}
	}
	for _, tc := range []struct {
		name string
		put  LockedOutput
		want []LockedOutput
	}{
		{
			name: "the entry for another JDK is updated if the diff is unchanged",
			put:  result(17, "new", "d"),
			want: []LockedOutput{result(17, "new", "d"), result(21, "new", "d")},
		},
		{
			name: "the entry for another JDK is removed if the diff has changed",
			put:  result(17, "new", "e"),
			want: []LockedOutput{result(17, "new", "e")},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o := Outputs{Targets: map[string][]LockedOutput{"t": {result(17, "old", "d"), result(21, "old", "d")}}}
			o.Put("t", tc.put)
			assert.Equal(t, tc.want, o.Targets["t"])
		})
	}
}
