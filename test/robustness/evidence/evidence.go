// Package evidence stores the histories and outcomes of lab runs, so that anyone can recheck them, and renders them
// as pages. Below a root directory:
//
//	README.md                      the index
//	RELEASE.md                     a section for each run
//	RELEASE-MODE/NAME.events.zst   the history of a run; see [history.History.Archive]
//	RELEASE-MODE/results.json.zst  plans and outcomes, by NAME
package evidence

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/klauspost/compress/zstd"

	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/scenario"
)

const (
	eventsSuffix = ".events.zst"
	resultsFile  = "results.json.zst"
	indexFile    = "README.md"
)

// planMark is the first event of a run. Embedding the plan makes the history self-contained.
const planMark = "plan"

// Run is a stored run.
type Run struct {
	// Path is the file with the run's history.
	Path    string           `json:"-"`
	Plan    scenario.Plan    `json:"plan"`
	Outcome scenario.Outcome `json:"outcome"`
}

// Leg returns the plan's column in the test matrix, e.g. "4.1.0-kraft".
func Leg(p scenario.Plan) string { return p.Release + "-" + string(p.Mode) }

// Name identifies a run within its leg, e.g. "S17" or "S16-seed7". A run replaces the stored one of the same name.
func Name(p scenario.Plan) string {
	if p.Scenario == scenario.Soak {
		return fmt.Sprintf("%s-seed%d", p.Scenario, p.Seed)
	}
	return p.Scenario
}

func eventsPath(root string, p scenario.Plan) string {
	return filepath.Join(root, Leg(p), Name(p)+eventsSuffix)
}

// Record starts the history of a run in the scratch file path.
func Record(path string, p scenario.Plan) (*history.Recorder, error) {
	plan, err := json.Marshal(p)
	if err != nil {
		return nil, fmt.Errorf("plan: %w", err)
	}
	rec, err := history.NewRecorder(path)
	if err != nil {
		return nil, err
	}
	rec.Mark(planMark, 0, string(plan))
	return rec, nil
}

func readPlan(h history.History) (p scenario.Plan, err error) {
	mark, ok := h.Mark(planMark)
	if !ok {
		return p, errors.New("the events do not begin with a plan")
	}
	if err := json.Unmarshal([]byte(mark.Mark.Text), &p); err != nil {
		return p, fmt.Errorf("plan: %w", err)
	}
	return p, nil
}

// Store archives a history begun by [Record] below root, evaluates the archive and stores the outcome. A leg must have
// only one writer at a time.
func Store(root string, h history.History) (Run, error) {
	p, err := readPlan(h)
	if err != nil {
		return Run{}, err
	}
	data, err := h.Archive()
	if err != nil {
		return Run{}, err
	}
	path := eventsPath(root, p)
	if err := writeFile(path, data); err != nil {
		return Run{}, err
	}
	r, err := Evaluate(path)
	if err != nil {
		return r, err
	}
	return r, r.Write()
}

func writeFile(path string, data []byte) error {
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), renameio.WriteFile(path, data, 0o644)); err != nil {
		return fmt.Errorf("write evidence: %w", err)
	}
	return nil
}

// Evaluate recomputes the outcome of the history in path. It fails if the events are corrupt, lack a plan, or name
// an unknown scenario.
func Evaluate(path string) (Run, error) {
	r := Run{Path: path}
	h, err := history.Load(path)
	if err != nil {
		return r, err
	}
	if r.Plan, err = readPlan(h); err != nil {
		return r, fmt.Errorf("%s: %w", path, err)
	}
	s, err := scenario.Find(r.Plan.Scenario)
	if err != nil {
		return r, fmt.Errorf("%s: %w", path, err)
	}
	r.Outcome = s.Evaluate(h, r.Plan)
	return r, nil
}

// Write atomically replaces the run's entry in the results of its leg.
func (r Run) Write() error {
	dir := filepath.Dir(r.Path)
	runs, err := loadLeg(dir)
	if err != nil {
		return err
	}
	runs[Name(r.Plan)] = r
	data, err := json.Marshal(runs)
	if err != nil {
		return fmt.Errorf("outcome: %w", err)
	}
	return writeFile(filepath.Join(dir, resultsFile), zstd.EncodeTo(nil, data))
}

// loadLeg returns a run for each history in dir, by name. One without a stored result has only its Path.
func loadLeg(dir string) (map[string]Run, error) {
	var results map[string]Run
	path := filepath.Join(dir, resultsFile)
	data, err := os.ReadFile(path)
	if err == nil {
		data, err = zstd.DecodeTo(nil, data)
	}
	if err == nil {
		err = json.Unmarshal(data, &results)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	files, err := fs.Glob(os.DirFS(dir), "*"+eventsSuffix)
	runs := map[string]Run{}
	for _, file := range files {
		name := strings.TrimSuffix(file, eventsSuffix)
		r := results[name]
		r.Path = filepath.Join(dir, file)
		runs[name] = r
	}
	return runs, err
}

// Find returns the stored run that a run of p would replace, or the zero Run.
func Find(root string, p scenario.Plan) (Run, error) {
	runs, err := loadLeg(filepath.Join(root, Leg(p)))
	return runs[Name(p)], err
}

// Load returns the runs under root, sorted by leg, scenario and seed. A result counts only if its history is stored.
// Load fails if there are no runs.
func Load(root string) ([]Run, error) {
	entries, err := os.ReadDir(root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist", root)
	}
	if err != nil {
		return nil, fmt.Errorf("look for runs: %w", err)
	}
	var runs []Run
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		leg, err := loadLeg(filepath.Join(root, entry.Name()))
		if err != nil {
			return nil, err
		}
		runs = append(runs, slices.SortedFunc(maps.Values(leg), compareRuns)...)
	}
	if len(runs) == 0 {
		return nil, fmt.Errorf("no run below %s: expected RELEASE-MODE/*%s", root, eventsSuffix)
	}
	return runs, nil
}

func compareRuns(a, b Run) int {
	return cmp.Or(
		cmp.Compare(a.Plan.Scenario, b.Plan.Scenario), cmp.Compare(a.Plan.Seed, b.Plan.Seed), cmp.Compare(a.Path, b.Path))
}
