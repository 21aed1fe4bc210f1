// Package elect restores writes on the minimal profile after all in-sync replicas of a partition were lost.
//
// Kafka's unclean election chooses the first running full replica of the assignment, whatever its log contains. A
// [Plan] therefore puts the replica with the best log first, and takes it off the observer list. It records these
// changes in an [operate.Election] before it makes them, so that a killed command can be repeated, and [PlanRestore]
// can undo them. It also stores the ends of the elected logs, without which the other replicas would stop instead of
// deleting the records that the election gives up.
package elect

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Plan is what one run of 'observerctl elect' does.
type Plan struct {
	// Elections are those that take place. Blocked lists the selected partitions that stay without a leader.
	Elections, Blocked []triage.Election
	// Unlist are the observers that become full replicas.
	Unlist []int32
	// MinISR lists the topics that have too few running replicas for their min.insync.replicas.
	MinISR []operate.MinISR
	// Kept lists those of them whose setting cannot be lowered.
	Kept []KeptMinISR
	// Unanswered lists the selected partitions whose leaders do not respond, but have not been fenced yet.
	Unanswered []kafka.PartitionID
	// Unfenced are the unreachable brokers that may still act as leaders.
	Unfenced []int32
	// SkipGroups are neither awaited nor rewound. The caller sets it before [Plan.Examine].
	SkipGroups []string

	s *kafka.Snapshot
	// note includes the changes of earlier runs. resumes is set if there were any, and wasFinished if they have
	// left no transaction to repair.
	note                 operate.Election
	resumes, wasFinished bool
	preview              preview
	ends                 electedEnds
	journal              *journal
	// list holds the updates that take Unlist off the observer list, and reorder the assignments with the winners first.
	list    kafka.ConfigUpdates
	reorder []kafka.Assignment
	losses  []safety.Loss
	// endsBefore holds the entries without the planned elections.
	endsBefore electedEnds
	// unselected are the elections that the operator has left out.
	unselected []triage.Election
	// stranded lists the partitions that should accept writes afterwards.
	stranded []kafka.PartitionID
	// tooFew is the set of topics that reject writes unless their min.insync.replicas is lowered.
	tooFew map[string]bool
}

// NewPlan plans the elections of the selected partitions. The snapshot must come from [kafka.Client.Inspect].
//
// It returns an [errkind.Refused] error if no replica is electable, or if a running replica would lose its truncation
// guard. The plan's Blocked is valid even then.
func NewPlan(s *kafka.Snapshot, selection operate.Selector) (*Plan, error) {
	plan := &Plan{s: s, journal: newJournal(s)}
	earlier, err := operate.LoadElection(s)
	if err := cmp.Or(selection.Validate(s), operate.CheckTopics(s, nil), err, earlier.CheckVisible(s)); err != nil {
		return plan, err
	}
	plan.note, plan.resumes = lo.FromPtr(earlier), earlier != nil
	plan.wasFinished = plan.note.Checked && !plan.note.HasTransactionsLeft(s)

	for _, e := range triage.PlanElections(s) {
		p, _ := health.Find(s, e.PartitionID)
		if !selection.Selects(p) {
			plan.unselected = append(plan.unselected, e)
			continue
		}
		e = refuseConflict(p, e)
		if e.Leader == kafka.None {
			plan.Blocked = append(plan.Blocked, e)
		} else {
			plan.add(p, e)
		}
	}
	if len(plan.Elections) == 0 && len(plan.Blocked) > 0 {
		return plan, errkind.Refused.Errorf("no leader can be elected for %s: %s", plan.Blocked[0], plan.Blocked[0].Problem)
	}

	for p := range health.Partitions(s) {
		if p.HasLeader() && s.Broker(p.Leader).Unresponsive && selection.Selects(p) {
			plan.Unanswered = append(plan.Unanswered, p.PartitionID())
		}
	}
	plan.lowerMinISR(selection)
	if err := plan.unlist(); err != nil {
		return plan, err
	}
	plan.record()
	return plan, nil
}

// refuseConflict blocks an election that would give up committed records of another running replica. Both logs then
// have committed records that the other lacks, and only a person can choose between them.
func refuseConflict(p health.Partition, e triage.Election) triage.Election {
	if e.Leader == kafka.None || p.Topic.UncleanElection {
		return e
	}
	for _, l := range e.Logs[1:] {
		from := max(l.CommonEnd(e.Logs[0]).Value, l.Start.Value)
		if from < min(l.End.Value, committedEnd(p, l)) {
			e.Problem = fmt.Sprintf("brokers %d and %d have different records from offset %d, up to %d and %d, so stop "+
				"the one whose log you do not want", e.Leader, l.Broker, from, e.Logs[0].End.Value-1, l.End.Value-1)
			e.Leader = kafka.None
			break
		}
	}
	return e
}

// committedEnd returns the offset below which a replica has seen its records committed. The high watermark is too low
// after a crash. If the guard of a stopped replica has no plausible offset either, all of its records count.
func committedEnd(p health.Partition, l kafka.Log) int64 {
	state := p.Snapshot.States[l.Broker]
	committed := state.Committed[p.PartitionID()]
	if !p.KeepsLostRecords(l.Broker) {
		return max(l.Watermark, committed)
	}
	if committed > state.Stopped[p.PartitionID()].From {
		return committed
	}
	return l.End.Value
}

// add plans one election.
func (plan *Plan) add(p health.Partition, e triage.Election) {
	plan.Elections = append(plan.Elections, e)
	plan.Unfenced = sortedUnion(plan.Unfenced, triage.PossibleLeaders(p))
	if !slices.Equal(e.Replicas, p.Replicas) {
		plan.reorder = append(plan.reorder, kafka.Assignment{PartitionID: e.PartitionID, Replicas: e.Replicas})
	}

	// Besides the winner, observers leave the list only if writes need them.
	running := lo.Without(p.Replicas, e.Offline...)
	needed := []int32{e.Leader}
	if lo.CountBy(running, func(id int32) bool { return id == e.Leader || !p.Lists(id) }) < p.MinISR() {
		needed = running
	}
	plan.Unlist = sortedUnion(plan.Unlist, lo.Filter(needed, func(id int32, _ int) bool { return p.Lists(id) }))
}

// unlist plans the new observer list, and checks what it does to the partitions that are not elected.
func (plan *Plan) unlist() error {
	s := plan.s
	if len(plan.Unlist) > 0 {
		listed := s.Observers.ListOf(kafka.ClusterDefault).Value.IDs
		remaining := kafka.NewObserverList(lo.Without(listed, plan.Unlist...), nil)
		plan.list = s.Observers.ListUpdates(kafka.ClusterDefault, remaining)
	}

	change := safety.Plan{Config: plan.list, Assignments: plan.reorder, Unclean: winners(plan.Elections)}
	plan.losses = safety.Losses(s, change)
	return safety.Refuse(lo.Filter(plan.losses, func(l safety.Loss, _ int) bool {
		return l.Effect == safety.Unguarded && l.Reason != safety.Offline || l.Reason == safety.Unreadable
	}))
}

// record adds the plan to the note. What an earlier run has changed keeps its original value.
func (plan *Plan) record() {
	note := &plan.note
	note.Unlisted = sortedUnion(note.Unlisted, plan.Unlist)
	note.UsedFiles = note.UsedFiles || len(plan.Unlist) > 0 && plan.s.Observers.UsesFile()
	note.TopicIDs = lo.Assign(note.TopicIDs)
	for _, id := range plan.stranded {
		note.TopicIDs[id.Topic] = plan.s.Topic(id.Topic).ID
		original := plan.s.Partition(id.Topic, id.Partition).Replicas
		note.Orders = append(note.Orders, operate.Order{PartitionID: id, Replicas: original})
	}
	note.Orders = lo.UniqBy(note.Orders, func(o operate.Order) kafka.PartitionID { return o.PartitionID })

	plan.ends = settleElections(plan.s, note)
	if len(plan.Elections) == 0 {
		return
	}
	if note.IsFinished(plan.s) {
		note.MayLackRewinds = false
		for i, end := range note.Ends {
			// A transaction in a partition that is elected only now can still be one that its coordinator has lost.
			note.Ends[i].Repaired = end.Topic != txn.StateTopic
		}
	}
	note.MayLackRewinds = note.MayLackRewinds || plan.elects(group.OffsetsTopic)
	note.Elected, note.Checked, note.Groups = false, false, nil

	// An interrupted run may have planned the same elections.
	elected := lo.KeyBy(plan.Elections, func(e triage.Election) kafka.PartitionID { return e.PartitionID })
	note.Ends = slices.DeleteFunc(note.Ends, func(end operate.LogEnd) bool {
		return lo.HasKey(elected, end.PartitionID) && !plan.s.Partition(end.Topic, end.Partition).HadLeaderSince(end.Epoch)
	})
	earlier := operate.GroupEnds(note.Ends)
	plan.endsBefore = plan.ends.clone()
	for _, e := range plan.Elections {
		end := plan.logEnd(e)
		end.Fork = plan.fork(e, earlier[e.PartitionID])
		note.Ends = append(note.Ends, end)
		note.Offline = sortedUnion(note.Offline, e.Offline)
		plan.ends.add(plan.s, e, plan.logEnd(e))
	}
	slices.SortFunc(note.Ends, operate.CompareEnds)

	note.Unsearched = slices.DeleteFunc(note.Unsearched, func(end operate.LogEnd) bool {
		return lo.HasKey(elected, end.PartitionID)
	})
	if plan.elects(txn.StateTopic) {
		plan.leaveUnsearched(slices.Concat(plan.Blocked, plan.unselected)...)
	}
}

// elects reports whether the plan elects a partition of the topic.
func (plan *Plan) elects(topic string) bool {
	return slices.ContainsFunc(plan.Elections, func(e triage.Election) bool { return e.Topic == topic })
}

// leaveUnsearched adds partitions to [operate.Election.Unsearched].
func (plan *Plan) leaveUnsearched(elections ...triage.Election) {
	all := plan.note.Unsearched
	for _, e := range elections {
		if e.Topic != txn.StateTopic {
			epoch := plan.s.Partition(e.Topic, e.Partition).LeaderEpoch
			all = append(all, operate.LogEnd{PartitionID: e.PartitionID, Epoch: epoch})
		}
	}
	plan.note.Unsearched = lo.UniqBy(all, func(end operate.LogEnd) kafka.PartitionID { return end.PartitionID })
}

// logEnd describes the winner's log, without its fork.
func (plan *Plan) logEnd(e triage.Election) operate.LogEnd {
	return operate.LogEnd{
		PartitionID: e.PartitionID,
		Offset:      e.Logs[0].End.Value,
		Epoch:       plan.s.Partition(e.Topic, e.Partition).LeaderEpoch,
		LastEpoch:   e.Logs[0].LastEpoch.Value,
	}
}

// fork returns the lowest offset from which a previous leader is known to have lacked the winner's records, or nil.
func (plan *Plan) fork(e triage.Election, earlier []operate.LogEnd) *int64 {
	// The winner has what a running replica keeps, or else [refuseConflict] would have blocked it.
	p, _ := health.Find(plan.s, e.PartitionID)
	offsets := lo.FilterMap(p.Replicas, func(id int32, _ int) (int64, bool) {
		return plan.s.States[id].Stopped[e.PartitionID].From, p.KeepsLostRecords(id)
	})
	for _, end := range earlier {
		if offset, isGivenUp := end.ForkOf(e.Logs[0]); isGivenUp {
			offsets = append(offsets, offset)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	return new(slices.Min(offsets))
}

// IsEmpty reports whether there is nothing to change, and no earlier run to finish.
func (plan *Plan) IsEmpty() bool { return len(plan.Elections)+len(plan.MinISR) == 0 && !plan.resumes }

// CheckFenced returns an [errkind.Refused] error if a former leader may still be running.
func (plan *Plan) CheckFenced() error {
	if len(plan.Unfenced) == 0 {
		return nil
	}
	return errkind.Refused.Errorf("%s may still be running behind a network partition, and acknowledge writes that an "+
		"election would lose. Stop or power off each of these brokers, or block its clients; then add --fenced",
		textutil.Brokers(plan.Unfenced))
}

// risks returns the warnings that precede the confirmation prompt.
func (plan *Plan) risks() (risks []string) {
	var offline, late []int32
	var latePartitions, unfinished, tiered []string
	for _, e := range plan.Elections {
		offline = sortedUnion(offline, e.Offline)
		if e.Logs[0].StartsLate {
			late, latePartitions = sortedUnion(late, []int32{e.Leader}), append(latePartitions, e.String())
		}
		if lo.HasKey(plan.s.States[e.Leader].Unfinished, e.PartitionID) {
			unfinished = append(unfinished, fmt.Sprintf("%s on broker %d", e, e.Leader))
		}
		if plan.s.Topic(e.Topic).Tiered {
			tiered = append(tiered, e.Topic)
		}
	}

	if len(offline) > 0 {
		risks = append(risks, fmt.Sprintf("Records that exist only on %s will be missing. A broker that returns deletes "+
			"them, so copy its log directories before you start it.", textutil.Brokers(offline)))
	}
	if brokers, names := plan.diverged(); names != "" {
		risks = append(risks, fmt.Sprintf("The last records of %s on %s differ from the best log, and are deleted. They "+
			"are not known to be committed.", names, brokers))
	}
	if len(late) > 0 {
		risks = append(risks, advice.LateStartRisk(textutil.JoinFirst(latePartitions), textutil.Brokers(late)))
	}
	if len(unfinished) > 0 {
		risks = append(risks, fmt.Sprintf("The copy of %s is unfinished, and compaction has left gaps in it. A key whose "+
			"last value was not copied loses its earlier values too. To elect another log, stop that broker.",
			textutil.JoinFirst(unfinished)))
	}
	if len(tiered) > 0 {
		risks = append(risks, advice.TieredRisk(textutil.JoinFirst(slices.Compact(tiered))))
	}
	return append(risks, plan.applicationRisks()...)
}

// diverged formats the running replicas that differ from the best log. names is empty if there are none.
func (plan *Plan) diverged() (brokers, names string) {
	var ids []int32
	var partitions []string
	for _, l := range plan.losses {
		if l.Reason == safety.Diverged {
			ids, partitions = sortedUnion(ids, []int32{l.Broker}), append(partitions, l.String())
		}
	}
	return textutil.Brokers(ids), textutil.JoinFirst(slices.Compact(partitions))
}

func sortedUnion[T cmp.Ordered](a, b []T) []T { return slices.Sorted(slices.Values(lo.Union(a, b))) }
