package sentinel

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/google/renameio/v2"

	"observer-patch/internal/upstream/versions"
)

// NewReport returns an empty report of a run that starts now, with the given version of this tool.
func NewReport(version string, steps []Step) *Report {
	started := time.Now().UTC().Format(time.RFC3339)
	return &Report{Tool: version, Generation: versions.Generation, Started: started, Steps: steps}
}

// WriteFiles writes report.json, report.md and junit.xml to dir, each atomically. It creates dir if necessary.
func (r *Report) WriteFiles(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	files := []struct {
		name   string
		render func() ([]byte, error)
	}{
		{name: "report.json", render: r.JSON},
		{name: "report.md", render: func() ([]byte, error) { return r.Markdown(), nil }},
		{name: "junit.xml", render: r.JUnit},
	}

	for _, f := range files {
		text, err := f.render()
		if err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		if err := renameio.WriteFile(filepath.Join(dir, f.name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}
