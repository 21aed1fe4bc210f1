package observerctl

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

type forgetOptions struct {
	changer
}

func newSalvageForget(env *Env) *cobra.Command {
	var o forgetOptions
	cmd := &cobra.Command{
		Use:   "forget NOTE",
		Short: "Back up and delete state that this tool has stored in the cluster",
		Long: `Delete one of the notes in which this tool keeps its state in the cluster: recovery, report, settled,
switchover or layout.

The note is first saved to a new file in the current directory, and nothing that it says is carried out. If a
newer observerctl has written the note, use that version instead.

Requires DESCRIBE_CONFIGS and ALTER_CONFIGS on the cluster.`,
		Example:   `  observerctl salvage forget recovery`,
		ValidArgs: operate.Notes(),
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.report(env, func(env *Env) error { return o.run(cmd.Context(), env, args[0]) })
		},
	}

	o.addFlags(cmd)
	return cmd
}

func (o *forgetOptions) run(ctx context.Context, env *Env, name string) error {
	client, s, err := o.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()

	plan, err := operate.PlanToForget(client, s, name, func(file string) {
		fmt.Fprintln(env.Out, "saved the note in", file)
	})
	if err != nil {
		return err
	}
	if len(plan.Steps) == 0 {
		fmt.Fprintf(env.Out, "the cluster has no note %q\n", name)
		return nil
	}

	plan.Question = fmt.Sprintf("Forget the note %q?", name)
	plan.Show = func() error {
		_, err := fmt.Fprintf(env.Out, "save %s%s.* to a file, and delete it\n", kafka.NotePrefix, name)
		return err
	}

	_, err = o.runner.Run(ctx, client, s, plan)
	return err
}
