package proof

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
)

// SameCompiler is the weaker of two verification levels. At the full level, the unpatched source of a class compiles to
// the published bytecode. If it does not, usually because upstream used another JDK, only the unpatched and patched
// output of the local compiler are compared. The digests in versions.lock are then the only evidence that the sources
// are genuine.
const SameCompiler = "same-compiler"

// sameCompilerClasses returns the top-level classes that may be verified at the [SameCompiler] level. These are the
// classes of files that only the user's patches affect. Files that the observer patch changes require the full level.
func sameCompilerClasses(m compile.Module) map[string]bool {
	classes := map[string]bool{}
	for entry, class := range m.Unpatched.Classes {
		f := m.SourceOf(entry, class)
		if m.Extra[f.Path] != nil && !slices.ContainsFunc(f.Edits, patch.Edit.IsHook) {
			classes[compile.Outermost(entry)] = true
		}
	}
	return classes
}

// Unreproduced returns the sorted, qualified names of the top-level classes whose unpatched source did not compile to
// the published bytecode. These classes were verified only at the [SameCompiler] level.
func (v *Verdict) Unreproduced() []string {
	names := map[string]bool{}
	for _, m := range v.Modules {
		for _, entry := range m.SameCompiler {
			names[strings.ReplaceAll(compile.Outermost(entry), "/", ".")] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// LevelName returns [SameCompiler] if any class has that level, and otherwise the name of v.Level.
func (v *Verdict) LevelName() string {
	if len(v.Unreproduced()) > 0 {
		return SameCompiler
	}
	return v.Level.String()
}

// DescribeLevel describes the verification level in one line.
func (v *Verdict) DescribeLevel() string {
	names := v.Unreproduced()
	if len(names) == 0 {
		return "full: without the patches, every recompiled file reproduces the release's classes"
	}

	const limit = 3
	for i, name := range names {
		names[i] = name[strings.LastIndexByte(name, '.')+1:]
	}

	if len(names) > limit {
		names = append(names[:limit], fmt.Sprintf("%d more (see PROOF.md)", len(names)-limit))
	}

	return fmt.Sprintf("%s for %s: compared with this compiler's unpatched output, which differs from the release; %s",
		SameCompiler, english.WordSeries(names, "and"), v.FullLevel)
}
