package anchor

import (
	"bytes"
	"cmp"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/upstream/versions"
)

// containedSimilarity is the similarity given to a line that contains the anchor after other text, such as "return".
const containedSimilarity = 0.95

// Proposal is the likely new location of a [Hook] whose anchor no longer matches Kafka's source. A maintainer must
// confirm it.
type Proposal struct {
	Path string `json:"path"`
	// Line is the 1-based number of the anchored line.
	Line int `json:"line"`
	// Entry is the proposed YAML entry for anchors/. It has the version range of the given hook; see [Hook.Split].
	Entry string `json:"entry"`
	// Match is where the hunk would go.
	Match Match `json:"-"`
}

// lookalike is a line that resembles a hook's anchor. The similarities range from 0 to 1.
type lookalike struct {
	file   sourceFile
	at     int
	anchor float64
	// scope is the similarity of the innermost scope header, or 1 if the hook has no scope. outer is the sum of the
	// similarities of the other headers.
	scope float64
	outer float64
}

// The weights of a lookalike's similarities. They only rank the candidates that have passed the thresholds.
const (
	anchorWeight = 2    // the line itself counts most, because the hunk depends on it
	scopeWeight  = 1    // the enclosing method distinguishes similar lines
	outerWeight  = 0.25 // most candidates share their class, so it only decides close cases
)

func (l lookalike) score() float64 {
	return anchorWeight*l.anchor + scopeWeight*l.scope + outerWeight*l.outer
}

// Propose returns the place in src that most resembles the hook's anchor. It returns nil if no place is similar enough,
// or if several places tie.
func Propose(path string, src []byte, hook Hook, t versions.Target) *Proposal {
	found := newSourceFile(path, src).lookalikes(hook.PlaceIn(t))
	// Upstream may have changed the anchored line or renamed the enclosing method. Discard a candidate if both its line
	// and its method name differ, because it is probably unrelated code.
	found = slices.DeleteFunc(found, func(l lookalike) bool {
		return l.anchor < containedSimilarity && l.scope < minRenameSimilarity
	})
	return best(found, hook, t)
}

// ProposeElsewhere is like [Propose], but searches all source files in tree except path. It is stricter: both the line
// and the enclosing method must resemble the anchor.
func ProposeElsewhere(tree fs.FS, path string, hook Hook, t versions.Target) (*Proposal, error) {
	place := hook.PlaceIn(t)
	var found []lookalike
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || name == path || !IsMainSource(name) {
			return err
		}
		src, err := fs.ReadFile(tree, name)
		if bytes.Contains(src, []byte(place.Anchor[0])) {
			found = append(found, newSourceFile(name, src).lookalikes(place)...)
		}
		return err
	})

	found = slices.DeleteFunc(found, func(l lookalike) bool {
		return l.anchor < containedSimilarity || l.scope < minRenameSimilarity
	})
	return best(found, hook, t), err
}

func (f sourceFile) lookalikes(place Place) []lookalike {
	if place.Op == Import {
		return nil
	}

	var found []lookalike
	for first := 0; first+len(place.Anchor) <= len(f.lines); first++ {
		l := lookalike{file: f, at: first, anchor: place.Anchor.meanSimilarity(f.trimmed[first:]), scope: 1}
		if len(place.Anchor) == 1 && isCode(f.trimmed[first]) && strings.Contains(f.trimmed[first], place.Anchor[0]) {
			l.anchor = max(l.anchor, containedSimilarity)
		}
		if l.anchor < minRenameSimilarity {
			continue
		}

		anchored := span{from: first, to: first + len(place.Anchor)}
		switch place.Op {
		case After:
			l.at = anchored.to - 1
		case Replace:
			at := f.occurrences(place.Fragment, anchored)
			if len(at) != 1 {
				continue
			}
			l.at = at[0]
		}

		for i, header := range place.In {
			if i == len(place.In)-1 {
				l.scope = f.headerSimilarity(header, first)
			} else {
				l.outer += f.headerSimilarity(header, first)
			}
		}
		found = append(found, l)
	}
	return found
}

var declaredName = regexp.MustCompile(`\b(?:def|class|object|trait|interface|enum|record|val|var) (\w+)|(\w+)\(`)

// nameIn returns the name that a header declares in Scala or Java, or the header if it declares none.
func nameIn(header string) string {
	if m := declaredName.FindStringSubmatch(header); m != nil {
		return m[1] + m[2]
	}
	return header
}

// headerSimilarity compares the name in header with the name of each scope that encloses the line with index at. It
// returns the highest similarity.
func (f sourceFile) headerSimilarity(header Lines, at int) float64 {
	most := 0.0
	for _, i := range f.enclosing(at) {
		most = max(most, similarity(nameIn(header[0])+"(", nameIn(f.trimmed[i])+"("))
	}
	return most
}

func best(found []lookalike, hook Hook, t versions.Target) *Proposal {
	slices.SortStableFunc(found, func(a, b lookalike) int { return cmp.Compare(b.score(), a.score()) })
	isTie := len(found) > 1 && found[0].score() == found[1].score()
	if len(found) == 0 || isTie {
		return nil
	}

	return found[0].file.proposeAt(found[0].at, hook.PlaceIn(t).Fragment, hook, t)
}

// proposeAt returns the proposal that anchors the hook at line index at, or nil if the hunk does not apply there. It
// never separates a declaration from its annotations or doc comment: a hunk that goes before it is anchored above them.
func (f sourceFile) proposeAt(at int, fragment string, hook Hook, t versions.Target) *Proposal {
	old := hook.PlaceIn(t)
	if old.Op == After && openPreamble(strings.Join(f.lines[:at+1], "")) >= 0 {
		return nil
	}
	isAnnotation := openPreamble(old.Body) == 0
	if first := openPreamble(strings.Join(f.lines[:at], "")); first >= 0 && old.Op == Before && !isAnnotation {
		at = first
	}

	place, ok := f.derive(at, old.Op)
	if !ok {
		return nil
	}

	place.Fragment = fragment
	// Try the place with the code for this Kafka version, to which the substitutions in hook.Older have been applied.
	trial := place
	trial.Body = old.Body
	match, mismatch := search{sourceFile: f, hook: hook, place: trial}.locate()
	if mismatch != nil {
		return nil
	}

	// The entry keeps the substitutions that the code in patches/ needs, so they are compared with the original code.
	moved := hook
	moved.Place = place
	entry := entryOf(moved, document{})
	entry.pruneOlder(hook.Place.Body)
	return &Proposal{Path: f.path, Line: at + 1, Entry: entry.render(""), Match: match}
}
