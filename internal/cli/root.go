// Package cli assembles the command tree of observer-patch. Its subpackages define the commands:
// they parse flags, call the libraries and print the results.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/cli/buildcmd"
	"observer-patch/internal/cli/clustercmd"
	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cli/democmd"
	"observer-patch/internal/cli/deploycmd"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/maintaincmd"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/release"
)

// Env is the process environment of a command.
type Env = cmdutil.Env

// Run runs observer-patch with args and returns its exit code. It prints errors to env.Err.
func Run(ctx context.Context, env *Env, args []string) int {
	return Execute(ctx, env, Commands, args)
}

// Execute is like [Run], for any command tree.
func Execute(ctx context.Context, env *Env, commands func(*Env) *cobra.Command, args []string) int {
	own := *env
	own.Out = textutil.SanitizingWriter{Writer: env.Out, Allowed: "\n\t"}
	env = &own
	root := commands(env)
	root.SetArgs(args)

	// cobra never frees a command tree with flag completions, and the drills run millions of commands in one process.
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		addCompletions(env, root)
	}

	cmd := root
	err := rejectEmpty(root, args)
	if err == nil {
		cmd, err = root.ExecuteContextC(ctx)
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		fmt.Fprintf(env.Err, "%s: interrupted\n", root.Name())
	} else if err != nil && !errors.Is(err, cmdutil.ErrReported) {
		fmt.Fprintln(env.Err, errorText(cmd, err, env.Width))
		if errors.Is(err, syscall.ENOSPC) {
			fmt.Fprintln(env.Err, "Free some space on that file system and run the command again.")
		}
	}
	return exit.Code(err)
}

// errorText wraps only the errors of commands for a cluster. The others can quote source code and compilers.
func errorText(cmd *cobra.Command, err error, width int) string {
	text := cmd.Root().Name() + ": " + textutil.Sanitize(err.Error())
	if cmd.Flag("bootstrap-server") == nil {
		return text
	}
	return textutil.Wrap(text, width)
}

// Commands returns the command tree of observer-patch.
func Commands(env *Env) *cobra.Command {
	root := newRoot(env, "observer-patch", "Observer replicas for Apache Kafka: build a patched Kafka, and run it")
	for _, g := range groups(env) {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
		for _, cmd := range g.commands {
			cmd.GroupID = g.title
			root.AddCommand(cmd)
		}
	}
	root.SetHelpCommand(helpCommand(env, root))
	wrapArgErrors(root)
	wrapHelp(root)
	return root
}

// NewProgram returns the command tree of another program, with the global flags, help and errors of observer-patch.
func NewProgram(env *Env, name, short string, commands ...*cobra.Command) *cobra.Command {
	root := newRoot(env, name, short)
	root.AddCommand(commands...)
	wrapArgErrors(root)
	wrapHelp(root)
	return root
}

// newRoot returns a root command with the global flags.
func newRoot(env *Env, name, short string) *cobra.Command {
	var logLevel string
	var version bool
	root := &cobra.Command{
		Use:           name,
		Short:         short,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version { // not cobra's own flag, which wins over a misspelled command
				_, err := fmt.Fprintf(env.Out, "%s version %s, patch generation %d, %s %s/%s\n",
					name, env.Version, release.Generation, runtime.Version(), runtime.GOOS, runtime.GOARCH)
				return err
			}
			return cmd.Help()
		},
		PersistentPreRunE: func(*cobra.Command, []string) error { return applyGlobalFlags(env, logLevel) },
	}
	root.SetOut(env.Out)
	root.SetErr(env.Err)
	root.SetFlagErrorFunc(flagError)
	root.Flags().BoolVar(&version, "version", false, "print the version of this tool")
	root.PersistentFlags().StringVar(&logLevel, "log-level", "info", "debug, info, warn or error")
	root.PersistentFlags().StringVar(&env.DataDir, "data", "",
		"directory with versions.yaml, versions.lock, anchors and patches, instead of the embedded ones")
	cobra.EnableCommandSorting = false // the groups have their own order
	return root
}

// applyGlobalFlags applies --log-level and --data to env.
func applyGlobalFlags(env *Env, logLevel string) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(logLevel)); err != nil {
		return errkind.Invalid.Errorf("--log-level %q: expected debug, info, warn or error", logLevel)
	}
	env.Log = newLogger(env.Err, level)
	if env.DataDir != "" {
		info, err := os.Stat(env.DataDir)
		if err == nil && !info.IsDir() {
			err = fmt.Errorf("%s is a file", env.DataDir)
		}
		if err != nil {
			return errkind.Invalid.Errorf(
				"--data: %w; expected a directory with versions.yaml, versions.lock, anchors and patches", err)
		}
		env.Data = os.DirFS(env.DataDir)
	}
	return nil
}

// flagError adds a suggestion or the expected value to a flag parsing error.
func flagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		var known []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
		err = fmt.Errorf("%w%s", err, textutil.DidYouMean(unknown.GetSpecifiedName(), "--", known))
	}
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		want := errors.Unwrap(invalid).Error()
		switch invalid.GetFlag().Value.Type() {
		case "int", "int32", "int32Slice", "int64", "uint64":
			want = "expected a number"
		case "bool":
			want = "expected true or false"
		case "duration":
			want = "expected a duration, for example 30s or 2m"
		}
		if invalid.GetFlag().Name == "output" && cmd.Flags().Lookup("out") != nil {
			want += "; did you mean --out " + textutil.ShellQuote(invalid.GetValue()) + "?"
		}
		err = fmt.Errorf("--%s %q: %s", invalid.GetFlag().Name, invalid.GetValue(), want)
	}
	return usageError(cmd, err)
}

// usageError marks err as a usage error and, unless it ends in a suggestion, points to --help.
func usageError(cmd *cobra.Command, err error) error {
	if !strings.HasSuffix(err.Error(), "?") {
		err = fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
	}
	return errkind.Invalid.Wrap(err)
}

// helpCommand returns the help command, which also prints the embedded documentation for offline use.
func helpCommand(env *Env, root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND|PAGE]",
		Short: "Explain a command, or print a page of the documentation",
		Example: `  observer-patch help promote
  observer-patch help runbook
  observer-patch help image.md     # 'image' is a command, too
  observer-patch help README.md    # names all pages`,
		GroupID: tryIt,
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err == nil && len(rest) == 0 {
				cmd.InitDefaultHelpFlag()
				return cmd.Help()
			}

			pages, err := documentationPages(env.Data)
			if err != nil {
				return err
			}
			if file, found := pages[pageName(args[0])]; found && len(args) == 1 {
				return printPage(env, file)
			}

			hint := cmp.Or(
				didYouMeanCommand(cmd, rest),
				textutil.DidYouMean(args[0], "", slices.Sorted(maps.Keys(pages))),
				"; 'observer-patch help README.md' lists the pages",
			)
			return errkind.Invalid.Errorf("no help for %q%s", strings.Join(args, " "), hint)
		},
	}
}

// wrapArgErrors turns the argument errors of cmd and its descendants into usage errors, and suggests the closest match
// for an unknown subcommand.
func wrapArgErrors(cmd *cobra.Command) {
	check := cmd.Args
	if cmd.HasSubCommands() && cmd.Use == cmd.Name() { // 'image' takes an argument, too
		check = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return fmt.Errorf("unknown command %q%s", args[0], didYouMeanCommand(cmd, args))
		}
	}
	if check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if err == nil {
				return nil
			}
			if !cmd.HasSubCommands() && strings.HasPrefix(err.Error(), "unknown command") { // by cobra.NoArgs
				err = fmt.Errorf("unexpected argument %q", args[0])
			}
			return usageError(cmd, err)
		}
	}
	for _, sub := range cmd.Commands() {
		wrapArgErrors(sub)
	}
}

func didYouMeanCommand(parent *cobra.Command, args []string) string {
	if parent == nil || len(args) == 0 {
		return ""
	}
	if args[0] == "version" && !parent.HasParent() { // the closest command, versions, lists Kafka's releases
		return `; did you mean "--version"?`
	}

	var known []string
	for _, c := range parent.Commands() {
		known = append(known, c.Name())
	}
	return textutil.DidYouMean(args[0], "", known)
}

// tryIt is the title of the group with demo and help.
const tryIt = "Try it"

type group struct {
	title    string
	commands []*cobra.Command
}

// groups lists all commands as the help page shows them.
func groups(env *Env) []group {
	return []group{
		{
			title: "Build a patched Kafka",
			commands: []*cobra.Command{
				buildcmd.NewVersions(env),
				buildcmd.NewApply(env),
				buildcmd.NewGenerate(env),
				buildcmd.NewVerify(env),
				deploycmd.NewImage(env),
				deploycmd.NewTarball(env),
				deploycmd.NewRelease(env),
			},
		},
		{
			title: "Install it on hosts",
			commands: []*cobra.Command{
				deploycmd.NewInstall(env),
				deploycmd.NewRollback(env),
				deploycmd.NewDoctor(env),
			},
		},
		{
			title: "Inspect a cluster",
			commands: []*cobra.Command{
				clustercmd.NewContext(env),
				clustercmd.NewStatus(env),
				clustercmd.NewLag(env),
				clustercmd.NewWatch(env),
			},
		},
		{
			title: "Configure a cluster",
			commands: []*cobra.Command{
				clustercmd.NewProtect(env),
				clustercmd.NewPolicy(env),
				clustercmd.NewPromote(env),
				clustercmd.NewDemote(env),
				clustercmd.NewSwitchover(env),
				clustercmd.NewDrain(env),
				clustercmd.NewReassign(env),
			},
		},
		{
			title: "Recover a cluster",
			commands: []*cobra.Command{
				clustercmd.NewFailover(env),
				clustercmd.NewSalvage(env),
				clustercmd.NewQuorum(env),
			},
		},
		{
			title: tryIt,
			commands: []*cobra.Command{
				democmd.New(env, Run),
			},
		},
		{
			title: "Maintain the patch",
			commands: []*cobra.Command{
				maintaincmd.NewCheck(env),
				maintaincmd.NewSentinel(env),
				maintaincmd.NewAnchors(env),
			},
		},
	}
}
