package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/release"
)

func newLockCommand(env *Env) *cobra.Command {
	var exprs []string
	cmd := &cobra.Command{
		Use:   "lock --data DIR",
		Short: "Update versions.lock, the digests of all inputs",
		Long: `Add the digests of everything that releases are built from to versions.lock, in the directory of --data. Existing
entries never change: if a published file has another digest than the locked one, the exit code is 4.`,
		Example: "  observer-patch lock --data .",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := new(sourceFlags).newClient(env)
			if err != nil {
				return err
			}
			releases, err := client.Matrix.Select(exprs...)
			if err != nil {
				return err
			}
			if env.DataDir == "" {
				return errkind.Invalid.Errorf("lock writes versions.lock into a directory: name it with --data (the repository: --data .)")
			}
			lock := client.Lock
			resolver, err := client.Maven()
			if err != nil {
				return err
			}
			before := len(lock.Digests)
			if err := resolver.Relock(cmd.Context(), releases, lock); err != nil {
				return err
			}
			return writeLock(env, lock, before)
		},
	}
	cmd.Flags().StringArrayVar(&exprs, "version", []string{release.All}, versionsHelp)
	return cmd
}

func writeLock(env *Env, lock *release.Lock, before int) error {
	path := filepath.Join(env.DataDir, "versions.lock")
	text := lock.Format()
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if bytes.Equal(old, text) {
		_, err := fmt.Fprintf(env.Out, "%s is complete: %d files\n", path, before)
		return err
	}
	if err := renameio.WriteFile(path, text, 0o644); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	_, err = fmt.Fprintf(env.Out, "%s: %d files, %d of them new\n", path, len(lock.Digests), len(lock.Digests)-before)
	return err
}
