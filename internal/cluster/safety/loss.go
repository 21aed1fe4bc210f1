package safety

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Effect is how a plan endangers a replica's records.
type Effect string

// The effects. Their values are used in messages, after "this would". The truncation guard is the part of the patch
// that keeps a replica from truncating records that its leader lacks.
const (
	Deleted   Effect = "delete the replica"
	Truncated Effect = "truncate its log"
	Unguarded Effect = "disable its truncation guard"
)

// Reason is why a replica may hold the last copy of a record.
type Reason int

// The reasons. Only the records of Diverged and Leaderless replicas can be exported.
const (
	// Diverged replicas have records that the present or planned leader does not.
	Diverged Reason = iota
	// Leaderless replicas have records, and no leader remains to compare them with.
	Leaderless
	// Unreadable replicas are online, but could not be compared.
	Unreadable
	// Offline replicas cannot be compared until they return.
	Offline
)

// Loss is a replica that a plan deletes or truncates, and that may hold the last copy of a record.
type Loss struct {
	kafka.PartitionID
	Broker int32
	Effect Effect
	Reason Reason
	// [From, Until) are the offsets at risk, and Epoch is the log's last leader epoch, if the loss is exportable.
	From, Until int64
	Epoch       int32
	// Problem is why an unreadable replica could not be compared.
	Problem string

	// minimal is set if the broker has the minimal profile, with which records are recovered by hand.
	minimal bool
}

// Exportable reports whether the records at risk can be read from the broker.
func (l Loss) Exportable() bool { return l.Reason == Diverged || l.Reason == Leaderless }

// RecordCount returns an upper bound on the number of records at risk. Because of compaction and transaction markers,
// the actual number can be lower.
func (l Loss) RecordCount() int64 { return l.Until - l.From }

// covers reports whether accepting l implies accepting the given loss, which must belong to the same partition.
func (l Loss) covers(other Loss) bool {
	// Under another epoch, the same offsets can hold other records.
	sameLog := l.Broker == other.Broker && l.Epoch == other.Epoch
	return sameLog && l.Reason == other.Reason && l.From <= other.From && other.Until <= l.Until
}

// Losses returns the losses that p causes, on all partitions of s, which must come from [kafka.Client.Inspect].
func Losses(s *kafka.Snapshot, p Plan) []Loss {
	var losses []Loss
	for c := range changes(s, p) {
		for _, broker := range c.Replicas {
			if l, lost := c.loss(broker); lost {
				losses = append(losses, l)
			}
		}
	}
	return losses
}

// elects reports whether the plan's unclean election takes place.
func (c change) elects() bool { return c.elected.Known && !c.HasLeader() }

// effect returns how the plan endangers the replica, if it does.
func (c change) effect(broker int32) (effect Effect, endangered bool) {
	switch {
	case c.deletes(broker):
		return Deleted, true
	case c.elects():
		return Truncated, broker != c.elected.Value
	}
	return Unguarded, c.removesGuard(broker)
}

// loss returns the records that the plan may destroy on the replica. The boolean is false if nothing is at risk.
func (c change) loss(broker int32) (Loss, bool) {
	effect, endangered := c.effect(broker)
	if !endangered {
		return Loss{}, false
	}

	loss := Loss{PartitionID: c.PartitionID(), Broker: broker, Effect: effect, minimal: c.Snapshot.Broker(broker).Minimal}
	replica := c.Replica(broker)
	log := c.Log(broker)
	leaderHasAll := replica.Condition.Redundant() || c.inSync(broker)
	switch {
	case c.keepsLeaderLog() && leaderHasAll:
		return Loss{}, false
	case replica.Condition == health.Offline:
		loss.Reason = Offline
		return loss, true
	case log.Empty():
		return Loss{}, false
	}

	var from kafka.Value[int64]
	switch {
	case c.elects():
		loss.Reason = Diverged
		from = log.CommonEnd(c.Log(c.elected.Value))
	case !c.keepsLeaderLog():
		loss.Reason = Leaderless
		from.Known = log.End.Known // the whole log is at risk
	case replica.Condition == health.Diverged:
		loss.Reason = Diverged
		from = log.Common
	}

	if !from.Known {
		loss.Reason = Unreadable
		loss.Problem = cmp.Or(log.Problem, replica.Cause)
		return loss, true
	}

	loss.From = max(from.Value, log.Start.Value)
	loss.Until = log.End.Value
	loss.Epoch = log.LastEpoch.Value
	return loss, loss.From < loss.Until
}

// exceeding returns the losses that go beyond what the operator has accepted. It modifies the first slice in place.
func exceeding(losses, accepted []Loss) []Loss {
	byPartition := lo.GroupBy(accepted, func(l Loss) kafka.PartitionID { return l.PartitionID })
	return slices.DeleteFunc(losses, func(l Loss) bool {
		return slices.ContainsFunc(byPartition[l.PartitionID], func(a Loss) bool { return a.covers(l) })
	})
}

// Describe summarizes losses in one sentence for each combination of reason, effect and online broker.
func Describe(losses []Loss) []string {
	groups := lo.PartitionBy(losses, func(l Loss) Loss {
		kind := Loss{Effect: l.Effect, Reason: l.Reason, Problem: l.Problem}
		if l.Reason != Offline {
			kind.Broker = l.Broker
		}
		return kind
	})
	return lo.Map(groups, func(group []Loss, _ int) string { return describe(group) })
}

// describe summarizes losses that have the same reason, effect and problem.
func describe(group []Loss) string {
	var brokers []int32
	var partitions []string
	for _, l := range group {
		brokers = append(brokers, l.Broker)
		partitions = append(partitions, l.String())
	}
	slices.Sort(brokers)
	who := textutil.Brokers(slices.Compact(brokers))
	what := textutil.JoinFirst(slices.Compact(partitions))

	var finding string
	switch group[0].Reason {
	case Diverged:
		finding = fmt.Sprintf("%s has records of %s that the leader lacks", who, what)
	case Leaderless:
		finding = fmt.Sprintf("%s has records of %s that no remaining leader is known to have", who, what)
	case Unreadable:
		finding = fmt.Sprintf("%s has a log of %s that cannot be compared (%s)", who, what, group[0].Problem)
	case Offline:
		finding = fmt.Sprintf("an offline replica of %s on %s may hold the last copy of records", what, who)
	}
	return fmt.Sprintf("%s, and this would %s", finding, group[0].Effect)
}

// Refuse returns an [errkind.Refused] error that explains the first kind of loss, or nil if there is none.
func Refuse(losses []Loss) error {
	if len(losses) == 0 {
		return nil
	}
	finding := Describe(losses)[0]
	if losses[0].Reason == Diverged && !losses[0].minimal {
		return advice.Refusef("%s; %s recovers these records", finding, advice.Step{Kind: advice.Salvage})
	}
	return advice.Refusef("%s; %s shows the next steps", finding, advice.Step{Kind: advice.Status})
}

// Review returns the losses of p for the operator to accept. A loss on an offline replica is always acceptable. An
// exportable loss is acceptable if the last argument is true, which means that the caller will export the records
// first. For any other loss, Review returns the error of [Refuse].
func Review(s *kafka.Snapshot, p Plan, exports bool) ([]Loss, error) {
	losses := Losses(s, p)
	unacceptable := lo.Reject(losses, func(l Loss, _ int) bool {
		return l.Reason == Offline || exports && l.Exportable()
	})
	if err := Refuse(unacceptable); err != nil {
		return nil, err
	}
	return losses, nil
}
