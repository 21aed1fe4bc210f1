package fakekafka

import (
	"encoding/binary"
	"math"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/test/framework/segment"
)

// The internal topics of the group and transaction coordinators. A test must create them explicitly, and no coordinator
// is available until it does. A coordinator reads all its state from the log of its partition, so if the log loses
// records, the coordinator loses that state.
const (
	OffsetsTopic      = "__consumer_offsets"
	TransactionsTopic = "__transaction_state"
)

// partitionFor returns the partition of an internal topic that stores a group or transactional ID. Like Kafka, it
// computes Utils.abs(key.hashCode()) % partitions.
func (c *Cluster) partitionFor(topic, key string) TopicPartition {
	name := TopicPartition{Topic: topic}
	t := c.topic(topic)
	if t == nil {
		return name
	}
	var hash int32
	for _, unit := range utf16.Encode([]rune(key)) {
		hash = 31*hash + int32(unit)
	}
	if hash != math.MinInt32 {
		name.Partition = max(hash, -hash) % int32(len(t.partitions))
	}
	return name
}

// coordinatorNear finds the coordinator of a group or transactional ID. As in [Cluster.leaderNear], the first argument
// is a broker on the client's side of a network partition.
func (c *Cluster) coordinatorNear(near int32, topic, key string) (leader, *kerr.Error) {
	l, err := c.leaderNear(near, c.partitionFor(topic, key))
	if err != nil {
		return l, kerr.CoordinatorNotAvailable
	}
	return l, nil
}

// store appends records to the coordinator's partition. It reports every failure as COORDINATOR_NOT_AVAILABLE.
func (l leader) store(records ...segment.Record) *kerr.Error {
	if l.append(plainBatch(l.view.now()), records...) != nil {
		return kerr.CoordinatorNotAvailable
	}
	return nil
}

// message is a key or value of an internal topic.
type message interface {
	AppendTo([]byte) []byte
	ReadFrom([]byte) error
}

func encodeRecord(key, value message) segment.Record {
	return segment.Record{Key: string(key.AppendTo(nil)), Value: string(value.AppendTo(nil))}
}

// decodeRecord decodes r into key and value. It returns false if the key has a different version or r is malformed.
func decodeRecord(r segment.Record, version uint16, key, value message) bool {
	return len(r.Key) >= 2 && binary.BigEndian.Uint16([]byte(r.Key[:2])) == version &&
		key.ReadFrom([]byte(r.Key)) == nil && value.ReadFrom([]byte(r.Value)) == nil
}
