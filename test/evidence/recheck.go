package evidence

import (
	"fmt"
	"path/filepath"
	"reflect"
)

// Recheck recomputes the outcome of every run under root from its history, the recorded events. It returns the number
// of histories checked, and a [Difference] for each run whose stored outcome differs or whose history was deleted. If
// rewrite is set, it also stores the recomputed outcomes, and removes the outcomes of deleted runs. It fails if there
// are no runs, or if a history is corrupt.
func Recheck(root string, rewrite bool) (checked int, differences []Difference, err error) {
	runs, err := Load(root)
	if err != nil {
		return 0, nil, err
	}
	if len(runs) == 0 {
		return 0, nil, fmt.Errorf("no run below %s: expected VERSION-MODE/*%s", root, eventsSuffix)
	}
	for _, stored := range runs {
		now := Run{}
		repair := stored.forget
		if !stored.Deleted() {
			if now, err = Evaluate(stored.Path); err != nil {
				return 0, nil, err
			}
			repair = now.Write
			checked++
		}
		if reflect.DeepEqual(stored, now) {
			continue
		}
		differences = append(differences, Difference{
			Path:   stored.Path,
			Stored: stored.Outcome.Verdict,
			Now:    now.Outcome.Verdict,
		})
		if rewrite {
			if err := repair(); err != nil {
				return 0, nil, err
			}
		}
	}
	return checked, differences, nil
}

// Difference describes a run whose stored outcome differs from the recomputed outcome. The two verdicts are equal if
// only a detail differs.
type Difference struct {
	Path string `json:"path"`
	// Stored is the stored verdict, or empty if there is none.
	Stored string `json:"stored"`
	// Now is the recomputed verdict, or empty if the history was deleted.
	Now string `json:"now"`
}

// forget removes the run's entry from the results of its target.
func (r Run) forget() error {
	return editResults(filepath.Dir(r.Path), func(runs map[string]Run) { delete(runs, Name(r.Plan)) })
}
