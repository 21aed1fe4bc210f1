package status

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/loss"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/textutil"
)

// checkSettingsIgnored finds the settings that remain from the full profile, or that were meant for it.
func checkSettingsIgnored(f *facts) *Finding {
	keys := f.snapshot.IgnoredSettings
	if len(keys) == 0 {
		return nil
	}
	finding := &Finding{Summary: "the minimal profile ignores stored settings", Nodes: f.snapshot.MinimalBrokers()}
	finding.explain("The minimal profile on %s ignores %s. Either install jars from "+
		"'observer-patch apply --profile full', or delete these cluster defaults.",
		textutil.Brokers(finding.Nodes), textutil.Sanitize(textutil.JoinFirst(keys)))
	return finding.advise(advice.ResetInvalid, advice.Targets{}, advice.Forecast{Effect: advice.DeletesInvalidKeys})
}

// checkGuardMissing finds the brokers on which the advice for lost records is not safe.
func checkGuardMissing(f *facts) *Finding {
	s := f.snapshot
	brokers := s.BrokersWhere(func(b kafka.Broker) bool { return b.Minimal && !b.Guarded.Value })
	if len(brokers) == 0 || !s.Observers.EnablesGuard() {
		return nil
	}
	return (&Finding{Nodes: brokers}).explain("The full replicas on %s can delete committed records that a leader has "+
		"lost. Install the current jars there, and check the observer.ids file if you use one.", textutil.Brokers(brokers))
}

// checkElectionTooLarge warns before a cluster outgrows the record of an election.
func checkElectionTooLarge(f *facts) *Finding {
	if !f.minimal || !f.snapshot.Observers.ZooKeeper {
		return nil
	}
	if err := elect.CheckRoom(f.snapshot); err != nil {
		return new(Finding).explain("The record of an election of all partitions may not fit into the cluster's metadata: "+
			"%s. Delete topics, remove the observers of unimportant ones, or migrate to KRaft.", err)
	}
	return nil
}

// checkAcceptanceOpen reports the decisions that accept-loss has not removed yet.
func checkAcceptanceOpen(f *facts) *Finding {
	if !loss.IsUnfinished(f.snapshot) || f.hasDiverged() {
		return nil
	}
	finding := (&Finding{}).explain("The replicas of an accepted loss have resumed, but the decision is still stored.")
	return finding.advise(advice.AcceptTheLoss, advice.Targets{}, advice.Forecast{Effect: advice.RemovesDecisions})
}

// adviseElection adds the advice for partitions without a leader. others are their offline replicas that Kafka would
// not elect by itself.
func adviseElection(f *facts, finding *Finding, others []int32) *Finding {
	ifLost := advice.Forecast{LostDisks: f.lastInSync}
	if len(f.lastInSync) > 0 {
		ifLost.Condition = advice.IfDisksLost
	}
	// In a topic that allows unclean elections, the first replica that starts wins, whatever its log contains.
	electsAny := func(p health.Partition) bool { return !p.HasLeader() && p.Topic.UncleanElection }
	isAdvised := func(step advice.Step) bool { return slices.Equal(step.Targets.Brokers, others) }
	if len(others) > 0 && len(f.partitionsWhere(electsAny)) == 0 &&
		!slices.ContainsFunc(f.outage().StartSteps(), isAdvised) {
		start := ifLost
		start.Effect = advice.OffersMoreLogs
		finding.advise(advice.StartBrokers, onBrokers(others...), start)
	}

	step := advice.Step{Kind: advice.Elect, Forecast: advice.Forecast{Effect: advice.ElectsBestLog}}
	if len(f.lastInSync)+len(others) > 0 {
		step.Forecast.Condition, step.Forecast.MayLoseRecords = advice.IfSiteLost, f.leaderless()
	}
	finding.explain("Before an election, stop the consumers and the transactional producers.")
	plan, refusal := elect.NewPlan(f.snapshot, nil)
	needingStop := lo.FilterMap(plan.Blocked, func(e triage.Election, _ int) (string, bool) {
		return operate.PartitionArgument(e.PartitionID), len(e.Stop) > 0
	})
	switch {
	case refusal == nil:
		finding.Advice = append(finding.Advice, step)
	case len(needingStop) > 0: // these come first, and triage.Complete adds the steps that stop brokers
		step.Targets.Partitions = needingStop
		finding.Advice = append(finding.Advice, step)
	case slices.ContainsFunc(plan.Blocked, func(e triage.Election) bool { return len(e.Logs) == 0 }):
	case len(plan.Blocked) == 0 && f.hasDiverged(): // restoreAdvice has the election that keeps those records too
	default:
		finding.explainRefusal(step, refusal).Advice = append(finding.Advice, chooseLog)
	}
	return finding
}

// adviseLowering adds the advice for partitions that have only observers left, and too few of them.
func adviseLowering(f *facts, finding *Finding) *Finding {
	if f.Leaderless > 0 || f.hasDiverged() || len(f.unresponsive()) > 0 {
		return finding
	}
	if plan, refusal := elect.NewPlan(f.snapshot, nil); refusal == nil && len(plan.MinISR) > 0 {
		forecast := advice.Forecast{Condition: advice.IfSiteLost, Effect: advice.LowersMinISR}
		finding.advise(advice.Elect, advice.Targets{}, forecast)
	}
	return finding
}

// checkElectionOpen reports the changes of elect, until they are restored.
func checkElectionOpen(f *facts) *Finding {
	note := f.election
	if note == nil {
		return nil
	}

	finding := &Finding{Nodes: note.Unlisted, Summary: "the settings from before an election are not restored yet"}
	if unlisted := note.StillUnlisted(f.snapshot); len(unlisted) > 0 {
		finding.explain("The election has taken %s off the observer list.", textutil.Brokers(unlisted))
	}
	lowered := lo.FilterMap(note.MinISR, func(m operate.MinISR, _ int) (string, bool) {
		return m.Topic, !f.snapshot.MayHide(m.Topic)
	})
	if len(lowered) > 0 {
		finding.explain("min.insync.replicas is lowered on %s.", textutil.Sanitize(textutil.JoinFirst(lowered)))
	}
	if len(note.Groups) > 0 {
		finding.explain("These groups were not rewound, and may skip records until they are: %s. Stop their consumers.",
			textutil.Sanitize(textutil.JoinFirst(note.Groups)))
	}
	if len(note.Hanging) > 0 && !f.snapshot.Visibility.Partial {
		finding.explain("Hanging transactions block the read_committed consumers of %s.",
			textutil.Sanitize(textutil.JoinFirst(note.Hanging)))
	}
	if len(note.Unfenced) > 0 {
		finding.explain("These producers are not fenced yet, and can commit incomplete transactions: %s.",
			textutil.Sanitize(textutil.JoinFirst(note.Unfenced)))
	}
	if !note.Checked {
		finding.explain("The election is unfinished. Consumer groups have not been checked yet, and may skip records.")
	}

	restore := advice.Step{Kind: advice.RestoreSettings, Forecast: advice.Forecast{Effect: advice.UndoesElection}}
	isFinished := note.IsFinished(f.snapshot)
	if !isFinished || f.Leaderless > 0 {
		finding.explain("Keep the consumers and the transactional producers stopped until elect has succeeded.")
	}
	switch _, refusal := elect.PlanRestore(f.snapshot, note); {
	case f.Leaderless > 0:
	case !isFinished && elect.CoordinatorsWork(f.snapshot):
		finding.advise(advice.Elect, advice.Targets{}, advice.Forecast{Effect: advice.ChecksApplications})
	case isFinished && refusal == nil:
		finding.Advice = append(finding.Advice, restore)
	default:
		finding.explain("Once enough replicas are in sync, %s undoes these changes.", restore)
	}
	return finding
}

// withoutFullCommands drops the steps that would repair what the full profile has left in a cluster.
func withoutFullCommands(steps []advice.Step) []advice.Step {
	needFull := []advice.Kind{
		advice.Switchover, advice.Failover, advice.Salvage, advice.WriteOff, advice.Forget, advice.HelpControllers,
		advice.RecoverQuorum, advice.ResetTopics, advice.ResetLists, advice.DisableMaxLag, advice.DisableLease,
	}
	return slices.DeleteFunc(steps, func(step advice.Step) bool { return slices.Contains(needFull, step.Kind) })
}
