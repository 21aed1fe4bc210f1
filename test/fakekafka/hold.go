package fakekafka

import (
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file models ObserverHold in the patch. The hold applies to [Producer] and [Consumer]. Requests that arrive
// through the protocol count as observerctl's, and are exempt.

// lastEpoch is the highest epoch of a producer ID.
const lastEpoch = math.MaxInt16 - 1

// brokerTime returns the time by the brokers' clocks.
func (c *Cluster) brokerTime() time.Time { return time.Now().Add(c.spec.ClockAhead) }

// holds reports whether one of the lists of the leader's hold contains a name.
func (l leader) holds(kind, name string) bool {
	c := l.view
	expiry, _ := strconv.ParseInt(c.defaults["observer.note.hold.expiry"], 10, 64)
	if kind == "evicted" {
		expiry += (8 * time.Minute).Milliseconds()
	}
	if c.brokerTime().UnixMilli() >= expiry || slices.Contains(c.spec.WithoutHold, l.Leader) {
		return false
	}

	digest := fmt.Sprintf("%x", crc32.ChecksumIEEE([]byte(name)))
	for key, list := range c.defaults {
		if strings.HasPrefix(key, "observer.note.hold."+kind+".") && slices.Contains(strings.Split(list, ","), digest) {
			return true
		}
	}
	return false
}

func (l leader) holdsPartition(name TopicPartition) bool {
	return l.holds("partitions", name.Topic) || l.holds("partitions", fmt.Sprintf("%s:%d", name.Topic, name.Partition))
}

func (l leader) holdsGroup(group string) bool {
	return l.holds("groups", group) || l.holdsPartition(l.view.partitionFor(OffsetsTopic, group))
}

func (l leader) holdsTransactionalID(id string) bool {
	return l.holds("transactional-ids", id) || l.holdsPartition(l.view.partitionFor(TransactionsTopic, id))
}

// epochToFence models ObserverHold.epochToFence.
func (l leader) epochToFence(t transaction) int16 {
	if l.holdsTransactionalID(t.id) {
		return max(t.ProducerEpoch, lastEpoch-1)
	}
	return t.ProducerEpoch
}
