package lab

import (
	"fmt"
	"maps"
	"reflect"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/robustness/evidence"
	"observer-patch/test/robustness/scenario"
)

// RecheckResult compares the stored verdict of a run with the one recomputed from its events.
type RecheckResult struct {
	Leg      string `json:"leg"`
	Scenario string `json:"scenario"`
	Stored   string `json:"stored"`
	Now      string `json:"now"`
	// Same reports whether the whole outcome is identical, not only the verdict.
	Same bool `json:"same"`
	// Jars compares the run's jars with outputs.lock: "current", "old" or "not locked". It is "generation N" for a run
	// of an earlier generation of the patch, which the report discloses.
	Jars string `json:"jars"`
}

// Recheck recomputes the outcome of every run under root. Along with the results, it returns
// an error if a run used outdated jars of the current generation, or an outcome or page differs. With rewrite,
// it stores the recomputed outcomes and pages instead.
func Recheck(root string, outputs bundle.Outputs, rewrite bool) ([]RecheckResult, error) {
	results := []RecheckResult{}
	runs, err := evidence.Load(root)
	if err != nil {
		return results, err
	}
	different := 0
	old := 0
	for _, stored := range runs {
		now, err := evidence.Evaluate(stored.Path)
		if err != nil {
			return results, err
		}
		same := reflect.DeepEqual(stored, now)
		if !same {
			different++
		}
		results = append(results, RecheckResult{
			Leg:      evidence.Leg(now.Plan),
			Scenario: evidence.Name(now.Plan),
			Stored:   stored.Outcome.Verdict,
			Now:      now.Outcome.Verdict,
			Same:     same,
			Jars:     jarsAge(outputs, now.Plan),
		})
		if results[len(results)-1].Jars == "old" {
			old++
		}
		if rewrite && !same {
			if err := now.Write(); err != nil {
				return results, err
			}
		}
	}
	if different > 0 && !rewrite {
		return results, fmt.Errorf("%d of %d stored outcomes do not match their events", different, len(results))
	}
	if rewrite {
		err = evidence.WritePages(root)
	} else {
		err = evidence.CheckPages(root, runs)
	}
	if err != nil {
		return results, err
	}
	if old > 0 {
		return results, fmt.Errorf("%d of %d runs used other jars than those of %s: run them again, or delete them",
			old, len(results), bundle.OutputsFile)
	}
	return results, nil
}

// jarsAge compares the patched jars of a run with those that outputs.lock has for its release.
func jarsAge(outputs bundle.Outputs, p scenario.Plan) string {
	if g := p.Generation; g < release.Generation {
		return fmt.Sprintf("generation %d", g)
	}
	age := "not locked"
	for _, mode := range []release.Mode{p.Mode, release.Both} {
		for _, locked := range outputs.Targets[p.Release+"-"+string(mode)] {
			if maps.Equal(locked.Jars, p.Jars) {
				return "current"
			}
			age = "old"
		}
	}
	return age
}
