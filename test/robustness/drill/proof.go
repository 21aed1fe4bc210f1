package drill

import (
	"maps"
	"slices"
)

// A commit can be proven in two ways: by its marker, or by the coordinator's decision if that cannot belong to another
// transaction. This file applies the rules of docs/reference/recovery-rules.md to what the drill's producers have done.

// canProveCommit reports whether the disks prove that the transaction of a surviving record was committed.
func (d *drill) canProveCommit(value string) bool { return !d.needsMarker[value] || d.hasMarker[value] }

// decisionIsUnambiguous reports whether the coordinator's decision will identify the transaction that a producer is
// about to begin. The transaction must be the first of its producer epoch. No leader may have changed since the
// previous transaction, and the coordinator must not have lost records, because it would then reuse producer epochs.
func (d *drill) decisionIsUnambiguous(p *producer) bool {
	sameLeaders := d.epochsAtLastMarker == nil || maps.Equal(d.epochsAtLastMarker, d.leaderEpochs())
	return !p.epochIsUsed && sameLeaders && !d.disrupted
}

// noteEnded records that a producer has committed or aborted a transaction.
func (d *drill) noteEnded(p *producer) {
	p.epochIsUsed = !p.bumpsEpoch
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
