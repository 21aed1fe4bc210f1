package minimal

import (
	"flag"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

var (
	soakSeed     = flag.Uint64("seed", 0, "seed of the choices of TestNoFalseStops; 0 for a random one")
	soakDuration = flag.Duration("duration", 10*time.Minute, "length of TestNoFalseStops in each mode")
)

// soakRetention is the delete.retention.ms of the compacted topics.
const soakRetention = 5 * time.Second

// fullBrokers are the brokers of a soak that are not the observer. Each topic uses three of them.
var fullBrokers = []int32{1, 2, 3, 5}

// A soak changes a cluster at random while producers write to it, but never destroys the last copy of a record.
type soak struct {
	guardedCluster
	random  *rand.Rand
	writers []*writer
	// counts maps what the soak has exercised to how often it did.
	counts map[string]int
}

// TestNoFalseStops requires that no replica stops as long as no record is lost.
func TestNoFalseStops(t *testing.T) {
	tier.Shard(t, "false-stops")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		seed := *soakSeed
		if seed == 0 {
			seed = rand.Uint64()
		}
		t.Log("seed", seed)
		s := &soak{
			guardedCluster: newGuardedCluster(framework.StartMinimal(t, localtest.Spec{
				Mode: mode, Brokers: 5, LogDirs: 2, Properties: map[string]string{"log.cleaner.backoff.ms": "500"},
			})),
			random: rand.New(rand.NewPCG(seed, 0)),
			counts: map[string]int{},
		}
		defer s.logCounts()
		s.startWriters()

		var due []change // shuffled, so that each change is made once before any is repeated
		for end := time.Now().Add(*soakDuration); time.Now().Before(end); due = due[1:] {
			if len(due) == 0 {
				due = shuffled(s.random, soakChanges)
			}
			s.apply(due[0])
			s.settle()
		}

		for _, w := range s.writers {
			w.stop()
		}
		for _, w := range s.writers {
			w.requireRecords(s.guardedCluster, s.replicas(w.topic))
		}
		s.AwaitSameLogs()
		require.Empty(s, s.stops(s))
	})
}

func (s *soak) startWriters() {
	compacted := func(policy string) []string {
		return []string{
			"cleanup.policy=" + policy, "segment.ms=2000", "min.cleanable.dirty.ratio=0", tombstonesLast(soakRetention),
		}
	}
	const busy, quiet = 20 * time.Millisecond, 3 * time.Second
	s.writers = []*writer{
		{topic: "plain", interval: busy, settings: []string{"segment.ms=10000"}},
		{topic: "plain-quiet", interval: quiet},
		{topic: "compacted", interval: busy, keys: 20, settings: compacted("compact")},
		{topic: "compacted-wide", interval: busy, keys: 2000, settings: compacted("compact")},
		{topic: "compacted-quiet", interval: quiet, keys: 2, settings: compacted("compact")},
		{topic: "compacted-and-deleted", interval: busy, keys: 20, settings: compacted("compact,delete")},
	}
	for _, w := range s.writers {
		s.Create(w.topic, s.randomReplicas(), w.settings...)
		w.start(s.Fixture, s.random.Uint64())
	}
}

func (s *soak) apply(c change) {
	s.Log(time.Now().Format(time.TimeOnly), c.name)
	c.make(s)
	s.counts[c.name]++
}

// settle waits until all running full replicas are in sync, and every topic has accepted a write. It fails as soon as a
// replica stops.
func (s *soak) settle() {
	s.Converge()
	live := s.Cluster.LiveBrokers()
	for _, w := range s.writers {
		before := w.count()
		var stops []string
		s.Await(w.topic+" is in sync, and accepts writes", func(t *assert.CollectT) {
			if stops = s.stops(t); len(stops) > 0 {
				return
			}
			p := s.Describe(t, live[0], w.topic).Partitions[0]
			require.ElementsMatch(t, lo.Without(lo.Intersect(p.Replicas, live), 4), p.ISR)
			if w.interval < time.Second {
				require.Greater(t, w.count(), before)
			}
		})
		require.Empty(s, stops, "a replica has stopped, although no record was lost")
	}
}

// stops returns the refusal files of all brokers, and the logs that have ever reported a refusal.
func (s *soak) stops(t require.TestingT) (files []string) {
	for _, broker := range s.Cluster.BrokerIDs() {
		node := s.Cluster.Node(broker)
		for _, dir := range node.LogDirs() {
			refusals, err := filepath.Glob(filepath.Join(dir, "*", framework.RefusalFile))
			require.NoError(t, err)
			files = append(files, refusals...)
		}
		lines, err := framework.CountLogLines(node, 0, "has lost records")
		require.NoError(t, err)
		if lines > 0 {
			files = append(files, node.LogPath())
		}
	}
	return files
}

// logCounts shows what the soak has done, and how often that made the brokers do what the guard has to judge.
func (s *soak) logCounts() {
	for _, w := range s.writers {
		s.counts["acknowledged records"] += w.count()
	}
	for name, text := range map[string]string{
		"truncations":                "Truncating to offset",
		"logs that started over":     "Reset fetch offset",
		"rounds of compaction":       "cleaned log",
		"new copies by the observer": recopyMessage,
	} {
		for _, broker := range s.Cluster.BrokerIDs() {
			lines, err := framework.CountLogLines(s.Cluster.Node(broker), 0, text)
			assert.NoError(s, err)
			s.counts[name] += lines
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.counts)) {
		s.Logf("%7d %s", s.counts[name], name)
	}
}

func shuffled[T any](random *rand.Rand, items []T) []T {
	items = slices.Clone(items)
	random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}
