// Package advisory knows Kafka's own CVEs: which releases they affect, and which releases or backports fix them.
// Vulnerabilities of libraries are left to scanners.
package advisory

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/textutil"
)

// FileName is the list's name in the repository, and in a --data directory.
const FileName = "advisories.yaml"

var cveID = regexp.MustCompile(`^CVE-\d{4}-\d{4,}$`)

// IsID reports whether text has the form of a CVE identifier.
func IsID(text string) bool { return cveID.MatchString(text) }

// List is advisories.yaml.
type List struct {
	// Date is the day up to which the list covers announcements, as YYYY-MM-DD.
	Date string `yaml:"date"`
	// Advisories begin with those that matter most.
	Advisories []Advisory `yaml:"advisories"`
}

// Advisory is one CVE.
type Advisory struct {
	ID       string              `yaml:"id" json:"id"`
	Summary  string              `yaml:"summary" json:"summary"`
	Affected *semver.Constraints `yaml:"affected" json:"affected"`
	// Fixed has the first fixed release of each line. It is empty if no change to the code fixes the CVE.
	Fixed []*semver.Version `yaml:"fixed,flow" json:"fixed"`
	// Source is the URL of the public record.
	Source string `yaml:"source" json:"source"`
}

// Read parses and validates the list. Errors name the file, and the line or the advisory.
func Read(text []byte) (*List, error) {
	var list List
	if err := textutil.DecodeYAML(text, &list); err != nil {
		return nil, fmt.Errorf("%s: %w", FileName, err)
	}
	if _, err := time.Parse(time.DateOnly, list.Date); err != nil {
		return nil, fmt.Errorf("%s: date %q: expected YYYY-MM-DD", FileName, list.Date)
	}

	for _, a := range list.Advisories {
		if err := a.check(); err != nil {
			return nil, fmt.Errorf("%s: %q: %w", FileName, a.ID, err)
		}
	}

	ids := idsOf(list.Advisories)
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			return nil, fmt.Errorf("%s: %s is listed twice", FileName, id)
		}
	}
	return &list, nil
}

func (a Advisory) check() error {
	switch {
	case !IsID(a.ID):
		return errors.New("expected an ID such as CVE-2026-33557")
	case a.Affected == nil:
		return errors.New("expected the affected releases, as a semver range")
	case !strings.HasPrefix(a.Source, "https://"):
		return errors.New("expected the URL of a public source")
	case slices.Contains(a.Fixed, nil) || slices.ContainsFunc(a.Fixed, a.Affects):
		return fmt.Errorf("expected fixed releases outside of %s", a.Affected)
	}
	return nil
}

func idsOf(all []Advisory) []string {
	return lo.Map(all, func(a Advisory, _ int) string { return a.ID })
}

// Affects reports whether a release has the CVE. A vendor's suffix, as in 4.1.0-acme, makes no difference.
func (a Advisory) Affects(v *semver.Version) bool {
	return a.Affected.Check(semver.New(v.Major(), v.Minor(), v.Patch(), "", ""))
}

// Find returns the advisory with an ID, if the list has it.
func (l *List) Find(id string) (Advisory, bool) {
	return lo.Find(l.Advisories, func(a Advisory) bool { return a.ID == id })
}

// Covers reports whether the list names a release as a fix, and so was written with its announcements at hand.
func (l *List) Covers(v *semver.Version) bool {
	return slices.ContainsFunc(l.Advisories, func(a Advisory) bool { return slices.ContainsFunc(a.Fixed, v.Equal) })
}

// Assessment lists the known advisories of one build. An empty result does not show that the build has no
// vulnerabilities, because the list ends at Date.
type Assessment struct {
	Release *semver.Version `json:"release"`
	// Date is [List.Date].
	Date string     `json:"date"`
	Open []Advisory `json:"open"`
	// Upgrades are the nearest newer releases, each of which leaves fewer advisories open than the one before.
	Upgrades []Upgrade `json:"upgrades,omitempty"`
}

// Upgrade is a release with fixes.
type Upgrade struct {
	Release *semver.Version `json:"release"`
	// Fixes counts the open advisories that Release fixes.
	Fixes int `json:"fixes"`
}

// Assess returns the advisories of a release, except those with the IDs that backports fix.
func (l *List) Assess(v *semver.Version, fixed []string) Assessment {
	open := lo.Filter(l.Advisories, func(a Advisory, _ int) bool { return a.Affects(v) && !slices.Contains(fixed, a.ID) })
	assessment := Assessment{Release: v, Date: l.Date, Open: open}

	candidates := lo.FlatMap(open, func(a Advisory, _ int) []*semver.Version { return a.Fixed })
	slices.SortFunc(candidates, (*semver.Version).Compare)

	most := 0
	for _, candidate := range candidates {
		fixes := assessment.FixedBy(candidate)
		if candidate.GreaterThan(v) && fixes > most {
			assessment.Upgrades = append(assessment.Upgrades, Upgrade{Release: candidate, Fixes: fixes})
			most = fixes
		}
	}
	return assessment
}

// FixedBy counts the open advisories that do not affect another release.
func (a Assessment) FixedBy(v *semver.Version) int {
	return lo.CountBy(a.Open, func(open Advisory) bool { return !open.Affects(v) })
}

// Brief names the first open advisories, the nearest release that fixes any, and the nearest that fixes the most.
func (a Assessment) Brief() string {
	if len(a.Open) == 0 {
		return "none listed"
	}

	text := textutil.JoinFirst(idsOf(a.Open))
	if len(a.Upgrades) == 0 {
		return text + "; no release has a fix"
	}

	for _, u := range lo.Uniq([]Upgrade{a.Upgrades[0], a.Upgrades[len(a.Upgrades)-1]}) {
		text += fmt.Sprintf("; %s fixes %d", u.Release, u.Fixes)
	}
	return text
}

// String is [Assessment.Brief] with the date of the list, and where to read more.
func (a Assessment) String() string {
	if len(a.Open) == 0 {
		return fmt.Sprintf("none is open in the list of %s, which covers neither newer CVEs nor libraries", a.Date)
	}
	return fmt.Sprintf("%s (as of %s; see 'observer-patch versions --version %s')", a.Brief(), a.Date, a.Release)
}
