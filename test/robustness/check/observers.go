package check

import (
	"slices"

	"observer-patch/test/framework/history"
)

// OutOfISR is the rule that Observers checks.
const OutOfISR = "observers are in the ISR only while the others are too few for min.insync.replicas"

// Observers checks the ISR membership of observers in topic. An observer may join only through automatic promotion,
// while the other members number fewer than minISR. Once they suffice, each leader has window milliseconds to remove
// the observer, or to hand off leadership if it is the observer.
//
// Partitions with replicas only on observers are exempt. A replica added by a reassignment may join once.
func Observers(h history.History, topic string, minISR int, window float64) Finding {
	t := violations{rule: OutOfISR}
	type replica struct {
		partition
		broker int32
	}
	var config history.Config
	changed := 0.0
	down := map[int32]bool{}
	previous := map[partition]history.Sample{}
	since := map[replica]float64{} // when the other members reached minISR
	added := map[replica]bool{}    // replicas that have not joined since a reassignment added them
	samples := 0
	joined := 0
	for _, e := range h {
		switch {
		case e.Config != nil:
			config = *e.Config
			changed = e.At
		case e.Fault != nil:
			for _, id := range e.Fault.Targets {
				down[id] = e.Fault.Phase == history.Inject && e.Fault.Stops()
			}
		}
		if e.View == nil || config.Observers == nil {
			continue
		}
		for _, s := range e.Samples(topic) {
			p := partition{s.Topic, s.ID}
			last, seen := previous[p]
			previous[p] = s
			if len(Without(s.Replicas, config.Observers)) == 0 {
				continue
			}
			if len(Without(s.Replicas, config.Observers)) < len(s.Replicas) {
				samples++
			}
			others := Without(s.ISR, config.Observers)
			for _, id := range config.Observers {
				if seen && slices.Contains(Without(s.Replicas, last.Replicas), id) {
					added[replica{p, id}] = true
				}
				if !s.InISR(id) {
					delete(since, replica{p, id})
					continue
				}
				if seen && !last.InISR(id) && last.From > changed {
					joined++
					tooFew := min(len(others), len(Without(last.ISR, config.Observers))) < minISR
					if !added[replica{p, id}] && (!config.Promote || !tooFew) {
						t.add("%v: observer %d joined at %.0f ms, ISR %v after %v", p, id, s.At, s.ISR, last.ISR)
					}
				}
				delete(added, replica{p, id})
				// Shrinking the ISR requires a live leader and controller.
				if controller := e.View.Controller; len(others) < minISR || s.Leader < 0 || down[s.Leader] || controller < 0 ||
					down[controller] {
					delete(since, replica{p, id})
					continue
				}
				if _, ok := since[replica{p, id}]; !ok || s.Leader != last.Leader { // a new leader restarts the window
					since[replica{p, id}] = max(s.From, changed)
				}
				if s.From > since[replica{p, id}]+window {
					t.add("%v: observer %d is still in the ISR %v at %.0f ms, the others are enough since %.0f ms",
						p, id, s.ISR, s.At, since[replica{p, id}])
				}
			}
		}
	}
	if samples == 0 {
		t.add("no partition with an observer was sampled")
	}
	return t.finding("%d samples, observers joined %d times, %.1f s to leave", samples, joined, window/1000)
}

// Without returns the ids that are not in other.
func Without(ids, other []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(other, id) })
}
