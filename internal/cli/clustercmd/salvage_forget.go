package clustercmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
)

// forgettingRisks says what is lost with each note.
var forgettingRisks = map[string]string{
	"recovery": "Nothing will restore what a failover has changed, or wait for the records of offline brokers. " +
		"Replicas that hold lost records may save and truncate them. " +
		"Check min.insync.replicas, the observer settings and the assignments yourself. " +
		"An unfinished failover leaves " + kafka.SavedMaxBytesKey + " at 0.",
	"incident":   "The incident report, its decisions and the progress of replays are forgotten.",
	"settled":    "Saved files that were exported or written off will be reported again.",
	"switchover": "Status will no longer advise finishing the interrupted switchover.",
	"layout":     "The shapes of all topics and the drained brokers are forgotten; run protect again.",
}

type forgetOptions struct {
	changer
}

func newSalvageForget(env *cmdutil.Env) *cobra.Command {
	var o forgetOptions
	cmd := &cobra.Command{
		Use:   "forget NOTE",
		Short: "Back up and delete state that this tool has stored in the cluster",
		Long: `Delete one of the notes in which this tool keeps its state in the cluster: recovery, incident, settled,
switchover or layout.

The note is first saved to a new file in the current directory, and nothing that it says is carried out. If a
newer observer-patch has written the note, use that version instead.

Requires DESCRIBE_CONFIGS and ALTER_CONFIGS on the cluster.`,
		Example:   `  observer-patch salvage forget recovery`,
		ValidArgs: slices.Sorted(maps.Keys(forgettingRisks)),
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.report(env, func(env *cmdutil.Env) error { return o.run(cmd.Context(), env, args[0]) })
		},
	}

	o.addFlags(cmd)
	return cmd
}

func (o *forgetOptions) run(ctx context.Context, env *cmdutil.Env, name string) error {
	client, s, err := o.connectToChange(ctx, env)
	if err != nil {
		return err
	}
	defer client.Close()

	if err := operate.CheckTopics(s, nil); err != nil {
		return err
	}

	configs := configsToForget(s, name)
	if len(configs) == 0 {
		fmt.Fprintf(env.Out, "the cluster has no note %q\n", name)
		return nil
	}

	plan := &operate.Plan{
		Show: func() error {
			_, err := fmt.Fprintf(env.Out, "save %s%s.* to a file, and delete it\n", kafka.NotePrefix, name)
			return err
		},
		Question: fmt.Sprintf("Forget the note %q?", name),
		Risks:    []string{forgettingRisks[name]},
		Needs:    kafka.OnCluster(kafka.OpDescribeConfigs, kafka.OpAlterConfigs),
	}
	plan.Add("save the note", func(context.Context) error { return saveNote(env, name, configs) })
	plan.Add("delete the note", func(ctx context.Context) error { return deleteNote(ctx, client, name, configs) })

	_, err = o.runner.Run(ctx, client, s, plan)
	return err
}

// configsToForget returns the cluster defaults of a note. A recovery includes what it has told the brokers.
func configsToForget(s *kafka.Snapshot, name string) map[string]string {
	configs := s.Observers.NoteConfigs(name)
	if name == "recovery" {
		maps.Copy(configs, s.Observers.NoteConfigs(kafka.FailoversNote))
	}
	return configs
}

func saveNote(env *cmdutil.Env, name string, configs map[string]string) error {
	f, err := os.CreateTemp(".", "note-"+name+"-*.json")
	if err != nil {
		return fmt.Errorf("nothing was changed: %w; run the command in a writable directory", err)
	}
	if err := errors.Join(json.NewEncoder(f).Encode(configs), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}

	fmt.Fprintln(env.Out, "saved the note in", f.Name())
	return nil
}

func deleteNote(ctx context.Context, client *kafka.Client, name string, saved map[string]string) error {
	unchanged := func(now *kafka.Snapshot) error {
		if !maps.Equal(configsToForget(now, name), saved) {
			return errkind.Refused.Errorf("another client has changed the note %q; run the command again", name)
		}
		return nil
	}

	deletions := lo.MapValues(saved, func(_, _ string) *string { return nil })
	if err := safety.ApplyIf(ctx, client, safety.Plan{Config: deletions}, nil, unchanged); err != nil {
		return err
	}
	_, err := safety.AwaitConfig(ctx, client, deletions)
	return err
}
