package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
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
	if !r.store.HoldExpired() || len(r.state.Rewinds.Held) == 0 {
		return
	}
	r.state.Rewinds.Postpone(nil)
	r.store.Findings.HoldExpired = true
	r.result.HoldExpired = true
	r.operator.Notify(HoldExpired{})
}

// holdProducers holds producers, and the markers that their coordinators could write to a hanging transaction.
func (r *run) holdProducers(producers []txn.Producer, open []txn.Open) {
	byID := lo.KeyBy(producers, func(p txn.Producer) int64 { return p.ProducerID })
	r.store.Hold.Add(kafka.HeldTransactionalIDs, transactionalIDs(producers)...)
	r.store.Hold.Add(kafka.HeldMarkers, lo.FilterMap(open, func(o txn.Open, _ int) (string, bool) {
		return fmt.Sprint(o.ProducerID), o.Hanging && lo.HasKey(byID, o.ProducerID)
	})...)
}

// holdGroups holds those of the groups that need a repair.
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

// admitConsumers lets the evicted groups rejoin, and resumes reads once they have, or after [heartbeatWait]. It returns
// the groups that still lack members. Such members stay held if their coordinator was elected.
func (r *run) admitConsumers(
	ctx context.Context, evicted []group.Group, elected func(kafka.PartitionID) bool,
) ([]group.Group, error) {
	if err := r.release(ctx, kafka.HeldGroups, group.OffsetsTopic); err != nil {
		return nil, err
	}

	waiting, cancel := context.WithTimeout(ctx, heartbeatWait)
	defer cancel()
	_ = safety.Await(waiting, func() (string, error) { // a timeout only means that members are absent
		// The hold also lists the groups that an interrupted run has evicted.
		if evicted = r.holdAbsent(waiting, evicted, elected); len(r.store.Hold[kafka.EvictedGroups]) == 0 {
			return "", nil
		}
		r.operator.Notify(AwaitingMembers{})
		return "the members to rejoin", nil
	})
	return evicted, r.release(ctx, kafka.HeldPartitions)
}

// holdAbsent narrows the hold to the evicted members that have not rejoined, and returns their groups.
func (r *run) holdAbsent(
	ctx context.Context, evicted []group.Group, elected func(kafka.PartitionID) bool,
) []group.Group {
	coordinators := r.coordinators()
	absent, clients := coordinators.Absent(ctx, evicted)
	r.result.AbsentGroups = group.Names(absent)
	r.store.Hold.Remove(kafka.EvictedGroups, lo.Without(group.Names(evicted), r.result.AbsentGroups...)...)

	maps.DeleteFunc(clients, func(name string, _ []string) bool { return !elected(coordinators.PartitionOf(name)) })
	delete(r.store.Hold, kafka.HeldConsumers)
	r.store.Hold.Add(kafka.HeldConsumers, slices.Concat(lo.Values(clients)...)...)
	return absent
}

// awaitLateMembers releases each held member when it rejoins, and all of them after [coordinatorTimeout]. Behind a
// broken link, a member can find the new leaders long before it gives up on its old coordinator.
func (f *failover) awaitLateMembers(ctx context.Context, absent []group.Group) error {
	sinceOutage := f.plan.before.BrokerTime().Sub(f.result.Staleness.Newest)
	deadline := time.Now().Add(min(coordinatorTimeout-sinceOutage, maxMemberWait))
	err := safety.Await(ctx, func() (string, error) {
		held := len(f.store.Hold[kafka.HeldConsumers])
		if held == 0 || time.Now().After(deadline) {
			return "", f.release(ctx, kafka.HeldConsumers)
		}

		f.operator.Notify(AwaitingMembers{})
		if absent = f.holdAbsent(ctx, absent, f.plan.elects); len(f.store.Hold[kafka.HeldConsumers]) != held {
			return "the members to rejoin", f.store.Save(ctx)
		}
		return "the members to rejoin", nil
	})
	f.operator.Notify(MembersAbsent{Groups: group.Names(absent)})
	return err
}
