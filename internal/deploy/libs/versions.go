package libs

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
)

// swap pairs a jar in the base image or tarball with the library that replaces it.
type swap struct {
	old     contents
	library contents
}

// version returns the version from the Maven coordinates, or else from the file name. It may be empty.
func (c contents) version() string {
	_, named := bundle.SplitJarName(path.Base(c.name))
	return cmp.Or(c.Coordinates.Version, named)
}

// SLF4J 1.7 finds its logging backend through slf4jBinder. SLF4J 2 ignores that class, and defines slf4jProvider
// instead.
const (
	slf4jBinder   = "org/slf4j/impl/StaticLoggerBinder"
	slf4jProvider = "org/slf4j/spi/SLF4JServiceProvider"
)

// checkRequest refuses a replacement that is a downgrade, or that would replace a different artifact from the one that
// the user specified. A rule with a fixed version becomes a downgrade as soon as the base ships a newer version.
func (p *Plan) checkRequest(old, library contents) error {
	rule := cmp.Or(library.request.Rule, library.name)
	if named := library.request.Replaces; named != "" && !strings.HasPrefix(old.artifact(), named+":") {
		return errkind.Refused.Errorf("%s would replace %s, which is not %s; correct the rule", rule, old.Path, named)
	}

	isDowngrade := isOlder(library.version(), old.version())
	if isDowngrade && !p.options.AllowDowngrade {
		return errkind.Refused.Errorf("%s is a downgrade: the base has %s. Remove the rule, or use allow-downgrade",
			rule, old.Path)
	}

	if p.wouldUpgrade(rule)(old.Coordinates) {
		return nil
	}
	if isDowngrade {
		p.Obsolete = lo.Union(p.Obsolete, []string{rule}) // warnAboutVersions adds the warning
	} else if old.SHA256 == library.SHA256 {
		p.markObsolete(rule)
	}
	return nil
}

// warnAboutVersions warns about a downgrade, and about related jars that remain at the old version.
func (p *Plan) warnAboutVersions(s swap, kept []contents) {
	was := s.old.version()
	now := s.library.version()
	if isOlder(now, was) {
		p.warnf("%s is a downgrade from %s to %s", s.library.name, was, now)
	}

	group := s.old.Coordinates.Group
	behind := lo.FilterMap(kept, func(c contents, _ int) (string, bool) {
		other := c.Coordinates.Group
		sameProject := strings.HasPrefix(other+".", group+".") || strings.HasPrefix(group, other+".")
		return path.Base(c.name), group != "" && sameProject && c.Coordinates.Version == was
	})

	if len(behind) > 0 && now != was {
		p.warnf("%s leaves other artifacts of %s at %s: %s; they are released together, so replace them as well",
			s.library.name, group, was, strings.Join(behind, ", "))
	}

	// The group check above and the linkage check both miss an outdated SLF4J binding: it may come from any Maven
	// group, and it still links.
	for _, c := range kept {
		if c.classes[slf4jBinder] && s.library.classes[slf4jProvider] && !s.old.classes[slf4jProvider] {
			p.warnf("%s ignores %s, a binding for SLF4J 1.7; without a provider for SLF4J 2, a broker logs nothing",
				s.library.name, path.Base(c.name))
		}
	}
}

// warnAboutCopies warns if the jar l is, or embeds, another copy of a replaced library. A copy counts if its version is
// the replaced version, older than the replacement, or unknown.
func (p *Plan) warnAboutCopies(name string, l bundle.Library) {
	if len(p.swaps) == 0 || slices.ContainsFunc(p.swaps, func(s swap) bool { return s.library.SHA256 == l.SHA256 }) {
		return
	}

	content, _ := p.read(name, p.files[name]) // an unreadable jar has no classes
	for _, s := range p.swaps {
		declared := lo.Filter(append([]bundle.Coordinates{l.Coordinates}, l.Embedded...),
			func(c bundle.Coordinates, _ int) bool {
				return isSameArtifact(c, s.old.Coordinates) || isSameArtifact(c, s.library.Coordinates)
			})

		for _, c := range declared {
			if c.Version == "" || c.Version == s.old.version() || isOlder(c.Version, s.library.version()) {
				shaded := ""
				if c != l.Coordinates {
					shaded = ", because it is shaded"
				}
				p.warnf("%s still contains %s, which %s does not replace there%s", l.Path, c, s.library.name, shaded)
			}
		}

		isLoaded := path.Dir(name) == path.Dir(s.old.name) // warnAboutShadows covers these jars
		if len(declared) == 0 && !isLoaded && content.shared(s.old) > 0 {
			p.warnf("%s still contains classes of the replaced %s, in an unknown version", l.Path, path.Base(s.old.name))
		}
	}
}

func isSameArtifact(a, b bundle.Coordinates) bool {
	return a.Artifact != "" && a.Group == b.Group && a.Artifact == b.Artifact
}

var (
	// numbered splits a version into its leading numbers and its qualifier.
	numbered   = regexp.MustCompile(`^(\d+(?:[.-]\d+)*)(.*)$`)
	digits     = regexp.MustCompile(`\d+`)
	preRelease = regexp.MustCompile(`(?i)^[.-]?(alpha|beta|milestone|rc|cr|snapshot|[abm]\d)`)
)

// isOlder reports whether the Maven version a is known to precede b. Versions such as 9.4.57.v20241219 and 1.5.6-10
// are not semantic versions.
func isOlder(a, b string) bool {
	x := numbered.FindStringSubmatch(a)
	y := numbered.FindStringSubmatch(b)
	if x == nil || y == nil {
		return false
	}
	if order := slices.Compare(numbersOf(x[1]), numbersOf(y[1])); order != 0 {
		return order < 0
	}
	return preRelease.MatchString(x[2]) && !preRelease.MatchString(y[2])
}

// numbersOf returns the numbers in a text, without trailing zeros.
func numbersOf(text string) []int {
	numbers := lo.Map(digits.FindAllString(text, -1), func(digits string, _ int) int {
		n, _ := strconv.Atoi(digits) // on overflow, Atoi returns the largest int
		return n
	})
	for len(numbers) > 0 && numbers[len(numbers)-1] == 0 {
		numbers = numbers[:len(numbers)-1]
	}
	return numbers
}
