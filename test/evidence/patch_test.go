package evidence

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/pipeline/bundle"
)

// A stored result is fresh only if every patch that it measured matches the digests in outputs.lock, either by its jars
// or by its diff.
func TestStalenessOfAResult(t *testing.T) {
	jars := map[string]string{"core.jar": "aa", "metadata.jar": "bb"}
	current := Current{Outputs: bundle.Outputs{Targets: map[string][]bundle.LockedOutput{
		"3.9.2-both-full": {
			{JDK: 17, Diff: "dd", Jars: map[string]string{"core.jar": "cc"}},
			{JDK: 21, Diff: "dd", Jars: jars},
		},
	}}}
	for _, tc := range []struct {
		name     string
		measured []Patch
		want     Staleness
	}{
		{
			name:     "the jars of any locked JDK are fresh",
			measured: []Patch{{Release: "3.9.2", Profile: "full", Jars: jars}},
			want:     Fresh,
		},
		{name: "a matching diff is fresh", measured: []Patch{{Release: "3.9.2", Profile: "full", Diff: "dd"}}, want: Fresh},
		{
			name:     "another version's diff is stale",
			measured: []Patch{{Release: "3.9.1", Profile: "full", Diff: "dd"}},
			want:     PatchChanged,
		},
		{
			name:     "another profile's jars are stale",
			measured: []Patch{{Release: "3.9.2", Profile: "minimal", Jars: jars}},
			want:     PatchChanged,
		},
		{
			name:     "an incomplete set of jars is stale",
			measured: []Patch{{Release: "3.9.2", Profile: "full", Jars: map[string]string{"core.jar": "aa"}}},
			want:     PatchChanged,
		},
		{
			name:     "one outdated diff makes the result stale",
			measured: []Patch{{Release: "3.9.2", Profile: "full", Diff: "dd"}, {Release: "3.9.2", Profile: "full", Diff: "ee"}},
			want:     PatchChanged,
		},
		{
			name:     "a patch without digests is stale",
			measured: []Patch{{Release: "3.9.2", Profile: "full"}},
			want:     PatchChanged,
		},
		{name: "a result without a patch is stale", want: PatchChanged},
	} {
		t.Run(tc.name, func(t *testing.T) {
			assert.Equal(t, tc.want, current.Staleness(tc.measured...))
		})
	}
}
