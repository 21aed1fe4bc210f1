package recoverycmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/textutil"
)

// rehearsalFlags are the flags of the failover command that apply only to a rehearsal. A rehearsal checks, without
// changing anything, whether a failover would succeed if the other racks were lost now.
type rehearsalFlags struct {
	always          bool // --rehearse: rehearse even if the cluster is unhealthy
	accept          []string
	ignoreTopics    []string
	controllerRacks []string
}

func (r *rehearsalFlags) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.always, "rehearse", false, "only check whether a failover would succeed")
	cmd.Flags().StringSliceVar(&r.accept, "accept", nil,
		"let --rehearse pass even if this `CHECK` fails; 'observerctl help failover' lists the checks")
	cmdutil.AddTopologyFlags(cmd.Flags(), &r.ignoreTopics, &r.controllerRacks)
}

// validate rejects the rehearsal flags outside a rehearsal, where they would be silently ignored.
func (r *rehearsalFlags) validate(mayRehearse bool) error {
	used := len(r.accept)+len(r.ignoreTopics)+len(r.controllerRacks) > 0
	if used && !mayRehearse {
		return errkind.Invalid.Errorf("--accept, --ignore-topic and --controller-rack are only for a rehearsal, " +
			"which requires --to and --rehearse")
	}
	return nil
}

func parseChecks(names []string) ([]failover.Check, error) {
	var checks []failover.Check
	for _, name := range names {
		if !slices.Contains(failover.AcceptableChecks, failover.Check(name)) {
			return nil, errkind.Invalid.Errorf("--accept %q: expected one of %v", name, failover.AcceptableChecks)
		}
		checks = append(checks, failover.Check(name))
	}
	return checks, nil
}

// rehearse prints a rehearsal, and returns [cli.ErrReported] unless the cluster is ready.
func (r *rehearsalFlags) rehearse(
	ctx context.Context, c *recoveryOptions, client *kafka.Client, s *kafka.Snapshot, o failover.RehearsalOptions,
) (err error) {
	o.IgnoreTopics = r.ignoreTopics
	if o.Accept, err = parseChecks(r.accept); err != nil {
		return err
	}
	if o.ControllerRacks, err = cmdutil.ParseControllerRacks(s.Quorum, r.controllerRacks); err != nil {
		return err
	}

	rehearsal, err := failover.Rehearse(ctx, client, s, o)
	if err != nil {
		return err
	}
	c.outcome.Rehearsal = rehearsal

	show := func() error {
		printRehearsal(c.Runner.Out, rehearsal, kafka.GrantSteps(rehearsal.MissingPermissions, s.Login), c.verbose)
		return nil
	}
	if _, err := c.Runner.Run(ctx, client, s, &operate.Plan{Show: show}); err != nil {
		return err
	}
	if !rehearsal.Ready {
		return cli.ErrReported
	}
	return nil
}

func printRehearsal(w io.Writer, r *failover.Rehearsal, grants []advice.Step, verbose bool) {
	fmt.Fprintf(w, "Rehearsal: a failover after the loss of %s.\n", textutil.Brokers(r.Lost))
	for _, f := range r.Findings {
		switch {
		case f.Passed:
			fmt.Fprintf(w, "✓ %-13s %s\n", f.Check, f.Text)
		case f.Accepted:
			fmt.Fprintf(w, "! %-13s %s (accepted)\n", f.Check, f.Text)
		default:
			fmt.Fprintf(w, "✗ %-13s %s\n", f.Check, f.Text)
		}
	}

	for _, grant := range grants {
		fmt.Fprintf(w, "  %s\n", grant.Instruction(advice.Connection{}))
	}
	for _, remark := range r.Tuning {
		fmt.Fprintln(w, remark)
	}

	if len(r.ApplicationsAtRisk) > 0 {
		fmt.Fprintln(w, "If records are lost, application owners must:")
	}
	for _, action := range r.ApplicationsAtRisk {
		fmt.Fprintln(w, formatAction(action, verbose))
	}

	if r.Ready {
		fmt.Fprintln(w, "\nREADY")
		return
	}
	fmt.Fprintln(w, "\nNOT READY   fix the failed checks, or --accept those that your runbook covers")
}
