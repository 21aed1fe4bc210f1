package versions

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/errkind"
)

// Keywords that select Kafka versions. All also selects every mode, Scala version or profile.
const (
	All    = "all"
	Latest = "latest"
)

var exactVersion = regexp.MustCompile(`^v?[0-9]+\.[0-9]+\.[0-9]+$`)

// Select returns the Kafka versions that match any expression, oldest first and without duplicates. An expression is a
// version ("4.1.0"), a semver range (">=3.6.2 <4.2", "3.9", "~4.1"), "latest" or "all".
//
// An exact version outside the matrix is resolved by [Matrix.Untested]. An expression that matches nothing is an
// [errkind.Invalid] error.
func (m *Matrix) Select(exprs ...string) ([]Release, error) {
	if len(exprs) == 0 {
		return nil, errkind.Invalid.Errorf("no Kafka version given; expected a version such as %s, a range, %s or %s",
			m.newest(), Latest, All)
	}

	var out []Release
	for _, expr := range exprs {
		matches, err := m.matching(strings.TrimSpace(expr))
		if err != nil {
			return nil, errkind.Invalid.Wrap(err)
		}
		out = append(out, matches...)
	}

	slices.SortFunc(out, func(a, b Release) int { return a.Version.Compare(b.Version) })
	return slices.CompactFunc(out, func(a, b Release) bool { return a.Version.Equal(b.Version) }), nil
}

// matching returns the Kafka versions that one expression selects, at least one.
func (m *Matrix) matching(expr string) ([]Release, error) {
	switch {
	case expr == All:
		return m.Releases, nil
	case expr == Latest:
		return []Release{m.newest()}, nil
	case exactVersion.MatchString(expr):
		v, err := semver.NewVersion(expr)
		if err != nil {
			return nil, fmt.Errorf("version %q: %w", expr, err)
		}
		if i := slices.IndexFunc(m.Releases, func(r Release) bool { return r.Version.Equal(v) }); i >= 0 {
			return m.Releases[i : i+1], nil
		}
		r, err := m.Untested(v)
		return []Release{r}, err
	}

	constraint, err := semver.NewConstraint(expr)
	if err != nil {
		return nil, fmt.Errorf("%q is not a version, a range, %q or %q; for example %s or \">=3.6.2 <4.2\"",
			expr, Latest, All, m.newest())
	}

	out := lo.Filter(m.Releases, func(r Release, _ int) bool { return constraint.Check(r.Version) })
	if len(out) == 0 && strings.Contains(expr, ",") {
		return nil, fmt.Errorf(
			"no supported version is in the range %q; to select several, separate them with spaces or repeat --version", expr)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("no supported version is in the range %q; supported versions are %s", expr, m.versions())
	}
	return out, nil
}

// Untested describes a Kafka version that versions.yaml does not list. The result inherits the modes, Scala versions
// and Java target of the preceding supported version. A version older than all supported versions is an error.
func (m *Matrix) Untested(v *semver.Version) (Release, error) {
	if v.LessThan(m.Releases[0].Version) {
		return Release{}, fmt.Errorf("the patch does not work on Kafka %s; the oldest supported version is %s",
			v, m.Releases[0])
	}
	r := m.Before(v)
	r.Baseline = r.Version
	r.Version = v
	r.Tag = v.String()
	r.Status = Untested
	return r, nil
}

// Before returns the newest supported version that is not newer than v. If there is none, it returns the oldest.
func (m *Matrix) Before(v *semver.Version) Release {
	out := m.Releases[0]
	for _, r := range m.Releases {
		if !r.Version.GreaterThan(v) {
			out = r
		}
	}
	return out
}

// Around returns the supported versions just before and after v. There is only one if v is outside the matrix's
// range.
func (m *Matrix) Around(v *semver.Version) []string {
	list := []string{m.Before(v).String()}
	if i := slices.IndexFunc(m.Releases, func(r Release) bool { return r.Version.GreaterThan(v) }); i > 0 {
		list = append(list, m.Releases[i].String())
	}
	return list
}

func (m *Matrix) newest() Release { return m.Releases[len(m.Releases)-1] }

func (m *Matrix) versions() string {
	return join(lo.Map(m.Releases, func(r Release, _ int) string { return r.String() }))
}

// Variant holds the user's --mode, --scala and --profile values, which select among the targets of a Kafka version. An
// empty field selects the default, and [All] selects every value.
type Variant struct {
	Mode    string
	Scala   string
	Profile string
}

// AllVariants selects every target of a Kafka version.
var AllVariants = Variant{Mode: All, Scala: All, Profile: All}

// Target is like [Matrix.Targets], but returns an [errkind.Invalid] error unless exactly one target matches.
func (m *Matrix) Target(version string, variant Variant) (Target, error) {
	list, err := m.Targets([]string{version}, variant)
	if err != nil {
		return Target{}, err
	}
	if len(list) != 1 {
		return Target{}, errkind.Invalid.Errorf("version %q, mode %q, scala %q, profile %q match %d targets; expected one",
			version, variant.Mode, variant.Scala, variant.Profile, len(list))
	}
	return list[0], nil
}

// Targets returns the targets of the selected Kafka versions, ordered by Kafka version, mode, Scala version and
// profile. A value that one of the Kafka versions does not support is an [errkind.Invalid] error.
func (m *Matrix) Targets(exprs []string, variant Variant) ([]Target, error) {
	profiles, err := choose("profile", variant.Profile, Profiles)
	if err != nil {
		return nil, errkind.Invalid.Wrap(err)
	}

	releases, err := m.Select(exprs...)
	if err != nil {
		return nil, err
	}

	var out []Target
	for _, r := range releases {
		if variant.Mode == string(ZK) && !slices.Contains(r.Modes, ZK) {
			return nil, errkind.Invalid.Errorf("there is no ZooKeeper mode in Kafka %s", r)
		}

		modes, modeErr := choose("mode", variant.Mode, r.Modes)
		scalas, scalaErr := choose("Scala version", variant.Scala, r.Scala)
		if err := errors.Join(modeErr, scalaErr); err != nil {
			return nil, errkind.Invalid.Errorf("version %s: %w", r, err)
		}

		for _, mode := range modes {
			for _, scala := range scalas {
				for _, profile := range profiles {
					out = append(out, Target{Release: r, Mode: mode, Scala: scala, Profile: profile})
				}
			}
		}
	}
	return out, nil
}

// choose expands want to a subset of valid. The default is the first value.
func choose[T ~string](what, want string, valid []T) ([]T, error) {
	switch {
	case want == "":
		return valid[:1], nil
	case want == All:
		return valid, nil
	case slices.Contains(valid, T(want)):
		return []T{T(want)}, nil
	}
	return nil, fmt.Errorf("%s %q is not available; expected %s", what, want, join(valid))
}
