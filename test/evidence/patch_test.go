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
		{name: "the jars of any locked JDK", measured: []Patch{{Jars: jars}}, want: Fresh},
		{name: "the locked diff", measured: []Patch{{Diff: "dd"}}, want: Fresh},
		{name: "only one of the jars", measured: []Patch{{Jars: map[string]string{"core.jar": "aa"}}}, want: PatchChanged},
		{name: "another diff on one release", measured: []Patch{{Diff: "dd"}, {Diff: "ee"}}, want: PatchChanged},
		{name: "a patch without digests", measured: []Patch{{Release: "3.9.2"}}, want: PatchChanged},
		{name: "no patch", want: PatchChanged},
	} {
		t.Run(tc.name, func(t *testing.T) {
			assert.Equal(t, tc.want, current.Staleness(tc.measured...))
		})
	}
}
