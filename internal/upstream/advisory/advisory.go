// Package advisory tracks the CVEs in Kafka itself: which Kafka versions they affect, and which versions or backports
// fix them. It does not cover third-party libraries, for which users need a vulnerability scanner.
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

// List is the content of advisories.yaml.
type List struct {
	// Date is the day up to which the list covers announcements, as YYYY-MM-DD.
	Date string `yaml:"date"`
	// Advisories is ordered by importance, most important first.
	Advisories []Advisory `yaml:"advisories"`
	// Supported lists the versions in versions.yaml. Any other version that fixes a CVE is labeled as untested.
	Supported []*semver.Version `yaml:"-"`
}

// Advisory is one CVE.
type Advisory struct {
	ID       string              `yaml:"id" json:"id"`
	Summary  string              `yaml:"summary" json:"summary"`
	Affected *semver.Constraints `yaml:"affected" json:"affected"`
	// Fixed lists the first fixed version in each minor series. It is empty if no code change fixes the CVE.
	Fixed []*semver.Version `yaml:"fixed,flow" json:"fixed"`
	// Source is the URL of the public record.
	Source string `yaml:"source" json:"source"`
}

// Read parses and validates the list. Errors include the file name, and the line or the advisory.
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
		return errors.New("expected the affected versions, as a semver range")
	case !strings.HasPrefix(a.Source, "https://"):
		return errors.New("expected the URL of a public source")
	case slices.Contains(a.Fixed, nil) || slices.ContainsFunc(a.Fixed, a.Affects):
		return fmt.Errorf("expected fixed versions outside of %s", a.Affected)
	}
	return nil
}

func idsOf(all []Advisory) []string {
	return lo.Map(all, func(a Advisory, _ int) string { return a.ID })
}

// Affects reports whether the CVE affects Kafka version v. A vendor suffix, as in 4.1.0-acme, is ignored.
func (a Advisory) Affects(v *semver.Version) bool {
	return a.Affected.Check(semver.New(v.Major(), v.Minor(), v.Patch(), "", ""))
}

// Find returns the advisory with an ID, if the list has it.
func (l *List) Find(id string) (Advisory, bool) {
	return lo.Find(l.Advisories, func(a Advisory) bool { return a.ID == id })
}

// Covers reports whether any advisory lists v as a fixed version. If so, the list was updated after v was published and
// should include the CVEs that were announced with v.
func (l *List) Covers(v *semver.Version) bool {
	return slices.ContainsFunc(l.Advisories, func(a Advisory) bool { return slices.ContainsFunc(a.Fixed, v.Equal) })
}

// Assessment lists the open advisories of one build, which affect its Kafka version and are not fixed by a backport.
// Even with no open advisories, the build may have vulnerabilities that were announced after Date.
type Assessment struct {
	Release *semver.Version `json:"release"`
	// Date is [List.Date].
	Date string     `json:"date"`
	Open []Advisory `json:"open"`
	// Upgrades lists newer Kafka versions in ascending order. Each fixes more open advisories than the previous one.
	Upgrades []Upgrade `json:"upgrades,omitempty"`
}

// Upgrade is a newer Kafka version that fixes open advisories.
type Upgrade struct {
	Release *semver.Version `json:"release"`
	// Fixes counts the open advisories that Release fixes.
	Fixes int `json:"fixes"`
	// Untested is true if versions.yaml does not list Release.
	Untested bool `json:"untested,omitempty"`
}

// UpgradeTo describes Kafka version v as an upgrade. It does not set Fixes.
func (l *List) UpgradeTo(v *semver.Version) Upgrade {
	return Upgrade{Release: v, Untested: !slices.ContainsFunc(l.Supported, v.Equal)}
}

// String returns the version, such as "4.1.2" or "4.4.0 (untested)".
func (u Upgrade) String() string {
	if u.Untested {
		return u.Release.String() + " (untested)"
	}
	return u.Release.String()
}

// Assess returns the advisories that affect Kafka version v. It omits the IDs in fixed, which the user has backported
// fixes for.
func (l *List) Assess(v *semver.Version, fixed []string) Assessment {
	open := lo.Filter(l.Advisories, func(a Advisory, _ int) bool { return a.Affects(v) && !slices.Contains(fixed, a.ID) })
	assessment := Assessment{Release: v, Date: l.Date, Open: open}

	candidates := lo.FlatMap(open, func(a Advisory, _ int) []*semver.Version { return a.Fixed })
	slices.SortFunc(candidates, (*semver.Version).Compare)

	most := 0
	for _, candidate := range candidates {
		upgrade := l.UpgradeTo(candidate)
		upgrade.Fixes = assessment.FixedBy(candidate)
		if candidate.GreaterThan(v) && upgrade.Fixes > most {
			assessment.Upgrades = append(assessment.Upgrades, upgrade)
			most = upgrade.Fixes
		}
	}
	return assessment
}

// FixedBy counts the open advisories that do not affect Kafka version v.
func (a Assessment) FixedBy(v *semver.Version) int {
	return lo.CountBy(a.Open, func(open Advisory) bool { return !open.Affects(v) })
}

// Brief lists the first few open advisories, the nearest version that fixes any of them, and the nearest version that
// fixes the most.
func (a Assessment) Brief() string {
	if len(a.Open) == 0 {
		return "none listed"
	}

	text := textutil.JoinFirst(idsOf(a.Open))
	if len(a.Upgrades) == 0 {
		return text + "; no Kafka version has a fix"
	}

	for _, u := range lo.Uniq([]Upgrade{a.Upgrades[0], a.Upgrades[len(a.Upgrades)-1]}) {
		text += fmt.Sprintf("; %s fixes %d", u, u.Fixes)
	}
	return text
}

// String is [Assessment.Brief] with the date of the list, and where to read more.
func (a Assessment) String() string {
	if len(a.Open) == 0 {
		return fmt.Sprintf("none known as of %s; newer CVEs and those of libraries are not covered", a.Date)
	}
	return fmt.Sprintf("%s (as of %s; see 'observer-patch versions --version %s')", a.Brief(), a.Date, a.Release)
}
