package diagnosis

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/recovery/roles"
)

// advisor returns the advice for brokers with the full profile.
func (d *diagnosis) advisor(f *status.Facts) status.Advisor {
	s := f.Snapshot
	return status.Advisor{
		Advice: map[status.ID]func(*status.Finding){
			status.BelowMinISR:     func(finding *status.Finding) { d.adviseFailoverToISR(f, finding) },
			status.NoLeader:        func(finding *status.Finding) { adviseFailover(f, finding) },
			status.ReplicaDiverged: func(finding *status.Finding) { d.adviseSalvage(f, finding) },
			status.NoQuorum: func(finding *status.Finding) {
				finding.Advise(advice.RecoverQuorum, advice.Targets{},
					advice.Forecast{Condition: advice.IfMajorityLost, Effect: advice.ForcesQuorum})
			},
			status.QuorumPlacement: func(finding *status.Finding) {
				if f.Quorum.SurvivesRacks.Known {
					finding.Explain("%s describes the recovery.", advice.Step{Kind: advice.HelpControllers})
				}
			},
		},
		Rebuild: "run 'observerctl salvage TOPIC'",
		Rescue:  planRescue(f),
		Refusal: func(step advice.Step) error {
			if step.Kind == advice.Switchover {
				return roles.CheckFailback(s)
			}
			return nil
		},
	}
}

func (d *diagnosis) adviseFailoverToISR(f *status.Facts, finding *status.Finding) {
	if f.Leaderless > 0 || len(f.Unresponsive()) > 0 {
		return
	}
	if targets, found := rescue.FailoverToISR(f.Snapshot, d.open); found {
		finding.Advise(advice.Failover, targets,
			advice.Forecast{Condition: advice.IfSiteLost, Lossless: true, Effect: advice.LowersMinISR})
	}
}

func adviseFailover(f *status.Facts, finding *status.Finding) {
	others, condition := f.OfflineOutsiders(), f.Extension.StartCondition
	if len(f.LastInSync) == 0 {
		if len(others) > 0 {
			finding.Advise(advice.StartBrokers, advice.Targets{Brokers: others},
				advice.Forecast{Condition: condition, Effect: advice.OffersMoreLogs})
		}
		finding.Advise(advice.Elect, advice.Targets{}, advice.Forecast{Effect: advice.ComparesRemainingLogs})
		return
	}

	// Advise starting the other offline replicas first. A replica that returns after an unclean election truncates its
	// log, even if that log was the most complete.
	//
	// A step can carry only one condition. Skip this advice if the recovery already puts a condition on starting
	// brokers.
	if len(others) > 0 && condition == "" {
		finding.Advise(advice.StartBrokers, advice.Targets{Brokers: others},
			advice.Forecast{Condition: advice.IfDisksLost, LostDisks: f.LastInSync, Effect: advice.OffersMoreLogs})
	}

	forecast := advice.Forecast{Condition: advice.IfSiteLost, MayLoseRecords: f.LeaderlessPartitions()}
	if racks := health.ObserverSite(f.Snapshot); len(racks) > 0 && rescue.ExposedByFailover(f.Snapshot, racks) == nil {
		finding.Advise(advice.Failover, advice.Targets{Racks: racks}, forecast)
		return
	}
	forecast.Condition = advice.IfDisksLost
	forecast.LostDisks = slices.Sorted(slices.Values(lo.Union(f.LastInSync, others)))
	finding.Advise(advice.Elect, advice.Targets{}, forecast)
}

func (d *diagnosis) adviseSalvage(f *status.Facts, finding *status.Finding) {
	// Advise restarts only after a recovery has begun. Before that, exporting the diverged records is more urgent.
	if d.open != nil && d.open.Began.Known {
		finding.Advice = f.RestartSteps(d.salvageBlockers(f), advice.IfStillStalled)
	}
	switch {
	case d.open.IsBlocked(): // only the other work of the recovery is possible
		finding.Advice = append(finding.Advice, d.open.Steps(f.Snapshot)...)
	case len(f.Divergence.SoleCopies) == 0: // salvage refuses to truncate the only copy of a log
		finding.Advice = append(finding.Advice, d.open.DivergenceStep(f.Snapshot))
	}
}

// salvageBlockers returns the brokers that must be restarted before the salvage command can finish. That command
// exports diverged records and then lets the replicas truncate them, which a replica does only when it fetches.
func (d *diagnosis) salvageBlockers(f *status.Facts) []int32 {
	brokers := f.AllStalledBrokers()
	for _, r := range f.Divergence.Replicas {
		id := r.Observer.Broker
		p, _ := health.Find(f.Snapshot, r.PartitionID)
		stopped, hasNoticed := p.Stopped(id)
		// A replica detects its divergence when it fetches, and its broker then reports it as stopped. If an earlier salvage
		// waited for the broker and there is still no such report, the replica is not fetching.
		isStuck := !hasNoticed && slices.Contains(d.open.Stalled, id)
		// A replica that failed to save its diverged records to a file cannot truncate, and must be copied again. That
		// requires the other full replicas to be in sync, so two full replicas in this state block each other. After a
		// restart, they try again to save the records.
		isUnsaved := stopped.Tail == kafka.TailUnsaved && !p.IsObserver(id)
		if isStuck || isUnsaved && len(rescue.BlockingBrokers(f.Snapshot, []triage.DivergedReplica{r})) > 0 {
			brokers = lo.Union(brokers, []int32{id})
		}
	}
	return slices.Sorted(slices.Values(brokers))
}
