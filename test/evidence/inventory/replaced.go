package inventory

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/goccy/go-yaml"

	"observer-patch/test/framework/report"
)

// replacedFile lists the [ReplacedRun] entries. Maintainers edit it manually, because it explains why each run failed.
const replacedFile = "replaced.yaml"

const (
	replacedPage  = "replaced.md"
	replacedTitle = "Failed and replaced runs"
)

// ReplacedRun describes a failed or faulty run that a later run has replaced. Its fields contain Markdown.
type ReplacedRun struct {
	Run    string `yaml:"run"`
	Cause  string `yaml:"cause"`
	Action string `yaml:"action"`
}

func (inv *Inventory) loadReplaced() error {
	path := filepath.Join(inv.Root, replacedFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	if err := yaml.UnmarshalWithOptions(text, &inv.Replaced, yaml.Strict()); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func (inv *Inventory) renderReplaced() string {
	var page report.Page
	page.Heading(1, replacedTitle)
	page.Textf("These runs failed or were faulty, and were then replaced or evaluated again. The oldest is first. "+
		"The %s has the present results.", report.Link("index", indexFile))
	for _, r := range inv.Replaced {
		page.Heading(2, "%s", r.Run)
		page.Text(r.Cause)
		page.Text(r.Action)
	}
	return page.String()
}
