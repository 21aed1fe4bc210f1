// Package inventory reads all test results in an evidence directory (see package evidence), and generates Markdown
// pages from them. It labels a result as stale if the patch or the tested settings have changed since it was recorded.
// It also lists the results that must still be recorded before this project can be released.
package inventory

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/samber/lo"

	"observer-patch/test/bench/experiment"
	"observer-patch/test/evidence"
	"observer-patch/test/robustness/scenario"
)

const (
	indexFile      = "README.md"
	experimentsDir = "experiments"
)

// Inventory holds all results that are stored in one evidence directory.
type Inventory struct {
	Root    string
	Current evidence.Current
	// Runs are sorted by target, scenario and seed.
	Runs        Runs
	Experiments []experiment.Result
	Suites      []Suite
}

// Suite is the stored result of a long test.
type Suite struct {
	evidence.Suite
	Staleness evidence.Staleness
}

// newSuites returns an empty value of every kind of suite.
func newSuites() []evidence.Suite {
	return []evidence.Suite{&evidence.Mutation{}, &evidence.Throughput{}, &evidence.UpstreamTests{}}
}

// Load reads the results below root. It trusts the stored outcomes of the runs; [evidence.Recheck] recomputes them.
// It fails if a run lacks its history or its outcome, or is in the wrong place.
func Load(root string, current evidence.Current) (*Inventory, error) {
	inv := &Inventory{Root: root, Current: current}
	for _, load := range []func() error{inv.loadRuns, inv.loadExperiments, inv.loadSuites} {
		if err := load(); err != nil {
			return nil, err
		}
	}
	return inv, nil
}

func (inv *Inventory) loadRuns() error {
	runs, err := evidence.Load(inv.Root)
	if err != nil {
		return err
	}
	for _, r := range runs {
		switch want := evidence.EventsPath(inv.Root, r.Plan); {
		case r.Outcome.Verdict == "":
			return fmt.Errorf("%s has no stored outcome; run: observer-lab recheck --rewrite %s", r.Path, inv.Root)
		case r.Deleted():
			return fmt.Errorf("%s was deleted; restore it, or run: observer-lab recheck --rewrite %s", r.Path, inv.Root)
		case r.Path != want: // a copy would count twice
			return fmt.Errorf("%s belongs in %s; move or delete it", r.Path, want)
		}
		if _, err := scenario.Find(r.Plan.Scenario); err != nil {
			return fmt.Errorf("%s: %w", r.Path, err)
		}
		inv.Runs = append(inv.Runs, Run{Run: r, Staleness: inv.Current.RunStaleness(r)})
	}
	return nil
}

func (inv *Inventory) loadExperiments() error {
	for _, e := range experiment.All {
		data, err := e.Load(filepath.Join(inv.Root, experimentsDir))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		inv.Experiments = append(inv.Experiments, e.Evaluate(data, inv.Current))
	}
	return nil
}

func (inv *Inventory) loadSuites() error {
	for _, s := range newSuites() {
		err := evidence.LoadSuite(inv.Root, s)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		inv.Suites = append(inv.Suites, Suite{Suite: s, Staleness: inv.Current.Staleness(s.Measured()...)})
	}
	return nil
}

// Experiment returns the stored result of the named experiment.
func (inv *Inventory) Experiment(name string) (result experiment.Result, found bool) {
	return lo.Find(inv.Experiments, func(r experiment.Result) bool { return r.Name == name })
}

func experimentFile(r experiment.Result, name string) string {
	return path.Join(experimentsDir, r.Name, name)
}

func (s Suite) page() string { return s.Name() + ".md" }

// Pages renders all pages, and returns a map from slash-separated paths below the root to Markdown text. It fails if
// the root contains any other Markdown file, because such a file would show results that are no longer stored.
func (inv *Inventory) Pages() (map[string]string, error) {
	index, err := inv.renderIndex()
	if err != nil {
		return nil, err
	}
	pages := map[string]string{indexFile: index}
	for version, runs := range lo.GroupBy(inv.Runs, Run.version) {
		pages[version+".md"] = renderVersion(version, runs)
	}
	for _, r := range inv.Experiments {
		pages[experimentFile(r, experiment.PageFile)] = r.Page()
	}
	for _, s := range inv.Suites {
		pages[s.page()] = evidence.SuitePage(s.Suite, s.Staleness)
	}
	return pages, inv.checkNoOtherPages(pages)
}

func (inv *Inventory) checkNoOtherPages(pages map[string]string) error {
	return fs.WalkDir(os.DirFS(inv.Root), ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && path.Ext(name) == ".md" && pages[name] == "" {
			return fmt.Errorf("%s has no stored result; restore the result, or delete the page", filepath.Join(inv.Root, name))
		}
		return err
	})
}

// WritePages writes the [Inventory.Pages], each atomically.
func (inv *Inventory) WritePages() error {
	pages, err := inv.Pages()
	if err != nil {
		return err
	}
	for name, text := range pages {
		if err := evidence.WriteFile(filepath.Join(inv.Root, name), []byte(text)); err != nil {
			return err
		}
	}
	return nil
}

// CheckPages fails unless the root contains the [Inventory.Pages].
func (inv *Inventory) CheckPages() error {
	pages, err := inv.Pages()
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		text, err := os.ReadFile(filepath.Join(inv.Root, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if string(text) != pages[name] {
			return fmt.Errorf("%s does not match the stored results; run: observer-lab recheck --rewrite %s",
				name, inv.Root)
		}
	}
	return nil
}
