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

// AssertBlock is like [Assert], but compares only one generated block of a Markdown page. The block is marked like
// this:
//
//	<!-- generated: NAME -->TEXT<!-- end -->
//
// If got ends with a newline, it is surrounded by empty lines, which tables and code blocks need. Otherwise it is
// inserted inline. Do not begin a line with an inline block, because Markdown would treat the line as HTML.
func AssertBlock(t testing.TB, path, name, got string) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	page := string(text)
	names := BlockNames(page)
	require.Contains(t, names, name, "the generated blocks of %s", path)
	// A block without an end marker would extend through the next block, and -update would delete the text in between.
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
