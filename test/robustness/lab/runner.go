package lab

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/evidence"
	"observer-patch/test/framework"
	"observer-patch/test/robustness/scenario"
)

// Runner runs scenarios against the bundles in a directory.
type Runner struct {
	Upstream  *upstream.Client
	Log       *slog.Logger
	Version   string // version of this tool, recorded in the evidence
	Dist      string // directory that contains the bundles
	Out       string // directory that receives the evidence
	JDKHome   string // JDK that runs the nodes; empty to detect one
	NextScala string // Scala version of the release that upgrade scenarios move to; empty for its default
	Keep      bool   // keep a cluster's files even if its run passed
	Resume    bool   // report the stored verdict of a run with the same jars and settings, instead of repeating it
	Seed      uint64 // first seed of random faults; 0 picks one
	Seeds     int    // number of runs with random faults, with consecutive seeds; 0 means 1
	Seconds   int    // duration of random faults, per run
}

// NotApplicable is the verdict of a scenario that does not apply to a release or mode.
const NotApplicable = "not applicable"

// Summary is the outcome of one scenario on one target (RELEASE-MODE). Path is the file with its history.
type Summary struct {
	Target   string        `json:"target"`
	Scenario string        `json:"scenario"`
	Verdict  string        `json:"verdict"`
	Reason   string        `json:"reason,omitempty"`
	Path     string        `json:"path,omitempty"`
	Resumed  bool          `json:"resumed,omitempty"` // the verdict is that of a stored run
	Took     time.Duration `json:"took_ns"`
}

// RunAll runs each scenario on each target, in both modes where a target has both. It stops at the first run that
// cannot be carried out. It returns the summaries so far, and an error unless every applicable run passed.
func (r *Runner) RunAll(
	ctx context.Context, targets []release.Target, scenarios []scenario.Scenario,
) ([]Summary, error) {
	var summaries []Summary
	for _, t := range targets {
		modes := []release.Mode{t.Mode}
		if t.Mode == release.Both {
			modes = []release.Mode{release.ZK, release.KRaft}
		}
		for _, mode := range modes {
			t.Mode = mode
			done, err := r.runTarget(ctx, t, scenarios)
			summaries = append(summaries, done...)
			if err != nil {
				return summaries, err
			}
		}
	}
	failed := 0
	for _, sum := range summaries {
		if sum.Verdict != scenario.Pass && sum.Verdict != NotApplicable {
			failed++
		}
	}
	if failed > 0 {
		return summaries, fmt.Errorf("%d of %d runs did not pass", failed, len(summaries))
	}
	return summaries, nil
}

// runTarget runs one column of the fault matrix. The target has a single mode.
func (r *Runner) runTarget(ctx context.Context, t release.Target, scenarios []scenario.Scenario) ([]Summary, error) {
	distribution, err := localkafka.FindDistribution(ctx, r.Upstream, t, r.Dist, r.JDKHome)
	if err != nil {
		return nil, err
	}
	archives, err := os.MkdirTemp("", "observer-patch-archive-")
	if err != nil {
		return nil, fmt.Errorf("directory for a class data archive: %w", err)
	}
	defer os.RemoveAll(archives)
	opt := Options{
		Launcher: framework.Launcher{Distribution: distribution, ArchiveDir: archives},
		Out:      r.Out,
		Keep:     r.Keep,
		Log:      r.Log,
	}
	var summaries []Summary
	firstSeed := cmp.Or(r.Seed, 1+rand.Uint64N(1<<32))
	for _, s := range scenarios {
		runs := 1
		if s.ID == scenario.Soak {
			runs = max(r.Seeds, 1)
		}
		for i := range uint64(runs) {
			sum, err := r.runOne(ctx, s, r.plan(s, t, firstSeed+i), opt)
			if err != nil {
				return summaries, fmt.Errorf("%s on %s %s: %w", s.ID, t.Release, t.Mode, err)
			}
			r.Log.Info("verdict", "target", sum.Target, "scenario", sum.Scenario, "verdict", sum.Verdict, "took",
				sum.Took.Round(time.Second), "resumed", sum.Resumed, "why", sum.Reason)
			summaries = append(summaries, sum)
		}
	}
	return summaries, nil
}

func (r *Runner) plan(s scenario.Scenario, t release.Target, seed uint64) scenario.Plan {
	p := s.NewPlan(t.Release.String(), t.Mode)
	p.Profile = t.Profile
	p.Machine = DescribeHost()
	p.Commit = r.Version
	p.Seed = seed
	p.Seconds = r.Seconds
	return p
}

func (r *Runner) runOne(ctx context.Context, s scenario.Scenario, p scenario.Plan, opt Options) (Summary, error) {
	start := time.Now()
	sum := Summary{Target: evidence.Target(p), Scenario: evidence.Name(p), Reason: s.WhyNot(p)}
	if sum.Reason != "" {
		sum.Verdict = NotApplicable
		return sum, nil
	}
	if r.Resume {
		var err error
		if p.Jars, err = Digests(opt.Launcher.Distribution); err != nil {
			return sum, err
		}
		stored, err := evidence.Find(r.Out, p)
		if err != nil || covers(stored, p) {
			sum.Verdict = stored.Outcome.Verdict
			sum.Reason = stored.Outcome.Reason()
			sum.Path = stored.Path
			sum.Resumed = true
			return sum, err
		}
	}
	if p.Next != "" {
		target, err := r.Upstream.Matrix.Target(p.Next, release.Variant{Mode: string(release.KRaft), Scala: r.NextScala})
		if err != nil {
			return sum, err
		}
		next, err := localkafka.FindDistribution(ctx, r.Upstream, target, r.Dist, r.JDKHome)
		if err != nil {
			return sum, err
		}
		opt.Next = next.Patched
	}
	run, err := Run(ctx, s, p, opt)
	sum.Verdict = run.Outcome.Verdict
	sum.Reason = run.Outcome.Reason()
	sum.Path = run.Path
	sum.Took = time.Since(start)
	return sum, err
}

// covers reports whether a stored run makes a run of p unnecessary. A failure does: repeating it could hide a defect.
func covers(stored evidence.Run, p scenario.Plan) bool {
	if !maps.Equal(stored.Plan.Jars, p.Jars) || !maps.Equal(stored.Plan.Settings, p.Settings) {
		return false
	}
	tooShort := p.Scenario == scenario.Soak && stored.Plan.Seconds < p.Seconds
	if stored.Outcome.Verdict == scenario.Fail {
		return true
	}
	return stored.Outcome.Verdict == scenario.Pass && !tooShort
}

// DescribeHost describes the host, so that recorded timings can be interpreted.
func DescribeHost() string {
	load := "unknown"
	if text, err := os.ReadFile("/proc/loadavg"); err == nil {
		load, _, _ = strings.Cut(string(text), " ")
	}
	return fmt.Sprintf("%d cores, load average %s at the start", runtime.NumCPU(), load)
}
