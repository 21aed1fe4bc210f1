package ledger

import (
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"
)

// evidence describes one fault. All processes share one clock.
type evidence struct {
	// The records that were created between began and ended are judged.
	began, ended time.Time
	// failover, salvage and failback are the times at which these steps began. salvaged is the end of salvage.
	failover, salvage, salvaged, failback time.Time
	// survived is what west had right before the failover, and final what east had after the failback.
	survived, final logs
	history         history
	// named lists the groups that the failover has reported as absent.
	named []string
}

// The kinds of violations.
const (
	halfTransfer   = "half transfers"
	tornByFailover = "torn by failover"
	published      = "published aborts"
	falseCommit    = "false commits"
	skipped        = "skipped"
	readTwice      = "read twice"
	movedBySalvage = "moved by salvage"
)

// violations maps each kind of violation to its occurrences.
type violations map[string][]string

func (v violations) add(kind string, what any) { v[kind] = append(v[kind], fmt.Sprint(what)) }

func (e evidence) judge(a application) violations {
	v := violations{}
	e.judgeTransfers(a, v)
	for _, topic := range a.topics() {
		e.judgeReads(a, topic, v)
		e.judgeSalvage(a, topic, v)
	}
	if a.role == shared {
		for _, topic := range quietTopics {
			e.judgeReads(a, topic, v)
		}
	}
	return v
}

func (e evidence) covers(v value) bool { return between(v.created(), e.began, e.ended) }

func between(t, from, to time.Time) bool { return !t.Before(from) && !t.After(to) }

// openTransfers returns the records that cannot be judged yet.
func (e evidence) openTransfers() []record {
	return lo.Filter(e.final.records, func(r record, _ int) bool { return r.state == open && e.covers(r.value) })
}

// eventsOf returns the events of an application. A processor has consumed an order if it has committed a debit for it.
func (e evidence) eventsOf(a application) []event {
	if a.role != processor {
		return e.history[a.name]
	}
	var events []event
	for _, r := range e.final.records {
		if r.topic == debits && r.state == visible && r.value.author() == a.name {
			events = append(events, event{position: r.value.order(), at: r.value.created(), kind: consumed})
		}
	}
	return events
}

// judgeTransfers checks that each transfer is complete or invisible, complete if its commit succeeded, and invisible if
// it was aborted. A transfer that was committed before the failover may be incomplete, but only if west lacks one of
// its records or any sign of the commit.
func (e evidence) judgeTransfers(a application, v violations) {
	before, after, stored := e.survived.parts(visible), e.final.parts(visible), e.survived.parts(visible, open)
	succeeded := map[value]time.Time{}
	for _, ev := range e.history[a.name] {
		if ev.kind == committed {
			succeeded[ev.value] = ev.at
		}
		if ev.kind == canceled && e.covers(ev.value) && after[ev.value] > 0 {
			v.add(published, ev.value)
		}
	}
	for _, transfer := range lo.Union(lo.Keys(succeeded), lo.Keys(after)) {
		if a.role == plain || transfer.author() != a.name || !e.covers(transfer) {
			continue
		}
		at, hasSucceeded := succeeded[transfer]
		// A producer runs one transaction at a time, so its last decision covers all transfers that had begun by then.
		isDecided := !e.survived.decided[a.name].Before(transfer.created())
		if stored[transfer] == 2 && after[transfer] < 2 && (before[transfer] > 0 || isDecided && hasSucceeded) {
			v.add(tornByFailover, transfer)
		}
		if isDecided || before[transfer] > 0 || hasSucceeded && at.Before(e.failover) {
			continue
		}
		if after[transfer] == 1 {
			v.add(halfTransfer, transfer)
		}
		if hasSucceeded && after[transfer] < 2 {
			v.add(falseCommit, transfer)
		}
	}
}

// newRecords returns the visible records that the new leaders of a topic have accepted. It stops at the first record
// that was created after the end, because the test only waits until the consumers have read such a record.
func (e evidence) newRecords(topic string) []position {
	var found []position
	for _, r := range e.final.records {
		if r.topic != topic || r.state != visible || r.offset < e.survived.ends[topic] {
			continue
		}
		if r.value.created().After(e.ended) {
			break
		}
		found = append(found, r.position)
	}
	return found
}

// judgeReads checks that a group has read each new record, and only once unless the failover has named the group. A
// processor must never commit two transfers for one order.
func (e evidence) judgeReads(a application, topic string, v violations) {
	mayRepeat := slices.Contains(e.named, a.name) && a.role != processor
	reads := map[position][]time.Time{}
	var failures []time.Time
	for _, ev := range e.eventsOf(a) {
		if ev.kind == failed {
			failures = append(failures, ev.at)
		}
		if ev.kind == consumed && ev.at.After(e.failover) {
			reads[ev.position] = append(reads[ev.position], ev.at)
		}
	}
	for _, p := range e.newRecords(topic) {
		times := reads[p]
		if len(times) == 0 {
			v.add(skipped, p)
		}
		for i := 1; i < len(times) && !mayRepeat; i++ {
			if !e.isRedelivery(a, p, times[i-1], times[i], failures) {
				v.add(readTwice, p)
				break
			}
		}
	}
}

// isRedelivery reports whether a second read is ordinary at-least-once delivery. That is so if the group had not yet
// committed the record, and either its client was created again or the failback was moving its coordinator.
func (e evidence) isRedelivery(a application, p position, first, second time.Time, failures []time.Time) bool {
	wasCommitted := slices.ContainsFunc(e.final.commits[subscription{a.name, p.topic}], func(c commit) bool {
		return c.offset > p.offset && between(c.at, first, second)
	})
	wasRecreated := slices.ContainsFunc(failures, func(at time.Time) bool { return between(at, first, second) })
	return a.role != processor && !wasCommitted && (wasRecreated || second.After(e.failback))
}

// judgeSalvage checks that a group was not moved back during salvage. A move forward shows as skipped records. A lower
// commit alone is no move, because a client's own asynchronous commits can arrive out of order.
func (e evidence) judgeSalvage(a application, topic string, v violations) {
	commits := e.final.commits[subscription{a.name, topic}]
	for i := 1; i < len(commits); i++ {
		from, to := commits[i-1], commits[i]
		if to.offset >= from.offset || !between(to.at, e.salvage, e.salvaged) {
			continue
		}
		readsAgain := func(ev event) bool {
			return ev.kind == consumed && ev.position.topic == topic && ev.position.offset < from.offset && ev.at.After(to.at)
		}
		if a.role == processor || slices.ContainsFunc(e.eventsOf(a), readsAgain) {
			v.add(movedBySalvage, fmt.Sprintf("%s from %d to %d", topic, from.offset, to.offset))
		}
	}
}
