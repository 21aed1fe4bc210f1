package kafka

import (
	"context"
	"slices"
)

// GuardsAllReplicas reports whether every responsive broker says that it is guarded; see [Broker.Guarded].
func (s *Snapshot) GuardsAllReplicas() bool {
	responsive := s.responsive()
	isUnguarded := func(id int32) bool { return !s.Broker(id).Guarded.Value }
	return len(responsive) > 0 && !slices.ContainsFunc(responsive, isUnguarded)
}

// EnablesGuard reports whether brokers with the minimal profile guard their replicas under this configuration. They do
// if a list is stored, even an empty one, or if their observer.ids files list a broker.
func (o *Observers) EnablesGuard() bool {
	list := o.ListOf(ClusterDefault)
	return list.Stored || len(list.Value.IDs) > 0
}

// refusal is a replica that the truncation guard of the minimal profile has stopped.
type refusal struct {
	topic     *Topic
	partition *Partition
	broker    int32
	fork      int64
}

func (s *Snapshot) refusals() (refusals []refusal) {
	for _, broker := range s.MinimalBrokers() {
		for id, stopped := range s.States[broker].Stopped {
			if p := s.Partition(id.Topic, id.Partition); p != nil && slices.Contains(p.Replicas, broker) {
				refusals = append(refusals, refusal{topic: s.Topic(id.Topic), partition: p, broker: broker, fork: stopped.From})
			}
		}
	}
	return refusals
}

// markStopped takes the brokers' word for the diverged replicas of the topics whose epochs cannot be read.
func (s *Snapshot) markStopped() {
	for broker, state := range s.States {
		for id := range state.Stopped {
			p := s.Partition(id.Topic, id.Partition)
			if p == nil || !s.Topic(id.Topic).Unreadable {
				continue
			}
			if stopped, isCurrent := state.StoppedIn(id, p.LeaderEpoch); isCurrent && p.Leader != None {
				l := p.addLog(broker)
				l.Diverged, l.Common = true, Known(stopped.From)
			}
		}
	}
}

// compareStopped marks the stopped replicas of the minimal profile as diverged, and sets their [Log.Common]. The usual
// comparison skips a replica that is still in the ISR, and knows nothing of a fork that the leader has forgotten.
func (in *inspection) compareStopped(ctx context.Context, s *Snapshot) {
	refusals := slices.DeleteFunc(s.refusals(), func(r refusal) bool {
		return r.partition.Leader == None || r.partition.Leader == r.broker
	})
	if len(refusals) == 0 {
		return
	}

	affected := map[*Partition]bool{}
	for _, r := range refusals {
		affected[r.partition] = true
		r.partition.addLog(r.broker)
	}
	lacking := func(lacks func(replica) bool) []replica {
		return s.replicas(func(r replica) bool { return affected[r.partition] && lacks(r) })
	}
	in.readOffsets(ctx, lacking(func(r replica) bool { return !r.Start.Known }), earliestOffset, setStart)
	in.readOffsets(ctx, lacking(func(r replica) bool { return !r.End.Known }), latestOffset, setEnd)
	in.readHistories(ctx, lacking(func(r replica) bool { return !r.LastEpoch.Known }))

	for _, r := range refusals {
		l, leader := r.partition.addLog(r.broker), r.partition.Log(r.partition.Leader)
		l.Diverged, l.MayBeUncommitted = true, false
		l.Common = Known(r.fork)

		// The epochs show that the leader has records beyond the fork only if retention and compaction have spared them.
		isExact := leader.Start.Value <= r.fork && !s.RetentionOf(r.topic, r.broker).Value.Compacts
		if common := l.CommonEnd(leader); common.Known && (isExact || common.Value < r.fork) {
			l.Common = common
		}
	}
}

// readPendingElections reads the leaders' epochs where an interrupted election has left an entry with a Winner. They
// show whether that election has taken place.
func (in *inspection) readPendingElections(ctx context.Context, s *Snapshot) {
	pending := map[ElectedEnd]bool{}
	for _, end := range s.Observers.ElectedEnds() {
		if end.Winner.Known {
			pending[ElectedEnd{TopicID: end.TopicID, Partition: end.Partition}] = true
		}
	}
	if len(pending) == 0 {
		return
	}
	in.readHistories(ctx, s.replicas(func(r replica) bool {
		return r.leads() && !r.LastEpoch.Known && pending[ElectedEnd{TopicID: r.topic.EncodedID(), Partition: r.partition.ID}]
	}))
}
