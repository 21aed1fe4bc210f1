package kafka

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// FailoversNote names the note that stores [Failovers]. Brokers read it, so it is a plain list and not JSON.
	FailoversNote = "failovers"
	// failoversPerKey keeps a value below the protocol's limit of 32,767 bytes. An entry takes at most 65.
	failoversPerKey = 500
)

var failoverEntry = regexp.MustCompile(`^([\w-]{22}:\d{1,10}):(\d{1,10}):(\d{1,18})$`)

// Failovers says where the unclean elections of an open recovery have cut the logs, by TOPIC_ID:PARTITION. A leader
// forgets that when the records around the offset expire. See ObserverFailovers.java.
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
	return failovers
}

// Add notes that a leaderless partition continues with the log of winner. That undoes the earlier elections whose
// leaders the winner has never followed. A topic without an ID cannot be noted.
func (f Failovers) Add(t *Topic, p *Partition, winner Log) {
	if t.ID == [16]byte{} {
		return
	}

	key := failoverKey(t, p.ID)
	isUndone := func(earlier EpochEnd) bool {
		neverFollowed := !winner.Empty() && winner.LastEpoch.Value <= earlier.Epoch
		return neverFollowed || earlier.Epoch == p.LeaderEpoch
	}
	f[key] = append(slices.DeleteFunc(f[key], isUndone), EpochEnd{Epoch: p.LeaderEpoch, End: winner.End.Value})
}

// lostFrom returns the first offset that failovers have cut off a log which ends in lastEpoch, or [math.MaxInt64].
func (f Failovers) lostFrom(r replica, lastEpoch int32) int64 {
	offset := int64(math.MaxInt64)
	for _, failover := range f[failoverKey(r.topic, r.partition.ID)] {
		if lastEpoch <= failover.Epoch {
			offset = min(offset, failover.End)
		}
	}
	return offset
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
