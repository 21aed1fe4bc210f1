// Package builder assembles the commands of observer-patch, which builds, verifies, packages and installs a patched
// Kafka.
package builder

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/buildcmd"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/cli/builder/democmd"
	"observer-patch/internal/cli/builder/deploycmd"
	"observer-patch/internal/cli/builder/maintaincmd"
	"observer-patch/internal/upstream/versions"
)

// Run runs observer-patch with args and returns its exit code. It prints errors to env.Err.
func Run(ctx context.Context, env *cli.Env, args []string) int {
	return cli.Execute(ctx, env, Commands, args)
}

// Commands returns the command tree of observer-patch.
func Commands(process *cli.Env) *cobra.Command {
	env := cmdutil.NewEnv(process)
	root := cli.NewRoot(process, cli.Program{
		Name:    cli.Builder,
		Summary: "Build, verify and install observer replicas for Apache Kafka. To operate a cluster, use observerctl.",
		Details: fmt.Sprint("patch generation ", versions.Generation),
		Groups:  groups(env),
	})
	env.AddDataFlag(root)
	addCompletions(env, root)
	return root
}

func groups(env *cmdutil.Env) []cli.Group {
	return []cli.Group{
		{
			Title: "Build a patched Kafka",
			Commands: []*cobra.Command{
				buildcmd.NewVersions(env),
				buildcmd.NewApply(env),
				buildcmd.NewGenerate(env),
				buildcmd.NewVerify(env),
				deploycmd.NewImage(env),
				deploycmd.NewTarball(env),
				democmd.NewSmoke(env),
				deploycmd.NewRelease(env),
			},
		},
		{
			Title: "Install it on hosts",
			Commands: []*cobra.Command{
				deploycmd.NewInstall(env),
				deploycmd.NewRollback(env),
				deploycmd.NewDoctor(env),
			},
		},
		{
			Title: "Try it",
			Commands: []*cobra.Command{
				democmd.New(env),
			},
		},
		{
			Title: "Maintain the patch",
			Commands: []*cobra.Command{
				maintaincmd.NewCheck(env),
				maintaincmd.NewSentinel(env),
				maintaincmd.NewAnchors(env),
			},
		},
	}
}
