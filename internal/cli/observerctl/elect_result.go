package observerctl

import (
	"cmp"
	"fmt"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/textutil"
)

// printResult describes a finished run. It fails if writes or an application need attention.
func (o *electOptions) printResult(env *cmdutil.Env, plan *elect.Plan) error {
	r := o.outcome.Result
	if elected := len(plan.Elections) - len(r.Withheld); elected > 0 {
		fmt.Fprintf(env.Out, "%s elected\n", textutil.Count(elected, "leader"))
	}
	err := cmp.Or(o.printGroups(env), o.printTransactions(env))
	if r.Unchecked {
		fmt.Fprintln(env.Out, "Some coordinators are unavailable, so groups and transactions are not checked yet. Keep "+
			"the applications stopped.")
	}
	if r.Failing > 0 {
		fmt.Fprintf(env.Out, "writes still fail on %s\n", textutil.Count(r.Failing, "partition"))
	} else if len(plan.Elections)+len(plan.MinISR) > 0 && !r.Unchecked {
		fmt.Fprintln(env.Out, "writes work again on these partitions")
	}
	fmt.Fprintf(env.Out, "Until the settings are restored, the cluster is not healthy; %s shows the next steps.\n",
		o.Quote(advice.Status))
	if r.NeedsAttention() {
		return cmp.Or(err, cli.ErrReported)
	}
	return err
}

// printNames prints a sentence whose first argument is the list of names, unless that is empty.
func (o *electOptions) printNames(env *cmdutil.Env, names []string, format string, args ...any) {
	if len(names) > 0 {
		list := textutil.Sanitize(cmdutil.JoinNames(names, o.Verbose))
		fmt.Fprintf(env.Out, format+"\n", append([]any{list}, args...)...)
	}
}

// withheld returns the names of either the transaction coordinators' withheld partitions, or the others.
func withheld(r elect.Result, ofCoordinators bool) []string {
	return lo.FilterMap(r.Withheld, func(id kafka.PartitionID, _ int) (string, bool) {
		return id.String(), (id.Topic == txn.StateTopic) == ofCoordinators
	})
}

func (o *electOptions) printGroups(env *cmdutil.Env) error {
	r := o.outcome.Result
	err := printRewinds(env, r.Rewinds, "rewound")
	o.printNames(env, withheld(r, false), "These partitions were not elected, because a group could skip their new "+
		"records: %s.")
	o.printNames(env, r.Running, "These groups still have members: %s. Stop their consumers, and run the command again. "+
		"To accept that a group may skip records, add --skip-group with its name.")
	o.printNames(env, r.Failed, "These groups were not rewound, and may skip new records: %s. Stop their consumers, or "+
		"remove the cause above, and run the command again.")
	o.printNames(env, r.Unverified, "These groups have read other records than the elected logs have at the same "+
		"offsets: %s. No running replica knows where the logs begin to differ. Reset the groups to before the loss, or "+
		"accept with --skip-group that they skip records, and run the command again.")
	return err
}

// printEnded lists hanging transactions with their markers.
func printEnded(env *cmdutil.Env, ended []txn.Open, column string) error {
	if len(ended) == 0 {
		return nil
	}
	header := table.Row{"transaction in", "first offset", "transactional ID", column}
	return cmdutil.PrintRows(env, true, ended, header, func(t txn.Open) table.Row {
		result := string(t.Outcome)
		if t.Outcome != txn.Committed && t.Outcome != txn.Aborted {
			result = "aborted, but may be committed in other partitions"
		}
		return table.Row{t.PartitionID, t.FirstOffset, textutil.Sanitize(cmp.Or(t.TransactionalID, "unknown")), result}
	})
}

// The reports of elect and accept-loss on transactions.
const (
	fencedText  = "These producers were fenced, and must restart: %s."
	hangingText = "Transactions still hang in %s, and block read_committed consumers. Run the command again " +
		"once those partitions accept writes."
)

func (o *electOptions) printTransactions(env *cmdutil.Env) error {
	r := o.outcome.Result
	err := printEnded(env, r.Ended, "result")

	hanging := lo.Uniq(lo.Map(r.Hanging, func(t txn.Transaction, _ int) string { return t.String() }))
	o.printNames(env, withheld(r, true), "These partitions were not elected, because their coordinators could publish "+
		"aborted records of a topic that still rejects writes: %s. Keep the transactional producers stopped, and run the "+
		"command again for that topic and for them.")
	o.printNames(env, r.Stuck, "These producers need another transactional.id, because the coordinator has lost their "+
		"epochs: %s.")
	o.printNames(env, r.Fenced, fencedText)
	o.printNames(env, r.Unfenced, "These producers are not fenced yet: %s. Keep them stopped, and run the command again.")
	o.printNames(env, hanging, hangingText)
	o.printNames(env, publishedOffsets(r.Published), publishedText)
	o.printNames(env, publishedOffsets(r.Mistaken), "Running producers have committed before they were fenced: %s. If "+
		"the elected logs had lost records, these may belong to an earlier transaction that was aborted.")
	return err
}

const publishedText = "A later commit has made records visible that are not known to be committed: %s. Tell the " +
	"owners of these topics."

func publishedOffsets(published []txn.Published) []string {
	return lo.Map(published, func(p txn.Published, _ int) string {
		return fmt.Sprintf("%s (producer %d, offsets %d to %d)", p.PartitionID, p.ProducerID, p.FirstOffset, p.MarkerOffset)
	})
}
