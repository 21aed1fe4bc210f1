package drill

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cli/clustercmd"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/failover"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
)

// Runner runs observer-patch against the drill's cluster, and answers every prompt with yes.
type Runner func(ctx context.Context, args []string) Output

// Output is what a command returned and printed.
type Output struct {
	Code   int
	Stdout string
	Stderr string
}

// outcome is the exit code and the data of a step. It is empty for a manual one.
type outcome struct {
	clustercmd.Outcome
	code int
}

// listed reports whether elect has compared the logs of the partition.
func (o *outcome) listed(p Partition) bool {
	id := kafka.PartitionID{Topic: p.Topic, Partition: p.Index}
	return slices.ContainsFunc(o.Elections, func(c failover.Candidate) bool { return c.PartitionID == id }) ||
		slices.ContainsFunc(o.Diverged, func(d failover.Divergence) bool { return d.PartitionID == id })
}

// nothingElectable reports whether elect has found leaderless partitions, but no candidate for any.
func (o *outcome) nothingElectable() bool {
	return len(o.Elections) > 0 && lo.EveryBy(o.Elections, func(c failover.Candidate) bool { return c.Leader == kafka.None })
}

// runsElect reports whether the step's command is elect, whose advice the operator follows next.
func runsElect(s advice.Step) bool { return s.Kind == advice.Elect || s.Kind == advice.Salvage }

// status returns the report and the exit code of status. The report is nil if the command could not make one.
func (d *drill) status(ctx context.Context) (*status.Report, int, error) {
	output := d.command(ctx, "status", "-o", "json")
	d.unsettled = false // it changes nothing
	if output.Stdout == "" && output.Code != exit.Done {
		return nil, output.Code, nil
	}
	report := &status.Report{}
	if err := json.Unmarshal([]byte(output.Stdout), report); err != nil {
		return nil, output.Code, fmt.Errorf("%w: status prints no report: %w", ErrBadAdvice, err)
	}
	return report, output.Code, clustercmd.WriteStatus(&d.transcript, report, advice.Connection{}, false)
}

// runStep runs the command of a step. The operator reads the data of elect, and only the exit code of the others.
func (d *drill) runStep(ctx context.Context, s advice.Step) (outcome, error) {
	var connection advice.Connection
	if s.Targets.Via != "" {
		connection.Bootstrap = []string{s.Targets.Via}
	}
	args := s.Args(connection)
	if !runsElect(s) {
		output := d.command(ctx, args...)
		d.transcript.WriteString(output.Stdout)
		return outcome{code: output.Code}, nil
	}
	output := d.command(ctx, append(args, "-o", "json")...)
	o := outcome{code: output.Code}
	if output.Code == exit.Usage {
		return o, nil // the command has not started
	}
	if err := json.Unmarshal([]byte(output.Stdout), &o.Outcome); err != nil {
		return o, fmt.Errorf("%w: elect prints no outcome: %w", ErrBadAdvice, err)
	}
	return o, nil
}

func (d *drill) command(ctx context.Context, args ...string) Output {
	d.settle()
	output := d.run(ctx, args)
	d.logf("$ observer-patch %s (exit %d)", strings.Join(args, " "), output.Code)
	d.transcript.WriteString(output.Stderr)
	d.unsettled = true
	return output
}
