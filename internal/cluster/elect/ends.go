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

// electedEnds holds the entries that let replicas follow the elected leaders. A partition has one for each of its
// elections, because a replica can miss several of them.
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

// entry returns a partition's entry for an epoch, which it adds if necessary. It also returns all of its entries.
func (ends electedEnds) entry(t *kafka.Topic, partition, epoch int32) (*kafka.ElectedEnd, []kafka.ElectedEnd) {
	key := partitionKey{t.EncodedID(), partition}
	i := slices.IndexFunc(ends[key], func(e kafka.ElectedEnd) bool { return e.Epoch == epoch })
	if i < 0 {
		i = len(ends[key])
		added := kafka.ElectedEnd{TopicID: key.topicID, Partition: partition, EpochEnd: kafka.EpochEnd{Epoch: epoch}}
		ends[key] = append(ends[key], added)
	}
	return &ends[key][i], ends[key]
}

// add records a planned election. It applies only under its winner, because an old leader may return first.
func (ends electedEnds) add(s *kafka.Snapshot, e triage.Election) {
	winner := e.Logs[0]
	own, all := ends.entry(s.Topic(e.Topic), e.Partition, s.Partition(e.Topic, e.Partition).LeaderEpoch)
	// The winner may have records that an earlier election has given up. They are valid again.
	for i := range all {
		all[i].End = max(all[i].End, winner.EndOf(all[i].Epoch))
	}
	own.End, own.Winner = winner.End.Value, kafka.Known(e.Leader)
}

// confirm makes an election that has taken place apply under every leader.
func (ends electedEnds) confirm(s *kafka.Snapshot, end operate.LogEnd) {
	if t := s.Topic(end.Topic); t != nil {
		own, _ := ends.entry(t, end.Partition, end.Epoch)
		own.End, own.Winner, own.LastEpoch = max(own.End, end.Offset), kafka.Value[int32]{}, end.LastEpoch
	}
}

func (ends electedEnds) clone() electedEnds {
	return lo.MapValues(ends, func(all []kafka.ElectedEnd, _ partitionKey) []kafka.ElectedEnd { return slices.Clone(all) })
}
