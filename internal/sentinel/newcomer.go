package sentinel

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/drift"
	"observer-patch/internal/upstream/release"
)

// Candidate is a release, release candidate or branch of upstream that the matrix does not have,
// and how the newest rules fare with it.
type Candidate struct {
	// Name is the version, or the branch's name.
	Name string `json:"name"`
	// Version is what its files say, e.g. 4.4.0; a branch's is that of the release it leads to.
	Version string `json:"version"`
	// Tag, Branch and Commit are set for what is in git, Published for what is on Maven.
	Tag       string `json:"tag,omitempty"`
	Branch    string `json:"branch,omitempty"`
	Commit    string `json:"commit,omitempty"`
	Published bool   `json:"published"`
	// Changes are what upstream changed in the files that the patch changes, as the published jars show it.
	Changes *drift.Changes `json:"changes,omitempty"`
	// Origin is where the tried sources came from.
	Origin string `json:"origin,omitempty"`
	// Verdict is one sentence that begins with "would work as is", "anchors moved", "needs
	// work" or "not tried".
	Verdict string `json:"verdict"`
	Status  Status `json:"status"`
	// Against is the release with whose rules and sources it was compared.
	Against string   `json:"against,omitempty"`
	Targets []Result `json:"targets,omitempty"`
	// Drifts are the places that do not fit, each once.
	Drifts []Drift `json:"drifts,omitempty"`
	// Entry is the entry for versions.yaml.
	Entry string `json:"entry,omitempty"`
}

// Drift is a place that a candidate does not have exactly once, compared with the last release
// that has it.
type Drift struct {
	anchor.Mismatch
	// LastGood is that release, empty when there is none.
	LastGood string `json:"lastGood,omitempty"`
	// Member is the beginning of the enclosing method's first line, at most 60 characters.
	Member string `json:"member,omitempty"`
	// Changed counts the lines of the method that upstream took away and added.
	Removed int `json:"removed"`
	Added   int `json:"added"`
	// Elsewhere are other files that may have the place now.
	Elsewhere []string `json:"elsewhere,omitempty"`
}

// NewVersions returns the published versions that the matrix does not have and that are newer than its oldest one.
func NewVersions(m *release.Matrix, published []string) []Candidate {
	var found []*semver.Version
	for _, text := range published {
		v, err := semver.StrictNewVersion(text)
		if err == nil && v.Prerelease() == "" && v.GreaterThan(m.Releases[0].Version) && !slices.ContainsFunc(m.Releases, func(r release.Release) bool { return r.Version.Equal(v) }) {
			found = append(found, v)
		}
	}
	slices.SortFunc(found, (*semver.Version).Compare)
	out := make([]Candidate, len(found))
	for i, v := range found {
		out[i] = Candidate{Name: v.String(), Version: v.String(), Published: true}
	}
	return out
}

// Release returns the release that a candidate is taken for.
func (n Candidate) Release(m *release.Matrix) (release.Release, error) {
	v, err := semver.StrictNewVersion(n.Version)
	if err != nil {
		return release.Release{}, fmt.Errorf("version %q of %s: expected three numbers", n.Version, n.Name)
	}
	r, err := m.Untested(v)
	r.Tag = cmp.Or(n.Tag, r.Tag)
	return r, err
}

// Evaluate sets verdict and status from the results of the targets. A branch's drift is a warning
// of what comes; it counts like a release's.
func (n *Candidate) Evaluate() {
	n.Status = Passed
	built, proven := false, false
	var wrong string
	for _, t := range n.Targets {
		n.Status = worse(n.Status, t.Status())
		if s, ok := t.Step(Build); ok && s.Status == Passed {
			built = true
		}
		if s, ok := t.Step(Proof); ok && s.Status == Passed {
			proven = true
		}
		for _, s := range t.Steps {
			if wrong == "" && s.Status != Passed && s.Status != Skipped {
				wrong = fmt.Sprintf("%s of %s: %s", s.Step, t.Target, firstLine(s.Detail))
			}
		}
	}
	switch {
	case len(n.Targets) == 0:
		n.Status = Failed
	case len(n.Drifts) > 0:
		n.Verdict = n.driftVerdict()
	case n.Status != Passed && n.Status != Skipped:
		n.Verdict = "needs work: " + wrong
	case built && proven:
		n.Verdict = "would work as is: every anchor matches once, and it builds and is proven"
	case built:
		n.Verdict = "would work as is: every anchor matches once, and it builds; not proven"
	default:
		n.Verdict = "would work as is: every anchor matches once; not built"
	}
}

// Proven reports whether every target was built and proven.
func (n Candidate) Proven() bool {
	return n.Status == Passed && len(n.Targets) > 0 && !slices.ContainsFunc(n.Targets, func(t Result) bool {
		s, ok := t.Step(Proof)
		return !ok || s.Status != Passed
	})
}

// driftVerdict distinguishes moved anchors, which somebody can rewrite, from code that is gone or
// that upstream adopted, where a hook has to be thought over.
func (n *Candidate) driftVerdict() string {
	head := "anchors moved"
	var list []string
	for _, d := range n.Drifts {
		switch d.Cause {
		case anchor.Moved, anchor.Renamed, anchor.Duplicated:
		default:
			head = "needs work"
		}
		list = append(list, fmt.Sprintf("%s %s", d.Hook, d.Cause))
	}
	slices.Sort(list)
	return head + ": " + strings.Join(slices.Compact(list), ", ")
}

func (n Candidate) markdown(b *strings.Builder) {
	fmt.Fprintf(b, "\n### %s\n\n**%s**\n\n", n.Name, plain(n.Verdict))
	if n.Origin != "" {
		fmt.Fprintf(b, "Tried from %s, compared with %s.\n", plain(n.Origin), n.Against)
	}
	if c := n.Changes; c != nil {
		fmt.Fprintf(b, "\nThe jars show that upstream has changed %d of the %d files of the patch since %s.\n", len(c.Files), c.Of, c.Since)
		for _, f := range c.Files {
			hooks := "no hook is in a changed method"
			if len(f.Hooks) > 0 {
				hooks = "**changed around " + strings.Join(f.Hooks, ", ") + "**"
			}
			fmt.Fprintf(b, "- `%s`: %d methods differ, %s\n", f.Path, len(f.Methods), hooks)
		}
	}
	for _, d := range n.Drifts {
		fmt.Fprintf(b, "\n- hook `%s`, `%s`: **%s**", d.Hook, d.Path, d.Cause)
		if d.Wanted != "" {
			fmt.Fprintf(b, ", expected once, found %d: `%s`", d.Count, code(d.Wanted))
		}
		fmt.Fprintf(b, " (%s)\n", d.Pos)
		if d.Member != "" {
			fmt.Fprintf(b, "  In `%s`: %d lines gone, %d new since %s.\n", code(d.Member), d.Removed, d.Added, d.LastGood)
		}
		for _, c := range d.Candidates {
			fmt.Fprintf(b, "  Like it by %.0f %%: line %d, `%s`\n", c.Similarity*100, c.Line, code(c.Excerpt))
		}
		if len(d.Elsewhere) > 0 {
			fmt.Fprintf(b, "  Perhaps now in %s.\n", strings.Join(d.Elsewhere, ", "))
		}
	}
	if n.Entry != "" {
		fmt.Fprintf(b, "\nThe entry for versions.yaml, which `sentinel discover --add` writes:\n\n```yaml\n%s```\n", n.Entry)
	}
}
