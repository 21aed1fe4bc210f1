package status

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
)

// minimalAdvisor returns the advice for the minimal profile. restore.go has the part about lost records.
func minimalAdvisor(f *Facts) Advisor {
	a := Advisor{Rebuild: "stop such a broker, delete its directory of the partition, and start it"}
	a.Restore, f.Divergence.obstacles = restoreAdvice(f)
	a.Advice = map[ID]func(*Finding){
		BelowMinISR: f.adviseLowering,
		NoLeader:    f.adviseElection,
		ReplicaDiverged: func(finding *Finding) {
			if !f.Divergence.mayBeRoutine {
				finding.Advice = append(finding.Advice, chooseLog)
			}
		},
	}
	return a
}

// adviseElection adds the advice for partitions without a leader.
func (f *Facts) adviseElection(finding *Finding) {
	others := f.OfflineOutsiders()
	ifLost := advice.Forecast{LostDisks: f.LastInSync}
	if len(f.LastInSync) > 0 {
		ifLost.Condition = advice.IfDisksLost
	}
	// In a topic that allows unclean elections, the first replica that starts wins, whatever its log contains.
	electsAny := func(p health.Partition) bool { return !p.HasLeader() && p.Topic.UncleanElection }
	isAdvised := func(step advice.Step) bool { return slices.Equal(step.Targets.Brokers, others) }
	if len(others) > 0 && len(f.PartitionsWhere(electsAny)) == 0 &&
		!slices.ContainsFunc(f.outage().StartSteps(), isAdvised) {
		start := ifLost
		start.Effect = advice.OffersMoreLogs
		finding.Advise(advice.StartBrokers, onBrokers(others...), start)
	}

	step := advice.Step{Kind: advice.Elect, Forecast: advice.Forecast{Effect: advice.ElectsBestLog}}
	if len(f.LastInSync)+len(others) > 0 {
		step.Forecast.Condition, step.Forecast.MayLoseRecords = advice.IfSiteLost, f.LeaderlessPartitions()
	}
	finding.Explain("Before an election, stop the consumers and the transactional producers.")
	plan, refusal := elect.NewPlan(f.Snapshot, nil)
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
	case len(plan.Blocked) == 0 && f.HasDiverged(): // restoreAdvice suggests an election that keeps those records
	default:
		finding.ExplainRefusal(step, refusal).Advice = append(finding.Advice, chooseLog)
	}
}

// adviseLowering adds the advice for partitions that have only observers left, and too few of them.
func (f *Facts) adviseLowering(finding *Finding) {
	if f.Leaderless > 0 || f.HasDiverged() || len(f.Unresponsive()) > 0 {
		return
	}
	if step, found := lowerMinISR(f.Snapshot); found {
		finding.Advice = append(finding.Advice, step)
	}
}

// lowerMinISR returns the step that lowers min.insync.replicas of some topics, or of all, if that restores writes.
func lowerMinISR(s *kafka.Snapshot, topics ...string) (step advice.Step, found bool) {
	step = advice.Step{Kind: advice.Elect, Targets: advice.Targets{Partitions: topics}}
	step.Forecast = advice.Forecast{Condition: advice.IfSiteLost, Effect: advice.LowersMinISR}
	plan, refusal := elect.NewPlan(s, topics)
	return step, refusal == nil && len(plan.MinISR) > 0
}
