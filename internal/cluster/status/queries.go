package status

import (
	"cmp"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
)

// PartitionsWhere returns the names of the matching partitions.
func (f *Facts) PartitionsWhere(match func(health.Partition) bool) (names []string) {
	for p := range health.Partitions(f.Snapshot) {
		if match(p) {
			names = append(names, p.Name())
		}
	}
	return names
}

// topicsWhere returns the sorted topics that have a matching partition.
func (f *Facts) topicsWhere(match func(health.Partition) bool) (topics []string) {
	for p := range health.Partitions(f.Snapshot) {
		if match(p) {
			topics = insert(topics, p.Topic.Name)
		}
	}
	return topics
}

// ReplicasWhere returns the sorted brokers of the matching replicas, and the names of their partitions.
func (f *Facts) ReplicasWhere(match func(p health.Partition, broker int32) bool) (brokers []int32, names []string) {
	for p := range health.Partitions(f.Snapshot) {
		for _, id := range p.Replicas {
			if match(p, id) {
				brokers = insert(brokers, id)
				names = append(names, p.Name())
			}
		}
	}
	return brokers, slices.Compact(names)
}

// leadersWhere returns the sorted leaders of the matching partitions, and the names of these partitions.
func (f *Facts) leadersWhere(match func(health.Partition) bool) (leaders []int32, names []string) {
	return f.ReplicasWhere(func(p health.Partition, id int32) bool { return id == p.Leader && match(p) })
}

func (f *Facts) faultsWhere(match func(fault) bool) []fault {
	return lo.Filter(f.faults, func(r fault, _ int) bool { return match(r) })
}

func brokersOf(faults []fault) []int32 {
	return slices.Compact(lo.Map(faults, func(r fault, _ int) int32 { return r.broker }))
}

func partitionsOf(faults []fault) []string {
	return lo.Uniq(lo.Map(faults, func(r fault, _ int) string { return r.partition.Name() }))
}

// stalledBrokers returns the brokers of those faults in which a replica has stopped fetching for an unknown reason.
func (f *Facts) stalledBrokers(faults []fault) []int32 {
	return brokersOf(lo.Filter(faults, func(r fault, _ int) bool {
		// Skip a broker that also has lagging replicas. It is fetching, but may not have reached every partition during the
		// short measurement.
		return isUnexplainedStall(r) && f.ByID[r.broker].Conditions[health.Lagging] == 0
	}))
}

func (f *Facts) responds(broker int32) bool {
	b := f.Snapshot.Broker(broker)
	return b.Alive && !b.Unresponsive
}

// Unresponsive returns the brokers that are registered, but do not answer.
func (f *Facts) Unresponsive() []int32 {
	return f.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return b.Unresponsive })
}

func (f *Facts) offline() []int32 {
	return f.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive })
}

// startable returns the offline brokers, except those that the operator has declared permanently lost (written off).
func (f *Facts) startable() []int32 {
	return lo.Without(f.offline(), f.Extension.WrittenOff...)
}

// HasDiverged reports whether a replica has records that its leader lacks.
func (f *Facts) HasDiverged() bool { return len(f.Divergence.partitions) > 0 }

// CanRescue reports whether followers have the only copy of some logs, and can be made the leaders now.
func (f *Facts) CanRescue() bool { return f.advisor.Rescue.Goal == advice.KeepSoleCopies }

// quorumNeeds reports whether the controller quorum is known to be lost without the node.
func (f *Facts) quorumNeeds(id int32) bool {
	return f.Snapshot.Quorum != nil && !health.QuorumSurvives(f.Snapshot, []int32{id})
}

// exempt reports whether the partition's topic is intentionally unprotected.
func (f *Facts) exempt(p health.Partition) bool {
	return slices.Contains(f.options.IgnoreTopics, p.Topic.Name) || f.Snapshot.Observers.Exempt(p.Topic.Name)
}

// listsBroker reports whether the topic's observer list may include a broker of the cluster.
func (f *Facts) listsBroker(topic string) bool {
	return slices.ContainsFunc(f.Snapshot.Brokers, f.Snapshot.Observers.Of(topic).List.Value.MayContain)
}

// topicsToProtect returns the arguments for 'protect --all' with the ignored topics excluded. It omits ignored topics
// that do not exist, because the protect command would reject their names.
func (f *Facts) topicsToProtect() advice.Targets {
	exists := func(topic string, _ int) bool { return f.Snapshot.Topic(topic) != nil }
	return advice.Targets{IgnoredTopics: lo.Filter(f.options.IgnoreTopics, exists)}
}

// refusalOf returns the error with which a command that changes the placement would be refused now, or nil.
func (f *Facts) refusalOf(step advice.Step) (err error) {
	t := step.Targets
	roles := operate.Request{Brokers: t.Brokers, Racks: t.Racks, IgnoreFile: t.IgnoreFile}
	switch step.Kind {
	case advice.Demote:
		roles.Topics = t.Topics
		_, err = operate.PlanDemotion(f.Snapshot, roles)
	case advice.Protect:
		request := operate.ProtectRequest{
			Topics: operate.TopicSelection{Named: t.Topics, Ignored: t.IgnoredTopics},
			Demote: roles,
			Count:  kafka.Value[int]{Value: t.Observers, Known: t.Observers > 0},
		}
		// Planning every move takes seconds on a large cluster. One partition shows whether a topic's shape can be met.
		sample := *f.Snapshot
		sample.Topics = lo.Map(sample.Topics, func(t kafka.Topic, _ int) kafka.Topic {
			t.Partitions = t.Partitions[:min(1, len(t.Partitions))]
			return t
		})
		if _, err = operate.PlanProtection(&sample, request); err != nil {
			_, err = operate.PlanProtection(f.Snapshot, request)
		}
	default:
		if f.advisor.Refusal != nil {
			err = f.advisor.Refusal(step)
		}
	}
	return err
}

// alwaysFor returns the arguments that set the promotion policy "always" on the topics. With ZooKeeper or the minimal
// profile, the policy can only be set for the whole cluster.
func (f *Facts) alwaysFor(topics []string) advice.Targets {
	if !f.Features.Overrides {
		topics = nil
	}
	return advice.Targets{Policy: string(kafka.Always), Topics: topics}
}

// canAddSpareTo reports whether 'protect --all' would give the topic a spare full replica, that is, more full replicas
// than min.insync.replicas.
func (f *Facts) canAddSpareTo(topic string) bool {
	t := f.Snapshot.Topic(topic)
	p := health.PartitionsOf(f.Snapshot, t)[0]
	return !f.exempt(p) && f.planner != nil && f.planner.ShapeOf(t).Counts().Full > p.MinISR()
}

// LeaderlessPartitions refers to the partitions without a leader, by name if there is only one.
func (f *Facts) LeaderlessPartitions() advice.Partitions {
	if f.Leaderless == 1 {
		return advice.Partitions{Count: 1, Name: f.PartitionsWhere(isLeaderless)[0]}
	}
	return advice.Partitions{Count: f.Leaderless}
}

func (f *Facts) outage() triage.Outage {
	isPromotable := func(b Broker, _ int) (int32, bool) { return b.ID, b.Alive && b.Observer }
	awaited := lo.Intersect(f.startable(), elect.Awaited(f.Snapshot, f.election)) // their start deletes records
	return triage.Outage{
		Snapshot:       f.Snapshot,
		StartCondition: f.Extension.StartCondition,
		Leaderless:     f.LeaderlessPartitions(),
		Startable:      append(lo.Without(f.startable(), awaited...), awaited...),
		Promotable:     lo.FilterMap(f.Brokers, isPromotable),
		Stalled:        brokersOf(f.faultsWhere(isStalled)),
	}
}

// RestartSteps returns a step to restart each broker. If a restart would lose the controller quorum, the
// step is to check the broker's server log instead.
func (f *Facts) RestartSteps(brokers []int32, condition advice.Condition) []advice.Step {
	return lo.Map(brokers, func(id int32, _ int) advice.Step {
		if f.quorumNeeds(id) {
			forecast := advice.Forecast{Effect: advice.AvoidsQuorumLoss}
			return advice.Step{Kind: advice.CheckServerLog, Targets: onBrokers(id), Forecast: forecast}
		}
		forecast := advice.Forecast{Condition: condition, WritesPause: max(f.ByID[id].Stops, f.ByID[id].Leaderless)}
		return advice.Step{Kind: advice.RestartBrokers, Targets: onBrokers(id), Forecast: forecast}
	})
}

// isPlacedLikeObserver reports whether, in each of its assignments, the broker is preceded by at least
// min.insync.replicas replicas and followed only by observers. It ignores intentionally unprotected topics.
func (f *Facts) isPlacedLikeObserver(broker int32) bool {
	exceptions := f.topicsWhere(func(p health.Partition) bool {
		i := slices.Index(p.Replicas, broker)
		return i >= 0 && !f.exempt(p) && (i < p.MinISR() || !lo.EveryBy(p.Replicas[i+1:], p.Lists))
	})
	return len(exceptions) == 0
}

// lacksObserversBeside reports whether the layout can no longer be met, or all of the broker's partitions have too few
// observers.
func (f *Facts) lacksObserversBeside(broker int32) bool {
	protected := f.topicsWhere(func(p health.Partition) bool {
		wanted := max(1, p.Settings().Count.Value)
		return slices.Contains(p.Replicas, broker) && lo.CountBy(p.Replicas, p.IsObserver) >= wanted
	})
	return len(protected) == 0 || lo.FromPtr(f.Drift).Unmet != ""
}

func isLeaderless(p health.Partition) bool { return !p.HasLeader() }

func isBelowMinISR(p health.Partition) bool { return p.State() == health.BelowMinISR }

func isUnderReplicated(p health.Partition) bool {
	return slices.ContainsFunc(p.Replicas, func(id int32) bool { return missingFromISR(p, id) })
}

// isNearMaxLag reports whether the partition still accepts writes, but will soon exceed observer.max.lag.ms.
func isNearMaxLag(p health.Partition) bool {
	return p.State() == health.Writable && p.ExceedsMaxLagAfter(health.Event{})
}

// hasThrottledCopy reports whether this tool is copying a replica for which Kafka reports no reassignment.
func hasThrottledCopy(p health.Partition) bool {
	return p.Topic.Throttled != "" && !p.IsReassigning() && slices.ContainsFunc(p.Replicas, p.IsCopying)
}

// missingFromISR reports whether a full replica is outside the ISR. It ignores replicas that a reassignment is adding.
func missingFromISR(p health.Partition, id int32) bool {
	return !p.InISR(id) && !p.IsAdding(id) && !p.IsObserver(id)
}

// insert adds v to a sorted set.
func insert[T cmp.Ordered](set []T, v T) []T {
	if i, found := slices.BinarySearch(set, v); !found {
		return slices.Insert(set, i, v)
	}
	return set
}

func sortedUnion(a, b []int32) []int32 { return slices.Sorted(slices.Values(lo.Union(a, b))) }

// OfflineOutsiders returns the offline replicas of leaderless partitions that Kafka would not elect by itself.
func (f *Facts) OfflineOutsiders() []int32 {
	replicas, _ := f.ReplicasWhere(func(p health.Partition, _ int32) bool { return !p.HasLeader() })
	return lo.Without(lo.Intersect(replicas, f.startable()), f.LastInSync...)
}

// AllStalledBrokers returns the brokers on which a replica has stopped fetching for an unknown reason.
func (f *Facts) AllStalledBrokers() []int32 { return f.stalledBrokers(f.faults) }

// MayBeOutdone reports whether an offline full replica may have a better log than a diverged one.
func (f *Facts) MayBeOutdone() bool {
	return slices.ContainsFunc(f.faults, func(r fault) bool {
		isAbsent := func(id int32) bool { return r.partition.IsOffline(id) && !r.partition.IsObserver(id) }
		return isDiverged(r) && !r.observer && slices.ContainsFunc(r.partition.Replicas, isAbsent)
	})
}
