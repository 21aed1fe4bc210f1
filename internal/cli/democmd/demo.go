// Package democmd implements the demo command.
package democmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/buildcmd"
	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/demo"
	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/robustness/lab"
)

// New returns the demo command.
func New(env *cmdutil.Env) *cobra.Command {
	var events string
	cmd := &cobra.Command{
		Use:   "demo [VERSION]",
		Short: "Run a two-zone failover on a local cluster",
		Long: `Start a local cluster of four patched brokers, take two zones offline, and watch the failover to the
observer. Timeouts are shorter than Kafka's defaults. Allow 2 GB of memory.
The cluster is deleted afterwards, even on Ctrl-C.

The jars are taken from dist/, and built first if they are missing.`,
		Example: "  observer-patch demo",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if runtime.GOOS != "linux" {
				return errkind.Refused.Errorf("the demo needs Linux, this is %s", runtime.GOOS)
			}
			return runDemo(cmd.Context(), env, append(args, "4.1.0")[0], events)
		},
	}
	cmd.Flags().StringVar(&events, "events", "", "keep the recorded events in this file (jsonl.zst)")
	return cmd
}

func runDemo(ctx context.Context, env *cmdutil.Env, version, events string) error {
	p, targets, err := new(cmdutil.SourceFlags).Open(env, &cmdutil.TargetFlags{Versions: []string{version}})
	if err != nil {
		return err
	}
	runner := lab.Runner{Upstream: p.Upstream, Dist: "dist"}
	t := targets[0]
	mode := targets[0].Mode
	if mode == release.Both {
		mode = release.KRaft
	}
	if _, err := os.Stat(filepath.Join(runner.Dist, t.String())); errors.Is(err, os.ErrNotExist) {
		fmt.Fprintf(env.Out, "Building the jars of Kafka %s first. This takes a minute or two.\n", t.Release)
		if err := buildcmd.Build(ctx, env, version, runner.Dist); err != nil {
			return err
		}
	}
	jars, err := runner.FindJars(ctx, t, mode)
	if err != nil {
		return err
	}
	jdk, err := runner.FindJDK(t)
	if err != nil {
		return err
	}
	err = demo.Run(ctx, demo.Options{
		Release:   t.Release.String(),
		Mode:      mode,
		Classpath: jars.Patched,
		Java:      jdk.Tool("java"),
		Events:    events,
		Out:       env.Out,
	})
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted; the cluster is stopped and deleted")
	}
	return err
}
