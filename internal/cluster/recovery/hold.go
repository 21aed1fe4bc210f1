package recovery

import (
	"context"
	"fmt"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/cluster/safety"
)

// This file sets and releases the [kafka.Hold]. A change takes effect when the state is saved.

const (
	// heartbeatWait is how long all reads stay held after members were removed. A member learns of that from its next
	// heartbeat, which by default is due within 3 s, or 5 s with the consumer protocol. Until then it would read new
	// records, and it would read them again after it has rejoined.
	heartbeatWait = 6 * time.Second
	// coordinatorTimeout is how long after an outage a member may still be waiting for its old coordinator. Clients give
	// up after a request timeout or a session timeout, which by default take up to 45 s, and must then reconnect.
	coordinatorTimeout = time.Minute
	maxMemberWait      = 45 * time.Second
)

// checkHold notices if the hold has expired while repairs depended on it. The rewinds are then late.
func (r *run) checkHold() {
	if r.store.HoldExpired() && len(r.state.Rewinds.Held) > 0 {
		r.state.Rewinds.Postpone(nil)
		r.store.Findings.HoldExpired = true
		if r.state.Running != nil {
			r.state.Running.HoldExpired = true
		}
	}
	if lo.FromPtr(r.state.Running).HoldExpired && !r.result.HoldExpired {
		r.result.HoldExpired = true
		r.operator.Notify(HoldExpired{})
	}
}

// holdProducers holds producers, and the markers that their coordinators could write to a hanging transaction.
func (r *run) holdProducers(producers []txn.Producer, open []txn.Open) {
	byID := lo.KeyBy(producers, func(p txn.Producer) int64 { return p.ProducerID })
	r.store.Hold.Add(kafka.HeldTransactionalIDs, transactionalIDs(producers)...)
	r.store.Hold.Add(kafka.HeldMarkers, lo.FilterMap(open, func(o txn.Open, _ int) (string, bool) {
		return fmt.Sprint(o.ProducerID), o.Hanging && lo.HasKey(byID, o.ProducerID)
	})...)
}

// holdGroups holds the groups that need a repair.
func (r *run) holdGroups(ctx context.Context, groups []group.Group) error {
	groups = lo.Filter(groups, func(g group.Group, _ int) bool { return g.NeedsRepair() })
	if len(groups) == 0 {
		return nil
	}
	r.store.Hold.Add(kafka.HeldGroups, group.Names(groups)...)
	r.store.Hold.Add(kafka.EvictedGroups, group.Names(lo.Filter(groups, hasMembers))...)
	return r.store.Save(ctx)
}

// release empties one list of the hold, and also releases the given topics.
func (r *run) release(ctx context.Context, kind kafka.HoldKind, topics ...string) error {
	hold := r.store.Hold
	before := len(hold[kind]) + len(hold[kafka.HeldPartitions])
	delete(hold, kind)
	for _, topic := range topics {
		hold.RemoveTopic(r.snapshot.Topic(topic))
	}
	if len(hold[kafka.HeldPartitions]) == before {
		return nil
	}
	return r.store.Save(ctx)
}

func (r *run) admitProducers(ctx context.Context) error {
	return r.release(ctx, kafka.HeldTransactionalIDs, txn.StateTopic)
}

// admitConsumers lets the repaired groups rejoin, and resumes reads after [heartbeatWait]. It waits even for a group
// that looks empty, because the coordinator may have lost its members. It returns the groups that still lack members.
func (f *failover) admitConsumers(ctx context.Context, groups []group.Group) ([]group.Group, error) {
	if err := f.release(ctx, kafka.HeldGroups, group.OffsetsTopic); err != nil {
		return nil, err
	}
	if hold := f.store.Hold; hold.BlocksClients() && len(groups)+len(hold[kafka.EvictedGroups]) > 0 {
		f.operator.Notify(AwaitingMembers{})
		select {
		case <-ctx.Done():
		case <-time.After(heartbeatWait):
		}
	}

	// This includes the groups that an interrupted run has evicted.
	evicted := lo.Filter(groups, func(g group.Group, _ int) bool { return f.store.Hold.Has(kafka.EvictedGroups, g.Name) })
	absent := f.holdAbsent(ctx, evicted)
	return absent, f.release(ctx, kafka.HeldPartitions)
}

// holdAbsent narrows the hold to the evicted groups that lack members, and returns them. It also holds the missing
// members themselves if their coordinator was elected.
func (f *failover) holdAbsent(ctx context.Context, evicted []group.Group) []group.Group {
	coordinators := f.coordinators()
	absent := coordinators.Absent(ctx, evicted)
	f.result.AbsentGroups = group.Names(absent)
	f.store.Hold.Remove(kafka.EvictedGroups, lo.Without(group.Names(evicted), f.result.AbsentGroups...)...)

	delete(f.store.Hold, kafka.HeldConsumers)
	f.store.Hold.Add(kafka.HeldConsumers, lo.FlatMap(absent, func(g group.Group, _ int) []string {
		if _, elected := f.state.TruncationOffsets.Get(coordinators.PartitionOf(g.Name)); !elected {
			return nil
		}
		return g.MissingClients
	})...)
	return absent
}

// awaitLateMembers releases each held member when it rejoins, and all of them after [coordinatorTimeout]. Behind a
// broken link, a member can find the new leaders long before it stops waiting for its old coordinator.
func (f *failover) awaitLateMembers(ctx context.Context, absent []group.Group) error {
	sinceOutage := f.plan.before.BrokerTime().Sub(f.result.Staleness.Newest)
	deadline := time.Now().Add(min(coordinatorTimeout-sinceOutage, maxMemberWait))
	err := safety.Await(ctx, func() (string, error) {
		held := len(f.store.Hold[kafka.HeldConsumers])
		if held == 0 || time.Now().After(deadline) {
			return "", f.release(ctx, kafka.HeldConsumers)
		}

		f.operator.Notify(AwaitingMembers{})
		absent = f.holdAbsent(ctx, absent)
		if len(f.store.Hold[kafka.HeldConsumers]) != held {
			return "the members to rejoin", f.store.Save(ctx)
		}
		return "the members to rejoin", nil
	})
	f.operator.Notify(MembersAbsent{Groups: group.Names(absent)})
	return err
}
