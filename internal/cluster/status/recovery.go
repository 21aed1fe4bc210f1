package status

import (
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// addRecovery lists the alternative ways out of a failure, the safest first.
func (rb *builder) addRecovery() {
	if rb.s.NoController {
		rb.addAction("start the offline controllers",
			"a quorum needs a majority; if a broker lost data, first copy the log directories of the other full replicas")
		rb.addAction("observer-patch help controllers", "explains recovery if their disks are lost")
		return
	}
	if rb.BelowMinISR+rb.Leaderless == 0 {
		rb.startOfflineNodes()
	} else {
		rb.suggestStart()
		rb.suggestPromotion()
		rb.suggestLowerMinISR()
		if len(rb.Do) == 0 || len(rb.faulty(failedDirectory)) > 0 {
			rb.repairReplicas()
		}
	}
	switch {
	case len(rb.lastInSync) > 0:
		rb.suggestUncleanElection()
	case rb.Leaderless > 0:
		rb.addAction("observer-patch elect", "compares the remaining logs, and asks for confirmation")
	case rb.diverged > 0:
		rb.addAction("observer-patch elect", "compares the diverged logs, and shows how to keep the records of both")
	case len(rb.Do) == 0:
		rb.startOfflineNodes()
	}
}

// suggestUncleanElection covers the loss of the last in-sync replicas. The other offline replicas must start first:
// one that returns after the election truncates its log, which may have been the best.
func (rb *builder) suggestUncleanElection() {
	ifLost := func(ids []int32) string {
		return "if " + subject("broker", ids, "has lost its disk: ", "have lost their disks: ")
	}
	var others []int32
	for _, p := range rb.s.Partitions() {
		for _, id := range p.Replicas {
			if p.Leader == kafka.None && !rb.s.Broker(id).Alive && !slices.Contains(rb.lastInSync, id) {
				others = insert(others, id)
			}
		}
	}
	if len(others) > 0 {
		rb.addAction("start "+textutil.Brokers(others), ifLost(rb.lastInSync)+"gives elect more logs to choose from")
	}
	all := slices.Sorted(slices.Values(slices.Concat(rb.lastInSync, others)))
	rb.addAction("observer-patch elect", ifLost(all)+"may lose records of "+rb.nameLeaderless(rb.Leaderless))
}

// nameLeaderless refers to n of the leaderless partitions.
func (rb *builder) nameLeaderless(n int) string {
	return plural(rb.Leaderless, rb.leaderless[0], partitions(n))
}

// suggestStart picks the offline brokers whose return recovers the most partitions. It promises nothing about the
// records of partitions that have a leader: after an unclean election, a returning replica truncates what only it has.
func (rb *builder) suggestStart() {
	offline := rb.s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive })
	start, impact := minimalSet(rb.s, offline, func(b []int32) health.Event { return health.Event{Started: b} })
	if len(start) == 0 {
		if unknown := rb.s.BrokersWhere(kafka.Broker.RackUnknown); len(unknown) > 0 && len(rb.s.Observers.Union().Racks) > 0 {
			rb.addAction("start "+textutil.Brokers(unknown), "full replicas among them rejoin the ISRs")
		}
		return
	}
	var effects []string
	if impact.Led > 0 {
		loss := plural(len(start), "losing nothing if its disk is intact", "losing nothing if their disks are intact")
		if rb.uncleanElection {
			loss = "but unclean leader election is enabled, and may lose records"
		}
		effects = append(effects, "brings back "+rb.nameLeaderless(impact.Led)+", "+loss)
	}
	if impact.Resumes > 0 {
		effects = append(effects, "writes resume on "+partitions(impact.Resumes))
	}
	rb.addAction("start "+textutil.Brokers(start), strings.Join(effects, "; "))
}

// suggestLowerMinISR covers the topics that can never reach their min.insync.replicas, which Kafka 3.6 enforces.
func (rb *builder) suggestLowerMinISR() {
	var topics []string
	for t, p := range rb.s.Partitions() {
		if health.MinISR(t, p) > len(p.Replicas) {
			topics = insert(topics, t.Name)
		}
	}
	if len(topics) > 0 {
		rb.addAction("add replicas to "+textutil.JoinFirst(topics),
			"or lower min.insync.replicas, which exceeds the replication factor")
	}
}

// suggestPromotion picks the observers to promote. While a partition is leaderless it suggests automatic promotion
// instead, which keeps the truncation guard in force.
func (rb *builder) suggestPromotion() {
	observers := rb.s.BrokersWhere(func(b kafka.Broker) bool {
		return b.Alive && rb.byID[b.ID].Observer && rb.byID[b.ID].Diverged == 0
	})
	if promote, effect := rb.bestPromotion(rb.belowMinISR(true), observers); len(promote) > 0 {
		rb.addCause("Observers join automatically: %s.", effect)
	}
	manual := rb.belowMinISR(false)
	promote, effect := rb.bestPromotion(manual, observers)
	if len(promote) == 0 {
		if len(manual.Topics) > 0 && len(rb.fromFile) > 0 {
			rb.addAction("observer-patch auto on", "no data loss; lets the observers of the observer.ids file join the ISRs")
		}
		return
	}
	var r operate.Request
	if len(rb.s.Observers.Overrides()) > 0 { // topics differ, so leave the healthy ones alone
		for _, t := range manual.Topics {
			if slices.ContainsFunc(promote, func(b int32) bool { return rb.s.Listed(t.Name, b) }) {
				r.Topics = append(r.Topics, t.Name)
			}
		}
	}
	if rb.Leaderless > 0 {
		rb.addAction(r.Command("auto on"), "no data loss; "+effect)
		return
	}
	// A listed rack cannot be split while any broker's rack is unknown.
	indivisible := slices.ContainsFunc(rb.s.Brokers, kafka.Broker.RackUnknown)
	for _, b := range promote {
		if rack := rb.s.Broker(b).Rack; !indivisible || !slices.Contains(rb.s.Observers.Union().Racks, rack) {
			r.Brokers = append(r.Brokers, b)
		} else if !slices.Contains(r.Racks, rack) {
			r.Racks = append(r.Racks, rack)
		}
	}
	rb.addAction(r.Command("promote"), "no data loss; "+effect)
}

// belowMinISR narrows the snapshot to the partitions below min.insync.replicas whose observers join automatically, or
// to those whose observers do not.
func (rb *builder) belowMinISR(automatic bool) *kafka.Snapshot {
	s := *rb.s
	s.Topics = nil
	for _, t := range rb.s.Topics {
		t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(p kafka.Partition) bool {
			return health.StateNow(&t, &p) != health.BelowMinISR || health.PromotesItself(rb.s, &t, &p) != automatic
		})
		if len(t.Partitions) > 0 {
			s.Topics = append(s.Topics, t)
		}
	}
	return &s
}

// bestPromotion returns the fewest observers that recover the most partitions of s, and describes the effect. Lagging
// observers are chosen only if they add to the healthy ones, and the forecast does not count on them.
func (rb *builder) bestPromotion(s *kafka.Snapshot, observers []int32) (promote []int32, effect string) {
	promote, now := minimalSet(s, observers, func(b []int32) health.Event { return health.Event{Promoted: b} })
	lagging, later := minimalSet(s, observers, func(b []int32) health.Event {
		return health.Event{Promoted: slices.Concat(promote, b), CatchUp: true}
	})
	var effects []string
	// On an idle partition, a stalled observer looks caught up.
	if stalled := rb.faulty(func(f *fault) bool {
		return f.condition == health.Stalled && slices.Contains(promote, f.broker)
	}); len(stalled) > 0 {
		effects = append(effects, fmt.Sprintf("may help %s, but %s stalled on others",
			partitions(now.Resumes), subject("observer", stalled, "is", "are")))
	} else if now.Resumes > 0 {
		effects = append(effects, "writes resume on "+partitions(now.Resumes))
	}
	if waiting := later.Resumes - now.Resumes; waiting > 0 {
		effects = append(effects, partitions(waiting)+" must wait until a lagging observer catches up")
	}
	return slices.Sorted(slices.Values(slices.Concat(promote, lagging))), strings.Join(effects, "; ")
}

// maxUnits is the number of brokers above which advice groups them by rack.
const maxUnits = 8

// minimalSet returns a minimal subset of brokers whose event recovers as many partitions as that of all of them.
func minimalSet(s *kafka.Snapshot, brokers []int32, event func([]int32) health.Event) ([]int32, health.Impact) {
	var units [][]int32
	racks := map[string]int{}
	for _, b := range brokers {
		rack := s.Broker(b).Rack
		if i, known := racks[rack]; known && len(brokers) > maxUnits {
			units[i] = append(units[i], b)
			continue
		}
		racks[rack] = len(units)
		units = append(units, []int32{b})
	}
	gain := func(i health.Impact) int { return i.Resumes + i.Led }
	chosen := slices.Clone(brokers)
	impact := health.ImpactOf(s, event(brokers))
	if gain(impact) == 0 {
		return nil, impact
	}
	for _, unit := range slices.Backward(units) { // by elimination, because some help only in combination
		fewer := slices.DeleteFunc(slices.Clone(chosen), func(b int32) bool { return slices.Contains(unit, b) })
		if i := health.ImpactOf(s, event(fewer)); gain(i) == gain(impact) {
			chosen = fewer
			impact = i
		}
	}
	slices.Sort(chosen)
	return chosen, impact
}

func (rb *builder) addAction(command, effect string) { rb.Do = append(rb.Do, Action{command, effect}) }
