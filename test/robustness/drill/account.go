package drill

import (
	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/test/fakekafka"
)

// account is what has happened since the cluster was last healthy.
type account struct {
	// reported is the last output of 'salvage report', and earlierReports are those of earlier recoveries.
	reported       state.Report
	earlierReports []state.Report
	// elected are the partitions whose leaders the tool has chosen. It has no excuse for overlooking their losses.
	elected map[Partition]bool
	readers map[Partition]*externalReader
	// damaged is set once a replica has lost records from its disk.
	damaged bool
}

func newAccount() account {
	return account{
		elected: map[Partition]bool{},
		readers: map[Partition]*externalReader{},
	}
}

// beginAccount forgets the records that the first incident has cost, so that the second one is judged by itself.
func (d *drill) beginAccount() {
	d.previous = d.account
	d.account = newAccount()

	for _, p := range d.partitions {
		readable := d.readable(p)
		d.acknowledged[p] = lo.Intersect(d.acknowledged[p], readable)
		d.ends[p] = d.cluster.LogEnd(p.Topic, p.Index, d.cluster.Partition(p.Topic, p.Index).Leader)
	}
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
