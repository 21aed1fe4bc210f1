package kafka

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"
)

const (
	// RecoveryNote is the name of the note that exists while a recovery is open. A note is state that this tool stores in
	// the cluster's dynamic configuration.
	RecoveryNote = "recovery"
	// FailoversNote is the name of the note that stores [Failovers]. Brokers read it, so it is a plain list and not JSON.
	FailoversNote = "failovers"
	// failoversPerKey keeps a config value below the protocol's limit of 32,767 bytes. An entry takes at most 76 bytes.
	failoversPerKey = 400
)

var failoverEntry = regexp.MustCompile(`^([\w-]{22}:\d{1,10}):(\d{1,10}):(\d{1,18})(?::(\d{1,10}))?$`)

// Failovers records the offsets at which the unclean elections of an open recovery took place. The key is
// TOPIC_ID:PARTITION. The offsets are stored because a leader can no longer derive them from its log once the
// surrounding records have expired or been compacted. See ObserverFailovers.java.
//
// A partition's entries are sorted by epoch. The entry that applies to a log is the first one whose Epoch is at least
// the log's last epoch. Its End is the offset from which that log differs from the current leader's.
type Failovers map[string][]Failover

// Failover is an entry of [Failovers].
type Failover struct {
	EpochEnd
	// Winner is known only in a partition's last entry. No other leader can make a replica truncate below End, such as an
	// old leader that returns with an empty disk before the election.
	Winner Value[int32] `json:"winner,omitzero"`
}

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
			winner, err := strconv.ParseInt(fields[4], 10, 32)
			failovers[fields[1]] = append(failovers[fields[1]], Failover{
				EpochEnd: EpochEnd{Epoch: int32(epoch), End: end},
				Winner:   Value[int32]{Value: int32(winner), Known: err == nil},
			})
		}
	}

	for _, entries := range failovers {
		slices.SortFunc(entries, func(a, b Failover) int { return cmp.Compare(a.Epoch, b.Epoch) })
	}
	return failovers
}

// Add records an unclean election of a leaderless partition. winner is the log of the new leader. Add does nothing for
// a topic without an ID.
func (f Failovers) Add(t *Topic, p *Partition, winner Log) {
	if t.ID == [16]byte{} {
		return
	}

	key := failoverKey(t, p.ID)
	entries := f[key]
	if entryFor(entries, p.LeaderEpoch) == nil {
		entries = append(entries, Failover{EpochEnd: EpochEnd{Epoch: p.LeaderEpoch, End: winner.End.Value}})
	}
	f[key] = entries

	// Update the earlier entries, which must now describe where each log differs from the winner's log. If the winner
	// never followed the leader of an earlier election, it shares with that leader only the records before that election.
	own := entryFor(entries, winner.LastEpoch.Value)
	if winner.Empty() || own == nil {
		own = &entries[len(entries)-1]
	}
	shared := min(own.End, winner.End.Value)

	for i := range entries {
		entries[i].End = min(entries[i].End, shared)
		entries[i].Winner = Value[int32]{Value: winner.Broker, Known: i == len(entries)-1}
	}
	own.End = winner.End.Value
}

// AddDisjoint is like [Failovers.Add], for a winner that shares no record with the logs of later epochs. Their records
// count as lost even if they are below the winner's log start offset.
func (f Failovers) AddDisjoint(t *Topic, p *Partition, winner Log) {
	key := failoverKey(t, p.ID)
	if own := winner.LastEpoch.Value; t.ID != [16]byte{} && own < p.LeaderEpoch && entryFor(f[key], own) == nil {
		f[key] = append(f[key],
			Failover{EpochEnd: EpochEnd{Epoch: own, End: winner.End.Value}}, Failover{EpochEnd: EpochEnd{Epoch: p.LeaderEpoch}})
	}
	f.Add(t, p, winner)
}

// Guard makes the replicas of a leaderless partition keep the records of a log, as if its broker were about to be
// elected. It stores the partition's former entries in original, for [Failovers.Restore], and does nothing if they are
// there already.
func (f Failovers) Guard(t *Topic, p *Partition, log Log, original Failovers) {
	key := failoverKey(t, p.ID)
	if lo.HasKey(original, key) || t.ID == [16]byte{} {
		return
	}
	original[key] = slices.Clone(f[key])
	f.Add(t, p, log)
}

// Restore undoes [Failovers.Guard].
func (f Failovers) Restore(original Failovers) {
	for key, entries := range original {
		if len(entries) == 0 {
			delete(f, key)
		} else {
			f[key] = entries
		}
	}
}

// Explains reports whether a recorded election caused the loss of the given epoch's records from the given offset on.
func (f Failovers) Explains(t *Topic, partition, epoch int32, from int64) bool {
	entries := f[failoverKey(t, partition)]
	own := entryFor(entries, epoch)
	// Also accept a loss that begins at the offset of any other entry. If the replica won a later election after it had
	// saved its lost records, Add has overwritten the offset in the replica's own entry.
	beginsAtElection := slices.ContainsFunc(entries, func(e Failover) bool { return e.End == from })
	return own != nil && (own.End <= from || beginsAtElection)
}

// entryFor returns the entry for a log that ends in lastEpoch, or nil if lastEpoch is newer than every entry.
func entryFor(entries []Failover, lastEpoch int32) *Failover {
	for i, entry := range entries {
		if lastEpoch <= entry.Epoch {
			return &entries[i]
		}
	}
	return nil
}

// LostFrom returns the first offset that was lost in a failover, for a log whose last epoch is lastEpoch. It returns
// [math.MaxInt64] if no failover applies. For [NoEpoch], it returns the lowest lost offset of any log.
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
		return slices.MinFunc(entries, func(a, b Failover) int { return cmp.Compare(a.End, b.End) }).End
	}
	return entry.End
}

// includes reports whether the partition has failed over.
func (f Failovers) includes(t *Topic, p *Partition) bool {
	return f.LostFrom(t, p.ID, NoEpoch) < math.MaxInt64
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
			entry := fmt.Sprintf("%s:%d:%d", key, failover.Epoch, failover.End)
			if failover.Winner.Known {
				entry += fmt.Sprintf(":%d", failover.Winner.Value)
			}
			entries = append(entries, entry)
		}
	}
	slices.Sort(entries)
	entries = entries[:min(len(entries), o.MaxFailovers())]

	updates := ConfigUpdates{}
	for key := range o.NoteConfigs(FailoversNote) {
		updates[key] = nil
	}
	for i, chunk := range slices.Collect(slices.Chunk(entries, failoversPerKey)) {
		key := ChunkKey(FailoversNote, i)
		updates[key] = new(strings.Join(chunk, ","))
		if *updates[key] == o.Configs[key] {
			delete(updates, key)
		}
	}
	return updates
}

// HadLeaderSince reports whether a partition that is leaderless now, and was leaderless in the given epoch, had a
// leader in between. Reordering the replicas may increase the epoch by one, whereas electing and losing a leader
// increases it by two. False positives are possible in ZooKeeper mode, where removing each lost replica from the ISR
// also increases the epoch.
func (p *Partition) HadLeaderSince(epoch int32) bool { return p.LeaderEpoch > epoch+1 }
