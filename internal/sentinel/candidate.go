package sentinel

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
)

// Candidate is a Kafka version, release candidate or branch that versions.yaml does not list, with the results of
// trying the patch on it.
type Candidate struct {
	// Name is the version, or the branch's name.
	Name string `json:"name"`
	// Version is the version in the sources, such as "4.4.0". For a branch it is the upcoming version.
	Version string `json:"version"`
	// Tag, Branch and Commit locate the candidate in git. Published is set if Maven has it.
	Tag       string `json:"tag,omitempty"`
	Branch    string `json:"branch,omitempty"`
	Commit    string `json:"commit,omitempty"`
	Published bool   `json:"published"`
	// Origin describes where the sources came from.
	Origin string `json:"origin,omitempty"`
	// Verdict is one sentence that begins with "would work as is", "anchors moved", "needs
	// work" or "not tried".
	Verdict string `json:"verdict"`
	Status  Status `json:"status"`
	// Error is the complete error, with its remedy, if the candidate could not be tried.
	Error string `json:"error,omitempty"`
	// Against is the supported Kafka version that served as the baseline.
	Against string   `json:"against,omitempty"`
	Targets []Result `json:"targets,omitempty"`
	// Drifts lists the distinct anchor mismatches.
	Drifts []Drift `json:"drifts,omitempty"`
	// Entry is the entry for versions.yaml. It is empty for a branch or a release candidate.
	Entry string `json:"entry,omitempty"`
}

// Drift describes an anchor (a pattern that locates a change of the patch) that no longer matches Kafka's sources.
type Drift struct {
	anchor.Mismatch
	anchor.LineChange
	// LastGood is the latest Kafka version in which the anchor matches, or empty if there is none.
	LastGood string `json:"lastGood,omitempty"`
	// BaselineError explains why a version could not be fetched for the comparison.
	BaselineError string `json:"baselineError,omitempty"`
	// Member is the beginning of the enclosing method's first line, at most 60 characters.
	Member string `json:"member,omitempty"`
	// Removed and Added count the lines that upstream changed in that method.
	Removed int `json:"removed"`
	Added   int `json:"added"`
	// Elsewhere lists the files that the code may have moved to.
	Elsewhere []string `json:"elsewhere,omitempty"`
}

// Suggestion returns the old line, the new line and the proposed anchor as plain text. It omits what is unknown.
func (d Drift) Suggestion() string {
	var b strings.Builder
	if d.OldLine != nil {
		fmt.Fprintf(&b, "old line %-5d %s\n", d.OldLine.Number, d.OldLine.Text)
	}
	if d.NewLine != nil {
		fmt.Fprintf(&b, "new line %-5d %s\n", d.NewLine.Number, d.NewLine.Text)
	} else if d.OldLine != nil {
		b.WriteString("no line of the new file clearly corresponds to it\n")
	}
	if p := d.Proposal; p != nil {
		fmt.Fprintf(&b, "proposed anchor, for line %d of %s:\n%s", p.Line, p.Path, p.Entry)
	}
	return b.String()
}

// NewVersions returns the published versions that are missing from m, oldest first. It ignores prereleases and versions
// older than the oldest supported one.
func NewVersions(m *versions.Matrix, published []string) []Candidate {
	var found []*semver.Version
	for _, text := range published {
		v, err := semver.StrictNewVersion(text)
		if err != nil || v.Prerelease() != "" {
			continue
		}
		known := slices.ContainsFunc(m.Releases, func(r versions.Release) bool { return r.Version.Equal(v) })
		if !known && v.GreaterThan(m.Releases[0].Version) {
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

// Release returns c as an untested Kafka version. It fails if c.Version is malformed or older than all versions in m.
func (c Candidate) Release(m *versions.Matrix) (versions.Release, error) {
	v, err := semver.StrictNewVersion(c.Version)
	if err != nil {
		return versions.Release{}, fmt.Errorf("version %q of %s: expected three numbers", c.Version, c.Name)
	}
	r, err := m.Untested(v)
	r.Tag = cmp.Or(c.Tag, r.Tag)
	return r, err
}

// isPrerelease reports whether c's tag differs from its version, as the tag 4.4.0-rc1 does.
func (c Candidate) isPrerelease() bool {
	return c.Tag != "" && c.Version != "" && strings.TrimPrefix(c.Tag, "v") != c.Version
}

// fail records that c could not be tried.
func (c *Candidate) fail(err error) {
	c.Status = Failed
	c.Error = err.Error()
	c.Verdict = "not tried: " + firstLine(c.Error)
}

// Evaluate derives Verdict and Status from Targets and Drifts.
func (c *Candidate) Evaluate() {
	c.Status = Passed
	var failure string
	for _, t := range c.Targets {
		c.Status = worse(c.Status, t.Status())
		if s, found := t.firstFailure(); found && failure == "" {
			failure = fmt.Sprintf("%s of %s: %s", s.Step, t.Target, firstLine(s.Detail))
		}
	}

	built := slices.ContainsFunc(c.Targets, func(t Result) bool { return t.passed(Compile) })
	verified := slices.ContainsFunc(c.Targets, func(t Result) bool { return t.passed(Verify) })
	switch {
	case len(c.Targets) == 0:
		c.Status = Failed
	case len(c.lost()) > 0:
		c.Verdict = "needs work: " + c.lost().String()
		if len(c.Drifts) > 0 {
			c.Verdict += "; " + c.driftVerdict()
		}
	case len(c.Drifts) > 0:
		c.Verdict = c.driftVerdict()
	case c.Status != Passed && c.Status != Skipped:
		c.Verdict = "needs work: " + failure
	case verified:
		c.Verdict = "would work as is: every anchor matches once, and it builds and is verified"
	case built:
		c.Verdict = "would work as is: every anchor matches once, and it builds; not verified"
	default:
		c.Verdict = "would work as is: every anchor matches once; not built"
	}
}

// lost returns the distinct lost hunks of all targets.
func (c Candidate) lost() anchor.LostHunks {
	return lo.Uniq(lo.FlatMap(c.Targets, func(t Result, _ int) []anchor.LostHunk { return t.Lost }))
}

// Verified reports whether every target was built and verified.
func (c Candidate) Verified() bool {
	allVerified := lo.EveryBy(c.Targets, func(t Result) bool { return t.passed(Verify) })
	return c.Status == Passed && len(c.Targets) > 0 && allVerified
}

// driftVerdict distinguishes anchors that only need updating from hooks that need a redesign, because upstream
// removed or adopted the code.
func (c *Candidate) driftVerdict() string {
	head := "anchors moved"
	var list []string
	for _, d := range c.Drifts {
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

// fetchErrors returns the distinct errors that prevented trying c, or comparing it with a supported version.
func (c Candidate) fetchErrors() []string {
	texts := lo.Map(c.Drifts, func(d Drift, _ int) string { return d.BaselineError })
	return lo.Uniq(lo.Without(append(texts, c.Error), ""))
}

func (c Candidate) markdown(b *strings.Builder) {
	fmt.Fprintf(b, "\n### %s\n\n**%s**\n\n", c.Name, escapeText(c.Verdict))
	if c.Origin != "" {
		fmt.Fprintf(b, "Tried from %s, compared with %s.\n", escapeText(c.Origin), c.Against)
	}

	for _, d := range c.Drifts {
		fmt.Fprintf(b, "\n- hook `%s`, `%s`: **%s**", d.Hook, d.Path, d.Cause)
		if d.Wanted != "" {
			fmt.Fprintf(b, ", expected once, found %d: `%s`", d.Count, escapeCode(d.Wanted))
		}

		fmt.Fprintf(b, " (%s)\n", d.Pos)
		if d.Member != "" {
			fmt.Fprintf(b, "  In `%s`: %d lines removed, %d added since %s.\n",
				escapeCode(d.Member), d.Removed, d.Added, d.LastGood)
		}

		for _, line := range d.Candidates {
			fmt.Fprintf(b, "  Similarity %.0f %%: line %d, `%s`\n", line.Similarity*100, line.Line, escapeCode(line.Excerpt))
		}

		if len(d.Elsewhere) > 0 {
			fmt.Fprintf(b, "  Possibly moved to %s.\n", strings.Join(d.Elsewhere, ", "))
		}
		b.WriteString(codeBlock(d.Suggestion(), "  "))
	}
	for _, text := range c.fetchErrors() {
		b.WriteString(codeBlock(text, ""))
	}
	if len(c.Drifts) > 0 {
		b.WriteString("\nTo repair the anchors, see `observer-patch anchors import --help`.\n")
	}

	if c.isPrerelease() {
		fmt.Fprintf(b, "\nThis tag is a candidate for %s, which can be added once it is released.\n", c.Version)
	}
	if c.Entry != "" {
		how := "`sentinel discover --add` writes"
		if len(c.lost()) > 0 {
			how = "you can add manually if this version does not need the lost hunks"
		}
		fmt.Fprintf(b, "\nThe entry for versions.yaml, which %s:\n\n```yaml\n%s```\n", how, c.Entry)
	}
}
