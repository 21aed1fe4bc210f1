package check

import (
	"cmp"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/test/framework/history"
)

// HighWatermark is the rule that Watermarks checks.
const HighWatermark = "the high watermark never goes back"

// Watermarks checks that each partition's high watermark is monotonic. It fails if none was sampled. Like a consumer
// (KIP-320), it ignores a leader whose epoch is older than one that it has seen.
func Watermarks(h history.History, topic string) Finding {
	return watermarks(h, topic, HighWatermark, func(history.Sample) int32 { return 0 })
}

// EpochWatermarks is like [Watermarks], but allows a new leader epoch to lower the high watermark. It is meant for runs
// with unclean elections.
func EpochWatermarks(h history.History, topic string) Finding {
	const rule = "within a leader epoch, " + HighWatermark
	return watermarks(h, topic, rule, func(s history.Sample) int32 { return s.Epoch })
}

// term is a leader epoch of a partition.
type term struct {
	partition
	epoch int32
}

func watermarks(h history.History, topic, rule string, epoch func(history.Sample) int32) Finding {
	found := violations{rule: rule}
	high := map[term]int64{}
	previous := map[partition]int32{}
	newest := map[partition]int32{}
	n := 0
	for _, s := range h.Samples(topic) {
		p := partition{s.Topic, s.ID}
		// The sampler reads the high watermark from the leader of the previous sample, so that sample's epoch applies.
		deposed := previous[p] < newest[p]
		previous[p] = s.Epoch
		newest[p] = max(newest[p], s.Epoch)
		if s.HW < 0 || deposed {
			continue
		}
		n++
		k := term{p, epoch(s)}
		if s.HW < high[k] {
			found.add("%v: %d after %d, at %.0f ms", k.partition, s.HW, high[k], s.At)
		}
		high[k] = s.HW
	}
	if n == 0 {
		found.add("no watermark was sampled")
	}
	return found.finding("%d samples", n).Exercised(n > len(high))
}

// Epochs checks that leader epochs are monotonic per broker, and that all brokers agree on each epoch's leader. It is
// not exercised while all partitions are in their first epoch.
func Epochs(h history.History, topic string) Finding {
	found := violations{rule: "leader epochs only grow and have one leader each"}
	type viewpoint struct {
		partition
		via int32
	}
	newest := map[viewpoint]int32{}
	leaders := map[term]int32{}
	n := 0
	changed := false
	for _, s := range h.Samples(topic) {
		n++
		e := viewpoint{partition{s.Topic, s.ID}, s.Via}
		if old, ok := newest[e]; ok && s.Epoch < old {
			found.add("%v: epoch %d after %d, as broker %d knows it, at %.0f ms", e.partition, s.Epoch, old, s.Via, s.At)
		}
		changed = changed || s.Epoch > 0
		newest[e] = s.Epoch
		// In ZooKeeper mode an offline leader appears as -1 without an epoch bump.
		if s.Leader < 0 {
			continue
		}
		k := term{e.partition, s.Epoch}
		if old, ok := leaders[k]; ok && old != s.Leader {
			found.add("%v: epoch %d has leaders %d and %d", e.partition, s.Epoch, old, s.Leader)
		}
		leaders[k] = s.Leader
	}
	if n == 0 {
		found.add("nothing was sampled")
	}
	return found.finding("%d samples", n).Exercised(changed)
}

// Replicas checks that the final logs of all replicas are valid and byte-identical. A replica that was not read
// fails the check.
func Replicas(h history.History, topic string) Finding {
	found := violations{rule: "all replicas are byte-identical, every batch's checksum right"}
	want := map[partition][]int32{}
	for _, s := range h.Samples(topic) {
		want[partition{s.Topic, s.ID}] = s.Replicas
	}
	first := map[partition]history.ReplicaLog{}
	got := map[partition][]int32{}
	var bytes, batches int64
	for _, l := range h.Logs() {
		if topic != "" && l.Topic != topic {
			continue
		}
		p := partition{l.Topic, l.Partition}
		got[p] = append(got[p], l.Broker)
		bytes += l.Bytes
		batches += l.Batches
		if l.Err != "" {
			found.add("%v on %d: %s", p, l.Broker, l.Err)
			continue
		}
		f, ok := first[p]
		if !ok {
			first[p] = l
			continue
		}
		if f.SHA256 != l.SHA256 || f.End != l.End || f.Batches != l.Batches {
			found.add("%v: broker %d has %d batches up to %d, broker %d has %d up to %d, digests %.12s and %.12s",
				p, f.Broker, f.Batches, f.End, l.Broker, l.Batches, l.End, f.SHA256, l.SHA256)
		}
	}
	parts := slices.SortedFunc(maps.Keys(want), func(x, y partition) int {
		return cmp.Or(cmp.Compare(x.topic, y.topic), cmp.Compare(x.id, y.id))
	})
	for _, p := range parts {
		if len(got[p]) != len(want[p]) || len(lo.Without(want[p], got[p]...)) > 0 {
			found.add("%v: replicas %v of %v were read", p, got[p], want[p])
		}
	}
	if len(want) == 0 {
		found.add("no partition was sampled")
	}
	return found.finding("%d partitions, %d batches, %d bytes over all replicas", len(want), batches, bytes).
		Exercised(batches > 0)
}
