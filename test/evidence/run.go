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

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/scenario"
)

const (
	eventsSuffix = ".events.zst"
	resultsFile  = "results.json.zst"
)

// planMark is the name of the first event of a run. That event contains the run's parameters (its plan), so a history
// can be evaluated without any other file.
const planMark = "plan"

// Run is a stored run of a scenario.
type Run struct {
	// Path is the file with the run's history.
	Path    string           `json:"-"`
	Plan    scenario.Plan    `json:"plan"`
	Outcome scenario.Outcome `json:"outcome"`
}

// Target returns the plan's column in the fault matrix, e.g. "4.1.0-kraft-full".
func Target(p scenario.Plan) string { return p.Release + "-" + Variant(p) }

// Variant returns the plan's mode and profile, e.g. "kraft-full".
func Variant(p scenario.Plan) string {
	return string(p.Mode) + "-" + string(cmp.Or(p.Profile, versions.Full))
}

// Name identifies a run within its target, e.g. "S17" or "S16-seed7". A run replaces the stored one of the same name.
func Name(p scenario.Plan) string {
	if scenario.IsRandom(p.Scenario) {
		return fmt.Sprintf("%s-seed%d", p.Scenario, p.Seed)
	}
	return p.Scenario
}

// EventsPath returns the file in which the history of a run of p belongs.
func EventsPath(root string, p scenario.Plan) string {
	return filepath.Join(root, Target(p), Name(p)+eventsSuffix)
}

// Patch returns the patch that the run tested.
func (r Run) Patch() Patch {
	return Patch{Release: r.Plan.Release, Profile: cmp.Or(r.Plan.Profile, versions.Full), Jars: r.Plan.Jars}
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

// Store archives a history begun by [Record] below root, evaluates the archive and stores the outcome. A target must
// have only one writer at a time.
func Store(root string, h history.History) (Run, error) {
	p, err := readPlan(h)
	if err != nil {
		return Run{}, err
	}
	data, err := h.Archive()
	if err != nil {
		return Run{}, err
	}
	path := EventsPath(root, p)
	if err := WriteFile(path, data); err != nil {
		return Run{}, err
	}
	// Evaluate the archive rather than h, because later rechecks read the archive.
	r, err := Evaluate(path)
	if err != nil {
		return r, err
	}
	return r, r.Write()
}

// WriteFile atomically writes a file, and creates its directory.
func WriteFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("directory for evidence: %w", err)
	}
	if err := renameio.WriteFile(path, data, 0o644); err != nil {
		return fmt.Errorf("write evidence: %w", err)
	}
	return nil
}

// Evaluate recomputes the outcome of the history in path. It fails if the events are corrupt, lack a plan, or refer to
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

// Write atomically replaces the run's entry in the results of its target.
func (r Run) Write() error {
	return editResults(filepath.Dir(r.Path), func(runs map[string]Run) { runs[Name(r.Plan)] = r })
}

func editResults(dir string, edit func(map[string]Run)) error {
	runs, err := readResults(dir)
	if err != nil {
		return err
	}
	edit(runs)
	data, err := json.Marshal(runs)
	if err != nil {
		return fmt.Errorf("outcome: %w", err)
	}
	return WriteFile(filepath.Join(dir, resultsFile), zstd.EncodeTo(nil, data))
}

// readResults returns the plans and outcomes in a target's directory, by name.
func readResults(dir string) (map[string]Run, error) {
	runs := map[string]Run{}
	path := filepath.Join(dir, resultsFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return runs, nil
	}
	if err != nil {
		return nil, err
	}

	text, err := zstd.DecodeTo(nil, data)
	if err != nil {
		return nil, fmt.Errorf("decompress %s: %w", path, err)
	}
	if err := json.Unmarshal(text, &runs); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return runs, nil
}

// loadTarget returns the runs in dir, keyed by name. It includes runs that have only an outcome or only a history.
func loadTarget(dir string) (map[string]Run, error) {
	runs, err := readResults(dir)
	if err != nil {
		return nil, err
	}
	files, err := fs.Glob(os.DirFS(dir), "*"+eventsSuffix)
	if err != nil {
		return nil, err
	}
	names := slices.Collect(maps.Keys(runs))
	for _, file := range files {
		names = append(names, strings.TrimSuffix(file, eventsSuffix))
	}
	for _, name := range names {
		r := runs[name]
		r.Path = filepath.Join(dir, name+eventsSuffix)
		runs[name] = r
	}
	return runs, nil
}

// Deleted reports whether the run has a stored outcome, but no history.
func (r Run) Deleted() bool {
	_, err := os.Stat(r.Path)
	return errors.Is(err, fs.ErrNotExist)
}

// Find returns the stored run that a run of p would replace, or the zero Run.
func Find(root string, p scenario.Plan) (Run, error) {
	runs, err := loadTarget(filepath.Join(root, Target(p)))
	if r := runs[Name(p)]; !r.Deleted() {
		return r, err
	}
	return Run{}, err
}

// Load returns the runs under root, sorted by target, scenario and seed. If a run has a history but no stored outcome,
// only its Path is set. If it has an outcome but no history, [Run.Deleted] reports true.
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
		target, err := loadTarget(filepath.Join(root, entry.Name()))
		if err != nil {
			return nil, err
		}
		runs = append(runs, slices.SortedFunc(maps.Values(target), compareRuns)...)
	}
	return runs, nil
}

func compareRuns(a, b Run) int {
	return cmp.Or(
		cmp.Compare(a.Plan.Scenario, b.Plan.Scenario),
		cmp.Compare(a.Plan.Seed, b.Plan.Seed),
		cmp.Compare(a.Path, b.Path),
	)
}
