package elect

import (
	"strings"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// The bytes that a packed note takes. Both have a margin, so that [CheckRoom] fails before an election would.
const (
	noteBytesPerTopic     = 12
	noteBytesPerPartition = 8
)

// CheckRoom returns a [kafka.CapacityError] if an election of all partitions with observers might soon not fit into the
// cluster's metadata. The snapshot must come from [kafka.Client.Inspect].
func CheckRoom(s *kafka.Snapshot) error {
	var ends []kafka.ElectedEnd
	topicIDs := map[string]string{}
	for p := range health.Partitions(s) {
		for _, id := range p.Replicas {
			if !p.Lists(id) {
				continue
			}
			if topicIDs[p.Topic.Name] == "" {
				topicIDs[p.Topic.Name] = p.Topic.EncodedID()
			}
			end := kafka.EpochEnd{Epoch: p.LeaderEpoch, End: p.Log(id).End.Value}
			ends = append(ends, kafka.ElectedEnd{
				TopicID: topicIDs[p.Topic.Name], Partition: p.ID, EpochEnd: end, Winner: kafka.Known(id),
				LastEpoch: p.LeaderEpoch,
			})
			break
		}
	}

	updates := s.Observers.ElectedUpdates(ends)
	note := strings.Repeat("x", noteBytesPerTopic*len(topicIDs)+noteBytesPerPartition*len(ends))
	updates[kafka.NotePrefix+operate.ElectionNote+".0"] = &note
	return s.Observers.CheckCapacity(updates)
}
