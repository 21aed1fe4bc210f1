package elect

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// largeElection returns a ZooKeeper cluster of twelve brokers and three observers, and the election of all of its
// partitions. The names, offsets and assignments are random, because regular ones would compress far better.
func largeElection(topics int) (*kafka.Snapshot, *operate.Election, electedEnds) {
	random := rand.New(rand.NewPCG(1, 2))
	s := &kafka.Snapshot{Observers: kafka.ParseObservers(map[string]string{"observer.broker.ids": "13,14,15"}, true)}
	note, ends := &operate.Election{TopicIDs: map[string]uuid.UUID{}}, electedEnds{}
	for i := range topics {
		t := kafka.Topic{Name: fmt.Sprintf("tenant-%05d.%x.events", i, random.Uint64())}
		for j := range t.ID {
			t.ID[j] = byte(random.UintN(256))
		}
		note.TopicIDs[t.Name] = t.ID
		note.MinISR = append(note.MinISR, operate.MinISR{Topic: t.Name, Original: 2, Lowered: 1, Inherited: i%4 > 0})

		for partition := range int32(3) {
			id := kafka.PartitionID{Topic: t.Name, Partition: partition}
			epoch, observer := random.Int32N(100), 13+random.Int32N(3)
			replicas := []int32{observer, 0, 0, observer}
			for j, broker := range random.Perm(12)[:3] {
				replicas[j] = int32(broker + 1)
			}
			end := operate.LogEnd{
				PartitionID: id, Offset: random.Int64N(1e8), Epoch: epoch, LastEpoch: max(-1, epoch-random.Int32N(4)),
			}
			if i%500 == 0 {
				end.Fork = new(end.Offset / 2)
			}
			note.Orders = append(note.Orders, operate.Order{PartitionID: id, Replicas: replicas})
			note.Ends = append(note.Ends, end)
			entry := newEntry(&t, end)
			entry.Winner = kafka.Known(observer)
			ends.set(entry)
			log := kafka.Log{Broker: observer, End: kafka.Known(end.Offset)}
			t.Partitions = append(t.Partitions,
				kafka.Partition{ID: partition, Replicas: replicas, LeaderEpoch: epoch, Logs: []kafka.Log{log}})
		}
		s.Topics = append(s.Topics, t)
	}
	return s, note, ends
}

func TestALargeElectionFitsIntoZooKeeper(t *testing.T) {
	s, note, ends := largeElection(10_000)
	updates, err := newJournal(s).updates(s, note, ends)
	require.NoError(t, err)

	s.Observers = s.Observers.With(updates)
	stored, err := operate.LoadElection(s)
	require.NoError(t, err)
	require.Equal(t, note, stored)
}

func TestTheWarningComesBeforeAnElectionIsTooLarge(t *testing.T) {
	for topics, want := range map[int]struct{ warns, fits bool }{
		8_000:  {fits: true},
		10_000: {warns: true, fits: true},
		12_000: {warns: true},
	} {
		s, note, ends := largeElection(topics)
		_, err := newJournal(s).updates(s, note, ends)
		require.Equal(t, want.fits, err == nil, "%d topics: %v", topics, err)
		require.Equal(t, want.warns, CheckRoom(s) != nil, "%d topics", topics)
	}
}
