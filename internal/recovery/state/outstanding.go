package state

import (
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// Outstanding describes the work that remains before a recovery can be closed.
//
// A "saved file" is a file to which a broker copied records before truncating them. It needs no more work once
// its records are exported or "written off", that is, declared permanently lost by the operator.
type Outstanding struct {
	Phase Phase `json:"phase"`
	// Began is the time at which the recovery began. It is unknown if saved files exist, but no failover or salvage has
	// run yet.
	Began kafka.Value[time.Time] `json:"began"`
	// Interrupted is a failover or an election that has not finished. It may still be running.
	Interrupted *Command `json:"interrupted,omitempty"`
	// ReturnedEarly lists the brokers that must be shut down before the interrupted failover can resume; see
	// [State.ReturnedEarly].
	ReturnedEarly []int32 `json:"-"`
	// QuorumRecovered is set after a quorum recovery, while the lost site's controllers must not start with their old
	// metadata. It is cleared once the quorum has as many voters as before.
	QuorumRecovered bool `json:"quorumRecovered,omitempty"`
	// Awaited lists the brokers that the recovery waits for. They may hold acknowledged records, and their logs cannot be
	// compared with the leaders' logs yet.
	Awaited []int32 `json:"awaited,omitempty"`
	// Holders lists the brokers that may hold the only copy of acknowledged records. Normally it equals Awaited. While a
	// partition has no leader, it lists that partition's offline brokers and the offline brokers in Awaited.
	Holders []int32 `json:"holders,omitempty"`
	// WrittenOff lists the offline brokers that the operator has declared lost, but that are still registered or assigned.
	WrittenOff []int32 `json:"writtenOff,omitempty"`
	// Diverged counts the replicas that keep records which their leaders have lost.
	Diverged int `json:"diverged,omitempty"`
	// Stalled lists the brokers on which a diverged replica could not be truncated, because it did not fetch.
	Stalled []int32 `json:"-"`
	// Stale lists the brokers whose replicas may have missed tombstones; see [State.StaleReplicas].
	Stale []int32 `json:"stale,omitempty"`
	// Incomplete counts the replicas that lack their leader's oldest records. They keep the recovery open, because
	// without one they look as if retention had removed those records.
	Incomplete int `json:"incomplete,omitempty"`
	// incomplete holds the replicas that Incomplete counts.
	incomplete map[Replica]struct{}
	// Blockers lists the brokers whose offline replicas keep all diverged, stale and incomplete replicas from being
	// copied again. It is empty while a salvage could still export or repair one of them.
	Blockers []int32 `json:"blockers,omitempty"`
	// Saved maps each broker to its saved files that are neither exported nor written off.
	Saved map[int32][]kafka.SavedRecords `json:"saved,omitempty"`
	// SavedUncommitted is set if the records in Saved are known to be uncommitted writes from a change of leader.
	SavedUncommitted bool `json:"-"`
	// Exports lists the exports that a salvage has not added to the report yet.
	Exports []Export `json:"exports,omitempty"`
	// Groups is set while consumer groups may skip records, and Transactions while transactions may hang.
	Groups       bool `json:"groups,omitempty"`
	Transactions bool `json:"transactions,omitempty"`
	// UndecidedGroups are rewound only if the operator asks for it.
	UndecidedGroups []string `json:"undecidedGroups,omitempty"`
	// InDoubt is set until the transactions whose outcome is in doubt are exported.
	InDoubt bool `json:"inDoubt,omitempty"`
	// TemporaryOverrides is set while observer settings or assignments have temporary values.
	TemporaryOverrides bool `json:"temporaryOverrides,omitempty"`
	// MinISR lists the topics whose min.insync.replicas is lowered.
	MinISR []operate.MinISR `json:"minIsr,omitempty"`
	// MaxLag is set while observer.max.lag.ms is disabled.
	MaxLag bool `json:"maxLag,omitempty"`
}

// Assess returns what is outstanding, or nil if no recovery is open and all saved files are exported or written off.
// The snapshot must come from [kafka.Client.Inspect]. It fails if the stored state is damaged.
func Assess(s *kafka.Snapshot) (*Outstanding, error) {
	state, err := Load(s)
	if err != nil {
		return nil, err
	}
	settled, err := LoadSettled(s)
	if err != nil {
		return nil, err
	}

	if state != nil {
		return state.Outstanding(s, settled), nil
	}
	if saved := Unsettled(s, settled); len(saved) > 0 {
		return &Outstanding{Phase: Waiting, Saved: saved, Diverged: len(Diverged(s))}, nil
	}
	return nil, nil
}

// Outstanding returns the work that remains. The snapshot must come from [kafka.Client.Inspect].
func (state *State) Outstanding(s *kafka.Snapshot, settled Settled) *Outstanding {
	stale := lo.Uniq(lo.Map(state.StaleReplicas(s), func(r Replica, _ int) int32 { return r.Broker }))
	incomplete := lo.Keyify(state.IncompleteReplicas(s))
	return &Outstanding{
		Phase:              state.Phase,
		Stale:              slices.Sorted(slices.Values(stale)),
		Stalled:            state.Stalled,
		Incomplete:         len(incomplete),
		incomplete:         incomplete,
		Blockers:           state.blockers(s),
		Began:              kafka.Known(state.Began),
		Interrupted:        state.Running,
		ReturnedEarly:      state.ReturnedEarly(s),
		QuorumRecovered:    state.QuorumRecovered && !hasAllVoters(s),
		Holders:            state.holders(s),
		WrittenOff:         s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive && state.HasWrittenOff(b.ID) }),
		Awaited:            state.Awaited(s),
		Diverged:           len(Diverged(s)),
		Saved:              Unsettled(s, settled),
		SavedUncommitted:   s.SavedUncommitted && !state.QuorumRecovered && len(state.TruncationOffsets) == 0,
		Exports:            state.Exports,
		Groups:             !state.Rewinds.IsZero(),
		UndecidedGroups:    state.Rewinds.Undecided,
		Transactions:       state.Transactions.MayHang,
		InDoubt:            len(state.Transactions.InDoubt) > 0,
		TemporaryOverrides: !state.TemporaryOverrides.IsZero(),
		MinISR:             state.MinISR,
		MaxLag:             len(state.MaxLag) > 0,
	}
}

// IsIncomplete reports whether [Outstanding.Incomplete] counts the replica. o may be nil.
func (o *Outstanding) IsIncomplete(id kafka.PartitionID, broker int32) bool {
	return o != nil && lo.HasKey(o.incomplete, Replica{PartitionID: id, Broker: broker})
}

// IncompleteReplicas returns the followers that lack their leader's oldest records, according to the snapshot or to an
// earlier command.
func (state *State) IncompleteReplicas(s *kafka.Snapshot) (replicas []Replica) {
	known := lo.Keyify(state.Copies.Incomplete)
	for p := range health.Partitions(s) {
		for _, broker := range p.Replicas {
			r := Replica{PartitionID: p.PartitionID(), Broker: broker}
			// A broker that was offline during the election may have joined the ISR before its log was ever compared.
			// That does not apply to an in-sync replica of a partition without observers, which no failover has changed.
			mayHaveFailedOver := !p.InISR(broker) || slices.ContainsFunc(p.Replicas, p.Lists)
			returnedLate := p.Log(broker).StartsLate && slices.Contains(state.Brokers, broker) && mayHaveFailedOver
			if p.Log(broker).Incomplete || returnedLate || lo.HasKey(known, r) && !startsWithLeader(p, broker) {
				replicas = append(replicas, r)
			}
		}
	}
	return replicas
}

// startsWithLeader reports whether the replica is known to have its leader's oldest records, or is the leader.
func startsWithLeader(p health.Partition, broker int32) bool {
	start := p.Log(broker).Start
	return broker == p.Leader || start.Known && start.Value <= p.Log(p.Leader).Start.Value
}

// blockers computes [Outstanding.Blockers].
func (state *State) blockers(s *kafka.Snapshot) (brokers []int32) {
	diverged := Diverged(s)
	if len(diverged) > 0 && Fingerprint(s, diverged) != state.Copies.Deferred {
		return nil
	}

	replicas := slices.Concat(state.StaleReplicas(s), state.IncompleteReplicas(s))
	for _, d := range diverged {
		replicas = append(replicas, Replica{PartitionID: d.PartitionID, Broker: d.Broker})
	}
	for _, r := range replicas {
		p, _ := health.Find(s, r.PartitionID)
		offline := p.OfflineBlockers(r.Broker)
		if len(offline) == 0 {
			return nil
		}
		brokers = lo.Union(brokers, offline)
	}
	slices.Sort(brokers)
	return brokers
}

// Awaited returns the brokers that were offline during an election, and whose records are not accounted for yet. A
// broker is accounted for once it reports its saved files, and each of its affected logs is known to be either a prefix
// of the leader's log, or diverged.
func (state *State) Awaited(s *kafka.Snapshot) []int32 {
	awaited := map[int32]bool{}
	for _, broker := range state.Brokers {
		awaited[broker] = !s.States[broker].Reported()
	}

	for p := range health.Partitions(s) {
		_, truncated := state.TruncationOffsets.Get(p.PartitionID())
		mayHaveLostRecords := truncated || state.QuorumRecovered
		for _, broker := range p.Replicas {
			if already, listed := awaited[broker]; listed && !already && mayHaveLostRecords {
				condition := p.Replica(broker).Condition
				awaited[broker] = !condition.Redundant() && condition != health.Diverged
			}
		}
	}
	return lo.Filter(state.Brokers, func(broker int32, _ int) bool { return awaited[broker] })
}

// ReturnedEarly returns the brokers that must stop before an interrupted failover resumes, or a shorter log would win:
//
//  1. The failover promotes the observer that it plans to elect, and is killed.
//  2. A broker of the lost site returns without its last records, and leads. Other replicas follow it.
//  3. The planned winner has records that this leader lacks, and would truncate them when the failover ends.
//
// The result lists the online brokers of the lost site, and the other in-sync replicas. Stopping only some of them is
// not enough, because any of the others can take over.
func (state *State) ReturnedEarly(s *kafka.Snapshot) (brokers []int32) {
	if state.Running == nil {
		return nil
	}

	returned := s.BrokersWhere(func(b kafka.Broker) bool {
		return b.Alive && slices.Contains(state.Brokers, b.ID) && !slices.Contains(state.Running.Racks, b.Rack)
	})

	var winners []int32
	failovers := s.Observers.Failovers()
	for p := range health.Partitions(s) {
		epoch, planned := state.Epochs.Get(p.PartitionID())
		if planned && !p.HasLeader() {
			p = withLikelyLeader(p, int32(epoch))
		}

		// Ignore records that were lost in an earlier failover, because even a leader with an intact disk lacks them.
		longer := lo.Filter(p.Logs, func(l kafka.Log, _ int) bool {
			shared := min(failovers.LostFrom(p.Topic, p.ID, int32(epoch)), failovers.LostFrom(p.Topic, p.ID, l.LastEpoch.Value))
			isSoleCopy := shared == 0 && !state.Running.Revert
			return l.Diverged && (l.Common.Value < shared || isSoleCopy)
		})

		isShort := p.WritesFail() && slices.ContainsFunc(p.Replicas, p.IsOffline)
		isExposed := func(l kafka.Log) bool {
			isPromoted := p.Lists(p.Leader) && !p.Lists(l.Broker)
			return isPromoted || isShort && slices.Contains(state.Running.Racks, s.Broker(l.Broker).Rack)
		}
		if len(state.Running.Racks) > 0 && slices.Contains(returned, p.Leader) && slices.ContainsFunc(longer, isExposed) {
			brokers = lo.Union(brokers, returned)
			continue
		}

		// The planned winner is in danger whoever leads, because the returned broker may have handed over to a follower.
		// That follower must keep running if it is the winner of another partition.
		end, planned := state.TruncationOffsets.Get(p.PartitionID())
		winner, found := lo.Find(longer, func(l kafka.Log) bool { return l.End.Value == end && !p.Lists(l.Broker) })
		outage := lo.Union(brokers, returned, p.ISR)
		// Without a new site, only a whole log justifies the outage. The broker saves a shorter tail before it truncates.
		isJustified := planned && found && (len(state.Running.Racks) > 0 || winner.Common.Value <= winner.Start.Value)
		if isJustified && !lo.Some(outage, append(winners, winner.Broker)) && health.QuorumSurvives(s, outage) {
			winners, brokers = append(winners, winner.Broker), outage
		}
	}
	slices.Sort(brokers)
	return brokers
}

// withLikelyLeader returns a leaderless partition as if it were led by a live replica that has records from after the
// given epoch, if there is one. Such a replica would win an election even with a shorter log.
func withLikelyLeader(p health.Partition, epoch int32) health.Partition {
	newer := lo.Filter(p.Logs, func(l kafka.Log, _ int) bool { return l.LastEpoch.Value > epoch })
	if len(newer) == 0 {
		return p
	}

	p.Partition = new(*p.Partition)
	p.Leader = newer[0].Broker
	p.ISR = lo.Map(newer, func(l kafka.Log, _ int) int32 { return l.Broker })
	p.Logs = lo.Map(p.Logs, func(l kafka.Log, _ int) kafka.Log {
		l.Common = l.CommonEnd(newer[0])
		l.Diverged = l.LastEpoch.Value <= epoch && l.Common.Known && l.Common.Value < l.End.Value
		return l
	})
	return p
}

func (state *State) holders(s *kafka.Snapshot) []int32 {
	offline := map[int32]bool{}
	for p := range health.Partitions(s) {
		for _, broker := range p.Replicas {
			if !p.HasLeader() && p.IsOffline(broker) && !state.HasWrittenOff(broker) {
				offline[broker] = true
			}
		}
	}

	if len(offline) == 0 {
		return state.Awaited(s)
	}
	return s.BrokersWhere(func(b kafka.Broker) bool {
		return offline[b.ID] || !b.Alive && slices.Contains(state.Brokers, b.ID)
	})
}

// LeftBehind reports whether a replica has diverged because it was offline during an election of this recovery. It
// returns false for other causes, such as a leader that has lost its disk. The receiver may be nil.
func (state *State) LeftBehind(id kafka.PartitionID, replica, leader kafka.Log) bool {
	if state == nil {
		return false
	}

	loss := LossOn(id, replica)
	truncatedAt, elected := state.TruncationOffsets.Get(id)
	epoch, _ := state.Epochs.Get(id)
	wasOffline := slices.Contains(state.Brokers, replica.Broker) || state.HasWrittenOff(replica.Broker)
	hasElectedLog := slices.ContainsFunc(leader.Epochs, func(e kafka.EpochEnd) bool {
		return int64(e.Epoch) <= epoch && e.End >= truncatedAt
	})
	return elected && wasOffline && (state.Explains(loss) || hasElectedLog && !state.truncatedBefore(loss))
}

// HasWrittenOff reports whether the operator has declared the broker lost, and no later election waits for its records.
func (state *State) HasWrittenOff(broker int32) bool {
	return slices.Contains(state.WrittenOff, broker) && !slices.Contains(state.Brokers, broker)
}

// Unsettled maps each broker to its saved files that are neither exported nor written off.
func Unsettled(s *kafka.Snapshot, settled Settled) map[int32][]kafka.SavedRecords {
	saved := map[int32][]kafka.SavedRecords{}
	for broker, state := range s.States {
		for _, f := range state.Saved {
			if !settled.Has(broker, f) {
				saved[broker] = append(saved[broker], f)
			}
		}
	}
	return saved
}

// SavingBrokers returns the sorted IDs of the brokers with saved files that are neither exported nor written off.
func (o *Outstanding) SavingBrokers() []int32 { return slices.Sorted(maps.Keys(o.Saved)) }

// NeedsRepair reports whether there is work that a salvage can do on any machine, without waiting for a broker.
func (o *Outstanding) NeedsRepair() bool {
	canRebuild := o.Diverged+len(o.Stale)+o.Incomplete > 0 && !o.IsBlocked()
	return canRebuild || o.Groups || o.Transactions || o.TemporaryOverrides
}

// IsBlocked reports whether the replicas that are left to repair all wait for [Outstanding.Blockers]. The receiver may
// be nil.
func (o *Outstanding) IsBlocked() bool {
	return o != nil && len(o.Blockers) > 0
}

// MissesRecords reports whether acknowledged records may exist that the leaders lack.
func (o *Outstanding) MissesRecords() bool {
	return len(o.Awaited)+o.Diverged+len(o.Saved)+len(o.Exports) > 0 || o.InDoubt
}

// Relaxed reports whether min.insync.replicas is lowered or observer.max.lag.ms is disabled.
func (o *Outstanding) Relaxed() bool { return len(o.MinISR) > 0 || o.MaxLag }

// Finished reports whether the recovery can be closed.
func (o *Outstanding) Finished() bool {
	awaitsBrokers := o.IsBlocked() || len(o.WrittenOff) > 0
	return o.Interrupted == nil && !o.NeedsRepair() && !o.MissesRecords() && !o.Relaxed() && !awaitsBrokers
}

// Replica is one broker's copy of a partition.
type Replica struct {
	kafka.PartitionID
	Broker int32 `json:"broker"`
}

// StaleReplicas returns the online replicas of compacted topics that may have been offline for longer than
// delete.retention.ms. The leader may have removed tombstones meanwhile. Such a replica catches up by itself and looks
// healthy, but keeps the deleted keys, and serves them once it leads. Only a full copy repairs it.
//
// The time at which a broker returned is not recorded, so the broker is assumed to have been offline from the start of
// the recovery until a salvage sees it. The receiver may be nil.
func (state *State) StaleReplicas(s *kafka.Snapshot) []Replica {
	if state == nil {
		return nil
	}

	var stale []Replica
	copied := lo.Keyify(state.Copies.Done)
	for t, p := range s.Partitions() {
		if !t.Compacted || time.Since(state.Began) < t.DeleteRetention || p.Leader == kafka.None {
			continue
		}

		for _, broker := range p.Replicas {
			replica := Replica{PartitionID: kafka.PartitionID{Topic: t.Name, Partition: p.ID}, Broker: broker}
			hasReturned := slices.Contains(state.Brokers, broker) && s.Broker(broker).Alive
			if hasReturned && broker != p.Leader && !p.Log(p.Leader).Empty() && !lo.HasKey(copied, replica) {
				stale = append(stale, replica)
			}
		}
	}
	return stale
}
