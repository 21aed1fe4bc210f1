package anchor

import (
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/sergi/go-diff/diffmatchpatch"
)

// Older is a text substitution that adapts a [Hook] or a new class to a range of older Kafka versions.
type Older struct {
	Releases Range
	From     string
	To       string
}

// Substitutions are applied in order.
type Substitutions []Older

// For returns the substitutions that apply to Kafka version v.
func (s Substitutions) For(v *semver.Version) Substitutions {
	return slices.DeleteFunc(slices.Clone(s), func(o Older) bool { return !o.Releases.Matches(v) })
}

// Apply returns text with all substitutions.
func (s Substitutions) Apply(text string) string {
	for _, o := range s {
		text = strings.ReplaceAll(text, o.From, o.To)
	}
	return text
}

// Undo reverses the substitutions in text that a maintainer has edited. The argument stored is the text in patches/,
// and the argument edited is s.Apply(stored) plus the maintainer's changes. Undo returns the text from patches/ with
// those changes applied. Where the maintainer changed substituted text, the result keeps what the maintainer typed.
func (s Substitutions) Undo(stored, edited string) string {
	for i, o := range slices.Backward(s) {
		edited = o.undo(s[:i].Apply(stored), edited)
	}
	return edited
}

// undo is [Substitutions.Undo] for one substitution. It cannot simply replace To with From, because To may be empty or
// may also occur in the stored text. Instead it follows the position of each substitution through the edit.
func (o Older) undo(stored, edited string) string {
	parts := strings.Split(stored, o.From)
	kept := keptRuns(strings.Join(parts, o.To), edited)
	var out strings.Builder
	at := 0
	copied := 0
	for _, part := range parts[:len(parts)-1] {
		at += len(part)
		for _, run := range kept {
			// If To is empty, as when ".asScala" is removed, restore From after the text that preceded it.
			begins := run.old < at || run.old == at && (o.To != "" || at == 0)
			if begins && at+len(o.To) <= run.old+run.length {
				there := run.edited + at - run.old
				out.WriteString(edited[copied:there] + o.From)
				copied = there + len(o.To)
				break
			}
		}
		at += len(o.To)
	}
	return out.String() + edited[copied:]
}

// keptRun is text that an edit has not changed. Offsets and length are in bytes.
type keptRun struct {
	old    int
	edited int
	length int
}

var token = regexp.MustCompile(`(?s)\w+|\s+|.`)

// Tokens splits code into words, runs of white space, and single other characters.
func Tokens(code string) []string { return token.FindAllString(code, -1) }

// diffStrings yields the runs of equal, deleted and inserted elements that turn before into after.
func diffStrings(before, after []string) iter.Seq2[diffmatchpatch.Operation, []string] {
	// diffmatchpatch compares runes, so each distinct element is encoded as one rune, above the UTF-16 surrogates.
	const firstRune = 0x10000
	var distinct []string
	codes := map[string]rune{}
	encode := func(elements []string) (runes []rune) {
		for _, e := range elements {
			if codes[e] == 0 {
				codes[e] = firstRune + rune(len(distinct))
				distinct = append(distinct, e)
			}
			runes = append(runes, codes[e])
		}
		return runes
	}

	differ := diffmatchpatch.New()
	differ.DiffTimeout = 0 // the result must not depend on the machine's speed
	return func(yield func(diffmatchpatch.Operation, []string) bool) {
		for _, d := range differ.DiffMainRunes(encode(before), encode(after), false) {
			var run []string
			for _, r := range d.Text {
				run = append(run, distinct[r-firstRune])
			}
			if !yield(d.Type, run) {
				return
			}
		}
	}
}

// keptRuns compares two texts token by token.
func keptRuns(old, edited string) []keptRun {
	var runs []keptRun
	var next keptRun
	for op, tokens := range diffStrings(Tokens(old), Tokens(edited)) {
		next.length = len(strings.Join(tokens, ""))
		if op == diffmatchpatch.DiffEqual {
			runs = append(runs, next)
		}
		if op != diffmatchpatch.DiffInsert {
			next.old += next.length
		}
		if op != diffmatchpatch.DiffDelete {
			next.edited += next.length
		}
	}
	return runs
}
