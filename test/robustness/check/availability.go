package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/test/framework/history"
)

// maxOutageFactor limits an outage that spans several faults, as a multiple of the limit for a single fault.
const maxOutageFactor = 3

// WritesResume checks that every write outage ends. After each attempted write, its partition must acknowledge that
// record or a later one within limit milliseconds. Injecting or healing a fault restarts the clock, up to a total
// of three times the limit.
func WritesResume(h history.History, limit float64) Finding {
	found := violations{rule: fmt.Sprintf("every write outage ends within %.0f s of the last fault or repair", limit/1000)}
	var steps []float64
	for _, e := range h {
		if e.Fault != nil {
			steps = append(steps, e.At)
		}
	}
	ops := slices.DeleteFunc(h.Ops(), func(op history.Op) bool { return op.Outcome == history.Aborted })
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Start, b.Start) })
	// Going backward, this is the earliest acknowledgment of a record that was sent at or after the current one.
	nextAck := map[partition]float64{}
	longest := 0.0
	for _, op := range slices.Backward(ops) {
		p := partition{op.Topic, op.Partition}
		end, ok := nextAck[p]
		if op.Outcome == history.Acked && (!ok || op.End < end) {
			end = op.End
			nextAck[p] = op.End
		} else if !ok {
			found.add("%v: nothing sent since %.0f ms was acknowledged", p, op.Start)
			continue
		}
		from := op.Start
		wait := 0.0
		for i, _ := slices.BinarySearch(steps, from); i < len(steps) && steps[i] < end; i++ {
			wait = max(wait, steps[i]-from)
			from = steps[i]
		}
		wait = max(wait, end-from)
		if wait > limit || end-op.Start > maxOutageFactor*limit {
			found.add("%v: no acknowledgment from %.0f to %.0f ms", p, op.Start, end)
		}
		longest = max(longest, wait)
	}
	return found.finding("at most %.1f s", longest/1000).Exercised(len(ops) > 0)
}

// propagationDelay is how long it may take, in milliseconds, until a leader change or a fencing appears in the sampled
// metadata. A fault that ended this recently still explains the change.
const propagationDelay = 2000

// FalseFailover is the rule that NoFalseFailover checks.
const FalseFailover = "no false failover: a fault explains every leader change and fencing"

// SessionExpired is the name of the [history.Mark] that records a session expiry found in a controller's log. The
// mark's value is the time of the expiry. Its text contains the broker and controller IDs, formatted with ExpiryFormat.
const (
	SessionExpired = "session-expired"
	ExpiryFormat   = "broker %d, controller %d"
)

// NoFalseFailover checks that a broker is fenced, or loses the leadership of a partition of topic, only while a fault
// is injected into that broker. As an exception, an observer may hand leadership back to a full replica. A pause
// shorter than tolerated milliseconds does not count as a fault, because the broker's session must survive it.
//
// The check compares consecutive metadata samples. It detects a failover that is reverted between two samples only if
// there is a [SessionExpired] mark, or if the leader moved while no replica had a fault.
func NoFalseFailover(h history.History, topic string, observers []int32, tolerated float64) Finding {
	found := violations{rule: FalseFailover}
	down := downtimes(h, tolerated)
	var previous *history.View
	leaders := map[int32]history.Sample{}
	compared := 0
	fencings := 0
	changes := 0
	for _, e := range h.WithoutStaleSamples() {
		if e.View == nil {
			continue
		}
		if previous != nil {
			compared++
			for _, id := range lo.Without(previous.Brokers, e.View.Brokers...) {
				fencings++
				if !down.explains(id, previous.From, e.At) {
					found.add("broker %d was fenced at %.0f ms", id, e.At)
				}
			}
		}
		previous = e.View
		for _, s := range e.Samples(topic) {
			last, seen := leaders[s.ID]
			leaders[s.ID] = s
			stayed := last.Leader == s.Leader && s.Epoch < last.Epoch+2 // moving the leader away and back takes two epochs
			if !seen || last.Leader < 0 || stayed {
				continue
			}
			handback := slices.Contains(observers, last.Leader) && s.Leader >= 0 && !slices.Contains(observers, s.Leader)
			suspects := []int32{last.Leader}
			if last.Leader == s.Leader { // the leader moved and returned, or an ISR shrink bumped the epoch (ZooKeeper)
				suspects = s.Replicas
			}
			faulty := slices.ContainsFunc(suspects, func(id int32) bool { return down.explains(id, last.From, s.At) })
			changes++
			if !handback && !faulty {
				found.add("%s-%d: leader %d in epoch %d after %d in epoch %d, at %.0f ms",
					s.Topic, s.ID, s.Leader, s.Epoch, last.Leader, last.Epoch, s.At)
			}
		}
	}
	expiries := h.Marks(SessionExpired)
	for _, e := range expiries {
		at := float64(e.Mark.Value)
		var broker, controller int32
		_, err := fmt.Sscanf(e.Mark.Text, ExpiryFormat, &broker, &controller)
		// A controller that resumes after losing its leadership expires every session, but cannot commit that.
		explained := down.explains(broker, at, at) || down.explains(controller, at, at)
		if err != nil || !explained {
			found.add("a session expired at %.0f ms: %s", at, e.Mark.Text)
		}
	}
	return found.finding("%d leader changes, %d fencings, %d logged session expiries", changes, fencings, len(expiries)).
		Exercised(compared > 0)
}

// FalseElection is the rule that NoFalseElection checks.
const FalseElection = "no false election: the active controller changes only during a fault of its own"

// NoFalseElection checks that the leader of the KRaft quorum changes only while a fault is injected into that leader.
// It compares sampled controller IDs, so it misses an election that the same controller wins again.
func NoFalseElection(h history.History) Finding {
	found := violations{rule: FalseElection}
	down := downtimes(h, 0)
	var previous *history.View
	compared := 0
	changes := 0
	for _, e := range h {
		if e.View == nil || e.View.Controller < 0 {
			continue
		}
		if previous != nil {
			compared++
			if e.View.Controller != previous.Controller {
				changes++
				if !down.explains(previous.Controller, previous.From, e.At) {
					found.add("controller %d replaced %d at %.0f ms", e.View.Controller, previous.Controller, e.At)
				}
			}
		}
		previous = e.View
	}
	return found.finding("%d controller changes", changes).Exercised(compared > 0)
}

// nodeFaults holds the times at which nodes had a fault.
type nodeFaults []history.Span

// explains reports whether a fault of node accounts for a change that happened between from and to.
func (f nodeFaults) explains(node int32, from, to float64) bool {
	return slices.ContainsFunc(f, func(s history.Span) bool {
		return s.Node == node && s.Overlaps(from-propagationDelay, to)
	})
}

// downtimes returns the faults of all nodes, except pauses of less than tolerated milliseconds.
func downtimes(h history.History, tolerated float64) nodeFaults {
	return slices.DeleteFunc(h.Spans(), func(s history.Span) bool {
		return s.Fault == history.PauseFault && s.To-s.From < tolerated
	})
}
