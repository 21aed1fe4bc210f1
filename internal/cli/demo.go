package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"observer-patch/internal/errkind"
	"observer-patch/internal/lab/demo"
	"observer-patch/internal/upstream/release"
)

func newDemoCommand(env *Env) *cobra.Command {
	var events string
	cmd := &cobra.Command{
		Use:   "demo [VERSION]",
		Short: "Lose two zones of a real cluster on this machine, and keep writing",
		Long: `Start a patched Kafka with four brokers on this machine, lose two of its zones, and
see the observer take over. It takes a minute and about 2 GB of memory. Nothing is left
behind, also after Ctrl-C.

The jars come from dist/, where 'observer-patch build' puts them. If they are not there,
they are built first.`,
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

func runDemo(ctx context.Context, env *Env, version, events string) error {
	l := labFlags{sel: selection{versions: []string{version}}, dist: "dist"}
	u, targets, err := new(sourceFlags).open(env, &l.sel)
	if err != nil {
		return err
	}
	t, mode := targets[0], targets[0].Mode
	if mode == release.Both {
		mode = release.KRaft
	}
	if _, err := os.Stat(filepath.Join(l.dist, t.String())); errors.Is(err, os.ErrNotExist) {
		fmt.Fprintf(env.Out, "Building the jars of Kafka %s first. This takes a minute or two.\n", t.Release)
		b := buildFlags{sel: l.sel, out: l.dist}
		if err := b.run(ctx, env); err != nil {
			return err
		}
	}
	jars, err := l.jars(ctx, u, t, mode)
	if err != nil {
		return err
	}
	jdk, err := l.java(u, t)
	if err != nil {
		return err
	}
	err = demo.Run(ctx, demo.Options{Release: t.Release.String(), Mode: mode, Classpath: jars.Patched, Java: jdk.Tool("java"), Events: events, Out: env.Out})
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted; the cluster is stopped and deleted")
	}
	return err
}
