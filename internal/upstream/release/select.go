package release

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/errkind"

	"github.com/Masterminds/semver/v3"
)

// Words that select releases. All also selects every mode or Scala version.
const (
	All    = "all"
	Latest = "latest"
)

var exactVersion = regexp.MustCompile(`^v?[0-9]+\.[0-9]+\.[0-9]+$`)

// Select returns the releases that match any of the expressions, oldest first and each once.
// An expression is a version (4.1.0), a semver range (">=3.6.2 <4.2", "3.9", "~4.1"), latest or
// all. A version that the matrix does not have is returned as an untested release: see Untested.
// An expression that matches nothing is an error of exit code 2.
func (m *Matrix) Select(exprs ...string) ([]Release, error) {
	if len(exprs) == 0 {
		return nil, errkind.Invalid.Errorf("no release named; expected a version such as %s, a range, %s or %s", m.newest(), Latest, All)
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

// matching returns the releases that one expression selects, at least one.
func (m *Matrix) matching(expr string) ([]Release, error) {
	switch {
	case expr == All:
		return m.Releases, nil
	case expr == Latest:
		return []Release{m.newest()}, nil
	case exactVersion.MatchString(expr):
		v, err := semver.NewVersion(expr)
		if err != nil {
			return nil, fmt.Errorf("release %q: %w", expr, err)
		}
		if i := slices.IndexFunc(m.Releases, func(r Release) bool { return r.Version.Equal(v) }); i >= 0 {
			return m.Releases[i : i+1], nil
		}
		r, err := m.Untested(v)
		return []Release{r}, err
	}
	c, err := semver.NewConstraint(expr)
	if err != nil {
		return nil, fmt.Errorf("release %q is not a version, a range, %q or %q; for example %s or \">=3.6.2 <4.2\"", expr, Latest, All, m.newest())
	}
	out := slices.DeleteFunc(slices.Clone(m.Releases), func(r Release) bool { return !c.Check(r.Version) })
	if len(out) == 0 && strings.Contains(expr, ",") {
		return nil, fmt.Errorf("no release is in the range %q; to name several releases, separate them with blanks or repeat --version", expr)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("no release is in the range %q; known are %s", expr, m.versions())
	}
	return out, nil
}

// Untested returns a release that the matrix does not have. Its modes, Scala versions and class files are taken to be
// those of the newest release before it. A version that is older than all releases of the matrix is an error.
func (m *Matrix) Untested(v *semver.Version) (Release, error) {
	if v.LessThan(m.Releases[0].Version) {
		return Release{}, fmt.Errorf("the patch does not work on Kafka %s; the oldest release is %s", v, m.Releases[0])
	}
	r := m.Before(v)
	r.Version, r.Tag, r.Status = v, v.String(), Untested
	return r, nil
}

// Before returns the newest release of the matrix that is not newer than a version, or the oldest one.
func (m *Matrix) Before(v *semver.Version) Release {
	out := m.Releases[0]
	for _, r := range m.Releases {
		if !r.Version.GreaterThan(v) {
			out = r
		}
	}
	return out
}

// Around names the releases of the matrix before and after a version: one if it is newer than all of them.
func (m *Matrix) Around(v *semver.Version) []string {
	list := []string{m.Before(v).String()}
	if i := slices.IndexFunc(m.Releases, func(r Release) bool { return r.Version.GreaterThan(v) }); i > 0 {
		list = append(list, m.Releases[i].String())
	}
	return list
}

func (m *Matrix) newest() Release { return m.Releases[len(m.Releases)-1] }

func (m *Matrix) versions() string {
	list := make([]string, len(m.Releases))
	for i, r := range m.Releases {
		list[i] = r.String()
	}
	return strings.Join(list, ", ")
}

// Target returns the one target of a version, which must be exact. Empty mode and scala
// take the release's first mode and its first Scala version.
func (m *Matrix) Target(version, mode, scala string) (Target, error) {
	list, err := m.Targets([]string{version}, mode, scala)
	if err != nil {
		return Target{}, err
	}
	if len(list) != 1 {
		return Target{}, errkind.Invalid.Errorf("release %q, mode %q, scala %q match %d targets; expected one", version, mode, scala, len(list))
	}
	return list[0], nil
}

// Targets returns the targets of the selected releases, in the order of releases, modes and
// Scala versions. Mode and scala are as for Target; all takes everything each release
// has. A choice that one of the releases lacks is an error of exit code 2.
func (m *Matrix) Targets(exprs []string, mode, scala string) ([]Target, error) {
	releases, err := m.Select(exprs...)
	if err != nil {
		return nil, err
	}
	var out []Target
	for _, r := range releases {
		if mode == string(ZK) && !slices.Contains(r.Modes, ZK) {
			return nil, errkind.Invalid.Errorf("there is no ZooKeeper mode in Kafka %s", r)
		}
		modes, merr := choose("mode", mode, r.Modes)
		scalas, serr := choose("Scala version", scala, r.Scala)
		if err := errors.Join(merr, serr); err != nil {
			return nil, errkind.Invalid.Errorf("release %s: %w", r, err)
		}
		for _, md := range modes {
			for _, sc := range scalas {
				out = append(out, Target{Release: r, Mode: md, Scala: sc})
			}
		}
	}
	return out, nil
}

// choose returns the valid values that want stands for: the first for an empty word.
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
