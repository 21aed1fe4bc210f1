package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/evidence"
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
			done, err := r.runColumn(ctx, &column{target: t, mode: mode}, scenarios)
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

// column is one target of the fault matrix, in one mode. Its runs share a class data archive, which the first one creates in dir.
type column struct {
	target   release.Target
	mode     release.Mode
	dir      string
	jvmFlags []string
}

func (r *Runner) runColumn(ctx context.Context, l *column, scenarios []scenario.Scenario) (summaries []Summary, err error) {
	if l.dir, err = os.MkdirTemp("", "observer-patch-archive-"); err != nil {
		return nil, fmt.Errorf("directory for a class data archive: %w", err)
	}
	defer os.RemoveAll(l.dir)
	firstSeed := cmp.Or(r.Seed, 1+rand.Uint64N(1<<32))
	for _, s := range scenarios {
		runs := 1
		if s.ID == scenario.Soak {
			runs = max(r.Seeds, 1)
		}
		for i := range uint64(runs) {
			sum, err := r.runOne(ctx, l, s, firstSeed+i)
			if err != nil {
				return summaries, fmt.Errorf("%s on %s %s: %w", s.ID, l.target.Release, l.mode, err)
			}
			r.Log.Info("verdict", "target", sum.Target, "scenario", sum.Scenario, "verdict", sum.Verdict, "took",
				sum.Took.Round(time.Second), "resumed", sum.Resumed, "why", sum.Reason)
			summaries = append(summaries, sum)
		}
	}
	return summaries, nil
}

func (r *Runner) runOne(ctx context.Context, l *column, s scenario.Scenario, seed uint64) (Summary, error) {
	start := time.Now()
	p := s.NewPlan(l.target.Release.String(), l.mode)
	p.Machine = DescribeHost()
	p.Commit = r.Version
	p.Seed = seed
	p.Seconds = r.Seconds
	sum := Summary{Target: evidence.Target(p), Scenario: evidence.Name(p)}
	if s.SkipReason != nil {
		sum.Reason = s.SkipReason(p)
		if sum.Reason != "" {
			sum.Verdict = NotApplicable
			return sum, nil
		}
	}
	opt := Options{Out: r.Out, Keep: r.Keep, Log: r.Log}
	var err error
	if opt.Jars, err = r.FindJars(ctx, l.target, l.mode); err != nil {
		return sum, err
	}
	if r.Resume {
		if p.Jars, err = opt.Jars.Digests(); err != nil {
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
	jdk, err := r.FindJDK(l.target)
	if err != nil {
		return sum, err
	}
	opt.Java = jdk.Tool("java")
	p.Java = "JDK " + jdk.Version
	if p.Next != "" {
		next, err := r.Upstream.Matrix.Target(p.Next, string(release.KRaft), r.NextScala)
		if err != nil {
			return sum, err
		}
		if opt.Next, err = r.FindJars(ctx, next, release.KRaft); err != nil {
			return sum, err
		}
	}
	if l.jvmFlags == nil {
		spec := localkafka.Spec{Mode: l.mode, Classpath: opt.Jars.Patched, Java: opt.Java}
		if l.jvmFlags, err = localkafka.ArchiveClasses(ctx, spec, l.dir); err != nil {
			return sum, err
		}
	}
	opt.JVMFlags = l.jvmFlags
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
	return stored.Outcome.Verdict == scenario.Fail || stored.Outcome.Verdict == scenario.Pass && !tooShort
}

// FindJars returns the stock and patched class paths of a target. A missing bundle is an [errkind.Invalid] error.
func (r *Runner) FindJars(ctx context.Context, t release.Target, mode release.Mode) (jars Jars, err error) {
	own := t
	both := t
	own.Mode = mode
	both.Mode = release.Both
	bundle := filepath.Join(r.Dist, both.String()) // what 'build' makes for 3.x unless a mode is named
	if _, err := os.Stat(bundle); errors.Is(err, os.ErrNotExist) {
		bundle = filepath.Join(r.Dist, own.String())
	}
	if _, err := os.Stat(bundle); err != nil {
		return jars, errkind.Invalid.Errorf("no bundle of %s in %s; build it with: observer-patch build --version %s "+
			"--mode %s --out %s", own, r.Dist, t.Release, mode, r.Dist)
	}
	// The jars of the release as it was published, with a logging library, in the locked order.
	artifacts, err := r.Upstream.Artifacts(ctx, t.Release, "lab/"+t.Scala)
	if err != nil {
		return jars, err
	}
	for _, a := range artifacts {
		jars.Stock = append(jars.Stock, a.Path)
	}
	jars.Patched, err = Overlay(jars.Stock, bundle)
	return jars, err
}

// FindJDK returns the JDK that runs the nodes of a target.
func (r *Runner) FindJDK(t release.Target) (toolchain.JDK, error) {
	locked := r.Upstream.Lock.Releases[t.Release.String()]
	want := toolchain.JDKRequirement{
		Oldest: locked.Javac, Scalac: locked.Scalac[t.Scala], Home: r.JDKHome, AnyVersion: r.JDKHome != "",
	}
	return toolchain.FindJDK(want)
}

// DescribeHost describes the host, so that recorded timings can be interpreted.
func DescribeHost() string {
	load := "unknown"
	if text, err := os.ReadFile("/proc/loadavg"); err == nil {
		load, _, _ = strings.Cut(string(text), " ")
	}
	return fmt.Sprintf("%d cores, load average %s at the start", runtime.NumCPU(), load)
}
