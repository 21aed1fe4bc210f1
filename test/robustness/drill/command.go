// This file runs observerctl and decodes its JSON output.

package drill

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/diagnosis"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/internal/recovery/state"
)

// Runner runs observerctl against the drill's cluster, and answers every prompt with yes.
type Runner func(ctx context.Context, args []string) Output

// Output is what a command returned and printed.
type Output struct {
	Code   int
	Stdout string
	Stderr string
}

// step is one step that observerctl recommends. Args is the command line exactly as printed, so that a drill can also
// test a binary of another version.
type step struct {
	advice.Step
	Args []string `json:"args"`
}

func newStep(kind advice.Kind, targets advice.Targets) step {
	s := advice.Step{Kind: kind, Targets: targets}
	return step{Step: s, Args: s.Args(advice.Connection{})}
}

func (s step) String() string { return cmp.Or(strings.Join(s.Args, " "), string(s.Kind)) }

func (s step) runs(commands ...string) bool {
	return len(s.Args) > 0 && slices.Contains(commands, s.Args[0])
}

func (s step) changesCluster() bool { return s.Args != nil && !s.runs("status", "lag", "help") }

func (s step) failsBack() bool { return s.Forecast.Effect == advice.FailsBack }

// recovers reports whether the step is a failover or a salvage. The operator parses the output of these commands, and
// follows the advice in it.
func (s step) recovers() bool {
	return s.elects() || s.Kind == advice.Salvage || s.Kind == advice.WriteOff || s.Kind == advice.Export
}

type procedure struct {
	Goal  advice.Goal `json:"goal"`
	Steps []step      `json:"steps"`
}

func stepsOf(alternatives []procedure) []step {
	return lo.FlatMap(alternatives, func(p procedure, _ int) []step { return p.Steps })
}

// report is the output of status.
type report struct {
	diagnosis.Report
	Advice []procedure `json:"advice"`
}

// outcome holds the exit code and the JSON output of a step. It is empty for a manual step, such as starting a broker.
type outcome struct {
	Elections []triage.Election `json:"elections"`
	Problems  []salvage.Problem `json:"problems"`
	Stuck     []string          `json:"stuckTransactionalIds"`
	Unfenced  []string          `json:"unfencedTransactionalIds"`
	Published []txn.Published   `json:"publishedTransactions"`
	Advice    []procedure       `json:"advice"`
	Resume    state.Offsets     `json:"resumeOffsets"`
	Error     cmdutil.Failure   `json:"error"`

	code   int
	before clusterState
	// faultInjected is set if the drill has killed the command, or has made its export fail.
	faultInjected bool
	// nodesReturned is set if lost nodes have returned during the command.
	nodesReturned bool
}

const fencedFlag = "--fenced"

// listed reports whether the command's output contains an election for p.
func (o *outcome) listed(p Partition) bool {
	id := kafka.PartitionID{Topic: p.Topic, Partition: p.Index}
	return slices.ContainsFunc(o.Elections, func(c triage.Election) bool { return c.PartitionID == id })
}

// status runs 'observerctl status', and returns its report and exit code. The report is nil if the command failed
// without printing anything.
func (d *drill) status(ctx context.Context) (*report, int, error) {
	output := d.command(ctx, "status", "-o", "json")
	d.unsettled = false // status does not change the cluster
	if output.Stdout == "" && output.Code != exit.Done {
		return nil, output.Code, d.checkEmptyOutput("status")
	}
	r := &report{}
	stdout := []byte(output.Stdout)
	if err := cmp.Or(json.Unmarshal(stdout, r), json.Unmarshal(stdout, &r.Report)); err != nil {
		return nil, output.Code, fmt.Errorf("%w: status prints no report: %w", ErrBadAdvice, err)
	}
	return r, output.Code, observerctl.WriteStatus(&d.transcript, &r.Report.Report, advice.Connection{}, false)
}

// runStep runs the command of a step. It decodes the output of a failover or a salvage. For other commands, it returns
// only the exit code.
func (d *drill) runStep(ctx context.Context, s step) (outcome, error) {
	args := slices.Clone(s.Args)
	if s.Targets.Via != "" {
		args = append(args, "--bootstrap-server", s.Targets.Via)
	}
	before := d.observe(args)
	if !s.recovers() {
		output := d.command(ctx, args...)
		d.transcript.WriteString(output.Stdout)
		return outcome{code: output.Code, before: before}, nil
	}
	output := d.command(ctx, append(args, "-o", "json")...)
	o := outcome{code: output.Code, before: before}
	if output.Code == exit.Usage {
		return o, nil // the command has not started
	}
	if err := json.Unmarshal([]byte(output.Stdout), &o); err != nil {
		return o, fmt.Errorf("%w: it prints no outcome: %w", ErrBadAdvice, err)
	}
	return o, nil
}

func (d *drill) command(ctx context.Context, args ...string) Output {
	d.settle()
	d.noteRewinds(args)
	defer d.noteRewinds(nil)
	stop := d.interleave(args)
	output := d.run(ctx, args)
	stop()
	d.logf("$ observerctl %s (exit %d)", strings.Join(args, " "), output.Code)
	d.transcript.WriteString(output.Stderr)
	d.unsettled = true
	return output
}

// interleave lets the applications run between the changes that a command makes to a simulated cluster.
func (d *drill) interleave(args []string) (stop func()) {
	model, simulated := d.cluster.(Model)
	if !simulated {
		return func() {}
	}
	// Use a separate random source. The number of requests can vary, and must not affect the operator's choices.
	random := rand.New(rand.NewPCG(d.seed, uint64(len(d.events))))
	odds := 3 + len(d.active)/2
	runApplications := func() {
		if args[0] == "failover" || args[0] == "elect" {
			d.noteOpenTransaction()
		}
		d.writeBehindLink()
		if d.payments.committing || d.payments.spanning != nil && random.IntN(2) == 0 {
			d.commit(d.payments)
		}
		if d.traffic && random.IntN(odds) == 0 {
			d.write(d.active, 1)
			d.work()
		}
	}

	d.inCommand = true
	if d.payments != nil {
		model.AfterChange(func() { d.duringCommand(runApplications) })
	}
	return func() {
		model.AfterChange(nil)
		d.duringCommand(func() { d.inCommand = false })
	}
}

// duringCommand calls f from one of a command's concurrent requests, unless the command has already exited.
func (d *drill) duringCommand(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.inCommand {
		f()
	}
}

// elects reports whether the step can elect leaders.
func (s step) elects() bool { return s.runs("failover") || s.runs("elect") }
