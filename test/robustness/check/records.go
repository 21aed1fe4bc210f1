package check

import (
	"slices"

	"observer-patch/test/framework/history"
)

// NoLoss is the rule that acknowledged records can be read at the end.
const NoLoss = "no acknowledged record is lost"

// LossBound is the mark that declares, before an unclean election, how many acknowledged records a partition may
// lose. It does not cover records acknowledged later.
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

func checkLoss(h history.History, ops []history.Op, reads []history.Read) Finding {
	read := map[partition]bool{}
	offsets := map[recordID]int64{}
	for _, r := range reads {
		p := partition{r.Topic, r.Partition}
		read[p] = true
		for _, e := range slices.Backward(expandRuns(r.Runs)) { // the first duplicate wins
			offsets[recordID{p, e.producer, e.seq}] = e.offset
		}
	}
	bounds := lossBounds(h)
	declared, _ := h.Mark(LossBound)
	t := violations{rule: NoLoss}
	acked := 0
	missing := map[partition]int64{}
	for _, op := range ops {
		if op.Outcome != history.Acked {
			continue
		}
		acked++
		p := partition{op.Topic, op.Partition}
		switch offset, found := offsets[recordID{p, op.Producer, op.Seq}]; {
		case !read[p]:
			t.add("%v was not read back", p)
		case found && offset != op.Offset:
			t.add("%v: %s %d is at offset %d, acknowledged at %d", p, op.Producer, op.Seq, offset, op.Offset)
		case !found:
			missing[p]++
			if missing[p] > bounds[p.id] || op.End > declared.At {
				t.add("%v: %s %d, acknowledged at offset %d", p, op.Producer, op.Seq, op.Offset)
			}
		}
	}
	if acked == 0 {
		t.add("no record was acknowledged at all")
	}
	sum := int64(0)
	bound := int64(0)
	for _, n := range missing {
		sum += n
	}
	for _, n := range bounds {
		bound += n
	}
	if len(bounds) > 0 {
		t.rule = "no more acknowledged records are lost than the observer lagged before the election"
		return t.finding("%d acknowledged, %d lost, lag %d", acked, sum, bound)
	}
	return t.finding("%d acknowledged, %d lost", acked, sum)
}

func lossBounds(h history.History) map[int32]int64 {
	out := map[int32]int64{}
	for _, e := range h.Marks(LossBound) {
		out[e.Mark.Partition] += e.Mark.Value
	}
	return out
}

func checkDuplicates(reads []history.Read) Finding {
	t := violations{rule: "no record is in a log twice"}
	records := 0
	for _, r := range reads {
		seen := map[recordID]bool{}
		for _, e := range expandRuns(r.Runs) {
			n := recordID{partition{r.Topic, r.Partition}, e.producer, e.seq}
			if seen[n] {
				t.add("%v: %s %d again at offset %d", n.partition, e.producer, e.seq, e.offset)
			}
			seen[n] = true
			records++
		}
	}
	return t.finding("%d records read", records).Exercised(records > 1)
}

func checkOrder(reads []history.Read) Finding {
	t := violations{rule: "a producer's records keep their order in every partition"}
	ordered := false
	for _, r := range reads {
		next := map[string]int64{}
		for _, run := range r.Runs {
			if run.Seq < next[run.Producer] {
				t.add("%s-%d: %s %d at offset %d comes after %d", r.Topic, r.Partition, run.Producer, run.Seq, run.Offset,
					next[run.Producer]-1)
			}
			ordered = ordered || run.N > 1 || next[run.Producer] > 0
			next[run.Producer] = run.Seq + run.N
		}
	}
	return t.finding("%d partitions read", len(reads)).Exercised(ordered)
}

func checkPhantoms(ops []history.Op, reads []history.Read) Finding {
	t := violations{rule: "every record in a log was sent"}
	sent := make(map[recordID]bool, len(ops))
	for _, op := range ops {
		sent[recordID{partition{op.Topic, op.Partition}, op.Producer, op.Seq}] = op.Outcome != history.Failed
	}
	records := 0
	for _, r := range reads {
		p := partition{r.Topic, r.Partition}
		for _, e := range expandRuns(r.Runs) {
			records++
			if !sent[recordID{p, e.producer, e.seq}] {
				t.add("%v: %s %d was never sent, or was rejected", p, e.producer, e.seq)
			}
		}
	}
	return t.finding("%d records sent", len(ops)).Exercised(records > 0)
}
