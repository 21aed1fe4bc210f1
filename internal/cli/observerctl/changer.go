package observerctl

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// changer is embedded by every command that changes a cluster. It holds the common flags, the [operate.Runner] that
// prints and confirms the plan, and the outcome that is printed with -o json.
type changer struct {
	connection
	dryRun bool
	yes    bool
	format cli.Format

	runner   operate.Runner
	progress textutil.Progress
	copies   copyScreen
	outcome  Outcome
}

func (c *changer) addFlags(cmd *cobra.Command) {
	c.connection.addFlags(cmd.Flags())
	c.addRunnerFlags(cmd)
}

func (c *changer) addRunnerFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "check and print the plan, and change nothing")
	cmd.Flags().BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
	c.format.AddFlag(cmd)
}

// report sets up the runner and calls run. With -o json, standard output receives only the [Outcome]. The command's
// text then goes to standard error, because the user still has to see the plan in order to confirm it.
func (c *changer) report(env *Env, run func(*Env) error) error {
	err := c.perform(env, run)
	_, encodeErr := c.format.EncodeJSON(env.Out, c.outcome)
	return cmp.Or(err, encodeErr)
}

// perform is like report, but leaves it to the caller to print the outcome.
func (c *changer) perform(env *Env, run func(*Env) error) error {
	c.progress = textutil.Progress{Out: env.Err}
	defer c.progress.Clear()

	text := &planWriter{out: env.Out, progress: &c.progress}
	if c.format == "json" {
		text.out = textutil.SanitizingWriter{Writer: env.Err, Allowed: "\n\t"}
	}
	text.out = textutil.WrappingWriter{Writer: text.out, Width: env.Width}
	textEnv := env.withOutput(text)

	c.runner = operate.Runner{
		Out:       text,
		Log:       env.Log,
		Resubmits: true,
		Confirm: func(ctx context.Context, prompt operate.Prompt) error {
			if text.err != nil {
				return fmt.Errorf("nothing was changed, because the plan could not be printed: %w", text.err)
			}
			return confirm(ctx, env, c.yes, textutil.Sanitize(prompt.String()))
		},
		Progress: func(name string, position, total int) {
			c.progress.Show(fmt.Sprintf("[%d/%d] %s", position, total, name))
		},
	}
	c.runner.DryRun = c.dryRun
	c.outcome.Advice = []advice.Procedure{}

	err := run(textEnv)
	c.outcome.Record = c.runner.Record
	if err != nil {
		c.outcome.Progress = c.copies.latest
		c.outcome.Error = &Failure{Kind: errkind.Of(err), Message: err.Error(), Suggested: advice.Suggested(err)}
	}
	return err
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
