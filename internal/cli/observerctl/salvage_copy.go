package observerctl

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

type copyOptions struct {
	changer
	destination string
}

func newSalvageCopy(env *Env) *cobra.Command {
	var o copyOptions
	cmd := &cobra.Command{
		Use:   "copy DIR TOPIC[:PARTITION] --to TOPIC",
		Short: "Write one topic's exported records to a topic",
		Long: `Append the exported records of one topic to the same or another topic. The destination must not be
compacted or internal. Added headers record where each record came from. Records of aborted and open
transactions are skipped. An open transaction may have been committed in other partitions.

Running the command twice writes duplicates. Producers may also have resent some of the records.

Requires WRITE on the destination, and the ACLs of 'observerctl status'.`,
		Example: `  observerctl salvage copy incident orders --to orders
  observerctl salvage copy incident payments --to payments-lost`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 || o.destination == "" {
				return errkind.Invalid.Errorf("specify an export, one of its topics and the destination, " +
					"as in 'observerctl salvage copy DIR orders --to orders'")
			}
			return o.report(env, func(env *Env) error { return o.run(cmd.Context(), env, args[0], args[1]) })
		},
	}

	o.addFlags(cmd)
	cmd.Flags().StringVar(&o.destination, "to", "", "the existing `TOPIC` that receives the records")
	return cmd
}

func (o *copyOptions) run(ctx context.Context, env *Env, dir, source string) error {
	client, s, err := o.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()

	exported, err := openExport(env, dir, operate.Selector{source})
	if err != nil {
		return err
	}
	job, err := exported.PlanCopy(ctx, client, s, o.destination)
	if err != nil {
		return err
	}
	o.outcome.Copy = job

	records := textutil.Count(job.Records-job.Aborted-job.Open, "record")
	plan := &operate.Plan{
		Question: fmt.Sprintf("Write %s to %s?", records, o.destination),
		Risks:    []string{resentNotice, "This command keeps no state: a second run writes duplicates."},
		Needs:    kafka.OnTopics([]string{o.destination}, kafka.OpWrite),
		Show: func() error {
			fmt.Fprintf(env.Out, "%s of %s will be appended to %s.\n", records, source, o.destination)
			if job.Aborted+job.Open > 0 {
				fmt.Fprintf(env.Out, "Skipped: %s of aborted transactions, and %s of open transactions.\n",
					textutil.Count(job.Aborted, "record"), textutil.Count(job.Open, "record"))
			}
			if job.Open > 0 {
				fmt.Fprintln(env.Out, openNotice)
			}
			return nil
		},
	}
	if job.ChangesPartitions {
		plan.Risks = append(plan.Risks, o.destination+" has too few partitions to keep the records' partition numbers, "+
			"so they may not be in the partitions that their keys map to.")
	}
	plan.Add("write the records", job.Run)

	if done, err := o.runner.Run(ctx, client, s, plan); !done {
		return err
	}
	fmt.Fprintf(env.Out, "wrote %s to %s\n", textutil.Count(job.Written, "record"), o.destination)
	return nil
}
