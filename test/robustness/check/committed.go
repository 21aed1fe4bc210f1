package check

import (
	"fmt"
	"slices"

	"observer-patch/test/framework/history"
)

// recordID identifies a record independently of its offset.
type recordID struct {
	partition
	producer string
	seq      int64
}

func opID(op history.Op) recordID {
	return recordID{partition: partition{op.Topic, op.Partition}, producer: op.Producer, seq: op.Seq}
}

// unackedOutcomes returns the outcome of every unacknowledged record.
func unackedOutcomes(h history.History) map[recordID]string {
	out := map[recordID]string{}
	for _, op := range h.Ops() {
		if op.Outcome != history.Acked {
			out[opID(op)] = op.Outcome
		}
	}
	return out
}

// Isolation is the rule about aborted transactions that Records checks.
const Isolation = "read_committed consumers see the same log without aborted transactions"

// checkIsolation checks that the read_committed log equals the read_uncommitted log minus aborted records. Records
// with an unknown outcome may be present or absent.
func checkIsolation(h history.History) Finding {
	found := violations{rule: Isolation}
	uncommitted := map[partition][]history.Run{}
	for _, r := range h.Reads(false) {
		uncommitted[partition{r.Topic, r.Partition}] = r.Runs
	}
	committed := h.Reads(true)
	if len(committed) != len(uncommitted) {
		found.add("%d partitions read committed, %d uncommitted", len(committed), len(uncommitted))
	}
	outcomes := unackedOutcomes(h)
	aborted := 0
	for _, r := range committed {
		p := partition{r.Topic, r.Partition}
		if _, ok := uncommitted[p]; !ok {
			found.add("%v was read with read_committed only", p)
		}
		seen := expandRuns(r.Runs)
		for _, e := range expandRuns(uncommitted[p]) {
			outcome := outcomes[recordID{p, e.producer, e.seq}]
			if outcome == history.Aborted {
				aborted++
			}
			if len(seen) > 0 && seen[0] == e {
				seen = seen[1:]
				if outcome == history.Aborted {
					found.add("%v: %s %d at offset %d was aborted and is read", p, e.producer, e.seq, e.offset)
				}
			} else if outcome != history.Aborted && outcome != history.Unknown {
				found.add("%v: %s %d at offset %d is not read", p, e.producer, e.seq, e.offset)
			}
		}
		if len(seen) > 0 {
			found.add("%v: %s %d at offset %d is read with read_committed only, or out of order",
				p, seen[0].producer, seen[0].seq, seen[0].offset)
		}
	}
	return found.finding("%d partitions compared, %d aborted records", len(uncommitted), aborted).
		Exercised(aborted > 0)
}

// entry is a record and its offset.
type entry struct {
	producer string
	seq      int64
	offset   int64
}

// expandRuns decodes run-length encoded records.
func expandRuns(runs []history.Run) []entry {
	var out []entry
	for _, r := range runs {
		for i := range r.N {
			out = append(out, entry{producer: r.Producer, seq: r.Seq + i, offset: r.Offset + i})
		}
	}
	return out
}

// FollowerFetch checks that read_committed consumers in rack fetched only from broker (KIP-392), and saw the same
// records as consumers of the leader.
func FollowerFetch(h history.History, rack string, broker int32) Finding {
	found := violations{rule: fmt.Sprintf("the read_committed view of broker %d equals the leader's", broker)}
	leader := map[partition]history.Read{}
	for _, r := range h.Reads(true) {
		leader[partition{r.Topic, r.Partition}] = r
	}
	records := int64(0)
	n := 0
	for _, r := range h.RackReads() {
		if r.Rack != rack {
			continue
		}
		n++
		p := partition{r.Topic, r.Partition}
		if r.Broker != broker {
			found.add("%v: served by broker %d (0: by several), wanted %d", p, r.Broker, broker)
		}
		l, ok := leader[p]
		if !ok || l.End != r.End || !slices.Equal(l.Runs, r.Runs) {
			found.add("%v: %d runs up to %d, the leader's are %d up to %d", p, len(r.Runs), r.End, len(l.Runs), l.End)
		}
		for _, run := range r.Runs {
			records += run.N
		}
	}
	if n != len(leader) || records == 0 {
		found.add("%d of %d partitions were read in %s, %d records", n, len(leader), rack, records)
	}
	return found.finding("%d partitions, %d records", n, records)
}
