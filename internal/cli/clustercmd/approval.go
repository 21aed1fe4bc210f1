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
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// approval holds the flags of every command that changes a cluster.
type approval struct {
	dryRun, yes bool
}

func (a *approval) addFlags(f *pflag.FlagSet) {
	f.BoolVar(&a.dryRun, "dry-run", false, "print the plan, and change nothing")
	f.BoolVar(&a.yes, "yes", false, "skip the confirmation prompt")
}

const dryRunNotice = "dry run: nothing was changed"

// approve runs the safety check on a plan that the command has printed. It refuses to endanger records of an online
// replica, and asks before it endangers an offline one. It returns the losses that the operator accepts. The command
// must stop unless proceed is set.
func (a *approval) approve(
	ctx context.Context, env *cmdutil.Env, s *kafka.Snapshot, p safety.Plan,
) (accepted []safety.Loss, proceed bool, err error) {
	return a.approveWith(ctx, env, s, p, safeguard{})
}

// safeguard is what a command does about the readable records that its plan endangers.
type safeguard struct {
	// question, if set, is asked even if the plan has no losses.
	question string
	// exportNotice says what export does with the records. Without export, such a plan is refused.
	exportNotice string
	export       func(context.Context, []safety.Loss) error
}

// approveWith is like approve, but accepts the loss of readable records once they are exported.
func (a *approval) approveWith(
	ctx context.Context, env *cmdutil.Env, s *kafka.Snapshot, p safety.Plan, guard safeguard,
) (accepted []safety.Loss, proceed bool, err error) {
	losses := safety.Losses(s, p)
	var exportable, refused []safety.Loss
	var records int64
	for _, l := range losses {
		if l.Exportable() && guard.export != nil {
			exportable = append(exportable, l)
			records = records + l.Until - l.From
		} else if l.Reason != safety.Offline {
			refused = append(refused, l)
		}
	}
	if err := safety.Refuse(refused); err != nil {
		fmt.Fprintln(env.Out, "refused: this plan was not applied")
		return nil, false, err
	}
	for _, sentence := range safety.Describe(losses) {
		fmt.Fprintln(env.Out, sentence)
	}
	if len(exportable) > 0 {
		fmt.Fprintf(env.Out, "Up to %s of live replicas will be %s.\n", textutil.Count(records, "record"), guard.exportNotice)
	}
	if a.dryRun {
		fmt.Fprintln(env.Out, dryRunNotice)
		return nil, false, nil
	}
	if len(losses) > 0 || guard.question != "" {
		err = confirm(ctx, env, a.yes, cmp.Or(guard.question, "Give up any records that only offline replicas have?"))
	}
	if err == nil && len(exportable) > 0 {
		err = guard.export(ctx, exportable)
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
