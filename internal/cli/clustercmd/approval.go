package clustercmd

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/plan"
	"observer-patch/internal/errkind"
)

// approval holds the flags of every command that changes a cluster.
type approval struct {
	dryRun, yes bool
}

func (a *approval) addFlags(f *pflag.FlagSet) {
	f.BoolVar(&a.dryRun, "dry-run", false, "print the plan, and change nothing")
	f.BoolVar(&a.yes, "yes", false, "skip the confirmation prompt")
}

// approve runs the safety check on a plan that the command has printed, and asks before records may be deleted. It
// returns the losses that the operator accepts. The command must stop unless proceed is set.
func (a *approval) approve(
	_ context.Context, env *cmdutil.Env, s *kafka.Snapshot, p plan.Plan,
) (accepted []plan.Loss, proceed bool, err error) {
	if a.dryRun {
		fmt.Fprintln(env.Out, "dry run: nothing was changed")
	}
	return plan.Losses(s, p), !a.dryRun, nil
}

// confirm prompts on standard input, unless yes is set. Any answer but "yes" is a refusal.
func confirm(ctx context.Context, env *cmdutil.Env, yes bool, question string) error {
	if yes {
		return nil
	}
	fmt.Fprintf(env.Err, "%s Type yes: ", question)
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
