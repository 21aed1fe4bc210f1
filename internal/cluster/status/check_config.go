package status

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

const ineffectiveConfig = "part of the observer configuration has no effect"

func checkListedBrokerAbsent(f *facts) *Finding {
	finding := &Finding{Nodes: lo.Without(f.snapshot.Observers.Union().IDs, lo.Keys(f.byID)...)}
	for _, id := range finding.Nodes {
		finding.explain("Broker %d is listed as an observer, but is not in the cluster.", id)
	}
	finding.advise(advice.Promote, onBrokers(finding.Nodes...), advice.Forecast{Effect: advice.Unlists})
	return ifExplained(finding)
}

func checkListedRackEmpty(f *facts) *Finding {
	racks := lo.Without(f.snapshot.Observers.Union().Racks, f.snapshot.Racks()...)
	if len(racks) == 0 || slices.ContainsFunc(f.snapshot.Brokers, kafka.Broker.RackUnknown) {
		return nil
	}

	finding := &Finding{Summary: ineffectiveConfig}
	for _, rack := range racks {
		finding.explain("Rack %q is listed for observers, but no broker is in it.", rack)
	}
	return finding.advise(advice.Promote, advice.Targets{Racks: racks}, advice.Forecast{Effect: advice.Unlists})
}

func checkRoleUnknown(f *facts) *Finding {
	brokers := f.snapshot.BrokersWhere(kafka.Broker.RackUnknown)
	racks := f.snapshot.Observers.Union().Racks
	if len(brokers) == 0 || len(racks) == 0 {
		return nil
	}

	finding := &Finding{Nodes: brokers}
	for _, rack := range lo.Without(racks, f.snapshot.Racks()...) {
		finding.explain("Rack %q is listed for observers, but has no online broker.", rack)
	}
	return finding.explain("The role of %s is unknown: observers are listed by rack, and the cluster does not report "+
		"the racks of offline brokers.", textutil.Brokers(brokers))
}

// checkOverrideWithoutTopic finds settings for unknown topics. Its severity is only [Note], because the topic may be
// created later, or be hidden by ACLs.
func checkOverrideWithoutTopic(f *facts) *Finding {
	mayExist := func(topic string) bool { return f.snapshot.Topic(topic) != nil || f.snapshot.MayHide(topic) }
	topics := slices.DeleteFunc(f.snapshot.Observers.Overrides(), mayExist)
	if len(topics) == 0 {
		return nil
	}
	return aboutTopics(topics, "There are settings for topics that do not exist: %s.").
		advise(advice.ResetTopics, advice.Targets{Topics: topics}, advice.Forecast{Condition: advice.IfTopicsDeleted})
}

func checkSettingInvalid(f *facts) *Finding {
	o := &f.snapshot.Observers
	finding := &Finding{Summary: ineffectiveConfig}
	for _, key := range slices.Sorted(maps.Keys(o.Invalid)) {
		finding.explain("Brokers ignore %q: %s.", key+"="+o.Configs[key], o.Invalid[key])
	}
	finding.advise(advice.ResetInvalid, advice.Targets{}, advice.Forecast{Effect: advice.DeletesInvalidKeys})
	return ifExplained(finding)
}

func checkMaxLagIneffective(f *facts) *Finding {
	return aboutPartitions(f.partitionsWhere(health.Partition.MaxLagIgnoresRacks), "observer.max.lag.ms does not "+
		"limit the RPO of %s: with ZooKeeper, an observer in the rack of a full replica satisfies it too.")
}

func checkRackLoss(f *facts) *Finding {
	// Skip the check if there is only one rack, because the risk is then obvious. Also skip it while replicas are behind,
	// because the predictions would reflect that temporary fault rather than the placement of the replicas.
	if len(f.Racks) == 1 || f.UnderReplicated > 0 || len(f.topicsWhere(isNearMaxLag)) > 0 {
		return nil
	}

	finding := &Finding{}
	for _, r := range f.Racks {
		if r.LosesQuorum.Value {
			finding.explain("The loss of rack %s would break the controller quorum.", r.Rack)
		} else if r.Stops > 0 {
			finding.explain("The loss of rack %s would stop writes on %s.", r.Rack, partitions(r.Stops))
		}
	}
	return ifExplained(finding)
}

func checkQuorumPlacement(f *facts) *Finding {
	risk := f.Quorum.FailoverRisk()
	if risk == "" || f.Quorum.State != QuorumAvailable || f.ObserverLag.Measured == 0 {
		return nil
	}
	finding := &Finding{Details: []string{risk}}
	if !f.minimal && f.Quorum.SurvivesRacks.Known {
		finding.explain("%s describes the recovery.", advice.Step{Kind: advice.HelpControllers})
	}
	return finding
}

func checkPromotionIneffective(f *facts) *Finding {
	var limits operate.PromotionLimits
	for p := range health.Partitions(f.snapshot) {
		limits.Add(p)
	}
	return ifExplained(&Finding{Topics: limits.Topics(), Details: limits.Warnings()})
}

func checkSocketBuffers(f *facts) *Finding {
	if f.ObserverLag.Measured == 0 {
		return nil
	}
	return ifExplained(&Finding{Details: health.BufferWarnings(f.snapshot)})
}

func checkMaxLagOneCopy(f *facts) *Finding {
	names := f.partitionsWhere(func(p health.Partition) bool {
		return p.Settings().MaxLag.Value > 0 && slices.ContainsFunc(p.Replicas, p.MaxLagDependsOn)
	})
	return aboutPartitions(names, "One restart can stop writes on %s: only one remote copy satisfies observer.max.lag.ms.")
}

func checkNoLease(f *facts) *Finding {
	topics := f.topicsWhere(func(p health.Partition) bool {
		return !f.snapshot.Observers.ZooKeeper && !f.minimal && p.Settings().Lease.Value == 0 && p.RackHoldsISR()
	})
	return aboutTopics(topics, "All in-sync replicas of %s are in one rack, which would keep acknowledging writes if it "+
		"were cut off. A lease stops that, unless the rack also has the controller quorum: 'observerctl policy --lease 9s'.")
}

// checkGuardOff finds the replicas whose broker allows unclean elections, although that of another replica does not.
func checkGuardOff(f *facts) *Finding {
	s := f.snapshot
	brokers, names := f.replicasWhere(func(p health.Partition, id int32) bool {
		forbids := func(other int32) bool { return s.UncleanElectionOn(p.Topic, other) == kafka.Known(false) }
		return s.UncleanElectionOn(p.Topic, id).Value && slices.ContainsFunc(p.Replicas, forbids)
	})
	if len(brokers) == 0 || !s.Observers.EnablesGuard() {
		return nil
	}
	finding := &Finding{Nodes: brokers, Partitions: names}
	finding.Summary = subject("broker", brokers, "has", "have") + " no truncation guard"
	return finding.explain("The replicas of %s on %s can delete committed records that a leader has lost. Remove "+
		"unclean.leader.election.enable=true from the configuration of %[2]s; the other brokers do not have it.",
		textutil.JoinFirst(names), textutil.Brokers(brokers))
}

func checkUncleanElection(f *facts) *Finding {
	topics := f.topicsWhere(func(p health.Partition) bool { return p.Topic.UncleanElection && usesObservers(f, p.Topic) })
	finding := aboutTopics(topics, advice.UncleanPromotionRisk("%s"))
	if finding == nil {
		return nil
	}
	return finding.explain("That setting also disables the truncation guard of %s: observers follow a leader that lost "+
		"records.", textutil.JoinFirst(topics))
}

func checkTieredStorage(f *facts) *Finding {
	topics := f.topicsWhere(func(p health.Partition) bool { return p.Topic.Tiered && usesObservers(f, p.Topic) })
	return aboutTopics(topics, advice.TieredRisk("%s"))
}

func usesObservers(f *facts, t *kafka.Topic) bool {
	return f.listsBroker(t.Name) && !f.snapshot.Observers.Exempt(t.Name)
}

func checkLeftoverThrottle(f *facts) *Finding {
	throttled := f.topicsWhere(func(p health.Partition) bool {
		return p.Topic.Throttled != "" || p.Topic.LeaderThrottled != ""
	})
	moving := f.topicsWhere(func(p health.Partition) bool { return p.IsReassigning() || hasThrottledCopy(p) })
	return aboutTopics(lo.Without(throttled, moving...),
		"A leftover throttle on %s can slow replicas outside the ISR; no reassignment needs it.")
}
