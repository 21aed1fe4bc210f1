package elect

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/coordinator"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Result is what a run has found after its elections.
type Result struct {
	// Failing counts the selected partitions that had lost their full replicas, and still reject writes.
	Failing int `json:"failing"`
	// Rewinds lists the commits that were beyond the end of a new leader's log.
	Rewinds []coordinator.Rewind `json:"rewinds,omitempty"`
	// Unverified lists the groups that may skip restored records; see [operate.LogEnd.Contradicts].
	Unverified []string `json:"unverifiedGroups,omitempty"`
	// Unchecked is set if some coordinators were unavailable, so that groups and transactions may have been overlooked.
	Unchecked bool `json:"unchecked,omitempty"`
	// Hanging lists the open transactions that no coordinator will end.
	Hanging []Transaction `json:"hangingTransactions,omitempty"`
}

// Steps returns the plan for an [operate.Runner]. Its steps fill in result.
func (plan *Plan) Steps(client *kafka.Client, result *Result) *operate.Plan {
	steps := &operate.Plan{Question: plan.question(), Risks: plan.risks(), Needs: plan.needs()}
	steps.Add("record the settings, and put the best logs first", func(ctx context.Context) error {
		plan.note.MinISR = operate.MergeMinISR(plan.note.MinISR, plan.MinISR)
		note, err := plan.journal.updates(plan.s, &plan.note, plan.ends)
		if err != nil {
			return err
		}
		// The order changes before the list does. Otherwise, Kafka could elect the wrong observer of a topic that allows
		// unclean elections.
		change := safety.Plan{Config: note, Assignments: plan.reorder}
		if err := safety.ApplyIf(ctx, client, change, nil, plan.checkUnchanged); err != nil {
			return err
		}
		return plan.journal.await(ctx, client, plan.s, note)
	})
	// Lower it first, because a leader below min.insync.replicas does not commit its last records.
	if len(plan.MinISR) > 0 {
		steps.Add("lower min.insync.replicas", func(ctx context.Context) error {
			return operate.LowerMinISR(ctx, client, plan.MinISR)
		})
	}
	steps.Add("elect the leaders", func(ctx context.Context) error { return plan.elect(ctx, client) })
	var s *kafka.Snapshot
	steps.Add("wait for the ISRs", func(ctx context.Context) (err error) {
		soon, never := plan.expectWrites()
		s, result.Failing, err = safety.AwaitWrites(ctx, client, soon)
		result.Failing += len(never) + len(plan.Blocked) + len(plan.Unanswered)
		return err
	})
	steps.Add("check groups and transactions", func(ctx context.Context) error {
		return plan.checkApplications(ctx, client, s, result)
	})
	return steps
}

func (plan *Plan) question() string {
	switch {
	case len(plan.Elections) > 0:
		age := triage.StalenessOf(plan.s, plan.Elections, nil).Clause()
		return fmt.Sprintf("Elect %s%s?", textutil.Count(len(plan.Elections), "leader"), age)
	case len(plan.MinISR) > 0:
		return "Lower min.insync.replicas?"
	}
	return "Check the transactions, and rewind the stopped groups that are beyond the ends of the elected logs?"
}

func (plan *Plan) needs() []kafka.Permission {
	lowered := lo.Map(plan.MinISR, func(m operate.MinISR, _ int) string { return m.Topic })
	all := lo.Map(plan.s.Topics, func(t kafka.Topic, _ int) string { return t.Name })
	return slices.Concat(
		operate.NeedsToConfigure(nil),
		kafka.OnCluster(kafka.OpAlter),
		kafka.OnTopics(all, kafka.OpDescribeConfigs, kafka.OpRead),
		kafka.OnTopics(lowered, kafka.OpAlterConfigs),
		kafka.ToReadGroups(kafka.Wildcard),
		toCheckTransactions(plan.s),
	)
}

// checkUnchanged refuses to continue if the planned winners may no longer have the best logs, or if another run
// has changed the note.
func (plan *Plan) checkUnchanged(now *kafka.Snapshot) error {
	if err := plan.journal.checkUnchanged(now); err != nil {
		return err
	}
	for _, e := range plan.Elections {
		p, exists := health.Find(now, e.PartitionID)
		if !exists { // the snapshot has only the topics that the step changes
			continue
		}
		if returned := lo.Reject(e.Offline, func(id int32, _ int) bool { return p.IsOffline(id) }); len(returned) > 0 {
			return advice.Refusef("%s returned since the logs were compared, so no leader was elected; %s shows the next steps",
				textutil.Brokers(returned), advice.Step{Kind: advice.Status})
		}
		if p.Log(e.Leader).End != e.Logs[0].End {
			return errkind.Refused.Errorf("the log of %s on broker %d has changed since it was compared, so no leader was "+
				"elected; run the command again", e, e.Leader)
		}
	}
	return nil
}

func (plan *Plan) elect(ctx context.Context, client *kafka.Client) error {
	if len(plan.Elections) == 0 {
		return nil
	}
	change := plan.change()
	// With ZooKeeper, the brokers may learn of the new order late.
	err := safety.Await(ctx, func() (string, error) {
		s, err := client.Snapshot(ctx)
		isLate := func(a kafka.Assignment) bool {
			p := s.Partition(a.Topic, a.Partition)
			return p != nil && !slices.Equal(p.Replicas, a.Replicas)
		}
		if err != nil || !slices.ContainsFunc(plan.reorder, isLate) {
			return "", err
		}
		return "the new order of the replicas", nil
	})
	if err != nil {
		return err
	}
	if err := safety.ApplyIf(ctx, client, change, plan.losses, plan.checkUnchanged); err != nil {
		return err
	}
	if err := triage.AwaitLeaders(ctx, client, change); err != nil {
		return err
	}
	plan.note.Elected = true
	for _, e := range plan.Elections {
		plan.ends.confirm(plan.s, plan.logEnd(e))
	}
	return plan.journal.store(ctx, client, &plan.note, plan.ends)
}

func (plan *Plan) checkApplications(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, result *Result,
) (err error) {
	result.Unchecked = !CoordinatorsWork(s)
	if !result.Unchecked {
		if result.Hanging, err = findHanging(ctx, client, s); err != nil {
			return err
		}
	}
	if err := result.rewindGroups(ctx, client, s, plan.note); err != nil || result.Unchecked {
		return err
	}
	plan.note.Checked, plan.note.Groups = true, coordinator.FailedGroups(result.Rewinds)
	plan.note.Hanging = lo.Uniq(lo.Map(result.Hanging, func(t Transaction, _ int) string { return t.String() }))
	return plan.journal.store(ctx, client, &plan.note, plan.ends)
}
