// Package democmd implements the commands that start a local cluster: demo and smoke.
package democmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/builder/buildcmd"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/demo"
	"observer-patch/internal/errkind"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
)

const (
	defaultVersion = "4.1.0"
	dist           = "dist"
)

// New returns the demo command.
func New(env *cmdutil.Env) *cobra.Command {
	var eventsFile string
	cmd := &cobra.Command{
		Use:   "demo [VERSION]",
		Short: "Watch a failover on a local cluster, or start one to practice on",
		Long: `Start four patched brokers locally, and kill two of the three in-sync replicas under traffic. The
observer joins the ISR, and writes continue.

The demo builds the patched jars if necessary, needs 2 GB of memory, and uses shorter timeouts than Kafka's
defaults. It deletes the cluster afterwards.`,
		Example: "  observer-patch demo\n  observer-patch demo 3.9.2",
		Args:    cobra.MatchAll(noMisspelledSubcommand, cobra.MaximumNArgs(1)),

		SuggestionsMinimumDistance: 2,

		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkLinux(); err != nil {
				return err
			}
			return run(cmd.Context(), env, versionOf(args), eventsFile)
		},
	}
	cmd.Flags().StringVar(&eventsFile, "events", "", "write the partition's state over time to this file, as JSON Lines")
	cmd.AddCommand(newUp(env), newStatus(env), newStop(env), newStart(env), newWait(env), newDown(env), newSupervise())
	return cmd
}

func versionOf(args []string) string {
	if len(args) == 0 {
		return defaultVersion
	}
	return args[0]
}

// noMisspelledSubcommand rejects a misspelled subcommand, which would otherwise be parsed as a Kafka version.
func noMisspelledSubcommand(cmd *cobra.Command, _ []string) error {
	word := cmd.Flags().Arg(0)
	if word == "" || unicode.IsDigit(rune(word[0])) {
		return nil
	}

	if similar := cmd.SuggestionsFor(word); len(similar) > 0 {
		return fmt.Errorf("unknown command %q; did you mean %s?", word, strings.Join(similar, " or "))
	}
	return nil
}

func checkLinux() error {
	if runtime.GOOS != "linux" {
		return errkind.Refused.Errorf("a local cluster needs Linux, this is %s", runtime.GOOS)
	}
	return nil
}

func run(ctx context.Context, env *cmdutil.Env, version, eventsFile string) error {
	opt, err := prepare(ctx, env, version, versions.Minimal)
	if err != nil {
		return err
	}

	var events bytes.Buffer
	if eventsFile != "" {
		opt.Events = &events
	}
	err = demo.Run(ctx, opt)
	if events.Len() > 0 { // Write the events even after a failure, because they help to diagnose it.
		err = errors.Join(err, os.WriteFile(eventsFile, events.Bytes(), 0o644))
	}
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted; the cluster is stopped and deleted")
	}
	return err
}

// prepare returns the demo options for a Kafka version. It builds the patched jars if they are missing.
func prepare(ctx context.Context, env *cmdutil.Env, version string, profile versions.Profile) (demo.Options, error) {
	selection := cmdutil.TargetFlags{Versions: []string{version}}
	selection.Profile = string(profile)
	p, targets, err := new(cmdutil.SourceFlags).Open(env, &selection)
	if err != nil {
		return demo.Options{}, err
	}

	target := targets[0]
	if _, err := os.Stat(filepath.Join(dist, target.String())); errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(env.Out, "Building the %s profile for Kafka %s first. This takes a minute or two.\n",
			profile, target.Release)
		if err := buildcmd.Build(ctx, env, selection, dist); err != nil {
			return demo.Options{}, err
		}
	}

	if target.Mode == versions.Both {
		target.Mode = versions.KRaft
	}
	kafka, err := localkafka.FindDistribution(ctx, p.Upstream, target, dist, "")
	return demo.Options{
		Release: target.Release.String(),
		Mode:    target.Mode,
		Kafka:   kafka,
		Out:     env.Out,
	}, err
}
