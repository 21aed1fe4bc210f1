package elect

import (
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
)

// electedEnds holds the entries that let replicas follow the elected leaders. A partition can have several, because
// its last election may not take place.
type electedEnds map[partitionKey][]kafka.ElectedEnd

// epochsOfAnElection counts the leader epochs that the new order of the replicas and the election can take.
const epochsOfAnElection = 2

type partitionKey struct {
	topicID   string
	partition int32
}

// settleElections returns the stored entries. An election of an interrupted run is confirmed only if its winner still
// leads because of it: a later leader's short log could also be the result of a loss. One that an old leader has
// overtaken is removed from the note. The elections of a note without entries, as in the first format, are added.
func settleElections(s *kafka.Snapshot, note *operate.Election) electedEnds {
	ends := electedEnds{}
	overtaken := map[kafka.PartitionID]int32{}
	topics := map[string]string{}
	for _, t := range s.Topics {
		topics[t.EncodedID()] = t.Name
	}
	latest := lo.KeyBy(note.Ends, func(end operate.LogEnd) kafka.PartitionID { return end.PartitionID })
	stored := s.Observers.ElectedEnds()
	for _, end := range stored {
		id := kafka.PartitionID{Topic: topics[end.TopicID], Partition: end.Partition}
		if p, exists := health.Find(s, id); exists && end.Winner.Known && p.Log(p.Leader).LastEpoch.Known {
			if p.Log(p.Leader).EndOf(end.Epoch) > end.End { // an old leader has returned instead, with more records
				overtaken[id] = end.Epoch
				continue
			}
			if p.Leader == end.Winner.Value && p.LeaderEpoch <= end.Epoch+epochsOfAnElection {
				// A stored entry may lack the last epoch.
				end.Winner, end.LastEpoch = kafka.Value[int32]{}, latest[id].LastEpoch
			}
		}
		key := partitionKey{end.TopicID, end.Partition}
		ends[key] = append(ends[key], end)
	}

	note.Ends = slices.DeleteFunc(note.Ends, func(end operate.LogEnd) bool {
		epoch, found := overtaken[end.PartitionID]
		return found && epoch == end.Epoch
	})
	for _, end := range note.Ends {
		leader := s.LeaderOf(end.PartitionID)
		if len(stored) == 0 && (note.Elected || leader != kafka.None && !slices.Contains(note.Offline, leader)) {
			ends.confirm(s, end)
		}
	}
	return ends
}

// Elected returns a predicate for the partitions that elect has elected, or is about to. note may be nil.
func Elected(s *kafka.Snapshot, note *operate.Election) func(health.Partition) bool {
	stored := lo.KeyBy(s.Observers.ElectedEnds(), func(end kafka.ElectedEnd) partitionKey {
		return partitionKey{end.TopicID, end.Partition}
	})
	noted := lo.KeyBy(lo.FromPtr(note).Ends, func(end operate.LogEnd) kafka.PartitionID { return end.PartitionID })
	return func(p health.Partition) bool {
		id := p.PartitionID()
		return lo.HasKey(noted, id) || lo.HasKey(stored, partitionKey{p.Topic.EncodedID(), id.Partition})
	}
}

func (ends electedEnds) list() []kafka.ElectedEnd {
	return slices.Concat(slices.Collect(maps.Values(ends))...)
}

// set replaces a partition's entry for an epoch.
func (ends electedEnds) set(end kafka.ElectedEnd) {
	key := partitionKey{end.TopicID, end.Partition}
	ends[key] = append(slices.DeleteFunc(ends[key], func(e kafka.ElectedEnd) bool { return e.Epoch == end.Epoch }), end)
}

func newEntry(t *kafka.Topic, end operate.LogEnd) kafka.ElectedEnd {
	return kafka.ElectedEnd{
		TopicID: t.EncodedID(), Partition: end.Partition, LastEpoch: end.LastEpoch,
		EpochEnd: kafka.EpochEnd{Epoch: end.Epoch, End: end.Offset},
	}
}

// add records a planned election. It applies only under its winner, because an old leader may return first.
func (ends electedEnds) add(s *kafka.Snapshot, e triage.Election, end operate.LogEnd) {
	entry := newEntry(s.Topic(e.Topic), end)
	entry.Winner = kafka.Known(e.Leader)
	// The winner may have records that an earlier election has given up. They are valid again.
	key := partitionKey{entry.TopicID, entry.Partition}
	ends[key] = slices.DeleteFunc(ends[key], func(old kafka.ElectedEnd) bool {
		winner := e.Logs[0]
		start, end := winner.Start.Value, winner.EndOf(old.Epoch)
		return end > old.End || end > start && !winner.Holds(start, end, old.LastEpoch)
	})
	ends.set(entry)
}

// confirm makes an election that has taken place apply under every leader.
func (ends electedEnds) confirm(s *kafka.Snapshot, end operate.LogEnd) {
	if t := s.Topic(end.Topic); t != nil {
		ends.set(newEntry(t, end))
	}
}

func (ends electedEnds) clone() electedEnds {
	return lo.MapValues(ends, func(all []kafka.ElectedEnd, _ partitionKey) []kafka.ElectedEnd { return slices.Clone(all) })
}
