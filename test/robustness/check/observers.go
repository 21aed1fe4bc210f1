package check

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/test/framework/history"
)

// OutOfISR is the rule that Observers checks.
const OutOfISR = "observers are in the ISR only while the others are too few for min.insync.replicas"

// ObserverRules are the parameters of [Observers]. Times are in milliseconds.
type ObserverRules struct {
	MinISR int
	// Window is the time that each leader has to remove an observer, or to hand off leadership if it is the observer.
	Window float64
	// Hold is the additional time that a promoted follower may stay in the ISR after a full replica has returned.
	Hold float64
}

// Observers checks the ISR membership of observers in topic. An observer may join only through automatic promotion,
// while the ISR contains fewer than MinISR full replicas. It must leave once enough full replicas are back.
//
// Partitions with replicas only on observers are exempt. A replica added by a reassignment may join once, if that
// reassignment also removes a replica.
func Observers(h history.History, topic string, rules ObserverRules) Finding {
	c := observerChecker{
		ObserverRules: rules,
		found:         violations{rule: OutOfISR},
		faults:        h.Spans(),
		down:          map[int32]bool{},
		previous:      map[partition]history.Sample{},
		finalReplicas: map[partition][]int32{},
		holds:         map[partition]hold{},
		surplus:       map[replica]float64{},
		added:         map[replica]bool{},
	}
	for _, s := range h.Samples(topic) {
		c.finalReplicas[partition{s.Topic, s.ID}] = s.Replicas
	}
	for _, e := range h.WithoutStaleSamples() {
		switch {
		case e.Config != nil:
			c.config = *e.Config
			c.configuredAt = e.At
		case e.Fault != nil:
			for _, id := range e.Fault.Targets {
				c.down[id] = e.Fault.Phase == history.Inject && e.Fault.Stops()
			}
		case e.View != nil && c.config.Observers != nil:
			for _, s := range e.Samples(topic) {
				c.checkSample(s, e.View.Controller)
			}
		}
	}
	if c.samples == 0 {
		c.found.add("no partition with an observer was sampled")
	}
	return c.found.finding("%d samples, observers joined %d times, %.1f s to leave", c.samples, c.joined, c.Window/1000)
}

type replica struct {
	partition
	broker int32
}

// hold allows promoted observers to stay in an ISR until the given time, unless the observer list changes.
type hold struct {
	observers []int32
	until     float64
}

// observerChecker is the state of [Observers] at one point of the history. Times are in milliseconds.
type observerChecker struct {
	ObserverRules
	finalReplicas map[partition][]int32
	faults        []history.Span

	config       history.Config
	configuredAt float64
	down         map[int32]bool
	previous     map[partition]history.Sample
	holds        map[partition]hold
	// surplus maps each observer in an ISR to the time since which the leader could have removed it.
	surplus map[replica]float64
	// added contains the replicas that may join the ISR once, because a reassignment has added them.
	added map[replica]bool

	found   violations
	samples int
	joined  int
}

// full returns the brokers that are not on the observer list.
func (c *observerChecker) full(brokers []int32) []int32 {
	return lo.Without(brokers, c.config.Observers...)
}

func (c *observerChecker) up(node int32) bool { return node >= 0 && !c.down[node] }

func (c *observerChecker) checkSample(s history.Sample, controller int32) {
	p := partition{s.Topic, s.ID}
	last, seen := c.previous[p]
	c.previous[p] = s
	fullReplicas := len(c.full(s.Replicas))
	if fullReplicas == 0 {
		return
	}
	if fullReplicas < len(s.Replicas) {
		c.samples++
	}

	stayed := len(lo.Intersect(c.full(s.ISR), last.ISR))
	if seen && c.config.Promote && stayed < c.MinISR && stayed < len(c.full(s.ISR)) {
		c.holds[p] = hold{observers: c.config.Observers, until: s.From + c.Hold}
	}

	// Shrinking the ISR requires a live leader and controller.
	removable := len(c.full(s.ISR)) >= c.MinISR && c.up(s.Leader) && c.up(controller)
	for _, id := range c.config.Observers {
		r := replica{partition: p, broker: id}
		if seen && slices.Contains(s.Replicas, id) && !slices.Contains(last.Replicas, id) {
			removesNothing := lo.Every(c.finalReplicas[p], last.Replicas)
			c.added[r] = !removesNothing
		}
		if !s.InISR(id) {
			delete(c.surplus, r)
			continue
		}
		// If the previous sample is older than the configuration, the broker may have joined as a full replica.
		if seen && !last.InISR(id) && last.From > c.configuredAt {
			c.checkJoin(r, last, s)
		}
		delete(c.added, r)
		if removable {
			c.checkStay(r, last, s)
		} else {
			delete(c.surplus, r)
		}
	}
}

// checkJoin verifies that observer r was allowed to join the ISR between the samples last and s.
func (c *observerChecker) checkJoin(r replica, last, s history.Sample) {
	c.joined++
	// A member that has recovered from a fault may have left and rejoined between the two samples.
	steady := lo.Reject(c.full(s.ISR), func(id int32, _ int) bool { return c.recovered(id, last.From, s.At) })
	tooFew := min(len(steady), len(c.full(last.ISR))) < c.MinISR
	promoted := c.config.Promote && (tooFew || c.mayHaveDroppedFollowers(last, s))
	if !promoted && !c.added[r] {
		c.found.add("%v: observer %d joined at %.0f ms, ISR %v after %v", r.partition, r.broker, s.At, s.ISR, last.ISR)
	}
}

// recovered reports whether the effect of a fault of broker may have ended within [from, to].
func (c *observerChecker) recovered(broker int32, from, to float64) bool {
	return slices.ContainsFunc(c.faults, func(f history.Span) bool {
		return f.Node == broker && f.To <= to && from <= f.WithBackoff().To
	})
}

// shrinkDelay is how long it may take, in milliseconds, until an ISR shrink caused by a pause appears in a sample.
const shrinkDelay = 500

// mayHaveDroppedFollowers reports whether the leader has just resumed from a pause of more than Hold, which is
// replica.lag.time.max.ms. It then removes its healthy followers, which can be back before the next sample.
func (c *observerChecker) mayHaveDroppedFollowers(last, s history.Sample) bool {
	return slices.ContainsFunc(c.faults, func(f history.Span) bool {
		wasFrozen := f.Node == s.Leader && f.Fault == history.PauseFault && f.To-f.From > c.Hold
		return wasFrozen && f.To <= s.At && last.From <= f.To+shrinkDelay
	})
}

// checkStay reports a violation if observer r, which is no longer needed in the ISR, has stayed there for too long.
func (c *observerChecker) checkStay(r replica, last, s history.Sample) {
	since, known := c.surplus[r]
	if !known || s.Leader != last.Leader { // a new leader restarts the window
		since = max(s.From, c.configuredAt)
		c.surplus[r] = since
	}
	if held := c.holds[r.partition]; r.broker != s.Leader && slices.Equal(held.observers, c.config.Observers) {
		since = max(since, held.until)
	}
	if s.From > since+c.Window {
		c.found.add("%v: observer %d is still in the ISR %v at %.0f ms, the others are enough since %.0f ms",
			r.partition, r.broker, s.ISR, s.At, since)
	}
}
