package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/bench/paired"
	"observer-patch/test/framework/report"
)

// Throughput compares what a producer gets from patched and from stock brokers.
type Throughput struct {
	// Runs contains at most one run for each profile, and one for the control.
	Runs []ThroughputRun `json:"runs"`
}

// ThroughputRun compares one set of jars with stock jars.
type ThroughputRun struct {
	// Patch has no profile and no jars in the control, which has stock jars on both sides.
	Patch Patch `json:"patch"`
	Origin
	CPUs     int                `json:"cpus"`
	JVMFlags []string           `json:"jvmFlags"`
	Results  []ThroughputResult `json:"results"`
}

func (r ThroughputRun) isControl() bool { return r.Patch.Profile == "" }

func (r ThroughputRun) jars() string { return cmp.Or(string(r.Patch.Profile), "stock") }

// ThroughputRole says which replicas of the measured partitions run the tested jars.
type ThroughputRole string

// The roles.
const (
	// AsLeader is a leader with a stock follower.
	AsLeader ThroughputRole = "leader"
	// AsFollower is a follower with a stock leader.
	AsFollower ThroughputRole = "follower"
	// WithObserver is a leader with two followers and an observer. A stock leader has all four replicas in its ISR.
	WithObserver ThroughputRole = "leader-with-observer"
)

// ThroughputResult is the throughput and latency measured for one [ThroughputRole], as ratios to stock brokers.
type ThroughputResult struct {
	Role ThroughputRole `json:"role"`
	// Series is how often the brokers were restarted. Each series yields one value of each ratio.
	Series     int          `json:"series"`
	Throughput paired.Ratio `json:"throughput"`
	Latency    paired.Ratio `json:"latency"`
}

// The targets, relative to stock brokers.
const (
	minThroughput = 0.98
	maxLatency    = 1.03
)

// TargetVerdict says how a result relates to the targets.
type TargetVerdict string

// The verdicts.
const (
	TargetMet          TargetVerdict = "met"
	TargetMissed       TargetVerdict = "missed"
	TargetInconclusive TargetVerdict = "inconclusive"
)

// Verdict judges a result by its confidence intervals.
func (r ThroughputResult) Verdict() TargetVerdict {
	switch {
	case r.Throughput.High < minThroughput || r.Latency.Low > maxLatency:
		return TargetMissed
	case r.Throughput.Low >= minThroughput && r.Latency.High <= maxLatency:
		return TargetMet
	}
	return TargetInconclusive
}

// runOrder is the order of the runs by their profiles, beginning with the control.
var runOrder = []versions.Profile{"", versions.Minimal, versions.Full}

// Put adds a run, or replaces the one with the same profile.
func (t *Throughput) Put(run ThroughputRun) {
	t.Runs = lo.FilterMap(runOrder, func(profile versions.Profile, _ int) (ThroughputRun, bool) {
		return lo.Find(append([]ThroughputRun{run}, t.Runs...), func(r ThroughputRun) bool {
			return r.Patch.Profile == profile
		})
	})
}

// Name implements [Suite].
func (Throughput) Name() string { return "throughput" }

// Title implements [Suite].
func (Throughput) Title() string { return "Producer throughput" }

// Measured implements [Suite].
func (t Throughput) Measured() []Patch {
	return lo.FilterMap(t.Runs, func(r ThroughputRun, _ int) (Patch, bool) { return r.Patch, !r.isControl() })
}

// Origins implements [Suite].
func (t Throughput) Origins() []Origin {
	return lo.Map(t.Runs, func(r ThroughputRun, _ int) Origin { return r.Origin })
}

// Problems implements [Suite]. It reports each missing run, and each missed target.
func (t Throughput) Problems() (problems []string) {
	for _, profile := range runOrder {
		if !slices.ContainsFunc(t.Runs, func(r ThroughputRun) bool { return r.Patch.Profile == profile }) {
			missing := ThroughputRun{Patch: Patch{Profile: profile}}
			problems = append(problems, fmt.Sprintf("the %s jars were not measured", missing.jars()))
		}
	}
	for _, run := range t.Runs {
		for _, r := range run.Results {
			if !run.isControl() && r.Verdict() == TargetMissed {
				problems = append(problems, fmt.Sprintf("the %s profile missed a target in the role %s", run.jars(), r.Role))
			}
		}
	}
	return problems
}

const throughputMethod = `Brokers with the tested jars and with stock jars take turns in one cluster, which has an
observer list. A producer sends 1,000-byte records with acks=all to three of a topic's 1,000 partitions. The others have
one record each, and are part of every replica fetch. The throughput comes from the median duration of a burst of 200
records, and the latency is the median duration of a single write. The tested jars run in three roles:

- **follower** and **leader**: four brokers each follow one topic, and are then elected as its leader. The other replica
  of all four topics is the same stock broker. No observer hosts them.
- **leader-with-observer**: two brokers each lead a topic with four replicas, and share three stock followers. One of
  these is listed as an observer, so it is in the ISR only under a stock leader.

The brokers differ from Kafka's defaults in that idle fetches wait longer, completed fetches are purged sooner, and
segments are small. On a machine with few cores, they are still compiling code while they are measured.

For each series, the measured brokers are restarted on their data, and a random half of them gets the tested jars. The
figures are relative to the other half, with their 95%% confidence intervals over the series. The control has stock jars
on both sides. The targets are at least %.2f for the throughput, and at most %.2f for the latency. A result is
inconclusive if one of its intervals includes a target's bound.`

// Table returns the results for the given roles, as ratios to stock brokers.
func (t Throughput) Table(roles ...ThroughputRole) *report.Table {
	table := report.NewTable("jars", "role", "series", "throughput", "latency", "targets")
	for _, run := range t.Runs {
		for _, r := range run.Results {
			if !slices.Contains(roles, r.Role) {
				continue
			}
			verdict := r.Verdict()
			if run.isControl() {
				verdict = "control"
			}
			table.Row(run.jars(), r.Role, r.Series, r.Throughput, r.Latency, verdict)
		}
	}
	return table
}

func (t Throughput) describe(page *report.Page) {
	page.Textf(throughputMethod, minThroughput, maxLatency)
	page.Table(t.Table(AsFollower, AsLeader, WithObserver))
	var conditions []string
	for _, run := range t.Runs {
		conditions = append(conditions, fmt.Sprintf("%s: on %s (commit %s), with Kafka %s, %d CPUs and the JVM flags `%s`",
			run.jars(), run.Date, run.Commit, run.Patch.Release, run.CPUs, strings.Join(run.JVMFlags, " ")))
	}
	page.Text("The cause of the patch's cost is unknown. The conditions of each measurement:")
	page.List(conditions...)
}
