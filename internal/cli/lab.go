package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/lab"
	"observer-patch/internal/lab/evidence"
	"observer-patch/internal/lab/scenario"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/upstream/release"
)

func newLabCommand(env *Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lab",
		Short: "Break real clusters that run the built jars, and keep the evidence",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newLabListCommand(env), newLabRunCommand(env), newLabRecheckCommand(env), newLabReportCommand(env))
	return cmd
}

// labRow is one line of 'lab list'.
type labRow struct {
	ID     string `json:"id"`
	Title  string `json:"title"`
	Expect string `json:"expect"`
}

func newLabListCommand(env *Env) *cobra.Command {
	var format format
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the scenarios of the fault matrix",
		Example: "  observer-patch lab list -o json",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			var rows []labRow
			for _, s := range scenario.All() {
				rows = append(rows, labRow{ID: s.ID, Title: s.Title, Expect: s.Expect})
			}
			return printRows(env.Out, format, rows, table.Row{"id", "scenario", "expected"}, func(r labRow) table.Row {
				return table.Row{r.ID, r.Title, r.Expect}
			})
		},
	}
	format.flag(cmd)
	return cmd
}

type labFlags struct {
	sel                selection
	all, keep, offline bool
	dist, out, jdk     string
	format             format
	seed               uint64
	seconds            int
}

// labResult is one line of 'lab run'.
type labResult struct {
	Leg      string        `json:"leg"`
	Scenario string        `json:"scenario"`
	Verdict  string        `json:"verdict"`
	Reason   string        `json:"reason,omitempty"`
	Dir      string        `json:"dir,omitempty"`
	Took     time.Duration `json:"took_ns"`
}

// notApplicable is the verdict of a scenario that makes no sense for a release or mode.
const notApplicable = "not applicable"

func newLabRunCommand(env *Env) *cobra.Command {
	var l labFlags
	cmd := &cobra.Command{
		Use:   "run [SCENARIO...] --version V",
		Short: "Run scenarios on real clusters and store the evidence",
		Long: `Run scenarios on real clusters that run the jars of a bundle, and store the events, the
outcome and a page to read in OUT/<release>-<mode>/<scenario>. The exit code is 1 when a run
fails, or shows nothing because the fault did not take place (inconclusive).`,
		Example: "  observer-patch lab run S17 S18 --version 4.1.0",
		RunE: func(cmd *cobra.Command, args []string) error {
			rows, err := l.run(cmd.Context(), env, args)
			if len(rows) > 0 {
				err = errors.Join(err, printRows(env.Out, l.format, rows, table.Row{"leg", "scenario", "verdict", "took", "why"}, func(r labResult) table.Row {
					return table.Row{r.Leg, r.Scenario, r.Verdict, r.Took.Round(time.Second), r.Reason}
				}))
			}
			return err
		},
	}
	f := cmd.Flags()
	l.sel.flags(f)
	l.format.flag(cmd)
	f.BoolVar(&l.all, "all", false, "run every scenario")
	f.BoolVar(&l.keep, "keep", false, "keep the files of the clusters even if everything passed")
	f.BoolVar(&l.offline, "offline", false, "use only what is in the cache and the local Maven repository")
	f.Uint64Var(&l.seed, "seed", 0, "seed of random faults (S16); default: a new one, recorded with the run")
	f.IntVar(&l.seconds, "seconds", 60, "how long random faults continue (S16)")
	f.StringVar(&l.dist, "dist", "dist", "directory with bundles")
	f.StringVar(&l.out, "out", filepath.Join("dist", "lab"), "directory for evidence")
	f.StringVar(&l.jdk, "jdk", "", "directory of the JDK that runs the nodes; default: the one that 'build' finds")
	return cmd
}

func (l *labFlags) run(ctx context.Context, env *Env, ids []string) ([]labResult, error) {
	if runtime.GOOS != "linux" {
		return nil, errkind.Refused.Errorf("the lab needs Linux, this is %s", runtime.GOOS)
	}
	if l.all == (len(ids) > 0) {
		return nil, errkind.Invalid.Errorf("name scenarios, or use --all; 'observer-patch lab list' shows them")
	}
	scenarios := scenario.All()
	if !l.all {
		scenarios = nil
		for _, id := range ids {
			s, err := scenario.Find(id)
			if err != nil {
				return nil, errkind.Invalid.Wrap(err)
			}
			scenarios = append(scenarios, s)
		}
	}
	u, targets, err := (&sourceFlags{offline: l.offline}).open(env, &l.sel)
	if err != nil {
		return nil, err
	}
	var rows []labResult
	bad := 0
	for _, t := range targets {
		modes := []release.Mode{t.Mode}
		if t.Mode == release.Both {
			modes = []release.Mode{release.ZK, release.KRaft}
		}
		for _, mode := range modes {
			for _, s := range scenarios {
				r, err := l.one(ctx, u, t, mode, s)
				if err != nil {
					return rows, fmt.Errorf("%s on %s %s: %w", s.ID, t.Release, mode, err)
				}
				env.Log.Info("verdict", "leg", r.Leg, "scenario", r.Scenario, "verdict", r.Verdict, "took", r.Took.Round(time.Second), "why", r.Reason)
				rows = append(rows, r)
				if r.Verdict != scenario.Pass && r.Verdict != notApplicable {
					bad++
				}
			}
		}
	}
	if bad > 0 {
		return rows, fmt.Errorf("%d of %d runs did not pass", bad, len(rows))
	}
	return rows, nil
}

// one runs one scenario on one release and mode.
func (l *labFlags) one(ctx context.Context, u *pipeline.Pipeline, t release.Target, mode release.Mode, s scenario.Scenario) (labResult, error) {
	began := time.Now()
	p := s.NewPlan(t.Release.String(), mode)
	r := labResult{Leg: evidence.Leg(p), Scenario: s.ID}
	if s.Applies != nil {
		if r.Reason = s.Applies(p); r.Reason != "" {
			r.Verdict = notApplicable
			return r, nil
		}
	}
	p.Machine, p.Commit, p.Seed, p.Seconds = machine(), u.Tool, l.seed, l.seconds
	if p.Seed == 0 {
		p.Seed = rand.Uint64N(1 << 32)
	}
	opt := lab.Options{Out: l.out, Keep: l.keep, Log: u.Log}
	var err error
	if opt.Jars, err = l.jars(ctx, u, t, mode); err != nil {
		return r, err
	}
	jdk, err := l.java(u, t)
	if err != nil {
		return r, err
	}
	opt.Java, p.Java = jdk.Tool("java"), "JDK "+jdk.Version
	if p.Next != "" {
		next, err := u.Upstream.Matrix.Target(p.Next, string(release.KRaft), l.sel.scala)
		if err != nil {
			return r, err
		}
		if opt.Next, err = l.jars(ctx, u, next, release.KRaft); err != nil {
			return r, err
		}
	}
	run, err := lab.Run(ctx, s, p, opt)
	r.Verdict, r.Reason, r.Dir, r.Took = run.Outcome.Verdict, run.Outcome.Reason(), run.Dir, time.Since(began)
	return r, err
}

// jars returns the class paths of a release: as it was published, and with the jars of its bundle.
func (l *labFlags) jars(ctx context.Context, u *pipeline.Pipeline, t release.Target, mode release.Mode) (jars lab.Jars, err error) {
	own, both := t, t
	own.Mode, both.Mode = mode, release.Both
	bundle := filepath.Join(l.dist, both.String()) // what 'build' makes for 3.x unless a mode is named
	if _, err := os.Stat(bundle); errors.Is(err, os.ErrNotExist) {
		bundle = filepath.Join(l.dist, own.String())
	}
	if _, err := os.Stat(bundle); err != nil {
		return jars, errkind.Invalid.Errorf("no bundle of %s in %s; build it with: observer-patch build --version %s --mode %s --out %s", own, l.dist, t.Release, mode, l.dist)
	}
	// The jars of the release as it was published, with a logging library, in the locked order.
	artifacts, err := u.Upstream.Artifacts(ctx, t.Release, "lab/"+t.Scala)
	if err != nil {
		return jars, err
	}
	for _, a := range artifacts {
		jars.Stock = append(jars.Stock, a.Path)
	}
	jars.Patched, err = lab.Overlay(jars.Stock, bundle)
	return jars, err
}

// java finds the JDK that runs the nodes of a release for which there are jars.
func (l *labFlags) java(u *pipeline.Pipeline, t release.Target) (toolchain.JDK, error) {
	locked := u.Upstream.Lock.Releases[t.Release.String()]
	want := toolchain.JDKRequirement{Oldest: locked.Javac, Scalac: locked.Scalac[t.Scala], Home: l.jdk, AnyVersion: l.jdk != ""}
	return toolchain.FindJDK(want)
}

// machine describes the computer on which times were measured.
func machine() string {
	load := "unknown"
	if text, err := os.ReadFile("/proc/loadavg"); err == nil {
		load, _, _ = strings.Cut(string(text), " ")
	}
	return fmt.Sprintf("%d cores, load average %s at the start", runtime.NumCPU(), load)
}

// recheckRow is one line of 'lab recheck'.
type recheckRow struct {
	Leg      string `json:"leg"`
	Scenario string `json:"scenario"`
	Stored   string `json:"stored"`
	Now      string `json:"now"`
	Same     bool   `json:"same"`
	// Jars is current, old, or not locked: how the run's jars compare with outputs.lock.
	Jars string `json:"jars"`
}

func newLabRecheckCommand(env *Env) *cobra.Command {
	var format format
	var rewrite bool
	cmd := &cobra.Command{
		Use:   "recheck DIR",
		Short: "Compute every verdict again from the stored events",
		Long: `Compute the outcome of every run below DIR again, from its events alone, and compare it with
the stored one. A difference is exit code 1, and so is a run with other jars than those of
outputs.lock. Runs whose events are not stored are left out.`,
		Example: "  observer-patch lab recheck evidence",
		Args:    oneArgument("the directory with runs"),
		RunE: func(_ *cobra.Command, args []string) error {
			rows, err := recheck(env, args[0], rewrite)
			if len(rows) == 0 {
				return err
			}
			header := table.Row{"leg", "scenario", "stored", "now", "same in every detail", "jars"}
			return errors.Join(err, printRows(env.Out, format, rows, header, func(r recheckRow) table.Row {
				return table.Row{r.Leg, r.Scenario, r.Stored, r.Now, r.Same, r.Jars}
			}))
		},
	}
	format.flag(cmd)
	cmd.Flags().BoolVar(&rewrite, "rewrite", false, "store the computed outcomes: for events that were recorded before a rule was corrected")
	return cmd
}

func recheck(env *Env, root string, rewrite bool) ([]recheckRow, error) {
	rows := []recheckRow{}
	outputs, err := bundle.ReadOutputs(env.Data)
	if err != nil {
		return rows, err
	}
	runs, err := evidence.Load(root)
	if err != nil {
		return rows, err
	}
	different, old := 0, 0
	for _, stored := range runs {
		if !stored.HasEvents() {
			continue
		}
		now, err := evidence.Judge(stored.Dir)
		if err != nil {
			return rows, err
		}
		same := reflect.DeepEqual(stored, now)
		if !same {
			different++
		}
		rows = append(rows, recheckRow{Leg: evidence.Leg(now.Plan), Scenario: now.Plan.Scenario, Stored: stored.Outcome.Verdict, Now: now.Outcome.Verdict, Same: same, Jars: jarsAge(outputs, now.Plan)})
		if rows[len(rows)-1].Jars == "old" {
			old++
		}
		if rewrite {
			if err := now.Write(); err != nil {
				return rows, err
			}
		}
	}
	if different > 0 && !rewrite {
		return rows, fmt.Errorf("%d of %d stored outcomes do not match their events", different, len(rows))
	}
	if old > 0 {
		return rows, fmt.Errorf("%d of %d runs used other jars than those of %s: run them again, or delete them", old, len(rows), bundle.OutputsFile)
	}
	return rows, nil
}

// jarsAge compares the patched jars of a run with those that outputs.lock has for its release.
func jarsAge(outputs bundle.Outputs, p scenario.Plan) string {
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

func newLabReportCommand(env *Env) *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:     "report DIR",
		Short:   "Write a summary of all runs in a directory",
		Example: "  observer-patch lab report evidence --out evidence/README.md",
		Args:    oneArgument("the directory with runs"),
		RunE: func(_ *cobra.Command, args []string) error {
			runs, err := evidence.Load(args[0])
			if err != nil {
				return err
			}
			page, err := evidence.Report(args[0], runs)
			if err != nil {
				return err
			}
			if out == "" {
				_, err = fmt.Fprint(env.Out, page)
				return err
			}
			return outdir.WriteFile(out, []byte(page))
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write the page to this file; default: standard output")
	return cmd
}
