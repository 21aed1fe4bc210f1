package evidence

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"observer-patch/test/evidence/worktree"
	"observer-patch/test/framework/report"
)

// Suite is the stored result of a long Go test, such as [Mutation]. The test stores it when run with -update.
type Suite interface {
	// Name returns the make target that runs the test. It is also the base name of the files NAME.json and NAME.md.
	Name() string
	Title() string
	// Measured returns the patch that was tested on each Kafka version.
	Measured() []Patch
	// Origins returns the origin of each stored result.
	Origins() []Origin
	// Problems describes what failed or did not run, in Markdown.
	Problems() []string
	// describe appends a description of the test method and the results to the page.
	describe(*report.Page)
}

// SuitePath returns the file with the suite's data.
func SuitePath(root string, s Suite) string { return filepath.Join(root, s.Name()+".json") }

// MarshalSuite returns the content of the suite's file.
func MarshalSuite(s Suite) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false) // mutants quote code
	if err := encoder.Encode(s); err != nil {
		return nil, fmt.Errorf("results of %s: %w", s.Name(), err)
	}
	return text.Bytes(), nil
}

// StoreSuite atomically replaces the suite's file below root.
func StoreSuite(root string, s Suite) error {
	text, err := MarshalSuite(s)
	if err != nil {
		return err
	}
	return WriteFile(SuitePath(root, s), text)
}

// LoadSuite reads the suite's file below root into s, a pointer. The error wraps [os.ErrNotExist] if there is none.
func LoadSuite(root string, s Suite) error {
	path := SuitePath(root, s)
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(s); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// SuitePage renders the suite as Markdown.
func SuitePage(s Suite, staleness Staleness) string {
	var page report.Page
	page.Heading(1, "%s", s.Title())
	page.Text(staleness.Notice())
	s.describe(&page)

	var digests []string
	for _, patch := range s.Measured() {
		digests = append(digests, patch.Describe()...)
	}
	page.Text("The patch that was measured:")
	page.List(digests...)
	page.Textf("Generated from %s. Reproduce with `make %s`.", report.Link("the data", s.Name()+".json"), s.Name())
	return page.String()
}

// Origin says when a result was recorded, and from which commit. Older results have no commit.
type Origin struct {
	// Date is in UTC, e.g. "2026-12-30".
	Date   string          `json:"date,omitempty"`
	Commit worktree.Commit `json:"commit,omitempty"`
}

// NewOrigin returns the origin of a result that is recorded today.
func NewOrigin(commit worktree.Commit) Origin {
	return Origin{Date: time.Now().UTC().Format(time.DateOnly), Commit: commit}
}
