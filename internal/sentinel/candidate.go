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

// Candidate is an upstream release, release candidate or branch outside the matrix, with the results of patching
// it.
type Candidate struct {
	// Name is the version, or the branch's name.
	Name string `json:"name"`
	// Version is the version in the sources, such as "4.4.0". For a branch it is the upcoming release.
	Version string `json:"version"`
	// Tag, Branch and Commit locate the candidate in git. Published is set if Maven has it.
	Tag       string `json:"tag,omitempty"`
	Branch    string `json:"branch,omitempty"`
	Commit    string `json:"commit,omitempty"`
	Published bool   `json:"published"`
	// Changes compares the published jars with the previous release. It is nil unless Published is set.
	Changes *drift.Changes `json:"changes,omitempty"`
	// Origin describes where the sources came from.
	Origin string `json:"origin,omitempty"`
	// Verdict is one sentence that begins with "would work as is", "anchors moved", "needs
	// work" or "not tried".
	Verdict string `json:"verdict"`
	Status  Status `json:"status"`
	// Against is the supported release that served as the baseline.
	Against string   `json:"against,omitempty"`
	Targets []Result `json:"targets,omitempty"`
	// Drifts lists the distinct anchor mismatches.
	Drifts []Drift `json:"drifts,omitempty"`
	// Entry is the entry for versions.yaml. It is empty for a branch or a release candidate.
	Entry string `json:"entry,omitempty"`
}

// Drift is an anchor mismatch, compared with the latest release in which the anchor matches.
type Drift struct {
	anchor.Mismatch
	// LastGood is that release, empty when there is none.
	LastGood string `json:"lastGood,omitempty"`
	// Member is the beginning of the enclosing method's first line, at most 60 characters.
	Member string `json:"member,omitempty"`
	// Removed and Added count the lines that upstream changed in that method.
	Removed int `json:"removed"`
	Added   int `json:"added"`
	// Elsewhere lists the files that the code may have moved to.
	Elsewhere []string `json:"elsewhere,omitempty"`
}

// NewVersions returns the published versions that are missing from the matrix, oldest first. It ignores prereleases
// and versions older than the matrix.
func NewVersions(m *release.Matrix, published []string) []Candidate {
	var found []*semver.Version
	for _, text := range published {
		v, err := semver.StrictNewVersion(text)
		if err == nil && v.Prerelease() == "" && v.GreaterThan(m.Releases[0].Version) && !slices.ContainsFunc(m.Releases,
			func(r release.Release) bool { return r.Version.Equal(v) }) {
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

// Release returns n as an untested release. It fails if n.Version is malformed or older than the matrix.
func (n Candidate) Release(m *release.Matrix) (release.Release, error) {
	v, err := semver.StrictNewVersion(n.Version)
	if err != nil {
		return release.Release{}, fmt.Errorf("version %q of %s: expected three numbers", n.Version, n.Name)
	}
	r, err := m.Untested(v)
	r.Tag = cmp.Or(n.Tag, r.Tag)
	return r, err
}

// isPrerelease reports whether n is a tag other than that of its version, such as 4.4.0-rc1.
func (n Candidate) isPrerelease() bool {
	return n.Tag != "" && n.Version != "" && strings.TrimPrefix(n.Tag, "v") != n.Version
}

// Evaluate derives Verdict and Status from Targets and Drifts. Drift on a branch counts the same as in a release.
func (n *Candidate) Evaluate() {
	n.Status = Passed
	built := false
	proven := false
	var failure string
	for _, t := range n.Targets {
		n.Status = worse(n.Status, t.Status())
		if s, ok := t.Step(Build); ok && s.Status == Passed {
			built = true
		}
		if s, ok := t.Step(Proof); ok && s.Status == Passed {
			proven = true
		}
		for _, s := range t.Steps {
			if failure == "" && s.Status != Passed && s.Status != Skipped {
				failure = fmt.Sprintf("%s of %s: %s", s.Step, t.Target, firstLine(s.Detail))
			}
		}
	}
	switch {
	case len(n.Targets) == 0:
		n.Status = Failed
	case len(n.Drifts) > 0:
		n.Verdict = n.driftVerdict()
	case n.Status != Passed && n.Status != Skipped:
		n.Verdict = "needs work: " + failure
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

// driftVerdict distinguishes anchors that only need updating from hooks that need a redesign, because upstream
// removed or adopted the code.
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
	fmt.Fprintf(b, "\n### %s\n\n**%s**\n\n", n.Name, escapeText(n.Verdict))
	if n.Origin != "" {
		fmt.Fprintf(b, "Tried from %s, compared with %s.\n", escapeText(n.Origin), n.Against)
	}
	if c := n.Changes; c != nil {
		fmt.Fprintf(b, "\nThe jars show that upstream has changed %d of the %d files of the patch since %s.\n",
			len(c.Files), c.Of, c.Since)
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
			fmt.Fprintf(b, ", expected once, found %d: `%s`", d.Count, escapeCode(d.Wanted))
		}
		fmt.Fprintf(b, " (%s)\n", d.Pos)
		if d.Member != "" {
			fmt.Fprintf(b, "  In `%s`: %d lines removed, %d added since %s.\n",
				escapeCode(d.Member), d.Removed, d.Added, d.LastGood)
		}
		for _, c := range d.Candidates {
			fmt.Fprintf(b, "  Similarity %.0f %%: line %d, `%s`\n", c.Similarity*100, c.Line, escapeCode(c.Excerpt))
		}
		if len(d.Elsewhere) > 0 {
			fmt.Fprintf(b, "  Possibly moved to %s.\n", strings.Join(d.Elsewhere, ", "))
		}
	}
	if n.isPrerelease() {
		fmt.Fprintf(b, "\nThis tag is a candidate for %s, which can be added once it is released.\n", n.Version)
	}
	if n.Entry != "" {
		fmt.Fprintf(b, "\nThe entry for versions.yaml, which `sentinel discover --add` writes:\n\n```yaml\n%s```\n", n.Entry)
	}
}
