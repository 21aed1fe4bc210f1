package maintaincmd

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
)

type tagsOptions struct {
	src cmdutil.SourceFlags
	add bool
}

func newTagsCommand(env *cmdutil.Env) *cobra.Command {
	var o tagsOptions
	cmd := &cobra.Command{
		Use:   "tags",
		Short: "Compare upstream's tags with versions.lock",
		Long: `Check that the git tag of every supported Kafka version still points to the commit recorded in
versions.lock. The command exits with 4 if a tag was moved or is missing.`,
		Example: "  observer-patch sentinel tags --data . --add",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), env) },
	}

	cmd.Flags().StringVar(&o.src.GitURL, "git-url", "", "URL or path of Kafka's git repository")
	cmd.Flags().BoolVar(&o.add, "add", false, "write the missing commits into versions.lock in the --data directory")
	return cmd
}

func (o *tagsOptions) run(ctx context.Context, env *cmdutil.Env) error {
	if o.add && env.DataDir == "" {
		return errkind.Invalid.Errorf("--add writes versions.lock into a directory; specify it with --data")
	}

	client, err := o.src.NewClient(env)
	if err != nil {
		return err
	}
	added, err := client.LockTags(ctx)
	if err != nil {
		return err
	}

	total := len(client.Matrix.Releases)
	fmt.Fprintf(env.Out, "%d of %d tags are at their locked commits.\n", total-len(added), total)
	for _, version := range added {
		fmt.Fprintf(env.Out, "- The tag of %s was not locked. It is commit %s.\n",
			version, client.Lock.Releases[version].Commit)
	}

	if !o.add || len(added) == 0 {
		return nil
	}
	return renameio.WriteFile(filepath.Join(env.DataDir, "versions.lock"), client.Lock.Format(), 0o644)
}
