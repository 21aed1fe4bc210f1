package sentinel

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/source"
)

// NewChecker returns a checker that runs the steps on the sources that p provides.
func NewChecker(p *pipeline.Pipeline, steps []Step) *Checker {
	return &Checker{Pipeline: p, Steps: steps, Open: p.Sources}
}

// DefaultJobs returns how many Kafka versions to check concurrently: one per CPU, or half as many if the steps compile.
func DefaultJobs(steps []Step) int {
	if slices.Contains(steps, Compile) {
		return max(1, runtime.NumCPU()/2)
	}
	return runtime.NumCPU()
}

// Discover runs the steps on the given git refs or, without refs, on the published Kafka versions that versions.yaml
// does not list. A candidate's failure is recorded in the report. Discover returns an error only if the candidates
// cannot be listed or ctx is done. Even then it returns a report, which includes that error.
func Discover(ctx context.Context, p *pipeline.Pipeline, steps []Step, refs []string) (*Report, error) {
	report := NewReport(p.Tool, steps)
	var err error
	if report.Candidates, err = FindCandidates(ctx, p.Upstream, refs); err != nil {
		c := Candidate{Name: cmp.Or(strings.Join(refs, ", "), "new versions")}
		c.fail(err)
		report.Candidates = []Candidate{c}
		return report, err
	}

	// An unpublished candidate has no jars to compile against.
	sourceSteps := lo.Without(steps, Compile, Verify, Outputs, Whole)
	d := &Discoverer{
		Matrix:  p.Upstream.Matrix,
		Catalog: p.Catalog,
		Known:   publishedSources(p),
		New:     func(ctx context.Context, c *Candidate) (*source.Tree, error) { return c.Sources(ctx, p) },
		Checker: func(c Candidate) *Checker {
			if c.Published {
				return NewChecker(p, steps)
			}
			return NewChecker(p, sourceSteps)
		},
	}

	for i := range report.Candidates {
		c := &report.Candidates[i]
		if err := d.Try(ctx, c); err != nil {
			for j := i; j < len(report.Candidates); j++ {
				report.Candidates[j].fail(err)
			}
			return report, err
		}
		p.Log.Info("tried", "candidate", c.Name, "verdict", c.Verdict)
	}
	return report, nil
}
