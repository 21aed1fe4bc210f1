package cmdutil

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Changer is embedded by every command that changes a cluster. It holds the common flags, and the [operate.Runner] that
// prints and confirms the plan.
type Changer struct {
	Connection
	DryRun bool
	Yes    bool
	Format cli.Format

	Runner   operate.Runner
	Progress textutil.Progress
	Copies   CopyScreen
	advice   []advice.Procedure
	// inspected is the snapshot from which the command plans.
	inspected *kafka.Snapshot
}

// AddFlags registers the flags of the connection and of the runner.
func (c *Changer) AddFlags(cmd *cobra.Command) {
	c.Connection.AddFlags(cmd.Flags())
	c.AddRunnerFlags(cmd)
}

// AddRunnerFlags registers --dry-run, --yes and --output.
func (c *Changer) AddRunnerFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.DryRun, "dry-run", false, "check and print the plan, and change nothing")
	cmd.Flags().BoolVar(&c.Yes, "yes", false, "skip the confirmation prompt")
	c.Format.AddFlag(cmd)
}

// Perform sets up the runner and calls run. With -o json, the command's text goes to standard error, because the user
// still has to see the plan in order to confirm it. The caller then prints the outcome, with its own additions.
func (c *Changer) Perform(env *Env, run func(*Env) error) (Outcome, error) {
	c.Progress = textutil.Progress{Out: env.Err}
	defer c.Progress.Clear()

	text := &planWriter{out: env.Out, progress: &c.Progress}
	if c.Format == "json" {
		text.out = textutil.SanitizingWriter{Writer: env.Err, Allowed: "\n\t"}
	}
	text.out = textutil.WrappingWriter{Writer: text.out, Width: env.Width}
	textEnv := env.withOutput(text)

	c.Runner = operate.Runner{
		Out:       text,
		Log:       env.Log,
		Resubmits: true,
		Confirm: func(ctx context.Context, prompt operate.Prompt) error {
			if text.err != nil {
				return fmt.Errorf("nothing was changed, because the plan could not be printed: %w", text.err)
			}
			return confirm(ctx, env, c.Yes, textutil.Sanitize(prompt.String()))
		},
		Progress: func(name string, position, total int) {
			c.Progress.Show(fmt.Sprintf("[%d/%d] %s", position, total, name))
		},
	}
	c.Runner.DryRun = c.DryRun
	c.advice = []advice.Procedure{}

	err := run(textEnv)
	if c.inspected != nil && !errors.Is(err, cli.ErrReported) {
		err = c.inspected.ExplainUnread(err)
	}
	if denied, ok := errors.AsType[*kafka.PermissionError](err); ok {
		c.Runner.MissingPermissions = denied.Missing
	}
	outcome := Outcome{Record: c.Runner.Record, Advice: c.advice}
	if err != nil {
		outcome.Progress = c.Copies.Latest
		outcome.Error = &Failure{Kind: errkind.Of(err), Message: err.Error(), Suggested: advice.Suggested(err)}
	}
	return outcome, err
}

// planWriter removes the progress line before it writes, and remembers its first error.
type planWriter struct {
	out      io.Writer
	progress *textutil.Progress
	err      error
}

func (w *planWriter) Write(text []byte) (int, error) {
	w.progress.Clear()

	n, err := w.out.Write(text)
	w.err = cmp.Or(w.err, err)
	return n, err
}

// confirm prompts on standard input, unless yes is set. Any answer but "yes" is a refusal.
func confirm(ctx context.Context, env *Env, yes bool, question string) error {
	if yes {
		return nil
	}

	fmt.Fprint(env.Err, textutil.Wrap(question+" Type yes:", env.Width), " ")
	answers := make(chan string, 1)
	go func() {
		answer, _ := bufio.NewReader(cmp.Or[io.Reader](env.In, os.Stdin)).ReadString('\n')
		answers <- answer
	}()

	answer := ""
	select {
	case answer = <-answers:
	case <-ctx.Done():
	}

	if !strings.HasSuffix(answer, "\n") {
		fmt.Fprintln(env.Err)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if strings.TrimSpace(answer) != "yes" {
		return errkind.Refused.Errorf("nothing was changed; type yes, or use --yes")
	}
	return nil
}
