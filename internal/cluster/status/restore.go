package status

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/loss"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/textutil"
)

// This file contains the advice of the minimal profile for replicas that keep records which a leader has lost. It has
// two phases:
//
//  1. Start all offline replicas, because any of them may have the best log.
//  2. Stop the replicas that follow the leader, and elect the best log. That is the first choice only if nothing else
//     is lost by it. The alternative is to accept the loss.

var chooseLog = advice.Step{Kind: advice.HelpRunbook, Forecast: advice.Forecast{Effect: advice.RecoversByHand}}

// An obstacle is the reason why the advice does not restore the records of some partitions.
type obstacle struct {
	partitions []string
	reason     string
}

// restoreAdvice returns the alternatives, the safest first, or nil if no replica keeps lost records.
func restoreAdvice(f *Facts) (alternatives []advice.Procedure, obstacles []obstacle) {
	s := f.Snapshot
	var affected []health.Partition
	for p := range health.Partitions(s) {
		if keepsLostRecords(p) {
			affected = append(affected, p)
		}
	}
	if len(affected) == 0 {
		return nil, nil
	}

	repair := func(step advice.Step) {
		alternatives = append(alternatives, advice.Procedure{Goal: advice.Repair, Steps: []advice.Step{step}})
	}
	acceptance := acceptLoss(f)
	if len(acceptance) == 1 && acceptance[0].Forecast.Lossless {
		repair(acceptance[0])
		return alternatives, nil
	}
	start, isAnyOffline := startReplicas(s)
	election, obstacles := electKeptLogs(s, affected)
	isPossible := len(election.Steps) > 0
	isHalfway := isPossible && election.Steps[0].Kind == advice.Elect
	switch {
	case isHalfway: // either the operator has stopped the leaders, or they have failed, perhaps with newer records
		resume := election.Steps[0]
		if isAnyOffline {
			resume.Forecast.Condition = advice.IfStoppedToRestore
		}
		repair(resume)
	case isPossible && election.Goal == advice.KeepLostRecords && !isAnyOffline:
		alternatives = append(alternatives, election)
	}
	if isAnyOffline {
		repair(start)
	}
	if others, found := electOthers(s); found {
		repair(others)
	}
	if isHalfway || isAnyOffline || len(alternatives) == 0 {
		repair(chooseLog)
		if isPossible && !isHalfway {
			election.Goal = advice.RestoreOffsets
			alternatives = append(alternatives, election)
		}
	}
	if len(acceptance) > 0 {
		alternatives = append(alternatives, advice.Procedure{Goal: advice.AcceptLoss, Steps: acceptance})
	}
	return alternatives, obstacles
}

func checkRestoreBlocked(f *Facts) *Finding {
	obstacles := f.Divergence.obstacles
	if len(obstacles) == 0 {
		return nil
	}
	names := lo.FlatMap(obstacles, func(o obstacle, _ int) []string { return o.partitions })
	return (&Finding{Partitions: names}).Explain("Restoring %s needs a decision. For %s, %s.",
		textutil.JoinFirst(names), obstacles[0].partitions[0], obstacles[0].reason)
}

// electOthers returns the election of the partitions that have neither a leader nor a stopped replica. They need not
// wait for a decision about the lost records.
func electOthers(s *kafka.Snapshot) (step advice.Step, found bool) {
	var selection operate.Selector
	for p := range health.Partitions(s) {
		if !p.HasLeader() && !keepsLostRecords(p) {
			selection = append(selection, operate.PartitionArgument(p.PartitionID()))
		}
	}
	if len(selection) == 0 {
		return step, false
	}

	step = advice.Step{Kind: advice.Elect, Targets: advice.Targets{Partitions: selection.Shortened(s)}}
	step.Forecast = advice.Forecast{Condition: advice.IfSiteLost, Effect: advice.ElectsBestLog}
	step.Forecast.MayLoseRecords.Count = len(selection)
	_, refusal := elect.NewPlan(s, step.Targets.Partitions)
	return step, refusal == nil
}

// acceptLoss returns the steps that let the stopped replicas follow their leaders, if any of them can.
func acceptLoss(f *Facts) []advice.Step {
	plan, refusal := loss.NewPlan(f.Snapshot, nil)
	step := advice.Step{Kind: advice.AcceptTheLoss, Forecast: advice.Forecast{Effect: advice.GivesUpLostRecords}}
	if !plan.Deletes() {
		step.Forecast = advice.Forecast{Effect: advice.ResumesReplicas, Lossless: true}
	}
	if refusal == nil && len(plan.Replicas) > 0 {
		return []advice.Step{step}
	}

	// An election of the partitions without a leader is advised separately.
	isLeaderless := func(id kafka.PartitionID) bool { return f.Snapshot.LeaderOf(id) == kafka.None }
	if len(plan.Unchecked) == 0 || slices.ContainsFunc(plan.Unchecked, isLeaderless) {
		return nil
	}
	ofCoordinators, narrowed := f.outage(), *f.Snapshot
	narrowed.Topics, ofCoordinators.Snapshot = []kafka.Topic{*f.Snapshot.Topic(group.OffsetsTopic)}, &narrowed
	if len(ofCoordinators.PromotionSteps()) > 0 {
		return append(f.outage().PromotionSteps(), step)
	}
	if lowering, found := lowerMinISR(f.Snapshot, group.OffsetsTopic); found {
		return []advice.Step{lowering, step}
	}
	return nil
}

func checkLossUncertain(f *Facts) *Finding {
	faults := f.faultsWhere(mayBeCompaction)
	if len(faults) == 0 {
		return nil
	}
	names := lo.Uniq(lo.Map(faults, func(r fault, _ int) string { return r.partition.Name() }))
	finding := &Finding{Nodes: brokersOf(faults), Partitions: names}
	return finding.Explain("Compaction could be the cause on %s, but only if its cleanup.policy has changed from "+
		"compact to delete during an absence of %s. Then nothing is lost, and a restore would delete newer records. "+
		"Otherwise, the loss is real.", textutil.JoinFirst(names), textutil.Brokers(finding.Nodes))
}

// mayBeCompaction reports whether a stopped replica's last epoch is merely missing from the leader's log. Compaction
// leaves that picture, and the guard allows for it only while a topic is compacted.
func mayBeCompaction(r fault) bool {
	log, leader := r.partition.Log(r.broker), r.partition.Log(r.partition.Leader)
	return r.partition.KeepsLostRecords(r.broker) && log.LastEpoch.Known && leader.LastEpoch.Known &&
		log.Common.Value < log.End.Value && leader.EndOf(log.LastEpoch.Value) >= log.Watermark &&
		!r.partition.Snapshot.RetentionOf(r.partition.Topic, r.broker).Value.Compacts
}

func keepsLostRecords(p health.Partition) bool {
	return slices.ContainsFunc(p.Replicas, p.KeepsLostRecords)
}

// startReplicas returns the step that starts offline replicas, if there are any, of the partitions that have lost
// records or have no leader.
func startReplicas(s *kafka.Snapshot) (step advice.Step, found bool) {
	var offline, mayLead []int32
	for p := range health.Partitions(s) {
		if !p.HasLeader() {
			mayLead = lo.Union(mayLead, p.LastInSync())
		} else if !keepsLostRecords(p) {
			continue
		}
		offline = sortedUnion(offline, lo.Filter(p.Replicas, func(id int32, _ int) bool { return p.IsOffline(id) }))
	}

	step = advice.Step{Kind: advice.StartBrokers, Targets: onBrokers(offline...)}
	step.Forecast.Effect = advice.AllowsComparison
	step.Forecast.LosslessIfDisksIntact = lo.Some(offline, mayLead) && !triage.LastLeaderHasCrashed(s)
	return step, len(offline) > 0
}

// electKeptLogs returns the procedure that makes the best kept log of each partition the leader's. It leaves out the
// partitions that have an obstacle, and has no steps if all do. Its goal is [advice.RestoreOffsets] if it discards
// records that a leader has written since the loss.
func electKeptLogs(s *kafka.Snapshot, partitions []health.Partition) (election advice.Procedure, _ []obstacle) {
	if len(partitions) == 0 {
		return election, nil
	}
	var stop []int32
	var selection operate.Selector
	var names []string
	for _, p := range partitions {
		followsLeader := func(id int32, _ int) bool {
			return p.HasLeader() && !p.IsOffline(id) && !p.KeepsLostRecords(id) && !p.Log(id).Diverged
		}
		stop = sortedUnion(stop, lo.Filter(p.Replicas, followsLeader))
		selection, names = append(selection, operate.PartitionArgument(p.PartitionID())), append(names, p.Name())
	}

	// The other partitions of the stopped brokers are not elected, because they get their leaders back without a loss.
	step := advice.Step{Kind: advice.Elect, Forecast: advice.Forecast{Effect: advice.ElectsKeptLog}}
	step.Targets = advice.Targets{Fenced: true, Partitions: selection.Shortened(s)}
	plan, refusal := elect.NewPlan(health.AfterLoss(s, stop), step.Targets.Partitions)
	obstacles, discardsNewRecords := findObstacles(plan, partitions, stop)
	switch {
	case refusal != nil && len(plan.Blocked) == 0:
		return election, []obstacle{{names, "elect would refuse: " + refusal.Error()}}
	case len(obstacles) > 0:
		blocked := lo.KeyBy(obstacles, func(o obstacle) string { return o.partitions[0] })
		left, others := lo.FilterReject(partitions, func(p health.Partition, _ int) bool {
			return lo.HasKey(blocked, p.Name())
		})
		election, more := electKeptLogs(s, others)
		if slices.ContainsFunc(left, func(p health.Partition) bool { return hidesKeptLog(election, p) }) {
			return advice.Procedure{}, append(obstacles, more...)
		}
		return election, append(obstacles, more...)
	case !health.QuorumSurvives(s, stop):
		return election, []obstacle{{names, "the controller quorum would not survive without " + textutil.Brokers(stop)}}
	}

	election = advice.Procedure{Goal: advice.KeepLostRecords, Steps: []advice.Step{step}}
	if discardsNewRecords {
		election.Goal = advice.RestoreOffsets
	}
	if len(stop) > 0 {
		election.Steps = triage.DuringOutage(stop, s.Broker(plan.Elections[0].Leader), step)
		election.Steps[0].Forecast = advice.Forecast{
			Condition:   advice.AfterCopyingAllLogs,
			WritesPause: health.ImpactOf(s, health.Event{Lost: stop}).Stops,
		}
	}
	return election, nil
}

// hidesKeptLog reports whether a procedure stops some, but not all, of the brokers that keep a partition's lost
// records. A report from the middle of that procedure would then advise a log that may not be the best.
func hidesKeptLog(election advice.Procedure, p health.Partition) bool {
	stop, _ := lo.Find(election.Steps, func(step advice.Step) bool { return step.Kind == advice.StopBrokers })
	keepers := lo.Filter(p.Replicas, func(id int32, _ int) bool { return p.KeepsLostRecords(id) })
	return lo.Some(stop.Targets.Brokers, keepers) && !lo.Every(stop.Targets.Brokers, keepers)
}

// findObstacles returns one obstacle for each partition whose records the plan would not restore, after the given
// brokers have stopped. It also reports whether the plan discards records that were written since the loss.
func findObstacles(plan *elect.Plan, partitions []health.Partition, stop []int32) (
	obstacles []obstacle, discardsNewRecords bool,
) {
	planned := lo.KeyBy(slices.Concat(plan.Elections, plan.Blocked), func(e triage.Election) kafka.PartitionID {
		return e.PartitionID
	})
	for _, p := range partitions {
		e, found := planned[p.PartitionID()]
		problem := e.Problem
		switch {
		case !found:
			problem = "Kafka would choose the leader by itself"
		case len(e.Logs) == 0 && slices.ContainsFunc(stop, p.KeepsLostRecords):
			problem = "the brokers that keep the records would have to stop for another partition"
		}
		for _, l := range p.Logs {
			if problem != "" || !slices.Contains(stop, l.Broker) || l.CommonEnd(e.Logs[0]) == l.End {
				continue
			}
			discardsNewRecords = true
			if p.KeepsLostRecords(l.Broker) || !p.HasLeader() {
				problem = textutil.Brokers([]int32{l.Broker}) + " has more records, but would have to stop for another partition"
			}
		}
		if problem != "" {
			obstacles = append(obstacles, obstacle{[]string{p.Name()}, problem})
		}
	}
	return obstacles, discardsNewRecords
}
