package state

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// This file turns the state of a recovery into advice: the commands that the operator should run next.

// Step returns the step that resumes the command.
func (c *Command) Step() advice.Step {
	forecast := advice.Forecast{Effect: advice.ResumesRecovery}
	if len(c.Racks) == 0 {
		return advice.Step{Kind: advice.Elect, Targets: advice.Targets{Partitions: c.Selection}, Forecast: forecast}
	}
	targets := advice.Targets{Racks: c.Racks, Topics: c.Selection}
	return advice.Step{Kind: advice.Failover, Targets: targets, Forecast: forecast}
}

// StartCondition returns what must hold before a node of the lost site starts. The receiver may be nil.
func (o *Outstanding) StartCondition() advice.Condition {
	if o != nil && o.QuorumRecovered {
		return advice.AfterClearingOldSite
	}
	return ""
}

// DueElection returns the steps of a failover or election that must finish before anything else, or nil. The effect of
// other steps cannot be predicted while the replicas' roles are only partly changed. The receiver may be nil.
func (o *Outstanding) DueElection(s *kafka.Snapshot) []advice.Step {
	if o == nil || s.NoController {
		return nil
	}

	if len(o.ReturnedEarly) > 0 {
		stop := advice.Step{Kind: advice.StopBrokers, Targets: advice.Targets{Brokers: o.ReturnedEarly}}
		resume := o.Interrupted.Step()
		resume.Targets.Fenced, resume.Targets.Path = true, advice.BothSidesDir

		// The returned brokers may have accepted records, which 'salvage copy' can later append from this export.
		export := advice.Step{Kind: advice.ExportBothSides, Targets: advice.Targets{Path: advice.BothSidesDir}}
		export.Forecast.Condition = advice.AfterStoppingProducers
		return append(o.keepQuorum(s), export, stop, resume)
	}

	if o.Phase == Electing {
		racks := o.Interrupted.Racks
		canLead := func(b kafka.Broker) bool { return b.Alive && slices.Contains(racks, b.Rack) }
		if len(racks) == 0 || slices.ContainsFunc(s.Brokers, canLead) {
			return []advice.Step{o.Interrupted.Step()}
		}
	}

	// After a quorum recovery, the metadata lists the lost brokers as leaders until their sessions expire. Advise the
	// failover now, although the partitions still appear to have leaders.
	isSilent := func(broker int32) bool { return s.Broker(broker).Unresponsive }
	if racks := health.ObserverSite(s); len(racks) > 0 && o.QuorumRecovered && slices.ContainsFunc(o.Awaited, isSilent) {
		forecast := advice.Forecast{Condition: advice.IfSiteLost, Effect: advice.ComparesRemainingLogs}
		return []advice.Step{{Kind: advice.Failover, Targets: advice.Targets{Racks: racks}, Forecast: forecast}}
	}
	return nil
}

// keepQuorum returns the step that starts the offline controllers, if the quorum would otherwise be lost when the
// brokers that returned early are shut down.
func (o *Outstanding) keepQuorum(s *kafka.Snapshot) []advice.Step {
	if s.Quorum == nil || health.QuorumSurvives(s, o.ReturnedEarly) {
		return nil
	}
	offline := lo.FilterMap(s.Quorum.Voters, func(v kafka.Voter, _ int) (int32, bool) {
		return v.ID, !v.Alive && !slices.Contains(o.Awaited, v.ID)
	})
	start := advice.Step{Kind: advice.StartControllers, Targets: advice.Targets{Controllers: offline}}
	start.Forecast.Condition = o.StartCondition()
	return []advice.Step{start}
}

// Steps returns the next steps of the recovery, other than starting brokers. 'status' and the recovery commands all
// take their advice from it. A write-off, which discards lost records, is advised only when nothing else can be
// salvaged.
func (o *Outstanding) Steps(s *kafka.Snapshot) []advice.Step {
	if due := o.DueElection(s); due != nil {
		return due
	}

	salvage := func(targets advice.Targets, effect advice.Effect) advice.Step {
		return advice.Step{Kind: advice.Salvage, Targets: targets, Forecast: advice.Forecast{Effect: effect}}
	}

	// One salvage step is enough. It does all the work that is possible on its machine, and then prints further advice.
	switch {
	case o.Diverged > 0 && !o.IsBlocked():
		return []advice.Step{o.DivergenceStep(s)}
	case o.Phase == Salvaging:
		return []advice.Step{salvage(advice.Targets{Brokers: o.SavingBrokers()}, advice.ResumesRecovery)}
	case len(o.Saved) > 0:
		return []advice.Step{salvage(advice.Targets{Brokers: o.SavingBrokers()}, advice.RecoversRecords)}
	case len(o.Exports) > 0:
		return []advice.Step{salvage(advice.Targets{Host: o.Exports[0].Host}, advice.RecoversRecords)}
	case len(o.Stale) > 0 && !o.IsBlocked():
		return []advice.Step{salvage(advice.Targets{}, advice.CopiesStale)}
	case o.Incomplete > 0 && !o.IsBlocked():
		return []advice.Step{salvage(advice.Targets{}, advice.RebuildsIncomplete)}
	case len(o.UndecidedGroups) > 0:
		return []advice.Step{salvage(advice.Targets{Groups: o.UndecidedGroups}, advice.RewindsGroups)}
	case o.NeedsRepair():
		return []advice.Step{salvage(advice.Targets{}, advice.RepairsApplications)}
	case o.InDoubt: // export these aborted records now, before retention or compaction removes them
		return []advice.Step{salvage(advice.Targets{}, advice.RecoversRecords)}
	}

	restorable, short := lo.FilterReject(o.MinISR, func(m operate.MinISR, _ int) bool { return m.Restorable(s) })
	lacking := lo.Map(short, func(m operate.MinISR, _ int) string { return m.Topic })
	unobserved := unobservedTopics(s)
	if o.MaxLag {
		lacking = lo.Union(lacking, unobserved)
	}

	canRestore := len(restorable) > 0 || o.MaxLag && len(unobserved) == 0
	lacksBroker := len(lacking) > 0 && slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return !b.Alive })
	switch {
	case slices.ContainsFunc(o.Awaited, func(broker int32) bool { return s.Broker(broker).Unresponsive }):
		return []advice.Step{{Kind: advice.Status}} // check again after the unresponsive brokers are fenced
	case len(o.Awaited) > 0:
		return []advice.Step{{
			Kind:     advice.WriteOff,
			Forecast: advice.Forecast{Condition: advice.IfDisksLost, LostDisks: o.Awaited, Effect: advice.DiscardsRecords},
		}}
	case !canRestore && (len(o.WrittenOff) > 0 || lacksBroker || o.IsBlocked()):
		return nil // 'status' explains how to start or replace the brokers
	case len(lacking) > 0 && !canRestore:
		return []advice.Step{{
			Kind:     advice.AddReplicas,
			Targets:  advice.Targets{Topics: lacking},
			Forecast: advice.Forecast{Effect: advice.RestoresMinISR},
		}}
	}
	return []advice.Step{salvage(advice.Targets{}, advice.FinishesRecovery)}
}

// DivergenceStep returns the salvage step for diverged replicas. Their records can be read over the network, so the
// step normally runs on any machine. But a broker may already have truncated other partitions, and moved their lost
// records to local files. The step then runs on that broker's host, because a transaction may span both kinds of
// partition. The receiver may be nil.
func (o *Outstanding) DivergenceStep(s *kafka.Snapshot) advice.Step {
	step := advice.Step{Kind: advice.Salvage, Forecast: advice.Forecast{Effect: advice.RecoversRecords}}
	if o == nil {
		return step
	}

	onlySaved := func(f kafka.SavedRecords) bool {
		p := s.Partition(f.Topic, f.Partition)
		return p != nil && !slices.ContainsFunc(p.Logs, func(l kafka.Log) bool { return l.Diverged })
	}

	for _, broker := range o.SavingBrokers() {
		if slices.ContainsFunc(o.Saved[broker], onlySaved) {
			step.Targets.Brokers = append(step.Targets.Brokers, broker)
		}
	}
	return step
}

// unobservedTopics returns the topics whose writes observer.max.lag.ms would stop, because a partition has no remote
// copy (usually an observer in another site) online.
func unobservedTopics(s *kafka.Snapshot) (topics []string) {
	for p := range health.Partitions(s) {
		online := func(broker int32) bool { return !p.IsOffline(broker) }
		if p.MaxLagUnmetAfter(health.Event{}, online) {
			topics = append(topics, p.Topic.Name)
		}
	}
	return slices.Compact(topics)
}

// Findings returns one message for each kind of remaining work, the most urgent first. It omits diverged replicas.
func (o *Outstanding) Findings() []string {
	var lines []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			lines = append(lines, fmt.Sprintf(format, args...))
		}
	}

	add(o.Phase == Electing, "A failover or an election has not finished.")
	add(o.QuorumRecovered, "The old controllers could replace the recovered quorum. Before the lost site reconnects, "+
		"clear those that have not joined it; see %s.", advice.Step{Kind: advice.HelpControllers})
	add(o.Groups, "Consumer groups may skip records: their offsets have not been rewound yet.")
	add(o.Transactions, "Transactions may hang, and block read_committed consumers.")
	add(o.InDoubt, "The records of transactions whose outcome is in doubt are not exported yet.")
	add(o.TemporaryOverrides, "Observer settings or assignments have temporary values.")
	add(len(o.Stale) > 0, "Compacted topics on %s may still have keys that were deleted during the outage.",
		textutil.Brokers(o.Stale))
	add(o.Incomplete > 0, "The leaders' oldest records are missing on %s, and are lost if such a replica takes over. "+
		"Do not restart a leader before the salvage.", textutil.Count(o.Incomplete, "replica"))
	add(o.IsBlocked() && o.Diverged > 0, "The records of the diverged replicas have been exported or written off.")
	add(o.IsBlocked(), "The remaining replicas can be copied again once those on %s are back or replaced.",
		textutil.Brokers(o.Blockers))
	add(len(o.Holders) > 0, "Acknowledged records may exist only on %s.", textutil.Brokers(o.Holders))
	add(len(o.WrittenOff) > 0, "Written off, but not replaced yet: %s.", textutil.Brokers(o.WrittenOff))
	hasSaved, saving := len(o.Saved) > 0 && (o.Diverged == 0 || o.IsBlocked()), textutil.Brokers(o.SavingBrokers())
	add(hasSaved && o.SavedUncommitted, "Saved files on %s have records that were never committed.", saving)
	add(hasSaved && !o.SavedUncommitted, "Saved files on %s have records that may have been acknowledged.", saving)

	for _, e := range o.Exports {
		add(true, "The export %s on %s is not in the report yet.", e.Dir, e.Host)
	}

	topics := lo.Map(o.MinISR, func(m operate.MinISR, _ int) string { return m.Topic })
	add(len(topics) > 0, "min.insync.replicas is lowered on %s.", textutil.JoinFirst(topics))
	add(o.MaxLag, "observer.max.lag.ms is disabled, so the RPO is unlimited.")
	return lines
}
