package drill

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// A commit can be proven in two ways: by its marker, or by the coordinator's decision if that cannot belong to another
// transaction. This file applies the rules of docs/reference/recovery-rules.md to what the drill's producers have done.

// canProveCommit reports whether the disks prove that the transaction of a surviving record was committed.
func (d *drill) canProveCommit(value string) bool { return !d.needsMarker[value] || d.hasMarker[value] }

// distinctAfter is the pause after which timestamps tell two transactions of one producer epoch apart. It is twice the
// clock skew that the tool must allow for.
const distinctAfter = 2 * time.Second

// resemblesPrevious reports whether a commit at this moment could be confused with the producer's previous transaction.
func (p *producer) resemblesPrevious() bool {
	return !p.bumpsEpoch && (p.lastAborted || time.Since(p.lastEnded) < distinctAfter)
}

// ambiguousPartitions returns the partitions in which the coordinator's decision will not identify the transaction that
// a producer is about to begin.
func (d *drill) ambiguousPartitions(p *producer) []Partition {
	epochs := d.leaderEpochs()
	hasNewLeader := func(q Partition) bool { return d.epochsAtLastMarker != nil && d.epochsAtLastMarker[q] != epochs[q] }
	hasNewCoordinator := slices.ContainsFunc(d.internal, func(q Partition) bool {
		return hasNewLeader(q) && d.coordinates(q, p.id)
	})

	// After a disruption, the coordinator may have lost records, and would then reuse producer epochs.
	if d.disrupted || hasNewCoordinator {
		return d.ledger
	}
	return slices.DeleteFunc(slices.Clone(d.ledger), func(q Partition) bool { return !hasNewLeader(q) })
}

// coordinates reports whether a partition stores the state of a transactional ID.
func (d *drill) coordinates(p Partition, id string) bool {
	hasID := func(r segment.Record) bool {
		var key kmsg.TxnMetadataKey
		return key.ReadFrom([]byte(r.Key)) == nil && key.TransactionalID == id
	}
	return p.Topic == fakekafka.TransactionsTopic && slices.ContainsFunc(brokers, func(broker int32) bool {
		return slices.ContainsFunc(d.cluster.Records(p.Topic, p.Index, broker), hasID)
	})
}

// noteEnded records that a producer has committed or aborted a transaction.
func (d *drill) noteEnded(p *producer, aborted bool) {
	p.lastAborted = aborted
	p.lastEnded = time.Now()
	d.epochsAtLastMarker = d.leaderEpochs()
}

func (d *drill) leaderEpochs() map[Partition]int32 {
	epochs := map[Partition]int32{}
	for _, p := range slices.Concat(d.ledger, d.internal) {
		epochs[p] = d.cluster.Partition(p.Topic, p.Index).LeaderEpoch
	}
	return epochs
}

// findMarkers returns the values whose commit marker is on the disk of one of the brokers. It needs the model.
func (d *drill) findMarkers(ids []int32) map[string]bool {
	found := map[string]bool{}
	model, simulated := d.cluster.(Model)
	if !simulated {
		return found
	}

	for _, p := range d.ledger {
		for _, id := range ids {
			for _, r := range model.RecordsWithCommitMarker(p.Topic, p.Index, id) {
				found[r.Value] = true
			}
		}
	}
	return found
}
