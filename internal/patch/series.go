package patch

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/samber/lo"
	"github.com/sourcegraph/go-diff/diff"

	"observer-patch/internal/errkind"
)

// Series is a list of user-supplied patches (--with-patch), in the order in which they apply.
type Series []ExtraPatch

// Names returns the names of the patches.
func (s Series) Names() []string {
	return lo.Map(s, func(p ExtraPatch, _ int) string { return p.Name })
}

// Text returns the concatenated diffs.
func (s Series) Text() (text []byte) {
	for _, p := range s {
		text = append(text, p.Text...)
		text = append(text, '\n')
	}
	return text
}

// apply returns the combined change of the series, and the sorted paths that it skips.
func (s Series) apply(fsys fs.FS) (t Tree, skipped []string, err error) {
	for _, p := range s {
		diffs, omitted, err := p.sourceDiffs()
		if err != nil {
			return Tree{}, nil, errkind.Of(err).Errorf("%s: %w", p.Name, err)
		}
		if err := t.applyFiles(fsys, diffs, p.Name); err != nil {
			return Tree{}, nil, errkind.Of(err).Errorf("%s: %w", p.Name, err)
		}
		skipped = append(skipped, omitted...)
	}

	names := strings.Join(s.Names(), ", ")
	switch {
	case len(t.Files) == 0 && len(skipped) > 0:
		err = errors.New(names + ": the patch changes only tests and documentation, which are not part of the jars")
	case len(t.Files) == 0:
		err = errors.New(names + ": the changes cancel each other")
	}

	slices.Sort(skipped)
	return t, slices.Compact(skipped), err
}

var (
	// notInJars matches upstream's tests, benchmarks, documentation and linter settings.
	notInJars = regexp.MustCompile(`^([\w-]+/)+?src/test/|^[^/]+\.md$|^gradle/spotbugs-exclude\.xml$|` +
		`^(docs|tests|test-common|jmh-benchmarks|checkstyle|\.github)/`)
	buildScript     = regexp.MustCompile(`\.gradle$|^gradle\.properties$`)
	versionProperty = regexp.MustCompile(`(?m)^[-+]\s*version\s*[=:]`)
	testDependency  = regexp.MustCompile(`^\s*(test(Implementation|RuntimeOnly|CompileOnly)\b[^{;]*)?\s*$`)
)

// sourceDiffs returns the file diffs that can affect the jars, and the paths of the skipped files. It refuses changes
// to build scripts, because this tool recompiles only Kafka's classes, with upstream's settings and dependencies.
func (p ExtraPatch) sourceDiffs() (diffs []*diff.FileDiff, skipped []string, err error) {
	all, err := parseDiff(p.Text)
	if err != nil {
		return nil, nil, err
	}

	for _, file := range all {
		d, err := resolvePaths(file)
		if err != nil {
			return nil, nil, errkind.Refused.Errorf("refused: %w", err)
		}

		from := cmp.Or(d.from, d.to)
		to := cmp.Or(d.to, d.from)
		outsideJars := notInJars.MatchString(from) && notInJars.MatchString(to)
		onlyTestDependencies := to == "build.gradle" && changesOnly(file, testDependency)
		switch {
		case outsideJars || onlyTestDependencies:
			skipped = append(skipped, to)
		case buildScript.MatchString(to):
			return nil, nil, errkind.Refused.Errorf("refused: %s", explainBuildChange(to, file))
		default:
			diffs = append(diffs, file)
		}
	}
	return diffs, skipped, nil
}

// explainBuildChange says why a patch may not change a build script, and what to do instead.
func explainBuildChange(script string, d *diff.FileDiff) string {
	changesVersion := slices.ContainsFunc(d.Hunks, func(h *diff.Hunk) bool { return versionProperty.Match(h.Body) })
	switch {
	case script == "gradle.properties" && changesVersion:
		return "it changes Kafka's version in gradle.properties, but the patched jars replace upstream's jars and " +
			"must keep their version. Remove the version change from the patch, and put your own version in the " +
			"image tag or the name of the tarball"
	case script == "gradle.properties" || script == "settings.gradle":
		return "it changes build settings in " + script + ", but the patched classes must be compiled in the same " +
			"way as upstream's. Remove that file from the patch"
	}
	return "it changes " + script + ", but a bundle cannot change dependencies or build settings. To upgrade a " +
		"library, pass --replace-library GROUP:ARTIFACT:VERSION to 'observer-patch image' or 'tarball'. " +
		"Then pass the source changes, if there are any, without the build and license files"
}

// changesOnly reports whether every added and removed line matches pattern.
func changesOnly(d *diff.FileDiff, pattern *regexp.Regexp) bool {
	for _, h := range d.Hunks {
		for _, l := range linesOf(h) {
			if l.sign != ' ' && !pattern.MatchString(l.text) {
				return false
			}
		}
	}
	return true
}

// squash combines two successive changes of a file. Adjacent or overlapping edits are merged, and take the Owner of the
// later edit.
func squash(first, second File) File {
	out := File{Path: first.Path, Before: first.Before, After: second.After}
	earlier := first.Edits
	later := second.Edits

	// These count the net lines that each change has added so far, to translate line numbers between the texts.
	grownEarlier := 0
	grownLater := 0
	for len(earlier)+len(later) > 0 {
		start := math.MaxInt // start and end are indexes into the text between the two changes
		if len(earlier) > 0 {
			start = earlier[0].NewLines.start()
		}
		if len(later) > 0 {
			start = min(start, later[0].OldLines.start())
		}

		e := Edit{OldLines: Lines{First: start - grownEarlier + 1}, NewLines: Lines{First: start + grownLater + 1}}
		end := start
		for touches := true; touches; {
			switch {
			case len(earlier) > 0 && earlier[0].NewLines.start() <= end:
				grownEarlier += earlier[0].growth()
				e.Owner = cmp.Or(e.Owner, earlier[0].Owner)
				end = max(end, earlier[0].NewLines.end())
				earlier = earlier[1:]
			case len(later) > 0 && later[0].OldLines.start() <= end:
				grownLater += later[0].growth()
				e.Owner = later[0].Owner
				end = max(end, later[0].OldLines.end())
				later = later[1:]
			default:
				touches = false
			}
		}

		e.OldLines.Count = end - grownEarlier - e.OldLines.start()
		e.NewLines.Count = end + grownLater - e.NewLines.start()
		if e.OldLines.Count+e.NewLines.Count > 0 {
			out.Edits = append(out.Edits, e)
		}
	}
	return out
}
