package cli

import (
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"observer-patch/docs"
)

// blockMarker matches the HTML comments that delimit the generated parts of a documentation page.
var blockMarker = regexp.MustCompile(`(?m)^<!-- (generated: \S+|end) -->\n\n?|<!-- (generated: \S+|end) -->`)

// warningMarker is the Markdown line that turns a block quote into a warning box.
const warningMarker = "> [!WARNING]"

// documentationPages maps the name of each embedded page to its path.
func documentationPages() (map[string]string, error) {
	files, err := fs.Glob(docs.Pages, "*/*.md")
	if err != nil {
		return nil, err
	}

	pages := map[string]string{"README": "README.md"}
	for _, file := range files {
		pages[pageName(file)] = file
	}
	return pages, nil
}

// pageName returns "runbook" for "runbook.md" and for "../operate/runbook.md#no-leader", so that a reader can pass
// the target of any link to the help command.
func pageName(link string) string {
	file, _, _ := strings.Cut(link, "#")
	return strings.TrimSuffix(path.Base(file), ".md")
}

// printPage prints an embedded page without the markup that only a browser understands.
func printPage(w io.Writer, file string) error {
	page, err := fs.ReadFile(docs.Pages, file)
	if err != nil {
		return err
	}

	text := blockMarker.ReplaceAllString(string(page), "")
	text = strings.ReplaceAll(text, warningMarker, "> WARNING")
	_, err = io.WriteString(w, text)
	return err
}
