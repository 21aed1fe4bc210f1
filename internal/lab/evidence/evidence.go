// Package evidence stores the history, outcome and report of lab runs, so that anyone can recheck them.
package evidence

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/google/renameio/v2"

	"observer-patch/internal/lab/history"
	"observer-patch/internal/lab/scenario"
)

// File names within a run's directory.
const (
	EventsFile = "events.jsonl.zst"
	ResultFile = "result.json"
	PageFile   = "README.md"
)

// planMark is the first event of a run. Embedding the plan makes the history self-contained.
const planMark = "plan"

// Run is a stored run.
type Run struct {
	// Dir is <root>/<release>-<mode>/<scenario>.
	Dir     string           `json:"-"`
	Plan    scenario.Plan    `json:"plan"`
	Outcome scenario.Outcome `json:"outcome"`
}

// Leg returns the plan's column in the test matrix, e.g. "4.1.0-kraft".
func Leg(p scenario.Plan) string { return p.Release + "-" + string(p.Mode) }

// Record removes the scenario's previous run below root, and returns its directory with a recorder for the new events.
// Other files in that directory are kept.
func Record(root string, p scenario.Plan) (dir string, rec *history.Recorder, err error) {
	dir = filepath.Join(root, Leg(p), p.Scenario)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", nil, fmt.Errorf("directory for evidence: %w", err)
	}
	for _, name := range []string{ResultFile, PageFile, EventsFile} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", nil, fmt.Errorf("remove the previous run: %w", err)
		}
	}
	plan, err := json.Marshal(p)
	if err != nil {
		return "", nil, fmt.Errorf("plan: %w", err)
	}
	if rec, err = history.NewRecorder(filepath.Join(dir, EventsFile)); err != nil {
		return "", nil, err
	}
	rec.Mark(planMark, 0, string(plan))
	return dir, rec, nil
}

// Evaluate recomputes the outcome of the run in dir from its events. It fails if they are corrupt, lack a plan, or name
// an unknown scenario.
func Evaluate(dir string) (Run, error) {
	r := Run{Dir: dir}
	h, err := history.Load(filepath.Join(dir, EventsFile))
	if err != nil {
		return r, err
	}
	mark, ok := h.Mark(planMark)
	if !ok {
		return r, fmt.Errorf("%s: the events do not begin with a plan", dir)
	}
	if err := json.Unmarshal([]byte(mark.Mark.Text), &r.Plan); err != nil {
		return r, fmt.Errorf("%s: plan: %w", dir, err)
	}
	s, err := scenario.Find(r.Plan.Scenario)
	if err != nil {
		return r, fmt.Errorf("%s: %w", dir, err)
	}
	r.Outcome = s.Evaluate(h, r.Plan)
	return r, nil
}

// Write writes ResultFile and PageFile, each atomically.
func (r Run) Write() error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("outcome: %w", err)
	}
	if err := renameio.WriteFile(filepath.Join(r.Dir, ResultFile), append(data, '\n'), 0o644); err != nil {
		return fmt.Errorf("write evidence: %w", err)
	}
	page, err := r.page()
	if err != nil {
		return err
	}
	if err := renameio.WriteFile(filepath.Join(r.Dir, PageFile), []byte(page), 0o644); err != nil {
		return fmt.Errorf("write evidence: %w", err)
	}
	return nil
}

// Load returns the stored runs under root, sorted by directory. It fails if there are none.
func Load(root string) ([]Run, error) {
	var runs []Run
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() != ResultFile {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		r := Run{Dir: filepath.Dir(path)}
		if err := json.Unmarshal(data, &r); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		runs = append(runs, r)
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist", root)
	}
	if err != nil {
		return nil, fmt.Errorf("look for runs: %w", err)
	}
	if len(runs) == 0 {
		return nil, fmt.Errorf("no run below %s: expected directories with %s", root, ResultFile)
	}
	return runs, nil
}

// HasEvents reports whether the run's history is available for rechecking.
func (r Run) HasEvents() bool {
	_, err := os.Stat(filepath.Join(r.Dir, EventsFile))
	return err == nil
}

// legs returns the legs of the runs, sorted.
func legs(runs []Run) []string {
	var out []string
	for _, r := range runs {
		out = append(out, Leg(r.Plan))
	}
	slices.Sort(out)
	return slices.Compact(out)
}
