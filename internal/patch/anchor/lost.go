package anchor

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"

	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

// LostHunk is a hunk or a new class that an untested Kafka version does not get, because its version range has ended.
type LostHunk struct {
	Hook string `json:"hook"`
	// Hunk is the name of the hunk or the class.
	Hunk string `json:"hunk"`
	Path string `json:"path"`
	// Pos is [Hook.Pos].
	Pos string `json:"pos"`
	// Baseline is the preceding supported version, which gets the hunk.
	Baseline string `json:"baseline"`
}

// LostHunks are the lost hunks of one Kafka version.
type LostHunks []LostHunk

// String lists the hunks on one line, and says what to do. It returns "" if there are none.
func (l LostHunks) String() string {
	if len(l) == 0 {
		return ""
	}
	names := lo.Map(l, func(h LostHunk, _ int) string { return fmt.Sprintf("%s (%s)", h.Hunk, h.Pos) })
	return fmt.Sprintf("this version loses %s that Kafka %s gets: %s; unless Kafka no longer needs this code, "+
		"extend its 'releases' range or use a supported version",
		textutil.Count(len(l), "hunk"), l[0].Baseline, textutil.JoinAnd(names))
}

// Lost returns the hunks and new classes that the preceding supported version gets, but an untested target does not. A
// hunk that continues at another anchor, or under the name from [HunkSince], is not lost.
func (c *Catalog) Lost(t versions.Target) LostHunks {
	if t.Release.Baseline == nil {
		return nil
	}
	hunksIn := func(v *semver.Version) (hunks LostHunks) {
		target := t
		target.Release.Version = v
		for _, f := range c.For(target) {
			if f.New != nil {
				class := c.classes[f.Path]
				hunks = append(hunks, LostHunk{Hook: class.ID, Hunk: class.ID, Path: f.Path, Pos: class.Pos})
			}
			for _, h := range f.Hooks {
				if h.Place.Op != Import {
					hunks = append(hunks, LostHunk{Hook: h.ID, Hunk: h.Hunk, Path: f.Path, Pos: h.Pos})
				}
			}
		}
		return hunks
	}

	before := hunksIn(t.Release.Baseline)
	after := hunksIn(t.Release.Version)
	ended := lo.Without(before, after...)
	begun := lo.Without(after, before...)
	// Hunks in different files may have the same name, so look for successors in the same file first.
	for _, anyFile := range []bool{false, true} {
		ended = slices.DeleteFunc(ended, func(old LostHunk) bool {
			i := slices.IndexFunc(begun, func(h LostHunk) bool {
				return originalName(h.Hunk) == originalName(old.Hunk) && (anyFile || h.Path == old.Path)
			})
			if i >= 0 {
				begun = slices.Delete(begun, i, i+1)
			}
			return i >= 0
		})
	}
	for i := range ended {
		ended[i].Baseline = t.Release.Baseline.String()
	}
	return ended
}

// HunkSince returns the name for the code that replaces a hunk from Kafka version v on.
func HunkSince(hunk string, v *semver.Version) string {
	if strings.Contains(hunk, "/") {
		return hunk + "-since-" + Boundary(v)
	}
	return hunk + "/since-" + Boundary(v)
}

var sinceSuffix = regexp.MustCompile(`([/-]since-[\d.]+)+$`)

// originalName reverses [HunkSince].
func originalName(hunk string) string { return sinceSuffix.ReplaceAllString(hunk, "") }
