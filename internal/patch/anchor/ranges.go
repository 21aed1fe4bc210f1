package anchor

import (
	"fmt"
	"strings"

	"github.com/Masterminds/semver/v3"
)

// Range is a set of Kafka versions in semver notation, e.g. ">=3.7 <4". The zero Range matches all versions.
type Range struct {
	text        string
	constraints *semver.Constraints
}

// parseRange parses a range. The empty string matches all versions.
func parseRange(text string) (Range, error) {
	if text == "" {
		return Range{}, nil
	}
	c, err := semver.NewConstraint(text)
	if err != nil {
		return Range{}, fmt.Errorf("range %q: %w; write for example \">=3.7 <4\"", text, err)
	}
	return Range{text: text, constraints: c}, nil
}

// Matches reports whether v is in the range. The pre-release suffix is ignored: 4.4.0-rc1 counts as 4.4.0.
func (r Range) Matches(v *semver.Version) bool {
	if r.constraints == nil {
		return true
	}
	return r.constraints.Check(semver.New(v.Major(), v.Minor(), v.Patch(), "", ""))
}

// String returns the range as it was written, "all" for the zero Range.
func (r Range) String() string {
	if r.text == "" {
		return "all"
	}
	return r.text
}

// Boundary formats a version for use in a range: "4.4" for 4.4.0 and its release candidates, and "4.4.1" for 4.4.1.
func Boundary(v *semver.Version) string {
	return strings.TrimSuffix(fmt.Sprintf("%d.%d.%d", v.Major(), v.Minor(), v.Patch()), ".0")
}

// The method and returns the versions in r that also satisfy a comparison, such as "<4.4".
func (r Range) and(comparison string) Range {
	alternatives := strings.Split(r.text, "||")
	for i, text := range alternatives {
		alternatives[i] = strings.TrimSpace(strings.TrimSpace(text) + " " + comparison)
	}
	narrowed, _ := parseRange(strings.Join(alternatives, " || ")) // both parts are valid
	return narrowed
}

// BeginsAt reports whether the range excludes the version immediately before v.
func (r Range) BeginsAt(v *semver.Version) bool {
	const last = 9999
	switch {
	case v.Patch() > 0:
		return !r.Matches(semver.New(v.Major(), v.Minor(), v.Patch()-1, "", ""))
	case v.Minor() > 0:
		return !r.Matches(semver.New(v.Major(), v.Minor()-1, last, "", ""))
	}
	return !r.Matches(semver.New(v.Major()-1, last, last, "", ""))
}
