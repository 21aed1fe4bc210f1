package drift_test

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline/drift"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// These tests simulate upstream edits to Kafka's sources, and check how the resulting mismatches are diagnosed. A hunk
// is a piece of code that the patch adds, and its anchor is the upstream text that determines where the hunk goes. The
// fragment is the part of a line that a hunk replaces.

// tracked is a source line with its original line number, or 0 if the mutation added it.
type tracked struct {
	text string
	was  int
}

// subject is an anchor match to be mutated.
type subject struct {
	path  string
	place anchor.Place
	found anchor.Match
	body  string
	lines []tracked
	// header is the index in lines of the declaration that encloses the anchor, or -1 if the anchor specifies no scope.
	header int
	// end is the index after the last line of the header's scope.
	end int
}

func (s *subject) clone() *subject {
	c := *s
	c.lines = slices.Clone(s.lines)
	return &c
}

func (s *subject) first() int { return s.found.Start - 1 }
func (s *subject) last() int  { return s.found.End - 1 }

func (s *subject) text() []byte {
	var b strings.Builder
	for _, l := range s.lines {
		b.WriteString(l.text)
	}
	return []byte(b.String())
}

func (s *subject) insert(at int, text ...string) {
	var lines []tracked
	for _, t := range text {
		lines = append(lines, tracked{text: t + "\n"})
	}
	s.lines = slices.Insert(s.lines, at, lines...)
}

func indentation(line string) string { return line[:len(line)-len(strings.TrimLeft(line, " \t"))] }

// identifier returns the longest name in the text, so that a mutation can change it.
func identifier(text string) string {
	best := ""
	for _, w := range strings.FieldsFunc(text, func(r rune) bool {
		return r != '_' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}) {
		if len(w) > len(best) {
			best = w
		}
	}
	return best
}

// mutation simulates an upstream change. Its function returns false if it is not applicable.
type mutation struct {
	name string
	do   func(*subject) bool
	// want lists the acceptable causes. If it is empty, the anchor must still match its original line.
	want []anchor.Cause
}

var mutations = []mutation{
	{
		name: "the method is renamed",
		do: func(s *subject) bool {
			if s.header < 0 {
				return false
			}
			header := s.place.In[len(s.place.In)-1][0]
			name := identifier(header)
			s.lines[s.header].text = strings.Replace(s.lines[s.header].text, name, name[:len(name)-1]+"Z", 1)
			return true
		},
		want: []anchor.Cause{anchor.Renamed},
	},
	{
		name: "the method gets another modifier",
		do: func(s *subject) bool {
			if s.header < 0 || !strings.HasPrefix(s.place.In[len(s.place.In)-1][0], "private ") {
				return false
			}
			s.lines[s.header].text = strings.Replace(s.lines[s.header].text, "private ", "", 1)
			return true
		},
		want: []anchor.Cause{anchor.Renamed},
	},
	{
		name: "an overload is added",
		do: func(s *subject) bool {
			if s.header < 0 {
				return false
			}
			n := len(s.place.In[len(s.place.In)-1])
			var copied []string
			for _, l := range s.lines[s.header : s.header+n] {
				copied = append(copied, strings.TrimRight(l.text, "\r\n"))
			}
			s.insert(s.header, append(copied, indentation(copied[0])+"}")...)
			return true
		},
		want: []anchor.Cause{anchor.Duplicated},
	},
	{
		name: "the method is deleted",
		do: func(s *subject) bool {
			if s.header < 0 {
				return false
			}
			s.lines = slices.Delete(s.lines, s.header, s.end)
			return true
		},
		want: []anchor.Cause{anchor.Deleted},
	},
	{
		name: "the method is emptied",
		do: func(s *subject) bool {
			if s.header < 0 {
				return false
			}
			s.lines = slices.Delete(s.lines, s.header+len(s.place.In[len(s.place.In)-1]), s.end)
			return true
		},
		want: []anchor.Cause{anchor.Deleted},
	},
	{
		name: "the anchored line is deleted",
		do: func(s *subject) bool {
			s.lines = slices.Delete(s.lines, s.first(), s.last()+1)
			return true
		},
		want: []anchor.Cause{anchor.Deleted},
	},
	{
		name: "the anchored line is commented out",
		do: func(s *subject) bool {
			if strings.HasPrefix(s.place.Anchor[0], "//") {
				return false
			}
			for i := s.first(); i <= s.last(); i++ {
				in := indentation(s.lines[i].text)
				s.lines[i] = tracked{text: in + "// " + strings.TrimPrefix(s.lines[i].text, in)}
			}
			return true
		},
		want: []anchor.Cause{anchor.Deleted},
	},
	{
		name: "a name in the anchored line changes",
		do: func(s *subject) bool {
			name := identifier(s.place.Anchor[0])
			if len(name) < 4 {
				return false
			}
			line := s.first()
			if s.place.Op == anchor.Replace {
				line = s.anchorLine()
			}
			s.lines[line].text = strings.Replace(s.lines[line].text, name, name[:len(name)-1]+"Z", 1)
			return true
		},
		want: []anchor.Cause{anchor.Renamed},
	},
	{
		name: "the anchored line is doubled",
		do: func(s *subject) bool {
			at := s.anchorLine()
			n := len(s.place.Anchor)
			copied := slices.Clone(s.lines[at : at+n])
			for i := range copied {
				copied[i].was = 0
			}
			s.lines = slices.Insert(s.lines, at+n, copied...)
			return true
		},
		want: []anchor.Cause{anchor.Duplicated},
	},
	{
		name: "the anchored line moves out of the method",
		do: func(s *subject) bool {
			if s.header < 0 {
				return false
			}
			at := s.anchorLine()
			n := len(s.place.Anchor)
			cut := slices.Clone(s.lines[at : at+n])
			in := indentation(s.lines[s.header].text)
			wrapped := []tracked{{text: in + "// a method that upstream made of it\n"}, {text: in + "zz() {\n"}}
			wrapped = append(append(wrapped, cut...), tracked{text: in + "}\n"})
			s.lines = slices.Delete(s.lines, at, at+n)
			s.lines = slices.Insert(s.lines, s.header, wrapped...)
			return true
		},
		want: []anchor.Cause{anchor.Moved},
	},
	{
		name: "lines are inserted between the anchored lines",
		do: func(s *subject) bool {
			if len(s.place.Anchor) < 2 {
				return false
			}
			s.insert(s.anchorLine()+1, "", s.found.Indent+"// a reason")
			return true
		},
		want: []anchor.Cause{anchor.Moved},
	},
	{
		name: "the fragment changes",
		do: func(s *subject) bool {
			if s.place.Op != anchor.Replace || strings.HasPrefix(s.place.Anchor[0], s.place.Fragment) ||
				strings.Contains(s.place.Anchor.String(), s.place.Fragment) {
				return false
			}
			name := identifier(s.place.Fragment)
			l := &s.lines[s.first()]
			l.text = strings.Replace(l.text, s.place.Fragment, strings.Replace(s.place.Fragment, name, "other", 1), 1)
			return true
		},
		want: []anchor.Cause{anchor.Renamed},
	},
	{
		name: "the fragment is there twice",
		do: func(s *subject) bool {
			if s.place.Op != anchor.Replace {
				return false
			}
			l := &s.lines[s.first()]
			l.text = strings.TrimRight(l.text, "\n") + " // " + s.place.Fragment + "\n"
			return true
		},
		want: []anchor.Cause{anchor.Duplicated},
	},
	{
		name: "upstream has the hook's lines",
		do: func(s *subject) bool {
			in := s.found.Indent
			var adopted []string
			for _, l := range strings.Split(s.body, "\n") {
				adopted = append(adopted, in+l)
			}
			switch s.place.Op {
			case anchor.Before:
				s.insert(s.first(), adopted...)
			case anchor.After:
				s.insert(s.last()+1, adopted...)
			default:
				return false
			}
			return true
		},
		want: []anchor.Cause{anchor.Present},
	},
	{
		name: "upstream replaced the anchored lines with the hook's lines",
		do: func(s *subject) bool {
			if s.place.Op == anchor.Replace {
				return false
			}
			in := s.found.Indent
			var adopted []string
			for _, l := range strings.Split(s.body, "\n") {
				adopted = append(adopted, in+l)
			}
			s.insert(s.last()+1, adopted...)
			s.lines = slices.Delete(s.lines, s.first(), s.last()+1)
			return true
		},
		want: []anchor.Cause{anchor.Present},
	},
	{
		name: "upstream has the hook's replacement",
		do: func(s *subject) bool {
			if s.place.Op != anchor.Replace || strings.Contains(s.body, "\n") {
				return false
			}
			l := &s.lines[s.first()]
			l.text = strings.Replace(l.text, s.place.Fragment, anchor.Fill(s.body, s.place.Fragment), 1)
			return true
		},
		want: []anchor.Cause{anchor.Present},
	},
	{
		name: "the file is emptied",
		do: func(s *subject) bool {
			s.lines = nil
			return true
		},
		want: []anchor.Cause{anchor.Deleted},
	},
	{
		name: "the whole file gets another indentation",
		do: func(s *subject) bool {
			for i, l := range s.lines {
				in := indentation(l.text)
				s.lines[i].text = in + in + l.text[len(in):]
			}
			return true
		},
		want: nil,
	},
	{
		name: "the method moves a level deeper",
		do: func(s *subject) bool {
			if s.header < 0 {
				return false
			}
			for i := s.header; i < s.end; i++ {
				if strings.TrimSpace(s.lines[i].text) != "" {
					s.lines[i].text = "  " + s.lines[i].text
				}
			}
			return true
		},
		want: nil,
	},
	{
		name: "the file has other line ends",
		do: func(s *subject) bool {
			for i, l := range s.lines {
				s.lines[i].text = strings.TrimSuffix(l.text, "\n") + "\r\n"
			}
			return true
		},
		want: nil,
	},
	{
		name: "lines are added at the top of the file",
		do: func(s *subject) bool {
			s.insert(0, "// one", "", "// two")
			return true
		},
		want: nil,
	},
	{
		name: "a comment is appended to the anchored line",
		do: func(s *subject) bool {
			if s.place.Op == anchor.Replace {
				return false
			}
			l := &s.lines[s.last()]
			l.text = strings.TrimRight(l.text, "\n") + " // more\n"
			return true
		},
		want: nil,
	},
}

// anchorLine returns the index of the anchor's first line. It can be less than s.first(), which for a replacement is
// the line that contains the fragment.
func (s *subject) anchorLine() int {
	for at := s.first(); at >= 0; at-- {
		ok := true
		for j, a := range s.place.Anchor {
			ok = ok && at+j < len(s.lines) && strings.HasPrefix(strings.TrimSpace(s.lines[at+j].text), a)
		}
		if ok {
			return at
		}
	}
	panic("no anchor above the located line")
}

func catalog(t *testing.T) *anchor.Catalog {
	t.Helper()
	c, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	return c
}

// subjects returns every anchor match of a target.
func subjects(t *testing.T, tree fs.FS, target versions.Target) []*subject {
	t.Helper()
	var out []*subject
	for _, f := range catalog(t).For(target) {
		if f.New != nil {
			continue
		}
		src, err := fs.ReadFile(tree, f.Path)
		require.NoError(t, err)
		var lines []tracked
		for i, l := range anchor.SplitLines(src) {
			lines = append(lines, tracked{l, i + 1})
		}
		for _, h := range f.Hooks {
			found, mismatches := anchor.Locate(f.Path, src, []anchor.Hook{h}, target)
			require.Empty(t, mismatches)
			p := h.PlaceIn(target)
			if p.Op == anchor.Import {
				continue
			}
			s := &subject{path: f.Path, place: p, found: found[0], body: p.Body, lines: lines, header: -1}
			if len(p.In) > 0 {
				s.header, s.end = headerOf(s)
			}
			out = append(out, s)
		}
	}
	return out
}

// headerOf finds the innermost header above the place, and where its block ends, from the text alone.
func headerOf(s *subject) (header, end int) {
	in := s.place.In[len(s.place.In)-1]
	for header = s.first(); header >= 0; header-- {
		if strings.HasPrefix(strings.TrimSpace(s.lines[header].text), in[0]) &&
			(len(in) == 1 || strings.HasPrefix(strings.TrimSpace(s.lines[header+1].text), in[1])) {
			break
		}
	}
	depth := len(indentation(s.lines[header].text))
	for end = header + len(in); end < len(s.lines); end++ {
		text := strings.TrimSpace(s.lines[end].text)
		if text != "" && len(indentation(s.lines[end].text)) <= depth && !strings.ContainsAny(text[:1], ")]{") {
			break
		}
	}
	return header, end
}

// Applies every mutation to every anchor of a Kafka version. The sources come from the published jars.
func TestUpstreamMutations(t *testing.T) {
	tier.Shard(t, "sentinel")
	require.GreaterOrEqual(t, len(mutations), 20)
	hooks := catalog(t)
	for _, version := range []string{"3.6.2", "3.9.2", "4.3.1"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			tree := maventest.Sources(t, version)
			target := maventest.Target(t, version)
			all := subjects(t, tree, target)
			require.NotEmpty(t, all)
			byPath := map[string]anchor.FileHooks{}
			for _, f := range hooks.For(target) {
				byPath[f.Path] = f
			}
			for _, m := range mutations {
				tried := 0
				for _, s := range all {
					c := s.clone()
					if !m.do(c) {
						continue
					}
					tried++
					checkMutation(t, m, s, c, all, byPath[s.path], target)
				}
				assert.Positive(t, tried, "the mutation %q applies to no anchor", m.name)
			}
		})
	}
}

// checkMutation requires that a mutation is reported with the right cause and misplaces no hunk.
func checkMutation(
	t *testing.T, m mutation, s, c *subject, all []*subject, f anchor.FileHooks, target versions.Target,
) {
	t.Helper()
	what := fmt.Sprintf("%s: %s (%s) in %s", m.name, s.found.Hook, s.found.Pos, path.Base(s.path))
	text := c.text()
	found, mismatches := anchor.Locate(f.Path, text, f.Hooks, target)
	for _, l := range found {
		if l.Hook == "import" {
			continue // imports follow the import block, wherever it is
		}
		i := slices.IndexFunc(all, func(o *subject) bool { return o.found.Pos == l.Pos })
		assert.Equal(t, all[i].found.Start, c.lines[l.Start-1].was,
			"%s: hook %s (%s) is now at line %d, which is another one", what, l.Hook, l.Pos, l.Start)
	}
	i := slices.IndexFunc(mismatches, func(x anchor.Mismatch) bool { return x.Pos == s.found.Pos })
	if len(m.want) == 0 {
		assert.Empty(t, mismatches, what)
		_, edits, err := patch.Apply(text, found)
		assert.NoError(t, err, what)
		assert.Len(t, edits, len(f.Hooks), what)
		return
	}
	if !assert.GreaterOrEqual(t, i, 0, what) {
		return
	}
	h := f.Hooks[slices.IndexFunc(f.Hooks, func(h anchor.Hook) bool { return h.Pos == s.found.Pos })]
	var original strings.Builder
	for _, l := range s.lines {
		original.WriteString(l.text)
	}
	change := drift.Explain(mismatches[i], h, drift.Source{Target: target, Text: []byte(original.String())},
		drift.Source{Target: target, Text: text})
	assert.Contains(t, m.want, change.Miss.Cause, "%s\nfrom the file alone: %s\nbeside the old one: %s",
		what, mismatches[i].String(), change.Miss.String())
}
