package sentinel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/source"
	"observer-patch/internal/upstream/versions"
)

// SourceFunc returns the source tree of a Kafka version.
type SourceFunc func(context.Context, versions.Release) (*source.Tree, error)

// Checker runs the selected steps on targets.
type Checker struct {
	Pipeline *pipeline.Pipeline
	Outputs  bundle.Outputs
	Steps    []Step
	// Open returns the sources of a Kafka version, checked against versions.lock.
	Open SourceFunc
	// RequireLocked makes the Outputs step fail, instead of being skipped, if the target's entry in outputs.lock is
	// missing or stale. It applies only to the targets of [bundle.MustBeLocked].
	RequireLocked bool
}

func (c *Checker) wants(s Step) bool { return slices.Contains(c.Steps, s) }

// CheckTargets checks one or more targets of the same Kafka version, and calls done with each result. Failed steps are
// recorded in the results. It returns an error only if ctx is done.
func (c *Checker) CheckTargets(ctx context.Context, targets []versions.Target, done func(Result)) error {
	begin := time.Now()
	tree, err := c.Open(ctx, targets[0].Release)
	opened := StepResult{Step: Source, Status: statusOf(err), Seconds: time.Since(begin).Seconds()}
	if err != nil {
		opened.Detail = err.Error()
	}
	return c.check(ctx, targets, tree, opened, done)
}

// check runs the steps that follow the Source step. The parameter opened is the result of the Source step, and tree is
// nil if that step failed.
func (c *Checker) check(
	ctx context.Context, targets []versions.Target, tree *source.Tree, opened StepResult, done func(Result),
) error {
	for _, t := range targets {
		if err := ctx.Err(); err != nil {
			return err
		}

		r := Result{
			Target:  t.String(),
			Release: t.Release.String(),
			Mode:    t.Mode,
			Scala:   t.Scala,
			Profile: t.Profile,
			Steps:   []StepResult{opened},
		}

		if tree != nil {
			c.checkTarget(ctx, t, tree, &r)
		}
		if err := ctx.Err(); err != nil {
			return err // discard the interrupted result
		}

		failure, _ := r.firstFailure()
		for _, s := range c.Steps {
			if _, reached := r.Step(s); !reached {
				r.Steps = append(r.Steps, StepResult{Step: s, Status: Skipped, Detail: "not reached: " + string(failure.Step)})
			}
		}

		opened.Seconds = 0 // charge the download time to the first target only
		done(r)
	}
	return nil
}

// run executes and records a step, if it is selected, and reports whether to continue.
func (c *Checker) run(r *Result, s Step, do func() (detail string, err error)) bool {
	if !c.wants(s) {
		return true
	}

	begin := time.Now()
	detail, err := do()
	out := StepResult{Step: s, Status: statusOf(err), Detail: detail}
	var skip *skipError
	switch {
	case errors.As(err, &skip):
		out.Status = Skipped
		out.Detail = skip.reason
	case err != nil:
		out.Detail = err.Error()
	}

	out.Seconds = time.Since(begin).Seconds()
	r.Steps = append(r.Steps, out)
	return !out.failed()
}

// skipError marks a step as skipped.
type skipError struct{ reason string }

func (s *skipError) Error() string { return s.reason }

// checkTarget runs the selected steps on one target, and records their results in r.
func (c *Checker) checkTarget(ctx context.Context, t versions.Target, tree *source.Tree, r *Result) {
	b := c.Pipeline.Start(t)
	defer b.Close()

	b.Source = tree
	for _, step := range []Step{Check, Apply, Compile, Verify, Outputs, Whole} {
		if !c.run(r, step, func() (string, error) { return c.advance(ctx, b, step) }) {
			break
		}
	}

	if b.Plan != nil {
		r.Mismatches = b.Plan.Mismatches
		r.Lost = b.Plan.Lost
	}
	if b.Verdict != nil {
		r.Level = b.Verdict.Level.String()
	}

	r.Diff = b.PatchDigest
	if b.Files != nil {
		r.catalog = b.CatalogDigest
		r.Jars = b.Locked().Jars
		r.JDK = b.JDK.Major
	}
}

// advance runs the stages that make up a step, and returns the detail for the report.
func (c *Checker) advance(ctx context.Context, b *pipeline.Build, step Step) (string, error) {
	switch step {
	case Check:
		err := b.Run(ctx, pipeline.Check)
		if b.Plan != nil && len(b.Plan.Lost) > 0 {
			// Only a maintainer can decide whether the version is safe without these hunks.
			err = errors.Join(errkind.Drift.Errorf("%s", b.Plan.Lost), err)
		}
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("%d anchors", len(b.Plan.Matches)), nil
	case Apply:
		return "", b.Run(ctx, pipeline.Apply)
	case Compile:
		return "", b.Run(ctx, pipeline.Compile)
	case Verify:
		if err := b.Run(ctx, pipeline.Bundle); err != nil {
			return "", err
		}
		return b.Verdict.Level.String(), nil
	case Outputs:
		return "", c.checkOutputs(b.Target, b.Locked())
	default:
		classes, err := b.VerifyWholeModules(ctx)
		return fmt.Sprintf("%d classes agree", classes), err
	}
}

// checkOutputs compares a build with outputs.lock.
func (c *Checker) checkOutputs(target versions.Target, got bundle.LockedOutput) error {
	want, ok := c.Outputs.Get(target.String(), got.JDK)
	switch {
	case !ok:
		return c.unlocked(target, fmt.Sprintf("%s is not in %s for JDK %d", target, bundle.OutputsFile, got.JDK))
	case want.SamePatch(got):
		// The diff is unchanged, so the jars can be compared even if an anchor has changed.
	case want.Catalog != got.Catalog || want.Generation != got.Generation:
		return c.unlocked(target, fmt.Sprintf("%s is stale in %s: the patch has changed since it was locked",
			target, bundle.OutputsFile))
	default:
		return errkind.Integrity.Errorf("%s: %s records the diff %s, but the same patches/ and anchors/ now yield %s; "+
			"find out whether upstream's files or this tool changed, then run 'make relock'",
			target, bundle.OutputsFile, short(want.Diff), short(got.Diff))
	}

	_, err := c.Outputs.Check(target.String(), got)
	return err
}

// unlocked returns the error that fails or skips the Outputs step when outputs.lock has no usable entry.
func (c *Checker) unlocked(target versions.Target, reason string) error {
	if c.RequireLocked && bundle.MustBeLocked(target) {
		return errkind.Integrity.Errorf("%s; select a locked JDK with --jdk, or run 'make relock'", reason)
	}
	return &skipError{reason}
}

func short(digest string) string { return digest[:min(len(digest), 16)] }

// firstLine returns the first line of a message.
func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}
