package recipe

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch/anchor"
)

// Review reports the reasons to make a new release from a recipe. In each case, history prepares the workspace (see
// release_test.go), and want lists the findings that require action.
func TestReview(t *testing.T) {
	stock := newSmallRelease(t)
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)

	released := func(w *workspace) {
		_, err := w.release()
		require.NoError(w.t, err)
	}
	tests := []struct {
		name    string
		history func(*workspace)
		want    []FindingKind
	}{
		{name: "a fresh release", history: released},
		{name: "no release yet", history: func(*workspace) {}, want: []FindingKind{StaleLock}},
		{
			name: "a changed backport",
			history: func(w *workspace) {
				released(w)
				w.replace("fix.patch", "+b", "+c")
			},
			want: []FindingKind{StaleLock},
		},
		{
			name: "a newer base",
			history: func(w *workspace) {
				released(w)
				w.moveTag(w.base)
			},
			want: []FindingKind{NewerBase},
		},
		{
			name: "the base image already has the requested library version",
			history: func(w *workspace) {
				w.replace(DefaultFile, "advisories: warn", "libraries: {org.slf4j: 1.7}")
				w.cacheJars() // the bundle now says that it needs libraries
				released(w)
			},
			want: []FindingKind{ObsoleteLibrary},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorkspace(t, stock, catalog)
			test.history(w)
			w.packager.Upstream.Dir = "no-sources"

			findings, err := w.project().Review(t.Context(), "")

			require.NoError(t, err)
			var actions []FindingKind
			for _, finding := range findings {
				if finding.NeedsAction && finding.Release == "4.1.0" {
					actions = append(actions, finding.Kind)
				}
			}
			assert.Equal(t, append(test.want, Unchecked), actions, "without sources, the patches must be reported as unchecked")
		})
	}
}
