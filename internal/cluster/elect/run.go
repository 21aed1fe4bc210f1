package elect

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/textutil"
)

// Result is what a run has done, and what it has found afterwards.
type Result struct {
	// Failing counts the selected partitions that had lost their full replicas, and still reject writes.
	Failing int `json:"failing"`
	// Withheld lists the planned elections that did not take place, because a group could have skipped records, or a
	// coordinator could have published aborted ones.
	Withheld []kafka.PartitionID `json:"withheld,omitempty"`
	// Unchecked is set if some coordinators were unavailable, so that groups and transactions may have been overlooked.
	Unchecked bool `json:"unchecked,omitempty"`
	GroupResult
	TransactionResult
}

// NeedsAttention reports whether writes still fail, or an application may be affected.
func (r Result) NeedsAttention() bool {
	groups := len(r.Running) + len(r.Failed) + len(r.Unverified)
	transactions := len(r.Hanging) + len(r.Unfenced) + len(r.Stuck) + len(r.Published) + len(r.Mistaken)
	return r.Failing+groups+transactions > 0 || r.Unchecked
}

// A run carries out a plan. A client cannot use a partition without a leader, so the order of the elections keeps
// applications away from what is not repaired yet:
//
//  1. The group coordinators are elected, and the groups are rewound.
//  2. The other partitions are elected, and their open transactions are ended.
//  3. The transaction coordinators are elected last, because they write markers of their own at once.
//
// The topics that a running group reads are left out. If its members leave in time, they get a second round.
type run struct {
	*Plan
	client *kafka.Client
	result *Result
	// now is the latest snapshot.
	now *kafka.Snapshot
	// waiting and unlowered are the parts of the plan that have not been carried out.
	waiting   []triage.Election
	unlowered []operate.MinISR
	// withheld is the set of topics that the current round does not elect.
	withheld map[string]bool

	groups       groupState
	transactions transactionState
}

// Steps returns the plan for an [operate.Runner]. Its steps fill in result.
func (plan *Plan) Steps(client *kafka.Client, result *Result) *operate.Plan {
	r := &run{Plan: plan, client: client, result: result, now: plan.s, waiting: plan.Elections, unlowered: plan.MinISR}
	steps := &operate.Plan{Question: plan.question(), Risks: plan.risks(), Needs: plan.needs()}
	steps.Add("record the settings, and put the best logs first", r.prepare)
	steps.Add("elect the group coordinators", r.electGroupCoordinators)
	steps.Add("rewind the groups", r.rewindGroups)
	steps.Add("elect the leaders", r.electLeaders)
	steps.Add("end the open transactions, and elect their coordinators", r.repairTransactions)
	steps.Add("wait for the running groups, and elect the leaders of their topics", r.secondRound)
	steps.Add("check groups and transactions", r.conclude)
	return steps
}

func (plan *Plan) question() string {
	switch {
	case len(plan.Elections) > 0:
		age := triage.StalenessOf(plan.s, plan.Elections, triage.History{}).Clause()
		return fmt.Sprintf("Elect %s%s?", textutil.Count(len(plan.Elections), "leader"), age)
	case len(plan.MinISR) > 0:
		return "Lower min.insync.replicas?"
	}
	return "End the hanging transactions, and rewind the stopped groups that are beyond the ends of the elected logs?"
}

// Needs returns the permissions that an election of all partitions needs, if transactions are open. They cover the
// topics that are created before the outage too, unless the operator works with the visible ones.
func Needs(s *kafka.Snapshot) []kafka.Permission {
	all := lo.Map(s.Topics, func(t kafka.Topic, _ int) string { return t.Name })
	if !s.Visibility.Accepted {
		all = append(all, kafka.Wildcard)
	}
	needs := slices.Concat(needsAlways(s), kafka.OnTopics(all, kafka.OpRead, kafka.OpAlterConfigs))
	if s.Topic(txn.StateTopic) != nil {
		needs = append(needs, kafka.ToEndTransactions(s)...)
	}
	return needs
}

func needsAlways(s *kafka.Snapshot) []kafka.Permission {
	all := lo.Map(s.Topics, func(t kafka.Topic, _ int) string { return t.Name })
	return slices.Concat(
		operate.NeedsToConfigure(nil),
		kafka.OnCluster(kafka.OpAlter),
		kafka.OnTopics(all, kafka.OpDescribeConfigs, kafka.OpRead),
		kafka.ToReadGroups(kafka.Wildcard),
	)
}

func (plan *Plan) needs() []kafka.Permission {
	lowered := lo.Map(plan.MinISR, func(m operate.MinISR, _ int) string { return m.Topic })
	needs := slices.Concat(needsAlways(plan.s), kafka.OnTopics(lowered, kafka.OpAlterConfigs))
	if len(plan.preview.open)+len(plan.preview.openAtInterruption) > 0 {
		needs = append(needs, kafka.ToEndTransactions(plan.s)...)
	}
	return needs
}

// CoordinatorsWork reports whether all coordinators of groups and transactions can answer and write. It ignores
// the given partitions.
func CoordinatorsWork(s *kafka.Snapshot, except ...kafka.PartitionID) bool {
	for p := range health.Partitions(s) {
		if isCoordinators(p.Topic.Name) && p.State() != health.Writable && !slices.Contains(except, p.PartitionID()) {
			return false
		}
	}
	return true
}

func isCoordinators(topic string) bool { return topic == group.OffsetsTopic || topic == txn.StateTopic }

func (r *run) prepare(ctx context.Context) error {
	r.note.MinISR = operate.MergeMinISR(r.note.MinISR, r.MinISR)
	note, err := r.journal.updates(r.s, &r.note, r.ends)
	if err != nil {
		return err
	}
	// The order changes before the list does. Otherwise, Kafka could elect the wrong observer of a topic that allows
	// unclean elections.
	change := safety.Plan{Config: note, Assignments: r.reorder}
	if err := safety.ApplyIf(ctx, r.client, change, nil, r.checkUnchanged); err != nil {
		return err
	}
	if err := r.journal.await(ctx, r.client, r.s, note); err != nil {
		return err
	}
	return r.awaitOrder(ctx)
}

func (r *run) electGroupCoordinators(ctx context.Context) error {
	return r.restoreWrites(ctx, func(topic string) bool { return topic == group.OffsetsTopic })
}

func (r *run) electLeaders(ctx context.Context) error {
	isDue := func(topic string) bool { return !isCoordinators(topic) && !r.withheld[topic] }
	if err := r.fenceSurvivors(ctx, isDue); err != nil {
		return err
	}
	return r.restoreWrites(ctx, isDue)
}

func (r *run) secondRound(ctx context.Context) error {
	if len(r.withheld) == 0 {
		return nil
	}
	steps := []func(context.Context) error{r.awaitGroups, r.rewindGroups, r.electLeaders, r.repairTransactions}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) conclude(ctx context.Context) (err error) {
	if r.now, err = r.client.Snapshot(ctx); err != nil {
		return err
	}
	r.result.Withheld = lo.Map(r.waiting, func(e triage.Election, _ int) kafka.PartitionID { return e.PartitionID })
	r.result.Failing = len(r.Blocked) + len(r.Unanswered) + lo.CountBy(r.stranded, func(id kafka.PartitionID) bool {
		return !health.IsWritable(r.now, id) && r.now.Topic(id.Topic) != nil
	})
	if err := r.checkGroupsAgain(ctx); err != nil {
		return err
	}
	if err := r.findPublished(ctx); err != nil {
		return err
	}

	r.forgetWithheld()
	r.result.Unchecked = !CoordinatorsWork(r.now, r.result.Withheld...)
	if !r.result.Unchecked {
		r.note.Checked, r.note.Groups, r.note.Unfenced = true, r.groupsLeft(), r.result.Unfenced
		r.note.Unsearched = slices.DeleteFunc(r.note.Unsearched, func(end operate.LogEnd) bool {
			return r.s.LeaderOf(end.PartitionID) != kafka.None || r.now.Topic(end.Topic) == nil
		})
		r.note.Hanging = lo.Uniq(lo.Map(r.result.Hanging, func(t txn.Transaction, _ int) string { return t.String() }))
	}
	return r.journal.store(ctx, r.client, &r.note, r.ends)
}

// withdrawWaiting removes the ends of the elections that have not taken place, so that no records are given up there.
// They stay if the topic allows unclean elections, because Kafka then elects the winner by itself.
func (r *run) withdrawWaiting() {
	epochs := map[kafka.PartitionID]int32{}
	for _, e := range r.waiting {
		if t := r.s.Topic(e.Topic); !t.UncleanElection {
			key := partitionKey{t.EncodedID(), e.Partition}
			r.ends[key], epochs[e.PartitionID] = r.endsBefore[key], r.logEnd(e).Epoch
		}
	}
	r.note.Ends = slices.DeleteFunc(r.note.Ends, func(end operate.LogEnd) bool {
		epoch, isWithdrawn := epochs[end.PartitionID]
		return isWithdrawn && end.Epoch == epoch
	})
}

// forgetWithheld removes from the note what the run has not carried out.
func (r *run) forgetWithheld() {
	if r.elects(txn.StateTopic) && !r.withheld[txn.StateTopic] {
		r.leaveUnsearched(r.waiting...)
	}
	r.withdrawWaiting()
	unlowered := lo.Keyify(r.unlowered)
	r.note.MinISR = slices.DeleteFunc(r.note.MinISR, func(m operate.MinISR) bool { return lo.HasKey(unlowered, m) })
}
