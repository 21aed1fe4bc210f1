package libs

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// Family is a GROUP=VERSION rule. It upgrades every artifact of a Maven group, such as org.eclipse.jetty, to at least
// Version.
type Family struct {
	// Rule is the text that the user wrote, for messages.
	Rule string
	// Group is a Maven group, and includes its subgroups.
	Group   string
	Version string
}

// Downloader returns the local file of each artifact.
type Downloader func(context.Context, []bundle.Coordinates) (map[bundle.Coordinates]string, error)

func (f Family) hasGroupOf(c bundle.Coordinates) bool {
	return strings.HasPrefix(c.Group+".", f.Group+".")
}

// members returns the artifacts in all that belong to the family. A Maven group can contain separately versioned
// artifacts, such as Jetty's copy of the servlet API, which must not be upgraded with the rest. To exclude them,
// members returns only the artifacts with the same major version as f.Version. If no artifact has that major version,
// it uses the most common major version in the group.
func (f Family) members(all []bundle.Coordinates) []bundle.Coordinates {
	major := func(c bundle.Coordinates) string { return digits.FindString(c.Version) }
	inGroup := lo.Filter(all, func(c bundle.Coordinates, _ int) bool { return f.hasGroupOf(c) })

	byMajor := lo.PartitionBy(inGroup, major)
	for _, members := range byMajor {
		if major(members[0]) == digits.FindString(f.Version) {
			return members
		}
	}
	if len(byMajor) == 0 {
		return nil
	}
	return slices.MaxFunc(byMajor, func(a, b []bundle.Coordinates) int { return len(a) - len(b) })
}

// expandFamilies downloads a replacement for each family member that is too old. If several rules cover an artifact, a
// rule for the individual artifact takes precedence, followed by the family with the most specific group.
func (p *Plan) expandFamilies(ctx context.Context, classPaths []classPath) ([]Library, error) {
	present, err := p.artifactsOf(slices.Concat(classPaths...))
	if err != nil {
		return nil, err
	}

	families := slices.SortedStableFunc(slices.Values(p.options.Families), func(a, b Family) int {
		return len(b.Group) - len(a.Group)
	})
	taken := lo.Filter(present, func(c bundle.Coordinates, _ int) bool {
		return slices.ContainsFunc(p.options.Libraries, func(l Library) bool { return l.isFor(c.Artifact) })
	})

	var wanted []bundle.Coordinates
	for _, family := range families {
		members := family.members(present)
		if len(members) == 0 {
			if err := p.refuseShaded(family.Rule, classPaths, family.hasGroupOf); err != nil {
				return nil, err
			}
			return nil, errkind.Refused.Errorf("%s: no jar on the brokers' class path is in the group %s; check its spelling",
				family.Rule, family.Group)
		}

		before := len(wanted)
		for _, member := range lo.Without(members, taken...) {
			if isOlder(member.Version, family.Version) {
				member.Version = family.Version
				wanted = append(wanted, member)
			}
		}
		taken = append(taken, members...)

		if len(wanted) == before && !slices.ContainsFunc(members, p.wouldUpgrade(family.Rule)) {
			p.markObsolete(family.Rule)
		}
	}
	return p.download(ctx, lo.Uniq(wanted))
}

func (p *Plan) artifactsOf(jars classPath) ([]bundle.Coordinates, error) {
	var artifacts []bundle.Coordinates
	for _, name := range jars {
		l, err := p.identify(name, p.files[name])
		if err != nil {
			return nil, err
		}
		artifacts = append(artifacts, l.Coordinates)
	}
	return artifacts, nil
}

func (p *Plan) download(ctx context.Context, wanted []bundle.Coordinates) ([]Library, error) {
	if len(wanted) == 0 {
		return nil, nil
	}

	files, err := p.options.Download(ctx, wanted)
	if err != nil {
		return nil, fmt.Errorf("%w\nIf an artifact of the group is versioned separately, add a GROUP:ARTIFACT rule", err)
	}

	var libraries []Library
	for _, c := range wanted {
		licenses, err := p.options.Licenses(ctx, c)
		if err != nil {
			return nil, err
		}
		libraries = append(libraries, Library{File: files[c], Coordinates: c, Licenses: licenses})
	}
	return libraries, nil
}

// wouldUpgrade returns whether a family would upgrade an artifact if the given rule were removed. That rule is then a
// pin, and is needed even though it changes nothing.
func (p *Plan) wouldUpgrade(rule string) func(bundle.Coordinates) bool {
	own, _ := lo.Find(p.options.Families, func(f Family) bool { return f.Rule == rule })
	return func(c bundle.Coordinates) bool {
		return slices.ContainsFunc(p.options.Families, func(f Family) bool {
			isWider := own.Group == "" || len(f.Group) < len(own.Group)
			return isWider && f.hasGroupOf(c) && isOlder(c.Version, f.Version)
		})
	}
}

func (p *Plan) markObsolete(rule string) {
	p.Obsolete = lo.Union(p.Obsolete, []string{rule})
	p.warnf("%s is obsolete: the base has that version or a newer one", rule)
}

// Fulfills reports whether present contains the library want in the same or a newer version. If want.Artifact is empty,
// want is treated as a [Family], and every member must be new enough.
func Fulfills(present []bundle.Coordinates, want bundle.Coordinates) bool {
	matches := lo.Filter(present, func(c bundle.Coordinates, _ int) bool { return isSameArtifact(c, want) })
	if want.Artifact == "" {
		matches = Family{Group: want.Group, Version: want.Version}.members(present)
	}

	return len(matches) > 0 && lo.EveryBy(matches, func(c bundle.Coordinates) bool {
		return c.Version == want.Version || isOlder(want.Version, c.Version)
	})
}
