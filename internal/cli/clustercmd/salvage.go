package clustercmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/salvage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

const (
	exportDirUsage = "the `directory` for exported records (default: a new one below the current directory)"
	logDirUsage    = "use the saved files in this log `directory` of a broker; repeatable"
)

// NewSalvage returns the salvage command.
func NewSalvage(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "salvage",
		Short: "List, export and replay records that a leader has lost",
		Long: `Recover records that a partition's leader does not have. They come from the log of a diverged observer, over
the network, or with --log-dir from the *.saved.log files that a broker writes before it truncates.

An export is a private directory of plain log segments, which kafka-dump-log.sh can also read.`,
		Example: `  observer-patch salvage list
  observer-patch salvage export --export-dir incident
  observer-patch salvage replay incident`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newSalvageList(env), newSalvageExport(env), newSalvageShow(env), newSalvageReplay(env),
		newSalvageDelete(env))
	return cmd
}

func newSalvageShow(env *cmdutil.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "show DIR [TOPIC | PARTITION]...",
		Short: "Print the records of an export as JSON lines",
		Long: `Verify an export, and print one line of JSON for each record. Keys, values and headers are strings, null, or
{"base64": ...} if they are not text. Timestamps are Unix milliseconds. Aborted transactions are left out, and
the others are marked "committed" or "open".`,
		Example: `  observer-patch salvage show incident orders-0`,
		Args:    needsExport,
		RunE: func(cmd *cobra.Command, args []string) error {
			e, err := operate.OpenExport(args[0], args[1:])
			if err != nil {
				return err
			}
			return e.WriteJSON(cmd.Context(), env.Out)
		},
	}
}

func needsExport(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return errors.New("which export? Name the directory that 'salvage export' or 'elect' has printed")
	}
	return nil
}

func findSaved(ctx context.Context, logDirs []string, names operate.Selector) ([]salvage.SavedFile, error) {
	files, err := salvage.FindSaved(ctx, logDirs, func(o salvage.Origin) bool {
		return names.Matches(o.Topic, o.String())
	})
	if err == nil && len(files) == 0 && len(names) > 0 {
		err = errkind.Invalid.Errorf("no saved file belongs to %s; file names cut a topic to 120 characters",
			textutil.JoinFirst(names))
	}
	return files, err
}

func printExported(env *cmdutil.Env, e salvage.Export) {
	partitions, records := e.Size()
	fmt.Fprintf(env.Out, "exported %s of %s to %s\n",
		textutil.Count(records, "record"), textutil.Count(partitions, "partition"), e.Dir)
}
