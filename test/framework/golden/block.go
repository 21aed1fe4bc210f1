package golden

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	blockStart = "<!-- generated: "
	blockEnd   = "<!-- end -->"
)

var (
	blockName = regexp.MustCompile(blockStart + `(\S+) -->`)
	block     = regexp.MustCompile(`(?s)` + blockName.String() + `.*?` + blockEnd)
)

// BlockNames returns the names of the generated blocks in a Markdown page.
func BlockNames(page string) []string {
	var names []string
	for _, match := range blockName.FindAllStringSubmatch(page, -1) {
		names = append(names, match[1])
	}
	return names
}

// AssertBlock is [Assert] for a generated part of a hand-written Markdown page, which is marked like this:
//
//	<!-- generated: NAME -->TEXT<!-- end -->
//
// If got ends with a newline, it is set off by empty lines, as tables and code need. Otherwise it stays within its
// sentence; do not begin a line with such a block, because Markdown would treat the line as HTML.
func AssertBlock(t testing.TB, path, name, got string) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	page := string(text)
	names := BlockNames(page)
	require.Contains(t, names, name, "the generated blocks of %s", path)
	// Without its end, a block would extend to the end of the next one, and -update would delete the text in between.
	require.Len(t, block.FindAllString(page, -1), len(names), "%s: each generated block needs its %s", path, blockEnd)

	if strings.HasSuffix(got, "\n") {
		got = "\n\n" + got + "\n"
	}
	start := blockStart + name + " -->"
	Assert(t, path, block.ReplaceAllStringFunc(page, func(marked string) string {
		if !strings.HasPrefix(marked, start) {
			return marked
		}
		return start + got + blockEnd
	}))
}
