// This file checks what a failover guarantees to the applications that keep running through it.

package drill

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/fakekafka"
)

// holdTimeout is how long a killed command may keep clients waiting.
const holdTimeout = 2*time.Minute + time.Second

// spanning is a transaction that was open when a failover made its first change.
type spanning struct {
	records recordSets
	// candidates are the brokers that the failover could elect, and leaderless are the partitions that needed one.
	candidates []int32
	leaderless []Partition
	// hadCoordinator is set if the coordinator has survived.
	hadCoordinator bool
}

// noteOpenTransaction remembers the producer's open transaction, unless its coordinator has decided to commit it.
func (d *drill) noteOpenTransaction() {
	p := d.payments
	if p.open == nil || p.spanning != nil || p.committing && d.lastDecision(p.id).Value != p.earlierDecision {
		return
	}
	lacksLeader := func(p Partition, _ int) bool { return d.cluster.Partition(p.Topic, p.Index).Leader < 0 }
	p.spanning = &spanning{
		records:        p.open,
		candidates:     d.inReach(d.running(brokers)),
		leaderless:     lo.Filter(d.ledger, lacksLeader),
		hadCoordinator: len(lo.Filter(d.internal, lacksLeader)) == 0,
	}
	d.spanned = append(d.spanned, p.spanning)
}

// lostByElection returns the transaction's records that an elected leader lacks.
func (d *drill) lostByElection(t *spanning) (values []string) {
	for _, p := range t.leaderless {
		if leader := d.cluster.Partition(p.Topic, p.Index).Leader; slices.Contains(t.candidates, leader) {
			values = append(values, d.missingFrom(p, t.records[p], leader)...)
		}
	}
	return values
}

// checkComplete is called when a transaction has turned out to be committed. It requires that the failover has not lost
// any of its records. After a hold has expired, that is only required if the coordinator has survived.
func (d *drill) checkComplete(t *spanning) {
	if lost := d.lostByElection(t); len(lost) > 0 && (!d.holdExpired || t.hadCoordinator) {
		d.violate(fmt.Errorf("%w: %v lacks %q", ErrIncomplete, t.records, lost))
	}
}

// checkSpanned requires that each transaction that was open during a failover is complete or invisible.
func (d *drill) checkSpanned(readable recordSets) {
	for _, t := range d.spanned {
		d.countCheck(CheckAtomic)
		if slices.ContainsFunc(d.ledger, func(p Partition) bool { return lo.Some(readable[p], t.records[p]) }) {
			d.checkComplete(t)
		}
	}
}

// checkReadOnce requires that a group does not receive a record again that was written, read and committed since the
// last fault. Neither a failover nor a salvage may cause that by itself.
func (d *drill) checkReadOnce(g *group, records []fakekafka.Consumed, committed bool) {
	for _, r := range records {
		if g.processed[r.Value] {
			d.violate(fmt.Errorf("%w: %s has received %.20q at offset %d of %s-%d",
				ErrRepeated, g.spec.Group, r.Value, r.Offset, r.Topic, r.Partition))
		}
		if n, _ := strconv.Atoi(r.Value); committed && !g.rewinding && n > d.writtenAtFault {
			g.processed[r.Value] = true
		}
	}
}

// noteFault starts the checks of this file again, because a fault can lose records and commits.
func (d *drill) noteFault() {
	d.writtenAtFault = d.written
	d.spanned = nil
	for _, g := range d.groups {
		clear(g.processed)
	}
}

// noteRewinds accepts that a group reads records again if the running command asks for its rewind.
func (d *drill) noteRewinds(args []string) {
	for _, g := range d.groups {
		g.rewinding = slices.Contains(args, "--rewind-group") && slices.Contains(args, g.spec.Group)
		if g.rewinding {
			d.recordEvent("operator", "rewinds a group")
			clear(g.processed)
		}
	}
}

// outlastHold sometimes lets the applications run until after the hold of a killed failover has expired.
func (d *drill) outlastHold() {
	if d.payments == nil || !d.hasSimulatedClock() || !d.vary(2, "operator", "lets the hold expire") {
		return
	}
	d.logf("# the hold expires")
	time.Sleep(holdTimeout)
	d.holdExpired = true
	if d.traffic {
		d.write(d.active, 1)
		d.work()
	}
}
