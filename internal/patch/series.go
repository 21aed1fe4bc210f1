package patch

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/sourcegraph/go-diff/diff"

	"observer-patch/internal/errkind"
)

// Series is a list of extra patches, in the order in which they apply.
type Series []ExtraPatch

// Names returns the names of the patches.
func (s Series) Names() []string {
	names := make([]string, len(s))
	for i, p := range s {
		names[i] = p.Name
	}
	return names
}

// Text returns the concatenated diffs.
func (s Series) Text() (text []byte) {
	for _, p := range s {
		text = append(append(text, p.Text...), '\n')
	}
	return text
}

// apply returns the combined change of the series, and the sorted paths that it skips.
func (s Series) apply(fsys fs.FS) (t Tree, skipped []string, err error) {
	for _, p := range s {
		diffs, omitted, err := p.sourceDiffs()
		if err == nil {
			err = t.applyFiles(fsys, diffs, p.Name)
		}
		if err != nil {
			return Tree{}, nil, errkind.Of(err).Errorf("%s: %w", p.Name, err)
		}
		skipped = append(skipped, omitted...)
	}
	switch names := strings.Join(s.Names(), ", "); {
	case len(t.Files) == 0 && len(skipped) > 0:
		err = errors.New(names + ": the patch changes only tests and documentation, which the jars do not have")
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
	buildScript    = regexp.MustCompile(`\.gradle$|^gradle\.properties$`)
	testDependency = regexp.MustCompile(`^\s*(test(Implementation|RuntimeOnly|CompileOnly)\b[^{;]*)?\s*$`)
)

// sourceDiffs separates the changes that can affect the jars from the paths of the others. It refuses changes to the
// build, because only upstream's own classes are compiled.
func (p ExtraPatch) sourceDiffs() (diffs []*diff.FileDiff, skipped []string, err error) {
	all, err := parseDiff(p.Text)
	for _, d := range all {
		from, to, err := paths(d)
		if err != nil {
			return nil, nil, errkind.Refused.Errorf("refused: %w", err)
		}
		from, to = cmp.Or(from, to), cmp.Or(to, from)
		switch {
		case notInJars.MatchString(from) && notInJars.MatchString(to), to == "build.gradle" && changesOnly(d, testDependency):
			skipped = append(skipped, to)
		case buildScript.MatchString(to):
			return nil, nil, errkind.Refused.Errorf("refused: it changes %s, but a bundle cannot change dependencies "+
				"or build settings. To upgrade a library, replace its jar in libs/ of the installation, base image or tarball. "+
				"Then pass the source changes, if there are any, without the build and license files", to)
		default:
			diffs = append(diffs, d)
		}
	}
	return diffs, skipped, err
}

// changesOnly reports whether every added and removed line matches pattern.
func changesOnly(d *diff.FileDiff, pattern *regexp.Regexp) bool {
	return !slices.ContainsFunc(d.Hunks, func(h *diff.Hunk) bool {
		return slices.ContainsFunc(linesOf(h), func(l line) bool { return l.sign != ' ' && !pattern.MatchString(l.text) })
	})
}

// squash combines two successive changes of a file. Edits that touch become one, which the later change owns.
func squash(first, second File) File {
	out := File{Path: first.Path, Before: first.Before, After: second.After}
	a := first.Edits
	b := second.Edits
	grownA := 0
	grownB := 0 // lines that the edits so far have added
	for len(a)+len(b) > 0 {
		start := math.MaxInt // start and end are indexes into the text between the two changes
		if len(a) > 0 {
			start = a[0].NewLines.start()
		}
		if len(b) > 0 {
			start = min(start, b[0].OldLines.start())
		}
		e := Edit{OldLines: Lines{First: start - grownA + 1}, NewLines: Lines{First: start + grownB + 1}}
		end := start
		for touches := true; touches; {
			switch {
			case len(a) > 0 && a[0].NewLines.start() <= end:
				grownA += a[0].NewLines.Count - a[0].OldLines.Count
				e.Owner = cmp.Or(e.Owner, a[0].Owner)
				end = max(end, a[0].NewLines.end())
				a = a[1:]
			case len(b) > 0 && b[0].OldLines.start() <= end:
				grownB += b[0].NewLines.Count - b[0].OldLines.Count
				e.Owner = b[0].Owner
				end = max(end, b[0].OldLines.end())
				b = b[1:]
			default:
				touches = false
			}
		}
		e.OldLines.Count = end - grownA - e.OldLines.start()
		e.NewLines.Count = end + grownB - e.NewLines.start()
		if e.OldLines.Count+e.NewLines.Count > 0 {
			out.Edits = append(out.Edits, e)
		}
	}
	return out
}
