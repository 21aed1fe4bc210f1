package evidence

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/pipeline/bundle"
)

func TestStaleness(t *testing.T) {
	jars := map[string]string{"core.jar": "aa", "metadata.jar": "bb"}
	current := Current{Outputs: bundle.Outputs{Targets: map[string][]bundle.LockedOutput{
		"3.9.2-both": {
			{JDK: 17, Diff: "dd", Jars: map[string]string{"core.jar": "cc"}},
			{JDK: 21, Diff: "dd", Jars: jars},
		},
	}}}
	for _, tc := range []struct {
		name     string
		measured []Patch
		want     Staleness
	}{
		{name: "the jars of any locked JDK", measured: []Patch{{Release: "3.9.2", Jars: jars}}, want: Fresh},
		{name: "the locked diff", measured: []Patch{{Release: "3.9.2", Diff: "dd"}}, want: Fresh},
		{name: "the diff of another release", measured: []Patch{{Release: "3.9.1", Diff: "dd"}}, want: PatchChanged},
		{
			name:     "only one of the jars",
			measured: []Patch{{Release: "3.9.2", Jars: map[string]string{"core.jar": "aa"}}},
			want:     PatchChanged,
		},
		{
			name:     "one of two diffs",
			measured: []Patch{{Release: "3.9.2", Diff: "dd"}, {Release: "3.9.2", Diff: "ee"}},
			want:     PatchChanged,
		},
		{name: "a patch without digests", measured: []Patch{{Release: "3.9.2"}}, want: PatchChanged},
		{name: "no patch", want: PatchChanged},
	} {
		t.Run(tc.name, func(t *testing.T) {
			assert.Equal(t, tc.want, current.Staleness(tc.measured...))
		})
	}
}
