package operate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
)

// One of these notices is printed after a plan that is not applied.
const (
	DryRunNotice  = "dry run: nothing was changed"
	RefusalNotice = "refused: this plan was not applied"
)

const (
	offlineRisk = "This discards any records that only offline replicas have."
	hiddenRisk  = "Only the visible topics were checked. The observer list and the policy also apply to the hidden ones."
)

// Runner checks a plan, prints it, asks for confirmation, and runs its steps. All commands that change a cluster use
// it.
type Runner struct {
	// Out receives the plan. Nil discards it.
	Out io.Writer
	// Confirm returns an error to decline a plan.
	Confirm func(context.Context, Prompt) error
	// Progress receives the name of each step as it begins, with its position counted from 1. It may be nil.
	Progress func(name string, position, total int)
	// Log receives each step at the debug level. It may be nil.
	Log *slog.Logger
	// Resubmits makes the runner call [Resubmit] after a plan, which may have changed the observer list.
	Resubmits bool
	// Record is filled in by the runner, except for DryRun, which the caller sets.
	Record

	// introduced is set if the cluster's name has already been printed for the next plan.
	introduced bool
}

// Prompt is what the operator is asked.
type Prompt struct {
	Cluster  Cluster
	Risks    []string
	Question string
}

// String returns the question with the cluster's name.
func (p Prompt) String() string {
	return fmt.Sprintf("[%s] %s", cmp.Or(p.Cluster.Name, p.Cluster.ID), p.Question)
}

// DeclineRisks is a [Runner.Confirm] function for non-interactive callers. It accepts only plans without risks.
func DeclineRisks(_ context.Context, prompt Prompt) error {
	if len(prompt.Risks) == 0 {
		return nil
	}
	return errkind.Refused.Errorf("the next change needs a confirmation. %s Run the command at a terminal to decide",
		strings.Join(prompt.Risks, " "))
}

// Cluster identifies the target of a plan.
type Cluster struct {
	// Name is the name of the selected connection context. Without a context, it lists the bootstrap servers.
	Name string `json:"clusterName,omitempty"`
	ID   string `json:"cluster"`
}

// ClusterOf identifies the cluster from which a client has read a snapshot.
func ClusterOf(client *kafka.Client, s *kafka.Snapshot) Cluster {
	return Cluster{Name: client.Name(), ID: s.ClusterID}
}

// describe formats the cluster as "prod (ID q1Sh-9_ISia_zwGINzRvyQ)", without the parts that are unknown.
func (c Cluster) describe() string {
	if c.Name == "" || c.ID == "" {
		return c.Name + c.ID
	}
	return fmt.Sprintf("%s (ID %s)", c.Name, c.ID)
}

// Record describes what a [Runner] has done. It is part of the JSON output of every command that changes a cluster.
type Record struct {
	Cluster
	// DryRun stops before the confirmation.
	DryRun bool `json:"dryRun"`
	// Confirmed is set once the plan has been confirmed. If it is false, nothing was changed.
	Confirmed          bool               `json:"confirmed"`
	MissingPermissions []kafka.Permission `json:"missingPermissions,omitempty"`
	Risks              []string           `json:"risks,omitempty"`
	Steps              []StepOutcome      `json:"steps,omitempty"`
}

// Seconds returns how long the steps have run.
func (r Record) Seconds() float64 {
	return lo.SumBy(r.Steps, func(step StepOutcome) float64 { return step.Seconds })
}

// StepOutcome is the result of one step.
type StepOutcome struct {
	Name    string    `json:"name"`
	State   StepState `json:"state"`
	Seconds float64   `json:"seconds,omitempty"`
}

// StepState is the state of a step when the command ends.
type StepState string

// The states of a step. A step that has failed or was interrupted may be partly applied.
const (
	StepPlanned StepState = "planned"
	StepDone    StepState = "done"
	StepFailed  StepState = "failed"
)

// Run checks, prints, confirms and runs a plan that was made from the snapshot s. It stops at the first step that
// fails. It returns false after an error or a dry run.
func (r *Runner) Run(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, p *Plan) (done bool, err error) {
	done, err = r.RunLocal(ctx, ClusterOf(client, s), p, func() error {
		if err := r.CheckPermissions(ctx, client, p.Needs); err != nil {
			return err
		}
		if s.Visibility.Partial {
			p.Risks = lo.Union(p.Risks, []string{hiddenRisk})
		}
		return r.review(s, p)
	})
	if done && r.Resubmits {
		r.completeReassignments(ctx, client, s)
	}
	return done, err
}

// RunLocal is like [Runner.Run], for a plan that changes a node's files instead of sending requests. It calls the given
// function instead of checking [Plan.Needs] and [Plan.Safety].
func (r *Runner) RunLocal(ctx context.Context, cluster Cluster, p *Plan, check func() error) (done bool, err error) {
	r.Cluster = cluster
	r.Steps = nil
	for _, step := range p.Steps {
		r.Steps = append(r.Steps, StepOutcome{Name: step.Name, State: StepPlanned})
	}

	r.Introduce()
	r.introduced = false
	if p.Show != nil {
		if err := p.Show(); err != nil {
			return false, err
		}
	}

	if err := check(); err != nil {
		r.println(RefusalNotice)
		return false, err
	}

	r.Risks = p.Risks
	for _, risk := range p.Risks {
		r.println(risk)
	}
	if r.DryRun {
		r.println(DryRunNotice)
		return false, nil
	}

	if !p.OnlyWaits {
		if err := r.Confirm(ctx, Prompt{Cluster: cluster, Risks: p.Risks, Question: p.Question}); err != nil {
			return false, err
		}
	}
	r.Confirmed = true

	next, end := 0, func(error) {}
	err = p.run(ctx, func(name string) {
		end(nil)
		end = r.beginStep(next, name)
		next++
	})
	end(err)
	return err == nil, err
}

// Introduce prints the cluster's name, at most once per plan. A command calls it if it prints output before Run.
func (r *Runner) Introduce() {
	if !r.introduced {
		r.println("cluster: " + r.describe())
	}
	r.introduced = true
}

func (r *Runner) review(s *kafka.Snapshot, p *Plan) error {
	if p.Safety == nil {
		return nil
	}

	losses, err := safety.Review(s, *p.Safety, false)
	if err != nil {
		return err
	}
	if err := CheckMaxLag(s, s.Observers.With(p.Safety.Config)); err != nil {
		return err
	}

	for _, line := range safety.Describe(losses) {
		r.println(line)
	}
	if len(losses) > 0 {
		p.Risks = lo.Union(p.Risks, []string{offlineRisk})
	}
	p.Accepted = losses
	return nil
}

// beginStep reports that a step begins, and returns the function that records its outcome.
func (r *Runner) beginStep(index int, name string) (end func(error)) {
	log := cmp.Or(r.Log, slog.New(slog.DiscardHandler)).With("step", name)
	log.Debug("step started")
	if r.Progress != nil {
		r.Progress(name, index+1, len(r.Steps))
	}

	start := time.Now()
	return func(err error) {
		took := time.Since(start)
		r.Steps[index] = StepOutcome{Name: name, State: StepDone, Seconds: took.Round(time.Millisecond).Seconds()}
		if err != nil {
			r.Steps[index].State = StepFailed
			log.Debug("step failed", "took", took, "error", err)
			return
		}
		log.Debug("step done", "took", took)
	}
}

func (r *Runner) println(line string) {
	if r.Out != nil {
		fmt.Fprintln(r.Out, line)
	}
}
