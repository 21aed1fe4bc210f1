// This file injects the incidents from which a drill must recover. Network faults are in incident_network.go.

package drill

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// pauser is implemented by the simulated cluster, whose replica fetchers can be paused.
type pauser interface {
	Pause(brokers ...int32)
	Resume(brokers ...int32)
}

// unflushed is the number of records per partition that a power loss can destroy.
const unflushed = 4

// causeIncident injects one incident, and sometimes takes another broker down afterwards.
func (d *drill) causeIncident() error {
	// Force a power loss for some seeds with a large topic, so that many partitions diverge at the same time.
	largePowerLoss := d.seed%(2*largeEvery) == firstLarge
	switch n := d.random.IntN(20); {
	case d.seed == divergenceSeed:
		d.replaceDisks()
		return nil
	case d.layout.hasSites() && d.varyWith(d.extra, 10, "incident", "a part of a site fails"):
		d.losePartOfSite()
		return nil
	case d.layout.ControllerRacks != nil && d.extra.IntN(3) > 0:
		d.loseZones()
		return nil
	case d.layout.hasSites():
		d.loseSite()
		return nil
	case len(d.layout.Linked) > 0 && d.random.IntN(3) == 0:
		d.isolateBroker()
		return nil
	case n < 6 || largePowerLoss:
		d.losePower()
		if len(d.down) == 0 && d.vary(8, "incident", "second power loss") {
			d.losePower()
		}
	case n < 8:
		d.replaceDisks()
	case n < 11:
		d.loseRacks()
	case n < 15:
		d.loseInSyncReplicas()
	case n < 18:
		if err := d.stallObserver(); err != nil {
			return err
		}
	case n < 19:
		if err := d.loseOnlyFullReplica(); err != nil {
			return err
		}
	default:
		d.recordEvent("incident", "none")
	}
	up := d.running(brokers)
	if len(up) > 2 && d.vary(4, "incident", "another broker is down") {
		d.stop(pick(d, up...))
	}
	return nil
}

// losePower crashes all full replicas, which lose a part of their unflushed records.
func (d *drill) losePower() {
	d.recordEvent("incident", "power loss")
	flushed := maps.Clone(d.ends)
	loseWork := d.workUnflushed()
	d.write(d.active, unflushed)
	d.consume()
	d.kill(d.shuffled(d.full)...)
	loseWork()
	lost := 2 + d.random.IntN(unflushed-1)
	uneven := len(d.active) < largePartitions && d.vary(3, "incident", "uneven tails")
	for _, p := range d.active {
		for _, id := range d.full {
			if uneven {
				lost = d.random.IntN(unflushed + 1)
			}
			d.ends[p] = flushed[p] + int64(unflushed-lost)
			d.cluster.Truncate(p.Topic, p.Index, id, d.ends[p])
		}
	}
	d.damaged = true
	returning := d.shuffled(d.full)
	if d.vary(5, "incident", "one broker does not return") {
		d.strand(returning[0])
		returning = returning[1:]
	}
	d.start(returning...)
	d.refill(max(lost, 2))
}

// workUnflushed commits transactions that a power loss will destroy. The returned function truncates the full replicas
// of randomly chosen topics, which removes the transactions or only their markers, and the groups' latest offset
// commits.
//
// No transaction is aborted here. If an abort marker were lost, the next commit would make the aborted records visible
// before an operator could act.
func (d *drill) workUnflushed() (lose func()) {
	if d.payments == nil {
		return func() {}
	}
	// Sometimes send the records early, so that only the marker is lost. Do not do this after an earlier loss: the
	// observer would lack the marker too, so its loss could not be detected.
	if d.random.IntN(2) == 0 && !d.damaged && !d.previous.damaged {
		d.send(d.payments)
	}
	topics := d.someApplicationTopics()
	d.cluster.Settle()
	flushed := map[Partition]int64{}
	for _, p := range slices.Concat(d.ledger, d.internal) {
		if slices.Contains(topics, p.Topic) {
			flushed[p] = d.cluster.LogEnd(p.Topic, p.Index, d.full[0])
		}
	}
	d.commit(d.payments)
	d.work()
	return func() {
		d.logf("# the full replicas fall back to %v", flushed)
		for p, end := range flushed {
			for _, id := range d.full {
				d.cluster.Truncate(p.Topic, p.Index, id, end)
			}
		}
	}
}

// refill writes new records after a loss, so that the leaders' logs end before, at or after their former end offsets.
func (d *drill) refill(lost int) {
	type refill struct {
		name    string
		records int
	}
	chosen := pick(d,
		refill{name: "no refill"},
		refill{name: "shorter refill", records: lost - 1},
		refill{name: "equal refill", records: lost},
		refill{name: "longer refill", records: lost + 2},
	)
	d.recordEvent("incident", chosen.name)
	d.write(d.active, chosen.records)
	if d.payments != nil && d.vary(2, "incident", "the applications carry on") {
		d.restartConsumers()
		d.work()
	}
}

func (d *drill) replaceDisks() {
	d.recordEvent("incident", "replaced disks")
	d.kill(d.shuffled(d.full)...)
	replaced := d.full
	if d.seed != divergenceSeed {
		replaced = d.shuffled(d.full)[d.random.IntN(len(d.full)):]
	}
	d.wipe(replaced...)
	d.start(d.shuffled(d.full)...)
	d.refill(int(d.ends[d.active[0]]))
}

func (d *drill) loseRacks() {
	d.recordEvent("incident", "lost racks")
	for _, id := range d.shuffled(d.full)[:pick(d, 1, 2, 2)] {
		d.kill(id)
		d.write(d.active, 1)
		if d.random.IntN(2) == 0 {
			d.strand(id)
		}
	}
}

func (d *drill) loseInSyncReplicas() {
	d.recordEvent("incident", "all in-sync replicas lost")
	var absent []int32
	if d.vary(3, "incident", "one replica was behind") {
		absent = []int32{pick(d, slices.Concat(d.full, d.observers)...)}
		d.stop(absent...)
	} else if len(d.observers) == 2 && len(d.active) > 1 && d.vary(2, "incident", "observers ahead of each other") {
		absent = d.observers
	}
	d.write(d.active, 2)
	d.work()
	lost := d.shuffled(d.running(d.full))
	d.kill(slices.Concat(lost, d.running(absent))...)
	if len(absent) == 2 {
		d.damaged = true
		for i, p := range d.active {
			d.cluster.Truncate(p.Topic, p.Index, absent[i%2], d.ends[p]-1)
		}
	}
	switch n := d.random.IntN(5); {
	case n < 3:
		d.strand(lost...)
	case n == 3:
		d.recordEvent("incident", "all but one in-sync replica return")
		d.strand(lost[len(lost)-1])
		d.start(lost[:len(lost)-1]...)
	}
	d.start(absent...)
}

// stall describes the observer that does not replicate. It is zero if there is none.
type stall struct {
	broker          int32
	hasFailedLogDir bool
	// throttledTopic is set if a throttle is the cause. Any other stall ends when the broker restarts.
	throttledTopic string
}

// stallObserver keeps an observer from replicating while its broker looks healthy.
func (d *drill) stallObserver() error {
	id := pick(d, d.observers...)
	d.stall = stall{broker: id}
	fetchers, canPause := d.cluster.(pauser)
	switch n := d.random.IntN(3); {
	case n == 0 && canPause:
		d.recordEvent("incident", "stopped fetcher")
		fetchers.Pause(id)
		d.write(d.active, 3)
	case n <= 1 && d.layout.LogDirs > 1:
		d.recordEvent("incident", "failed log directory")
		d.stall.hasFailedLogDir = true
		d.cluster.FailLogDir(id, d.random.IntN(d.layout.LogDirs))
		d.write(d.active, 3)
	default:
		if err := d.throttleObserver(id); err != nil {
			return err
		}
	}
	if d.random.IntN(3) == 0 {
		d.loseRacks()
	}
	return nil
}

// unstallIfLeading ends the stall of an observer that has become a leader, because status can no longer detect it.
func (d *drill) unstallIfLeading() {
	leads := func(p Partition) bool { return d.cluster.Partition(p.Topic, p.Index).Leader == d.stall.broker }
	if d.stall.broker == 0 || !slices.ContainsFunc(d.active, leads) {
		return
	}
	if fetchers, canPause := d.cluster.(pauser); canPause {
		fetchers.Resume(d.stall.broker)
	}
	d.cluster.SetBrokerConfig(d.stall.broker, throttledRate, ampleRate)
	d.stall = stall{}
}

// throttleObserver stalls an observer with a replication throttle. It also builds up a backlog, because Kafka does not
// throttle a follower that is caught up.
func (d *drill) throttleObserver(id int32) error {
	d.recordEvent("incident", "throttled observer")
	p := d.active[0]
	d.settle()
	d.throttle(p.Topic, "*", "1", id)
	d.stall.throttledTopic = p.Topic
	if bound, set := d.cluster.Defaults()[maxLagKey]; set { // the simulated lag limit would reject the backlog
		d.cluster.SetDefault(maxLagKey, "-1")
		defer d.cluster.SetDefault(maxLagKey, bound)
	}
	resume := d.cluster.Suspend(id)
	for range 6 {
		d.produce([]Partition{p}, "", strings.Repeat(".", 8<<10))
	}
	resume()
	d.cluster.Settle()
	if len(d.missingFrom(p, d.acknowledged[p], id)) == 0 {
		return fmt.Errorf("the incident had no effect: observer %d has caught up on %s despite its throttle", id, p)
	}
	return nil
}

// loseOnlyFullReplica adds an observer to a single replica with kafka-reassign-partitions --throttle, omits --verify,
// and replaces the disk of that replica.
func (d *drill) loseOnlyFullReplica() error {
	d.recordEvent("incident", "leftover throttle")
	id := pick(d, d.full...)
	single := d.createTopic("single", 1, []int32{id}, nil)
	topic := single[0].Topic
	d.lowerMinISR(topic)
	d.throttle(topic, "0:4", ampleRate, id, 4)
	if err := d.cluster.Reassign(topic, 0, id, 4); err != nil {
		return err
	}
	d.write(single, 3)
	d.kill(id)
	d.wipe(id)
	d.start(id)
	return nil
}

// strand prevents the operator from restarting the given stopped brokers. They become available again, sometimes with
// empty disks, only when the operator has nothing else left to do.
func (d *drill) strand(ids ...int32) {
	d.logf("# out of reach: %v", ids)
	d.stranded = append(d.stranded, ids...)
	if d.vary(2, "incident", "destroyed brokers") {
		d.wipe(ids...)
	}
}
