// This file contains the changes that TestNoFalseStops makes. None of them loses a record.

package minimal

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/localkafka"
)

// A change starts and ends with all brokers running, unless it is part of a long absence.
type change struct {
	name string
	make func(*soak)
}

var (
	leaderChanges = change{"leader changes", (*soak).changeLeaders}
	cleanRestart  = change{"clean restarts", (*soak).restartCleanly}
	deleteRecords = change{"DeleteRecords", (*soak).deleteRecords}

	soakChanges = []change{
		leaderChanges, cleanRestart, deleteRecords,
		{"crashes of one broker", func(s *soak) { s.crash(1) }},
		{"crashes of several brokers", func(s *soak) { s.crash(2 + s.random.IntN(3)) }},
		{"reassignments", (*soak).reassign},
		{"moves between log directories", (*soak).moveReplicas},
		{"replaced disks", (*soak).replaceDisk},
		{"long absences of the observer", func(s *soak) { s.keepAway(4) }},
		{"long absences of a full replica", func(s *soak) { s.keepAway(shuffled(s.random, fullBrokers)[0]) }},
	}
)

func (s *soak) randomReplicas() []int32 { return append(shuffled(s.random, fullBrokers)[:3], 4) }

// runningBrokers returns the running brokers in a random order that depends only on the seed.
func (s *soak) runningBrokers() []int32 {
	return shuffled(s.random, slices.Sorted(slices.Values(s.Cluster.LiveBrokers())))
}

func (s *soak) partition(topic string) localkafka.Partition {
	return s.Describe(s, s.Cluster.LiveBrokers()[0], topic).Partitions[0]
}

func (s *soak) replicas(topic string) []int32 { return s.partition(topic).Replicas }

// changeLeaders skips a topic that lacks a full replica, because ZooKeeper would not finish reordering its replicas.
func (s *soak) changeLeaders() {
	for _, w := range s.writers {
		p := s.partition(w.topic)
		if followers := lo.Without(p.ISR, p.Leader); len(followers) == 2 {
			slices.Sort(followers)
			s.MoveLeader(w.topic, append(shuffled(s.random, followers), p.Leader, 4)...)
		}
	}
}

func (s *soak) restartCleanly() {
	broker := s.runningBrokers()[0]
	s.Stop(broker)
	s.Restart(broker)
}

// crash kills brokers at once, and starts them in a random order. Their files survive.
func (s *soak) crash(count int) {
	brokers := s.runningBrokers()[:count]
	s.Kill(brokers...)
	if s.random.IntN(2) == 0 {
		s.Converge() // otherwise, the brokers try to register before their sessions have expired
	}
	for _, broker := range brokers {
		s.Restart(broker)
	}
}

func (s *soak) reassign() {
	for _, w := range s.writers {
		replicas := s.randomReplicas()
		if s.random.IntN(4) == 0 {
			s.Reassign(w.topic, replicas[:3]...) // the observer deletes its replica, and copies it again
		}
		s.Reassign(w.topic, replicas...)
	}
}

func (s *soak) moveReplicas() {
	for _, w := range s.writers {
		// A move waits for an operator to delete an old copy that has deleted keys, or whose leader has changed before it
		// was compared. The broker must report either. No record was lost here.
		broker := shuffled(s.random, s.replicas(w.topic))[0]
		s.Await("the old copies are compared", func(t *assert.CollectT) {
			for _, dir := range s.Cluster.Node(broker).LogDirs() {
				copies, err := filepath.Glob(filepath.Join(dir, w.topic+"-0", "observer-old-copy-*"))
				require.NoError(t, err)
				state := s.ObserverState(broker)
				reported := lo.Intersect(copies, []string{state["old-keys."+w.topic+"-0"], state["old-copy."+w.topic+"-0"]})
				for _, directory := range reported {
					require.NoError(t, os.RemoveAll(directory))
				}
				require.ElementsMatch(t, copies, reported)
			}
		})
		s.MoveToOtherLogDir(broker, w.topic)
	}
}

// deleteRecords deletes some or all of the acknowledged records, in each topic whose policy allows that.
func (s *soak) deleteRecords() {
	for _, w := range s.writers {
		if slices.Contains(w.settings, "cleanup.policy=compact") {
			continue
		}
		w.deletedUntil = max(w.deletedUntil, w.end()-s.random.Int64N(3)*100)
		var offsets kadm.Offsets
		offsets.AddOffset(w.topic, 0, w.deletedUntil, -1)
		deleted, err := s.Admin.DeleteRecords(s.Context(), offsets)
		require.NoError(s, err)
		require.NoError(s, deleted.Error())
	}
}

// replaceDisk empties a broker after it has handed its partitions over to replicas that are in sync.
func (s *soak) replaceDisk() {
	broker := s.runningBrokers()[0]
	s.Stop(broker)
	s.settle()
	require.NoError(s, s.Cluster.ReplaceDisk(broker))
	s.Restart(broker)
}

// keepAway lets a broker miss leader epochs, deletions, and tombstones that expire before it returns.
func (s *soak) keepAway(broker int32) {
	if s.random.IntN(2) == 0 {
		s.Kill(broker)
	} else {
		s.Stop(broker)
	}
	s.settle()
	earliestReturn := time.Now().Add(3 * soakRetention)
	for _, c := range shuffled(s.random, []change{leaderChanges, leaderChanges, cleanRestart, deleteRecords}) {
		s.apply(c)
		s.settle()
	}
	time.Sleep(time.Until(earliestReturn))
	s.Restart(broker)
}
