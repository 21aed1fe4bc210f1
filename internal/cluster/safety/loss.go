package safety

import (
	"cmp"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Effect is how a plan endangers a replica's records.
type Effect string

// The effects, which complete the phrase "this would".
const (
	Deleted   Effect = "delete the replica"
	Truncated Effect = "truncate its log"
	Unguarded Effect = "lift its truncation guard"
)

// Reason is why a replica may hold the last copy of a record.
type Reason int

// The reasons. Only the first two can be exported.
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
}

// Exportable reports whether the records at risk can be read from the broker.
func (l Loss) Exportable() bool { return l.Reason == Diverged || l.Reason == Leaderless }

// Losses returns the losses that p causes, on all partitions of s, which must come from [kafka.Client.Inspect].
func Losses(s *kafka.Snapshot, p Plan) []Loss {
	var losses []Loss
	for c := range changes(s, p) {
		for _, broker := range c.p.Replicas {
			if l, lost := c.loss(broker); lost {
				losses = append(losses, l)
			}
		}
	}
	return losses
}

func (c change) loss(broker int32) (Loss, bool) {
	l := Loss{PartitionID: c.id, Broker: broker}
	elects := c.elected.Known && c.p.Leader == kafka.None
	switch {
	case c.deletes(broker):
		l.Effect = Deleted
	case elects && broker == c.elected.Value:
		return l, false
	case elects:
		l.Effect = Truncated
	case c.unguards(broker):
		l.Effect = Unguarded
	default:
		return l, false
	}
	replica := health.Of(c.s, c.t, c.p, broker)
	log := c.p.Log(broker)
	var from kafka.Value[int64]
	switch {
	case c.keepsLeaderLog() && (replica.Condition.Redundant() || c.inSync(broker)):
		return l, false
	case replica.Condition == health.Offline:
		l.Reason = Offline
		return l, true
	case log.Empty():
		return l, false
	case elects:
		from = log.CommonEnd(c.p.Log(c.elected.Value))
	case !c.keepsLeaderLog():
		l.Reason = Leaderless
		from = kafka.Value[int64]{Known: log.End.Known}
	case replica.Condition == health.Diverged:
		from = log.Common
	}
	if !from.Known {
		l.Reason = Unreadable
		l.Problem = cmp.Or(log.Problem, replica.Cause)
		return l, true
	}
	l.From = max(from.Value, log.Start.Value)
	l.Until = log.End.Value
	l.Epoch = log.LastEpoch.Value
	return l, l.From < l.Until
}

// exceeding returns the losses that no accepted one covers.
func exceeding(losses, accepted []Loss) []Loss {
	byPartition := map[kafka.PartitionID][]Loss{}
	for _, a := range accepted {
		byPartition[a.PartitionID] = append(byPartition[a.PartitionID], a)
	}
	return slices.DeleteFunc(losses, func(l Loss) bool {
		return slices.ContainsFunc(byPartition[l.PartitionID], func(a Loss) bool {
			return a.Broker == l.Broker && a.Reason == l.Reason && a.Epoch == l.Epoch &&
				a.From <= l.From && l.Until <= a.Until
		})
	})
}

// Describe summarizes losses in one sentence for each combination of reason, effect and online broker.
func Describe(losses []Loss) []string {
	var kinds []Loss
	names := map[Loss][]string{}
	brokers := map[Loss][]int32{}
	for _, l := range losses {
		kind := Loss{Effect: l.Effect, Reason: l.Reason, Problem: l.Problem}
		if l.Reason != Offline {
			kind.Broker = l.Broker
		}
		if names[kind] == nil {
			kinds = append(kinds, kind)
		}
		names[kind] = append(names[kind], l.String())
		brokers[kind] = append(brokers[kind], l.Broker)
	}
	sentences := make([]string, len(kinds))
	for i, kind := range kinds {
		slices.Sort(brokers[kind])
		who := textutil.Brokers(slices.Compact(brokers[kind]))
		what := textutil.JoinFirst(slices.Compact(names[kind]))
		sentences[i] = map[Reason]string{
			Diverged:   who + " has records of " + what + " that the leader lacks",
			Leaderless: who + " has records of " + what + " that no remaining leader is known to have",
			Unreadable: who + " has a log of " + what + " that cannot be compared (" + kind.Problem + ")",
			Offline:    "an offline replica of " + what + " on " + who + " may hold the last copy of records",
		}[kind.Reason] + ", and this would " + string(kind.Effect)
	}
	return sentences
}

// Refuse returns an [errkind.Refused] error that explains the first kind of loss, or nil if there is none.
func Refuse(losses []Loss) error {
	if len(losses) == 0 {
		return nil
	}
	next := "'observer-patch status' shows the next steps"
	if losses[0].Reason == Diverged {
		next = "'observer-patch elect' shows how to keep these records"
	}
	return errkind.Refused.Errorf("%s; %s", Describe(losses)[0], next)
}
