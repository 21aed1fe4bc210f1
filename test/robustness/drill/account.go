package drill

import (
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/test/fakekafka"
)

// account is the real loss since the cluster was last healthy. It comes from the producers and the disks, never from
// the tool.
type account struct {
	began time.Time
	// stored are the records that have been in any log, except the former ones, which an earlier account has lost.
	stored recordSets
	former recordSets
	// lost are the acknowledged records that consumers do not get, or got only through a replay.
	lost recordSets
	// countable adds the lost records whose producer got no answer. A log does not show that, so a count may have them.
	countable recordSets
	// elected are the partitions whose leaders the tool has chosen. It has no excuse for overlooking their losses.
	elected map[Partition]bool
	readers map[Partition]*externalReader
	// disrupted is set once the drill has crashed a node or cut the link.
	disrupted bool
	// damaged is set once a replica has lost records from its disk.
	damaged bool
}

func newAccount() account {
	return account{
		began:     time.Now().Truncate(time.Second),
		stored:    recordSets{},
		former:    recordSets{},
		lost:      recordSets{},
		countable: recordSets{},
		elected:   map[Partition]bool{},
		readers:   map[Partition]*externalReader{},
	}
}

// beginAccount forgets the records that the first incident has cost, so that the second one is judged by itself.
func (d *drill) beginAccount() {
	d.updateAccount() // the last checks may have committed a transaction that has lost records
	d.previous = d.account
	d.account = newAccount()
	clear(d.decided)

	for _, p := range d.partitions {
		readable := d.readable(p)
		d.former[p] = lo.Without(d.previous.stored[p], readable...)
		d.acknowledged[p] = lo.Intersect(d.acknowledged[p], readable)
		d.ends[p] = d.cluster.LogEnd(p.Topic, p.Index, d.cluster.Partition(p.Topic, p.Index).Leader)
	}
}

func (d *drill) noticeStored() {
	for _, p := range d.partitions {
		values := slices.Concat(d.stored[p], d.acknowledged[p])
		for _, id := range brokers {
			values = append(values, valuesOf(d.onDisk(p.Topic, p.Index, id))...)
		}
		d.stored[p] = lo.Without(lo.Uniq(values), d.former[p]...)
	}
}

// updateAccount compares the leaders' logs with all that was written. An election can undo a loss, but a replay cannot.
func (d *drill) updateAccount() {
	d.noticeStored()
	for _, p := range d.partitions {
		leader := d.cluster.Partition(p.Topic, p.Index).Leader
		if leader < 0 {
			continue
		}
		if d.decided[p.Topic] != state.Replayed {
			delete(d.lost, p)
			delete(d.countable, p)
		}

		kept, pending := d.splitLog(p, leader)
		lacking := slices.DeleteFunc(lo.Without(d.stored[p], kept...), func(v string) bool { return d.uncommitted[v] })
		d.countable[p] = lo.Union(d.countable[p], lacking)
		d.lost[p] = lo.Union(d.lost[p], lo.Without(d.acknowledged[p], slices.Concat(kept, pending)...))
	}
}

// splitLog returns the records of a leader's log that consumers get, and the transactional ones after the last of
// those, which may still be committed.
func (d *drill) splitLog(p Partition, leader int32) (kept, pending []string) {
	log := valuesOf(d.cluster.Records(p.Topic, p.Index, leader))
	if !slices.Contains(d.ledger, p) {
		return log, nil
	}

	kept = d.readable(p)
	for i, value := range slices.Backward(log) {
		if len(kept) > 0 && value == kept[len(kept)-1] {
			return kept, log[i+1:]
		}
	}
	return kept, log
}

// noticeElections adds the partitions that a completed failover or election has given a leader, and returns them.
func (d *drill) noticeElections(s step, o outcome) []Partition {
	if !s.runs("failover") || o.code != exit.Done {
		return nil
	}

	elected := lo.Without(o.before.leaderless, d.leaderless()...)
	for _, p := range elected {
		d.elected[p] = true
	}
	return elected
}

// readable returns what a read_committed consumer gets at once, which is nothing without a leader.
func (d *drill) readable(p Partition) []string {
	records, _, _ := d.cluster.ReadCommitted(p.Topic, p.Index)
	return lo.Map(records, func(r fakekafka.Consumed, _ int) string { return r.Value })
}
