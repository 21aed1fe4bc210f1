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
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
)

// approval holds the flags of every command that changes a cluster.
type approval struct {
	dryRun bool
	yes    bool
}

func (a *approval) addFlags(f *pflag.FlagSet) {
	f.BoolVar(&a.dryRun, "dry-run", false, "print the plan, and change nothing")
	f.BoolVar(&a.yes, "yes", false, "skip the confirmation prompt")
}

const (
	dryRunNotice  = "dry run: nothing was changed"
	refusalNotice = "refused: this plan was not applied"
)

// approve runs the safety check on a plan that the command has printed. It refuses to endanger records of an online
// replica or to stop writes through observer.max.lag.ms, and asks before it endangers an offline replica. It returns
// the losses that the operator accepts. The command must stop unless proceed is set.
func (a *approval) approve(
	ctx context.Context, env *cmdutil.Env, s *kafka.Snapshot, p safety.Plan,
) (accepted []safety.Loss, proceed bool, err error) {
	losses, err := safety.Review(s, p, false)
	if err == nil {
		err = operate.CheckMaxLag(s, s.Observers.With(p.Config))
	}
	if err != nil {
		fmt.Fprintln(env.Out, refusalNotice)
		return nil, false, err
	}
	printLines(env, safety.Describe(losses))
	if a.dryRun {
		fmt.Fprintln(env.Out, dryRunNotice)
		return nil, false, nil
	}
	if len(losses) > 0 {
		err = confirm(ctx, env, a.yes, "Give up any records that only offline replicas have?")
	}
	return losses, err == nil, err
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
