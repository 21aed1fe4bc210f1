package recoverycmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/textutil"
)

type copyOptions struct {
	changer
	destination string
	all         bool
}

func newSalvageCopy(env *cmdutil.Env) *cobra.Command {
	var o copyOptions
	cmd := &cobra.Command{
		Use:   "copy DIR (TOPIC[:PARTITION] --to TOPIC | --all)",
		Short: "Write exported records to a topic",
		Long: `Append the exported records of one topic to the same or another topic. The destination must not be
compacted or internal. Added headers record where each record came from. Records of aborted and open
transactions are skipped. An open transaction may have been committed in other partitions.

--all appends the records of every topic to that topic, and lists the topics that cannot be a destination. It
skips the topics that were already copied from this directory. Records that a topic still has at their
original offsets are never appended to it.

Without --all, a second run writes duplicates. Producers may also have resent some of the records.

Requires the full profile of the patch, READ and WRITE on the destination, and the ACLs of 'observerctl status'.`,
		Example: `  observerctl salvage copy incident --all
  observerctl salvage copy incident orders --to orders
  observerctl salvage copy incident payments --to payments-lost`,
		RunE: func(cmd *cobra.Command, args []string) error {
			copiesAll := o.all && len(args) == 1 && o.destination == ""
			copiesOne := !o.all && len(args) == 2 && o.destination != ""
			if !copiesAll && !copiesOne {
				return errkind.Invalid.Errorf("specify an export, one of its topics and the destination, " +
					"as in 'observerctl salvage copy DIR orders --to orders', or an export and --all")
			}
			return o.report(env, func(env *cmdutil.Env) error { return o.run(cmd.Context(), env, args[0], args[1:]) })
		},
	}

	o.AddFlags(cmd)
	cmd.Flags().StringVar(&o.destination, "to", "", "the existing `TOPIC` that receives the records")
	cmd.Flags().BoolVar(&o.all, "all", false, "append the records of every topic to that topic")
	return cmd
}

func (o *copyOptions) run(ctx context.Context, env *cmdutil.Env, dir string, selection operate.Selector) error {
	client, s, err := o.ConnectIf(ctx, env, operate.CheckFullPatch)
	if err != nil {
		return err
	}
	defer client.Close()

	// After diverged observers were elected, an export may consist only of their safety copies.
	exported, err := openExport(env, dir, selection)
	onlyPrecautions := o.all && errkind.Of(err) == errkind.Invalid &&
		slices.Contains(export.Nested(dir), filepath.Join(dir, export.PrecautionDir))
	if err != nil && !onlyPrecautions {
		return err
	}

	destinations, skipped := []string{o.destination}, []string(nil)
	repeats := slices.ContainsFunc(exported.Segments, export.Segment.Copied)
	if o.all {
		exported = exported.Uncopied()
		destinations, skipped = exported.Topics(s)
	}
	jobs := map[string]*export.Copy{}
	var refusals []error
	for _, topic := range destinations {
		source := exported.Where(func(e export.Segment) bool { return !o.all || e.Topic == topic })
		switch job, err := source.PlanCopy(ctx, client, s, topic); {
		case err == nil:
			jobs[topic] = job
		case o.all && errkind.Of(err) == errkind.Refused:
			refusals = append(refusals, fmt.Errorf("%s was not copied: %s", topic, err.Error()))
		default:
			return err
		}
	}
	if o.all {
		o.outcome.CopiedTopics, o.outcome.SkippedTopics = jobs, skipped
	} else {
		o.outcome.Copy = jobs[o.destination]
	}

	plan := o.plan(env, jobs)
	switch {
	case repeats && o.all:
		fmt.Fprintln(env.Out, "Skipped: the records that were already copied from this directory.")
	case repeats:
		plan.Risks = append(plan.Risks, "Some or all of these records were already appended to their own topic.")
	case !o.all:
		plan.Risks = append(plan.Risks, "A second run writes duplicates.")
	}
	if len(jobs) == 0 {
		fmt.Fprintf(env.Out, "%s has no more records that can be appended\n", dir)
	} else if _, err := o.Runner.Run(ctx, client, s, plan); err != nil {
		return err
	}
	if len(skipped) > 0 {
		fmt.Fprintf(env.Out, "Only the export has the records of %s, which cannot be a destination. "+
			"Copy them to other topics with --to.\n", textutil.JoinAnd(skipped))
	}
	return errors.Join(refusals...)
}

// plan returns a plan with one step for each destination.
func (o *copyOptions) plan(env *cmdutil.Env, jobs map[string]*export.Copy) *operate.Plan {
	destinations := slices.Sorted(maps.Keys(jobs))
	plan := &operate.Plan{
		Risks: []string{resentNotice},
		Needs: kafka.OnTopics(destinations, kafka.OpWrite),
	}
	var lines []string
	var total int64
	for _, topic := range destinations {
		job := jobs[topic]
		records := job.Records - job.Aborted - job.Open
		total += records
		lines = append(lines, fmt.Sprintf("%s will be appended to %s.", textutil.Count(records, "record"), topic))
		if job.Present > 0 {
			lines = append(lines, fmt.Sprintf("Skipped: %s that %s still has.", textutil.Count(job.Present, "record"), topic))
		}
		if job.Aborted+job.Open > 0 {
			lines = append(lines, fmt.Sprintf("Skipped: %s of aborted transactions, and %s of open transactions.",
				textutil.Count(job.Aborted, "record"), textutil.Count(job.Open, "record")))
		}
		if job.Open > 0 {
			lines = append(lines, openNotice)
		}
		if job.ChangesPartitions {
			plan.Risks = append(plan.Risks, topic+" has too few partitions to keep the records' partition numbers, "+
				"so they may not be in the partitions that their keys map to.")
		}

		plan.Add("write the records", func(ctx context.Context) error {
			if err := job.Run(ctx); err != nil {
				return err
			}
			fmt.Fprintf(env.Out, "wrote %s to %s\n", textutil.Count(job.Written, "record"), topic)
			if err := job.MarkCopied(); err != nil {
				env.Log.Warn("the export cannot be marked, so --all would copy these records again", "error", err)
			}
			return nil
		})
	}

	plan.Question = fmt.Sprintf("Write %s to %s?", textutil.Count(total, "record"), textutil.JoinFirst(destinations))
	plan.Show = func() error {
		cmdutil.PrintLines(env, lines)
		return nil
	}
	return plan
}
