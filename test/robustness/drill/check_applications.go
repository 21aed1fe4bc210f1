// This file checks a recovery from the point of view of producers and consumers.

package drill

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/fakekafka"
)

// violate records the first failure that an application observes. The drill ends after the current step.
func (d *drill) violate(err error) { d.violation = cmp.Or(d.violation, err) }

// writeBehindLink writes directly to the brokers that are cut off from the controllers. It records a violation if such
// a broker acknowledges a write although a broker on the other side now leads the partition.
func (d *drill) writeBehindLink() {
	if d.cut&CutControllers == 0 {
		return
	}
	for _, id := range d.running(lo.Intersect(brokers, d.layout.Linked)) {
		d.countCheck(CheckOneLeader)
		records := d.newRecords(d.active[:min(len(d.active), 5)], "", "")
		for _, p := range d.acknowledge(records, d.cluster.ProduceAllAt(id, records)) {
			if leader := d.cluster.Partition(p.Topic, p.Index).Leader; leader >= 0 && !d.layout.isLinked(leader) {
				d.violate(fmt.Errorf("%w: broker %d acknowledges a write to %s, which %d leads", ErrTwoLeaders, id, p, leader))
			}
		}
	}
}

// readAll returns what a new read_committed consumer gets from a partition. It waits for transactions to time out.
func (d *drill) readAll(p Partition) ([]string, error) {
	records, blocked, err := d.cluster.ReadCommitted(p.Topic, p.Index)
	for began := time.Now(); blocked && time.Since(began) < 2*d.timeout; {
		time.Sleep(d.timeout / 8)
		records, blocked, err = d.cluster.ReadCommitted(p.Topic, p.Index)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %s cannot be read: %w", ErrFalseHealthy, p, err)
	case blocked:
		return nil, fmt.Errorf("%w: on %s, after twice the transaction timeout", ErrBlocked, p)
	}
	values := lo.Map(records, func(r fakekafka.Consumed, _ int) string { return r.Value })
	if value, found := lo.Find(values, func(value string) bool { return d.uncommitted[value] }); found {
		return nil, fmt.Errorf("%w: %q in %s", ErrAbortedVisible, value, p)
	}
	return values, nil
}

// checkApplications requires that no transaction hangs, and that each group gets every record that is in the logs.
func (d *drill) checkApplications() error {
	if d.payments == nil {
		return nil
	}
	d.countCheck(CheckTransactions)
	d.countCheck(CheckGroups)
	d.commit(d.payments)
	readable := recordSets{}
	for _, p := range d.consumed {
		values, err := d.readAll(p)
		if err != nil {
			return err
		}
		readable[p] = values
	}
	d.checkSpanned(readable)
	d.consume()
	for _, g := range d.groups {
		for _, p := range d.consumed {
			committed := lo.Without(readable[p], d.published...)
			skipped := slices.DeleteFunc(committed, func(value string) bool { return g.seen[value] })
			if len(skipped) > 0 {
				return fmt.Errorf("%w: %s has missed %d of %s, such as %.20q",
					ErrSkipped, g.spec.Group, len(skipped), p, skipped[0])
			}
		}
	}
	return d.violation
}

// checkProducer requires that transactions can be committed again. The producer may have been fenced, so it may fail
// once, which restarts it. Fencing uses up all epochs of a producer ID, so no partition can reject the new producer.
func (d *drill) checkProducer() error {
	if d.payments == nil {
		return nil
	}
	before := d.payments.commits
	d.work()
	if d.payments.commits == before {
		d.work()
	}
	if d.payments.commits == before {
		return fmt.Errorf("%w: %s cannot commit after a restart", ErrFalseHealthy, d.payments.id)
	}
	return d.violation
}

// checkFailover verifies that writes and applications work right after a failover of all topics.
func (d *drill) checkFailover(racks []string) error {
	d.countCheck(CheckFailover)
	d.failoverCompleted = true
	// If a part of the old site is reachable again, it may have returned before the elections and kept its leaders.
	d.failedOver = d.layout.hasSites() && lo.Every(d.stranded, d.full) &&
		slices.Equal(racks, []string{d.layout.rackOf(d.observers[0])})
	site := d.running(lo.FlatMap(racks, func(rack string, _ int) []int32 { return d.layout.nodesIn(rack) }))
	protected := lo.Filter(d.partitions, func(p Partition, _ int) bool {
		return lo.Some(d.cluster.Partition(p.Topic, p.Index).Replicas, site)
	})
	if failed := lo.Without(protected, d.write(protected, 1)...); len(failed) > 0 {
		return fmt.Errorf("%w: after the failover, %s rejects writes", ErrWrongForecast, failed[0])
	}
	d.recreateTopic()
	d.createDuringOutage()

	// Skip checkApplications in half of the drills, because it ends all transactions, and open transactions must be tested
	// too. Also skip it if the old site returned during the failover: its brokers may then lead with empty disks until
	// salvage has run. The same goes for groups after an expired hold.
	if d.random.IntN(2) == 0 || len(d.stranded) == 0 || d.holdExpired {
		return nil
	}
	return d.checkApplications()
}

// checkRestored verifies that the recovery has restored min.insync.replicas, and that the leaders are still in the new
// site after a failover.
func (d *drill) checkRestored() error {
	for _, p := range slices.Concat(d.partitions, d.internal) {
		if p.Index > 0 {
			continue
		}
		if got := d.cluster.TopicConfigs(p.Topic)[minISRKey]; got != d.minISR[p.Topic] {
			return fmt.Errorf("%w: %s of %s is %q instead of %q", ErrFalseHealthy, minISRKey, p.Topic, got, d.minISR[p.Topic])
		}
	}
	if !d.failedOver {
		return nil
	}
	d.countCheck(CheckLeadershipStays)
	defaults := d.cluster.Defaults()
	for _, p := range slices.Concat(d.consumed, d.internal) {
		leader := d.cluster.Partition(p.Topic, p.Index).Leader
		if d.layout.rackOf(leader) != d.layout.rackOf(d.observers[0]) || d.isObserver(defaults, p.Topic, leader) {
			return fmt.Errorf("%w: the leadership of %s returns to the old site without a switchover", ErrBadAdvice, p)
		}
	}
	return nil
}
