package evidence

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/evidence/worktree"
)

// A stored test result can be reused only if it was recorded from a clean commit, with the current patch for the same
// Kafka version. The field reused is the expected number of reusable results.
func TestReusableResults(t *testing.T) {
	present := []Patch{{Release: "3.9.2", Diff: "other"}, {Release: "4.1.0", Diff: "present"}}
	for _, tc := range []struct {
		name   string
		diff   string
		commit worktree.Commit
		reused int
	}{
		{name: "the present patch", diff: "present", commit: "0123456789ab", reused: 1},
		{name: "an earlier patch", diff: "earlier", commit: "0123456789ab"},
		{name: "the patch of another Kafka version", diff: "other", commit: "0123456789ab"},
		{name: "a dirty tree", diff: "present", commit: "0123456789ab-dirty"},
		{name: "no commit", diff: "present"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tested := []Patch{{Release: "4.1.0", Diff: tc.diff}}
			origin := Origin{Commit: tc.commit}

			mutation := Mutation{Patches: tested, Results: []MutantResult{{Mutant: Mutant{Release: "4.1.0"}, Origin: origin}}}
			assert.Len(t, mutation.Reusable(present), tc.reused)

			module := UpstreamModule{UpstreamRun: UpstreamRun{Release: "4.1.0"}, Origin: origin}
			upstream := UpstreamTests{Patches: tested, Modules: []UpstreamModule{module}}
			assert.Len(t, upstream.Reusable(present).Modules, tc.reused)
			assert.Len(t, upstream.Reusable(present).Patches, tc.reused)
		})
	}
}

func TestAChangeToOneProfileKeepsTheResultsOfTheOther(t *testing.T) {
	origin := Origin{Commit: "0123456789ab"}
	var mutation Mutation
	var upstream UpstreamTests
	for _, profile := range versions.Profiles {
		tested := Patch{Release: "4.1.0", Profile: profile, Diff: string(profile)}
		mutant := Mutant{Release: "4.1.0", Profile: profile}
		mutation.Patches = append(mutation.Patches, tested)
		mutation.Results = append(mutation.Results, MutantResult{Mutant: mutant, Origin: origin})
		upstream.Put(tested, UpstreamModule{UpstreamRun: UpstreamRun{Release: "4.1.0", Profile: profile}, Origin: origin})
	}
	present := slices.Clone(mutation.Patches)
	present[1].Diff = "changed"

	assert.Equal(t, mutation.Results[:1], mutation.Reusable(present))
	want := UpstreamTests{Patches: upstream.Patches[:1], Modules: upstream.Modules[:1]}
	assert.Equal(t, want, upstream.Reusable(present))
}

func TestPutReplacesTheResultOfAModule(t *testing.T) {
	tested := Patch{Release: "4.1.0"}
	var u UpstreamTests
	run := UpstreamRun{Release: "4.1.0", Module: "core"}
	u.Put(tested, UpstreamModule{UpstreamRun: run, Broken: true})
	assert.False(t, u.Passed(run))

	repeated := UpstreamModule{UpstreamRun: run}
	u.Put(tested, repeated)
	assert.Equal(t, UpstreamTests{Patches: []Patch{tested}, Modules: []UpstreamModule{repeated}}, u)
}
