package kafka

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// RecoveryNote is the name of the note that exists while a recovery is open.
	RecoveryNote = "recovery"
	// FailoversNote names the note that stores [Failovers]. Brokers read it, so it is a plain list and not JSON.
	FailoversNote = "failovers"
	// failoversPerKey keeps a value below the protocol's limit of 32,767 bytes. An entry takes at most 65.
	failoversPerKey = 500
)

var failoverEntry = regexp.MustCompile(`^([\w-]{22}:\d{1,10}):(\d{1,10}):(\d{1,18})$`)

// Failovers says where the unclean elections of an open recovery have cut the logs, by TOPIC_ID:PARTITION. A leader
// forgets that when the records around the offset expire or are compacted. See ObserverFailovers.java.
//
// A partition's entries are sorted by epoch. Each is for the logs that end in its epoch, or in an earlier one after the
// previous entry, and has the offset from which they differ from the current leader's.
type Failovers map[string][]EpochEnd

func failoverKey(t *Topic, partition int32) string {
	return fmt.Sprintf("%s:%d", t.EncodedID(), partition)
}

// Failovers returns the stored failovers. Like the brokers, it ignores malformed entries.
func (o *Observers) Failovers() Failovers {
	failovers := Failovers{}
	for _, list := range o.NoteConfigs(FailoversNote) {
		for entry := range strings.SplitSeq(list, ",") {
			fields := failoverEntry.FindStringSubmatch(entry)
			if fields == nil {
				continue
			}

			epoch, _ := strconv.ParseInt(fields[2], 10, 32) // too large a number becomes the largest epoch
			end, _ := strconv.ParseInt(fields[3], 10, 64)
			failovers[fields[1]] = append(failovers[fields[1]], EpochEnd{Epoch: int32(epoch), End: end})
		}
	}

	for _, entries := range failovers {
		slices.SortFunc(entries, func(a, b EpochEnd) int { return cmp.Compare(a.Epoch, b.Epoch) })
	}
	return failovers
}

// Add notes that a leaderless partition continues with the log of winner. A topic without an ID cannot be noted.
func (f Failovers) Add(t *Topic, p *Partition, winner Log) {
	if t.ID == [16]byte{} {
		return
	}

	key := failoverKey(t, p.ID)
	entries := f[key]
	if entryFor(entries, p.LeaderEpoch) == nil {
		entries = append(entries, EpochEnd{Epoch: p.LeaderEpoch, End: winner.End.Value})
	}
	f[key] = entries

	// A winner that has missed an earlier election shares with the other logs only what came before that election.
	own := entryFor(entries, winner.LastEpoch.Value)
	if winner.Empty() || own == nil {
		own = &entries[len(entries)-1]
	}
	shared := min(own.End, winner.End.Value)

	for i := range entries {
		entries[i].End = min(entries[i].End, shared)
	}
	own.End = winner.End.Value
}

// Explains reports whether an election has cut off the records of a leader epoch that begin at an offset.
func (f Failovers) Explains(t *Topic, partition, epoch int32, from int64) bool {
	entries := f[failoverKey(t, partition)]
	own := entryFor(entries, epoch)
	// A later election can have made a replica the leader that had already saved its tail.
	beginsAtElection := slices.ContainsFunc(entries, func(e EpochEnd) bool { return e.End == from })
	return own != nil && (own.End <= from || beginsAtElection)
}

// entryFor returns the entry for a log that ends in lastEpoch, or nil if the log is newer than all of them.
func entryFor(entries []EpochEnd, lastEpoch int32) *EpochEnd {
	for i, entry := range entries {
		if lastEpoch <= entry.Epoch {
			return &entries[i]
		}
	}
	return nil
}

// LostFrom returns the first offset that failovers have cut off a log which ends in lastEpoch, or [math.MaxInt64].
// For [NoEpoch], it returns the lowest such offset of any log.
func (f Failovers) LostFrom(t *Topic, partition, lastEpoch int32) int64 {
	if len(f) == 0 { // avoids formatting a key for every partition
		return math.MaxInt64
	}

	entries := f[failoverKey(t, partition)]
	entry := entryFor(entries, lastEpoch)
	switch {
	case entry == nil:
		return math.MaxInt64
	case lastEpoch == NoEpoch:
		return slices.MinFunc(entries, func(a, b EpochEnd) int { return cmp.Compare(a.End, b.End) }).End
	}
	return entry.End
}

// MaxFailovers returns how many elections are stored at most, so that they leave room for the other notes.
func (o *Observers) MaxFailovers() int {
	if o.ZooKeeper {
		return 5000
	}
	return 100_000
}

// FailoverUpdates returns the updates that replace the stored failovers. They leave out unchanged values.
func (o *Observers) FailoverUpdates(failovers Failovers) ConfigUpdates {
	var entries []string
	for key, ofPartition := range failovers {
		for _, failover := range ofPartition {
			entries = append(entries, fmt.Sprintf("%s:%d:%d", key, failover.Epoch, failover.End))
		}
	}
	slices.Sort(entries)
	entries = entries[:min(len(entries), o.MaxFailovers())]

	updates := ConfigUpdates{}
	for key := range o.NoteConfigs(FailoversNote) {
		updates[key] = nil
	}
	for i, chunk := range slices.Collect(slices.Chunk(entries, failoversPerKey)) {
		key := chunkKey(FailoversNote, i)
		updates[key] = new(strings.Join(chunk, ","))
		if *updates[key] == o.Configs[key] {
			delete(updates, key)
		}
	}
	return updates
}

// HadLeaderSince reports whether a leaderless partition has had a leader since it was leaderless in an earlier epoch. A
// new order of the replicas may take one epoch, but a leader that came and went takes two. The answer can be a false
// alarm in ZooKeeper mode, where removing each lost replica from the ISR takes an epoch too.
func (p *Partition) HadLeaderSince(epoch int32) bool { return p.LeaderEpoch > epoch+1 }
