package inventory

import (
	_ "embed" // for targets.txt
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/bench/experiment"
	"observer-patch/test/evidence"
	"observer-patch/test/robustness/scenario"
)

// releaseJDK is the major version of the JDK for which a release pins the jars of every target.
const releaseJDK = 17

// minSoakMinutes is the least time of random faults, on one target, that a release needs.
const minSoakMinutes = 60

// matrixTargets lists the columns of the fault matrix, one per line. ci/lab reads the same file.
//
//go:embed targets.txt
var matrixTargets string

const (
	notMeasured = "not measured"
	fixTheCause = "fix the cause, then make evidence"
)

// Task is something to repeat before a release.
type Task struct {
	What    string `json:"what"`
	Why     string `json:"why"`
	Command string `json:"command"`
}

// ReleaseTasks lists what is stale or missing, in the order in which to repeat it. targets are those that outputs.lock
// must have. It also lists the runs of the present patch that have not passed, and the experiments that have broken an
// invariant. An experiment's missed target is not listed: it depends on the machine, so it is published, not repeated.
func (inv *Inventory) ReleaseTasks(targets []release.Target) []Task {
	// The lock comes first, because a result is stale until its target is locked.
	return slices.Concat(inv.lockTasks(targets), inv.runTasks(), inv.soakTasks(), inv.failureTasks(),
		inv.experimentTasks(), inv.suiteTasks())
}

func (inv *Inventory) lockTasks(targets []release.Target) []Task {
	unlocked := lo.CountBy(targets, func(t release.Target) bool { return !inv.Current.Locks(t.String(), releaseJDK) })
	if unlocked == 0 {
		return nil
	}
	return []Task{{
		What:    bundle.OutputsFile,
		Why:     fmt.Sprintf("%d of %d targets are not locked for this patch on JDK %d", unlocked, len(targets), releaseJDK),
		Command: "make relock",
	}}
}

func (inv *Inventory) runTasks() []Task {
	var tasks []Task
	for _, target := range lo.Union(strings.Fields(matrixTargets), inv.Runs.targets()) {
		runs := inv.Runs.OfTarget(target)
		if len(runs) == 0 {
			tasks = append(tasks, Task{What: "the fault matrix on " + target, Why: notMeasured, Command: "make lab"})
			continue
		}
		// The matrix includes the first seed of the soak.
		laterSeeds, matrix := lo.FilterReject(runs, func(r Run, _ int) bool {
			return r.Plan.Scenario == scenario.Soak && r.Plan.Seed > 1
		})
		tasks = append(tasks, staleRuns(matrix, "the fault matrix on "+target, "make lab")...)
		tasks = append(tasks, staleRuns(laterSeeds, "the soak on "+target, "make soak VERSION="+runs[0].Plan.Release)...)

		missing := lo.FilterMap(scenario.All(), func(s scenario.Scenario, _ int) (string, bool) {
			return s.ID, runs.lacks(s)
		})
		if len(missing) > 0 {
			what := strings.Join(missing, ", ") + " on " + target
			tasks = append(tasks, Task{What: what, Why: notMeasured, Command: "make lab"})
		}
	}
	return tasks
}

func (inv *Inventory) soakTasks() []Task {
	minutes := 0
	for _, target := range inv.Runs.targets() {
		minutes = max(minutes, inv.Runs.OfTarget(target).OfScenario(scenario.Soak).Minutes())
	}
	if minutes >= minSoakMinutes {
		return nil
	}
	why := fmt.Sprintf("%d minutes are stored, and a release needs %d", minutes, minSoakMinutes)
	return []Task{{What: "the soak", Why: why, Command: "make soak"}}
}

func (inv *Inventory) failureTasks() []Task {
	var tasks []Task
	for _, r := range inv.Runs {
		if r.stale() || r.passed() {
			continue
		}
		what := evidence.Name(r.Plan) + " on " + r.target()
		tasks = append(tasks, Task{What: what, Why: r.Outcome.Reason(), Command: fixTheCause})
	}
	return tasks
}

func staleRuns(runs Runs, what, command string) []Task {
	stale := lo.CountBy(runs, Run.stale)
	if stale == 0 {
		return nil
	}
	why := fmt.Sprintf("%d of %d runs: %s", stale, len(runs), runs.Staleness())
	return []Task{{What: what, Why: why, Command: command}}
}

func (inv *Inventory) experimentTasks() []Task {
	var tasks []Task
	for _, e := range experiment.All {
		task := Task{What: e.Title, Command: "make experiment NAME=" + e.Name}
		switch result, found := inv.Experiment(e.Name); {
		case !found:
			task.Why = notMeasured
		case result.Staleness != evidence.Fresh:
			task.Why = string(result.Staleness)
		case result.Report.Err() != nil:
			task.Why = result.Report.Err().Error()
			task.Command = fixTheCause
		default:
			continue
		}
		tasks = append(tasks, task)
	}
	return tasks
}

func (inv *Inventory) suiteTasks() []Task {
	var tasks []Task
	for _, kind := range newSuites() {
		task := Task{What: kind.Title(), Command: "make " + kind.Name()}
		switch stored, found := lo.Find(inv.Suites, func(s Suite) bool { return s.Name() == kind.Name() }); {
		case !found:
			task.Why = notMeasured
		case stored.Staleness != evidence.Fresh:
			task.Why = string(stored.Staleness)
		case len(stored.Problems()) > 0: // unlike a missed target, this does not depend on the machine
			task.Why = stored.Problems()[0]
		default:
			continue
		}
		tasks = append(tasks, task)
	}
	return tasks
}
