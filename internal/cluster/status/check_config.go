package status

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

const ineffectiveConfig = "part of the observer configuration has no effect"

func checkListedBrokerAbsent(f *Facts) *Finding {
	finding := &Finding{Nodes: lo.Without(f.Snapshot.Observers.Union().IDs, lo.Keys(f.ByID)...)}
	for _, id := range finding.Nodes {
		finding.Explain("Broker %d is listed as an observer, but is not in the cluster.", id)
	}
	finding.Advise(advice.Promote, onBrokers(finding.Nodes...), advice.Forecast{Effect: advice.Unlists})
	return ifExplained(finding)
}

func checkListedRackEmpty(f *Facts) *Finding {
	racks := lo.Without(f.Snapshot.Observers.Union().Racks, f.Snapshot.Racks()...)
	if len(racks) == 0 || slices.ContainsFunc(f.Snapshot.Brokers, kafka.Broker.RackUnknown) {
		return nil
	}

	finding := &Finding{Summary: ineffectiveConfig}
	for _, rack := range racks {
		finding.Explain("Rack %q is listed for observers, but no broker is in it.", rack)
	}
	return finding.Advise(advice.Promote, advice.Targets{Racks: racks}, advice.Forecast{Effect: advice.Unlists})
}

func checkRoleUnknown(f *Facts) *Finding {
	brokers := f.Snapshot.BrokersWhere(kafka.Broker.RackUnknown)
	racks := f.Snapshot.Observers.Union().Racks
	if len(brokers) == 0 || len(racks) == 0 {
		return nil
	}

	finding := &Finding{Nodes: brokers}
	for _, rack := range lo.Without(racks, f.Snapshot.Racks()...) {
		finding.Explain("Rack %q is listed for observers, but has no online broker.", rack)
	}
	return finding.Explain("The role of %s is unknown: observers are listed by rack, and the cluster does not report "+
		"the racks of offline brokers.", textutil.Brokers(brokers))
}

// checkOverrideWithoutTopic finds settings for unknown topics. Its severity is only [Note], because the topic may be
// created later, or be hidden by ACLs.
func checkOverrideWithoutTopic(f *Facts) *Finding {
	mayExist := func(topic string) bool { return f.Snapshot.Topic(topic) != nil || f.Snapshot.MayHide(topic) }
	topics := slices.DeleteFunc(f.Snapshot.Observers.Overrides(), mayExist)
	if len(topics) == 0 {
		return nil
	}
	return aboutTopics(topics, "There are settings for topics that do not exist: %s.").
		Advise(advice.ResetTopics, advice.Targets{Topics: topics}, advice.Forecast{Condition: advice.IfTopicsDeleted})
}

func checkSettingInvalid(f *Facts) *Finding {
	o := &f.Snapshot.Observers
	finding := &Finding{Summary: ineffectiveConfig}
	for _, key := range slices.Sorted(maps.Keys(o.Invalid)) {
		finding.Explain("Brokers ignore %q: %s.", key+"="+o.Configs[key], o.Invalid[key])
	}
	finding.Advise(advice.ResetInvalid, advice.Targets{}, advice.Forecast{Effect: advice.DeletesInvalidKeys})
	return ifExplained(finding)
}

func checkMaxLagIneffective(f *Facts) *Finding {
	return aboutPartitions(f.PartitionsWhere(health.Partition.MaxLagIgnoresRacks), "observer.max.lag.ms does not "+
		"limit the RPO of %s: with ZooKeeper, an observer in the rack of a full replica satisfies it too.")
}

func checkRackLoss(f *Facts) *Finding {
	// Skip the check if there is only one rack, because the risk is then obvious. Also skip it while replicas are behind,
	// because the predictions would reflect that temporary fault rather than the placement of the replicas.
	if len(f.Racks) == 1 || f.UnderReplicated > 0 || len(f.topicsWhere(isNearMaxLag)) > 0 {
		return nil
	}

	finding := &Finding{}
	for _, r := range f.Racks {
		if r.LosesQuorum.Value {
			finding.Explain("The loss of rack %s would break the controller quorum.", r.Rack)
		} else if r.Stops > 0 {
			finding.Explain("The loss of rack %s would stop writes on %s.", r.Rack, partitions(r.Stops))
		}
	}
	return ifExplained(finding)
}

func checkQuorumPlacement(f *Facts) *Finding {
	risk := f.Quorum.FailoverRisk()
	if risk == "" || f.Quorum.State != QuorumAvailable || f.ObserverLag.Measured == 0 {
		return nil
	}
	return &Finding{Details: []string{risk}}
}

func checkPromotionIneffective(f *Facts) *Finding {
	var limits operate.PromotionLimits
	for p := range health.Partitions(f.Snapshot) {
		limits.Add(p)
	}
	return ifExplained(&Finding{Topics: limits.Topics(), Details: limits.Warnings()})
}

func checkSocketBuffers(f *Facts) *Finding {
	if f.ObserverLag.Measured == 0 {
		return nil
	}
	return ifExplained(&Finding{Details: health.BufferWarnings(f.Snapshot)})
}

func checkMaxLagOneCopy(f *Facts) *Finding {
	names := f.PartitionsWhere(func(p health.Partition) bool {
		return p.Settings().MaxLag.Value > 0 && slices.ContainsFunc(p.Replicas, p.MaxLagDependsOn)
	})
	return aboutPartitions(names, "One restart can stop writes on %s: only one remote copy satisfies observer.max.lag.ms.")
}

func checkNoLease(f *Facts) *Finding {
	topics := f.topicsWhere(func(p health.Partition) bool {
		return f.Features.Overrides && p.Settings().Lease.Value == 0 && p.RackHoldsISR()
	})
	return aboutTopics(topics, "All in-sync replicas of %s are in one rack, which would keep acknowledging writes if it "+
		"were cut off. A lease stops that, unless the rack also has the controller quorum: 'observerctl policy --lease 9s'.")
}

// checkGuardOff finds the replicas whose broker allows unclean elections, although that of another replica does not.
func checkGuardOff(f *Facts) *Finding {
	s := f.Snapshot
	brokers, names := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		forbids := func(other int32) bool { return s.UncleanElectionOn(p.Topic, other) == kafka.Known(false) }
		return s.UncleanElectionOn(p.Topic, id).Value && slices.ContainsFunc(p.Replicas, forbids)
	})
	if len(brokers) == 0 || !s.Observers.EnablesGuard() {
		return nil
	}
	finding := &Finding{Nodes: brokers, Partitions: names}
	finding.Summary = Subject("broker", brokers, "has", "have") + " no truncation guard"
	return finding.Explain("The replicas of %s on %s can delete committed records that a leader has lost. Remove "+
		"unclean.leader.election.enable=true from the configuration of %[2]s; the other brokers do not have it.",
		textutil.JoinFirst(names), textutil.Brokers(brokers))
}

func checkUncleanElection(f *Facts) *Finding {
	topics := f.topicsWhere(func(p health.Partition) bool { return p.Topic.UncleanElection && usesObservers(f, p.Topic) })
	finding := aboutTopics(topics, advice.UncleanPromotionRisk("%s"))
	if finding == nil {
		return nil
	}
	return finding.Explain("That setting also disables the truncation guard of %s: observers follow a leader that lost "+
		"records.", textutil.JoinFirst(topics))
}

func checkTieredStorage(f *Facts) *Finding {
	topics := f.topicsWhere(func(p health.Partition) bool { return p.Topic.Tiered && usesObservers(f, p.Topic) })
	return aboutTopics(topics, advice.TieredRisk("%s"))
}

func usesObservers(f *Facts, t *kafka.Topic) bool {
	return f.listsBroker(t.Name) && !f.Snapshot.Observers.Exempt(t.Name)
}

func checkLeftoverThrottle(f *Facts) *Finding {
	throttled := f.topicsWhere(func(p health.Partition) bool {
		return p.Topic.Throttled != "" || p.Topic.LeaderThrottled != ""
	})
	moving := f.topicsWhere(func(p health.Partition) bool { return p.IsReassigning() || hasThrottledCopy(p) })
	return aboutTopics(lo.Without(throttled, moving...),
		"A leftover throttle on %s can slow replicas outside the ISR; no reassignment needs it.")
}

// checkSettingsIgnored finds the settings that remain from the full profile, or that were meant for it.
func checkSettingsIgnored(f *Facts) *Finding {
	keys := f.Snapshot.IgnoredSettings
	if len(keys) == 0 {
		return nil
	}
	finding := &Finding{Summary: "the minimal profile ignores stored settings", Nodes: f.Snapshot.MinimalBrokers()}
	finding.Explain("The minimal profile on %s ignores %s. Either install jars from "+
		"'observer-patch apply --profile full', or delete these cluster defaults.",
		textutil.Brokers(finding.Nodes), textutil.Sanitize(textutil.JoinFirst(keys)))
	return finding.Advise(advice.ResetInvalid, advice.Targets{}, advice.Forecast{Effect: advice.DeletesInvalidKeys})
}

// checkElectionTooLarge warns before a cluster outgrows the record of an election.
func checkElectionTooLarge(f *Facts) *Finding {
	if f.Features.Recovery || !f.Snapshot.Observers.ZooKeeper {
		return nil
	}
	if err := elect.CheckRoom(f.Snapshot); err != nil {
		return new(Finding).Explain("The record of an election of all partitions may not fit into the cluster's metadata: "+
			"%s. Delete topics, remove the observers of unimportant ones, or migrate to KRaft.", err)
	}
	return nil
}
