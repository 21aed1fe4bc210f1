package check

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/test/framework/history"
)

// NoLoss is the rule that acknowledged records can be read at the end.
const NoLoss = "no acknowledged record is lost"

// NoDuplicates is the rule that each record is read once.
const NoDuplicates = "no record is in a log twice"

// Order is the rule that a producer's records are read in the order in which it sent them.
const Order = "a producer's records keep their order in every partition"

// LossBound is the name of the [history.Mark] that a scenario records before an unclean election. Its value is the
// number of acknowledged records that a partition may lose. Records that are acknowledged later must not be lost.
const LossBound = "loss-bound"

// Records compares produced with consumed records. It detects loss beyond any LossBound, duplicates, reordering,
// changed offsets, phantom records and isolation violations. A history without reads fails.
func Records(h history.History) []Finding {
	ops := h.Ops()
	reads := h.Reads(false)
	return []Finding{
		checkLoss(h, ops, reads), checkDuplicates(reads), checkOrder(reads), checkPhantoms(ops, reads), checkIsolation(h),
	}
}

// Salvaged is the rule that [Recovered] checks.
const Salvaged = "after salvage, every acknowledged record is in the log"

// Recovered checks that every acknowledged record is in the log after 'salvage copy'. Unlike [NoLoss], it accepts a
// record at a different offset, because the copy appends the lost records. It returns those writes as displaced.
func Recovered(h history.History) (finding Finding, displaced []history.Op) {
	found := violations{rule: Salvaged}
	offsets := offsetsOf(h.Reads(false))
	acked := lo.Filter(h.Ops(), func(op history.Op, _ int) bool { return op.Outcome == history.Acked })
	for _, op := range acked {
		switch offset, present := offsets[opID(op)]; {
		case !present:
			found.add("%s-%d: %s %d, acknowledged at offset %d", op.Topic, op.Partition, op.Producer, op.Seq, op.Offset)
		case offset != op.Offset:
			displaced = append(displaced, op)
		}
	}
	return found.finding("%d acknowledged, %d copied", len(acked), len(displaced)).Exercised(len(acked) > 0), displaced
}

// Duplicated returns the writes whose records are in a log more than once.
func Duplicated(h history.History) []history.Op {
	copies := map[recordID]int{}
	for _, r := range h.Reads(false) {
		for _, e := range expandRuns(r.Runs) {
			copies[recordID{partition{r.Topic, r.Partition}, e.producer, e.seq}]++
		}
	}
	return lo.Filter(h.Ops(), func(op history.Op, _ int) bool { return copies[opID(op)] > 1 })
}

func offsetsOf(reads []history.Read) map[recordID]int64 {
	offsets := map[recordID]int64{}
	for _, r := range reads {
		for _, e := range slices.Backward(expandRuns(r.Runs)) { // the first duplicate wins
			offsets[recordID{partition{r.Topic, r.Partition}, e.producer, e.seq}] = e.offset
		}
	}
	return offsets
}

func checkLoss(h history.History, ops []history.Op, reads []history.Read) Finding {
	read := map[partition]bool{}
	for _, r := range reads {
		read[partition{r.Topic, r.Partition}] = true
	}
	offsets := offsetsOf(reads)
	bounds := lossBounds(h)
	declared, _ := h.Mark(LossBound)
	found := violations{rule: NoLoss}
	acked := 0
	missing := map[partition]int64{}
	for _, op := range ops {
		if op.Outcome != history.Acked {
			continue
		}
		acked++
		p := partition{op.Topic, op.Partition}
		offset, present := offsets[opID(op)]
		switch {
		case !read[p]:
			found.add("%v was not read back", p)
		case present && offset != op.Offset:
			found.add("%v: %s %d is at offset %d, acknowledged at %d", p, op.Producer, op.Seq, offset, op.Offset)
		case !present:
			missing[p]++
			if missing[p] > bounds[p.id] || op.End > declared.At {
				found.add("%v: %s %d, acknowledged at offset %d", p, op.Producer, op.Seq, op.Offset)
			}
		}
	}
	if acked == 0 {
		found.add("no record was acknowledged at all")
	}
	lost := lo.Sum(lo.Values(missing))
	if len(bounds) > 0 {
		found.rule = "no more acknowledged records are lost than the observer lagged before the election"
		return found.finding("%d acknowledged, %d lost, lag %d", acked, lost, lo.Sum(lo.Values(bounds)))
	}
	return found.finding("%d acknowledged, %d lost", acked, lost)
}

func lossBounds(h history.History) map[int32]int64 {
	out := map[int32]int64{}
	for _, e := range h.Marks(LossBound) {
		out[e.Mark.Partition] += e.Mark.Value
	}
	return out
}

func checkDuplicates(reads []history.Read) Finding {
	found := violations{rule: NoDuplicates}
	records := 0
	for _, r := range reads {
		seen := map[recordID]bool{}
		for _, e := range expandRuns(r.Runs) {
			id := recordID{partition{r.Topic, r.Partition}, e.producer, e.seq}
			if seen[id] {
				found.add("%v: %s %d again at offset %d", id.partition, e.producer, e.seq, e.offset)
			}
			seen[id] = true
			records++
		}
	}
	return found.finding("%d records read", records).Exercised(records > 1)
}

func checkOrder(reads []history.Read) Finding {
	found := violations{rule: Order}
	ordered := false
	for _, r := range reads {
		next := map[string]int64{}
		for _, run := range r.Runs {
			if run.Seq < next[run.Producer] {
				found.add("%s-%d: %s %d at offset %d comes after %d", r.Topic, r.Partition, run.Producer, run.Seq, run.Offset,
					next[run.Producer]-1)
			}
			ordered = ordered || run.N > 1 || next[run.Producer] > 0
			next[run.Producer] = run.Seq + run.N
		}
	}
	return found.finding("%d partitions read", len(reads)).Exercised(ordered)
}

func checkPhantoms(ops []history.Op, reads []history.Read) Finding {
	found := violations{rule: "every record in a log was sent"}
	sent := make(map[recordID]bool, len(ops))
	for _, op := range ops {
		sent[opID(op)] = op.Outcome != history.Failed
	}
	records := 0
	for _, r := range reads {
		p := partition{r.Topic, r.Partition}
		for _, e := range expandRuns(r.Runs) {
			records++
			if !sent[recordID{p, e.producer, e.seq}] {
				found.add("%v: %s %d was never sent, or was rejected", p, e.producer, e.seq)
			}
		}
	}
	return found.finding("%d records sent", len(ops)).Exercised(records > 0)
}
