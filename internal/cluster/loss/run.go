package loss

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/textutil"
)

// approvalsAtOnce keeps the stored decisions well below ZooKeeper's limit of one megabyte.
const approvalsAtOnce = 5000

// Result is what a run has done to the groups and transactions, and what it has found afterwards.
type Result struct {
	Rewinds []group.Rewind `json:"rewinds,omitempty"`
	// Failed lists the groups that could not be examined or rewound.
	Failed []string `json:"groupsNotRewound,omitempty"`
	// Unchecked is as in [Plan].
	Unchecked []kafka.PartitionID `json:"unchecked,omitempty"`
	// Failing counts the plan's partitions that still reject writes.
	Failing int `json:"failing"`

	// Ended lists the transactions whose markers the run has written, and Hanging those that it could not end.
	Ended   []txn.Open        `json:"endedTransactions,omitempty"`
	Hanging []txn.Transaction `json:"hangingTransactions,omitempty"`
	// Fenced and Unfenced list the transactional IDs whose last outcome is in doubt.
	Fenced   []string `json:"fencedProducers,omitempty"`
	Unfenced []string `json:"unfencedProducers,omitempty"`
	Overruled
	// Unaudited is why [Overruled] may be incomplete.
	Unaudited string `json:"transactionsNotChecked,omitempty"`

	examined []txn.Open
}

// Steps returns the plan for an [operate.Runner]. Its steps fill in result.
//
// Only the stopped replicas know which offsets are deleted, so the groups are rewound before those replicas resume.
// A repeated run could not do it afterwards. A coordinator that rejects writes comes first, as a rewind is a write.
// Transactions are ended before the rewind, because a marker can commit offsets, and again once all writes work.
func (plan *Plan) Steps(client *kafka.Client, result *Result) *operate.Plan {
	steps := &operate.Plan{Question: "Let these replicas follow their leaders?", Needs: operate.NeedsToConfigure(nil)}
	coordinators, others := lo.FilterReject(plan.Replicas, func(r Replica, _ int) bool {
		return r.Topic == group.OffsetsTopic && !health.IsWritable(plan.s, r.PartitionID)
	})
	if len(plan.Replicas) == 0 {
		steps.Question = "Finish the earlier run?"
	}

	if len(coordinators) > 0 {
		steps.Add("resume the replicas of the coordinators", func(ctx context.Context) error {
			if err := plan.noteOnlyCommits(ctx, client); err != nil {
				return err
			}
			return resume(ctx, client, coordinators)
		})
	}
	if plan.endsTransactions {
		steps.Needs = slices.Concat(steps.Needs, kafka.ToEndTransactions(plan.s),
			kafka.OnTopics([]string{txn.StateTopic}, kafka.OpRead))
		steps.Add("end the hanging transactions", func(ctx context.Context) error {
			_, err := plan.endTransactions(ctx, client, result)
			return err
		})
	}
	if plan.repairsGroups() {
		steps.Risks = plan.groupRisks()
		topics := lo.Uniq(lo.Map(others, func(r Replica, _ int) string { return r.Topic }))
		topics = append(topics, group.OffsetsTopic) // for the commits of open transactions
		steps.Needs = slices.Concat(steps.Needs, kafka.OnTopics(topics, kafka.OpRead), kafka.ToReadGroups(kafka.Wildcard))
		steps.Add("rewind the groups", func(ctx context.Context) error {
			return plan.rewindGroups(ctx, client, partitionsOf(coordinators), result)
		})
	}
	if plan.Deletes() {
		steps.Question = "Delete these records for good?"
		steps.Risks = append(steps.Risks, "These records were committed, and a leader has lost them. Copy the "+
			"directories first if you need them. Stop the consumers and the transactional producers of these topics.")
		if offline := plan.offlineReplicas(); len(offline) > 0 {
			steps.Risks = append(steps.Risks, fmt.Sprintf("The replicas on %s are offline. If they have these records too, "+
				"they stop when they return; then run this command again.", textutil.Brokers(offline)))
		}
		if slices.ContainsFunc(plan.Replicas, func(r Replica) bool { return r.MayStartOver }) {
			steps.Risks = append(steps.Risks, "The replicas of compacted topics may copy their whole logs again. They keep "+
				"the old segments until they have, which takes disk space.")
		}
	}
	if len(others) > 0 {
		steps.Add("resume the replicas", func(ctx context.Context) error { return resume(ctx, client, others) })
	}
	steps.Add("wait for the ISRs", func(ctx context.Context) (err error) {
		_, result.Failing, err = safety.AwaitWrites(ctx, client, partitionsOf(plan.Replicas))
		return err
	})
	if plan.endsTransactions {
		steps.Add("fence their producers", func(ctx context.Context) error {
			return plan.finishTransactions(ctx, client, result)
		})
	}
	if plan.Deletes() {
		steps.Add("check the transactions", func(ctx context.Context) error {
			plan.auditTransactions(ctx, client, result)
			return nil
		})
	}
	steps.Add("remove the decisions", func(ctx context.Context) error {
		if len(result.Hanging) > 0 {
			return nil // they make the next run search for the transactions
		}
		return store(ctx, client, func(o *kafka.Observers) (kafka.ConfigUpdates, error) {
			updates, err := o.NoteUpdates(operate.LostCommitsNote, nil)
			return lo.Assign(updates, o.AcceptedUpdates(nil)), err
		})
	})
	return steps
}

func partitionsOf(replicas []Replica) []kafka.PartitionID {
	return lo.Uniq(lo.Map(replicas, func(r Replica, _ int) kafka.PartitionID { return r.PartitionID }))
}

// resume stores the decisions, and waits until the replicas are no longer stopped.
func resume(ctx context.Context, client *kafka.Client, replicas []Replica) error {
	for batch := range slices.Chunk(replicas, approvalsAtOnce) {
		approvals := lo.Map(batch, func(r Replica, _ int) kafka.TruncationApproval { return r.approval })
		accept := func(o *kafka.Observers) (kafka.ConfigUpdates, error) { return o.AcceptedUpdates(approvals), nil }
		if err := store(ctx, client, accept); err != nil {
			return err
		}
		if err := safety.Await(ctx, func() (string, error) { return stillStopped(ctx, client, batch) }); err != nil {
			return err
		}
	}
	return nil
}

// stillStopped describes the replicas that are not known to have resumed. It fails once all of them have another leader
// epoch than the one that their decision covers.
func stillStopped(ctx context.Context, client *kafka.Client, replicas []Replica) (string, error) {
	brokers := lo.Uniq(lo.Map(replicas, func(r Replica, _ int) int32 { return r.Broker }))
	states := kafka.AskEach(brokers, func(id int32) kafka.BrokerState { return client.State(ctx, id) })

	var waiting, overtaken []string
	for _, r := range replicas {
		name := fmt.Sprintf("%s on broker %d", r.PartitionID, r.Broker)
		switch stopped, isStopped := states[r.Broker].Stopped[r.PartitionID]; {
		case isStopped && stopped.LeaderEpoch > r.approval.LeaderEpoch:
			overtaken = append(overtaken, name)
		case isStopped || !states[r.Broker].Answered:
			waiting = append(waiting, name)
		}
	}

	switch {
	case len(waiting) > 0:
		return textutil.JoinFirst(waiting) + " to resume", nil
	case len(overtaken) > 0:
		return "", fmt.Errorf("the leader has changed since the plan, so %s is still stopped",
			textutil.JoinFirst(overtaken))
	}
	return "", nil
}

// store changes the present notes, and waits until the brokers report them.
func store(
	ctx context.Context, client *kafka.Client, change func(*kafka.Observers) (kafka.ConfigUpdates, error),
) error {
	s, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	updates, err := change(&s.Observers)
	if err := cmp.Or(err, s.Observers.CheckCapacity(updates)); err != nil {
		return fmt.Errorf("cannot store the decision: %w; select fewer topics", err)
	}
	if err := client.UpdateObservers(ctx, updates); err != nil {
		return err
	}
	_, err = safety.AwaitConfig(ctx, client, updates)
	return err
}
