// Package cli provides what the programs have in common: global flags, help, logging, output formats and error
// handling. The commands of observer-patch are in package builder, and the commands of observerctl are in package
// observerctl. A command parses its flags, calls the libraries and prints the result.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Env is the process environment of a command.
type Env struct {
	// In supplies the answers to confirmation prompts; nil means standard input.
	In io.Reader
	// Out receives results, and Err receives progress and logs.
	Out io.Writer
	Err io.Writer
	// Width is the column at which human-readable output is wrapped, or 0 for no wrapping.
	Width int
	// Log writes to Err at the level of --log-level.
	Log *slog.Logger
	// Version is the version or commit of the program.
	Version string
}

// ErrReported makes a command exit with code 1 and no further message, because its output explains the failure.
var ErrReported = errors.New("see the output")

// Execute builds a command tree, runs it with args and returns the exit code. It prints errors to env.Err.
func Execute(ctx context.Context, env *Env, commands func(*Env) *cobra.Command, args []string) int {
	own := *env
	own.Out = textutil.SanitizingWriter{Writer: env.Out, Allowed: "\n\t"}
	env = &own
	root := commands(env)
	root.SetArgs(args)

	cmd := root
	err := rejectIgnoredValues(root, args)
	if err == nil {
		cmd, err = root.ExecuteContextC(ctx)
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		fmt.Fprintf(env.Err, "%s: interrupted\n", root.Name())
	} else if err != nil && !errors.Is(err, ErrReported) {
		fmt.Fprintln(env.Err, errorText(cmd, err, env.Width))
		if errors.Is(err, syscall.ENOSPC) {
			fmt.Fprintln(env.Err, "Free some space on that file system and run the command again.")
		}
	}
	return exit.Code(err)
}

// errorText formats err for the terminal. It wraps lines only for commands that connect to a cluster, because the
// errors of other commands may quote source code or compiler output.
func errorText(cmd *cobra.Command, err error, width int) string {
	text := cmd.Root().Name() + ": " + textutil.Sanitize(err.Error()+remediesText(cmd, err))
	if cmd.Flag("bootstrap-server") == nil {
		return text
	}
	return textutil.Wrap(text, width)
}

// Program describes a command tree.
type Program struct {
	Name    string
	Summary string
	// Details, if not empty, is added to the output of --version.
	Details string
	Groups  []Group
}

// Group is a section of the list of commands in a program's help.
type Group struct {
	Title    string
	Commands []*cobra.Command
}

// NewRoot returns the root command of a program, with the global flags and the help command.
func NewRoot(env *Env, p Program) *cobra.Command {
	var logLevel string
	var version bool
	root := &cobra.Command{
		Use:               p.Name,
		Short:             p.Summary,
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version { // handled here because cobra's built-in --version would ignore a misspelled command
				return printVersion(env, p)
			}
			return cmd.Help()
		},
		PersistentPreRunE: func(*cobra.Command, []string) error { return setLogLevel(env, logLevel) },
	}
	root.SetOut(env.Out)
	root.SetErr(env.Err)
	root.SetFlagErrorFunc(flagError)
	root.Flags().BoolVar(&version, "version", false, "print the version of this program")
	root.PersistentFlags().StringVar(&logLevel, "log-level", "info", "debug, info, warn or error")

	for _, group := range p.Groups {
		root.AddGroup(&cobra.Group{ID: group.Title, Title: group.Title + ":"})
		for _, cmd := range group.Commands {
			cmd.GroupID = group.Title
			root.AddCommand(cmd)
		}
	}
	addRedirects(root)
	wrapArgErrors(root)
	setHelp(root)
	return root
}

func printVersion(env *Env, p Program) error {
	version := env.Version
	if p.Details != "" {
		version += ", " + p.Details
	}
	_, err := fmt.Fprintf(env.Out, "%s version %s, %s %s/%s\n",
		p.Name, version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}

func setLogLevel(env *Env, name string) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(name)); err != nil {
		return errkind.Invalid.Errorf("--log-level %q: expected debug, info, warn or error", name)
	}
	env.Log = newLogger(env.Err, level)
	return nil
}

// IsCompletionRequest reports whether args come from a shell that asks for completions.
func IsCompletionRequest(args []string) bool {
	return len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd)
}

// ExactlyOneArg requires exactly one argument. The parameter what describes that argument in the error message.
func ExactlyOneArg(what string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("expected %s, found %d arguments", what, len(args))
		}
		return nil
	}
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

// wrapArgErrors turns the argument errors of cmd and its descendants into usage errors, and suggests the closest match
// for an unknown subcommand.
func wrapArgErrors(cmd *cobra.Command) {
	check := cmd.Args
	if cmd.HasSubCommands() && cmd.Use == cmd.Name() { // cmd takes subcommands but no arguments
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
			if !cmd.HasSubCommands() && strings.HasPrefix(err.Error(), "unknown command") { // from cobra.NoArgs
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
	if args[0] == "version" && !parent.HasParent() { // do not suggest "versions", which lists Kafka versions
		return `; did you mean "--version"?`
	}

	var known []string
	for _, c := range parent.Commands() {
		known = append(known, c.Name())
	}
	return textutil.DidYouMean(args[0], "", known)
}
