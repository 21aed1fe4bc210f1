// Package failover_test measures how long 'observerctl failover' takes on a large site, and what it costs a former
// leader to rejoin.
package failover_test

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

var (
	measure = flag.Bool("measure", false, "measure the failover of 3,000 partitions, and the rejoining of 1 GB")
	trials  = flag.Int("trials", 3, "the number of failovers in each benchmark")
)

const (
	partitions   = 100 // of each topic
	members      = 50  // of liveGroup
	liveGroup    = "group-0"
	coordinators = 50 // partitions of __consumer_offsets
	lease        = 9 * time.Second
)

// size is the size of a site.
type size struct{ topics, groups int }

func (s size) topic(i int) string { return fmt.Sprint("topic-", i%s.topics) }

// times are measured from the expiry of the lease: until the command exited, until every partition had accepted a
// write, and until the live group had read those records.
type times struct {
	returned, written, read time.Duration
	holdTimes
}

// TestFailoverTime measures several failovers, each on a new cluster.
func TestFailoverTime(t *testing.T) {
	tier.Benchmark(t, *measure)
	table := report.NewTable("failover: partitions", "groups", "live members",
		"lease expired to a write on every partition", "to the exit, with all groups repaired")

	large := size{topics: 30, groups: 100}
	var toExit, toWrite []time.Duration
	for i := range *trials {
		require.True(t, t.Run(fmt.Sprint(i), func(t *testing.T) {
			got := failOver(t, large)
			toExit = append(toExit, got.returned)
			toWrite = append(toWrite, got.written)
			table.Row(large.topics*partitions, large.groups, members, got.written, got.returned)
		}))
	}

	fmt.Printf("%sThe bounds: 8 s to the writes, and 20 s to the rewound groups. The medians: %s and %s.\n",
		table, median(toWrite), median(toExit))
}

func median(times []time.Duration) time.Duration {
	if len(times) == 0 { // the -run flag has excluded these failovers
		return 0
	}
	return slices.Sorted(slices.Values(times))[len(times)/2]
}

// failOver kills east and fails over. Every group has committed offsets beyond the log ends of one topic, and one
// group has active members.
func failOver(t *testing.T, s size) (got times) {
	f := framework.Start(t, localtest.Spec{
		Brokers: 4,
		Racks:   map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
		Properties: map[string]string{
			"log.index.size.max.bytes":         "4096",
			"replica.lag.time.max.ms":          "30000",
			"group.initial.rebalance.delay.ms": "3000", // Kafka's default
			// Brokers that start before __consumer_offsets exists use this setting to find a group's coordinator, so it must
			// match the topic's partition count.
			"offsets.topic.num.partitions": fmt.Sprint(coordinators),
		},
	})
	t.Chdir(t.TempDir())
	f.Set("observer.racks", "west")
	f.Set("observer.lease.ms", fmt.Sprint(lease.Milliseconds()))
	assignment := slices.Repeat([][]int32{{1, 2, 3, 4}, {2, 1, 4, 3}}, partitions/2)
	f.CreatePartitions("__consumer_offsets", assignment[:coordinators], "cleanup.policy=compact")
	for i := range s.topics {
		f.CreatePartitions(s.topic(i), assignment)
	}
	writeEverywhere(f, s)
	for i := range s.groups {
		var offsets kadm.Offsets
		for p := range int32(partitions) {
			offsets.AddOffset(s.topic(i), p, 2, -1)
		}
		require.NoError(f, f.Admin.CommitAllOffsets(f.Context(), fmt.Sprint("group-", i), offsets))
	}
	received := startMembers(f, s)
	f.Await("the observers have caught up", func(t *assert.CollectT) {
		require.Equal(t, exit.Done, f.TryCommand("status").Code)
	})

	before := awaitMembers(f, f.Admin)

	f.Kill(1, 2)
	for _, name := range []string{"__consumer_offsets", s.topic(s.topics - 1)} {
		f.AwaitLeader(name, -1)
	}
	// The lease runs from the moment at which the observers saw the partitions without a leader.
	expiry := time.Now().Add(lease)
	now := func() time.Duration { return time.Since(expiry).Round(100 * time.Millisecond) }
	stopWatching := watchHold(f, now)
	exited := make(chan clitest.Result, 1)
	go func() {
		result := f.TryCommand("failover", "--to", "west", "--yes")
		got.returned = now()
		exited <- result
	}()

	// Writes succeed before the command has repaired the groups, so start writing while it is still running.
	f.AwaitPartitions(s.topic(0), "a leader", func(p localkafka.Partition) bool { return p.Leader >= 0 })
	records := writeEverywhere(f, s)
	got.written = now()
	f.Await("the members receive the new records", func(t *assert.CollectT) {
		require.Equal(t, partitions, received())
	})
	got.read = now()

	result := <-exited
	got.holdTimes = stopWatching()
	require.Equal(f, exit.Done, result.Code, result.Output())
	f.Log(result.Output())
	for _, r := range records {
		require.LessOrEqual(f, r.Offset, int64(1), "%s-%d continues at offset %d", r.Topic, r.Partition, r.Offset)
	}

	// All groups must be rewound. Use a new client, because the fixture's client has cached the coordinators in east.
	admin := kadm.NewClient(f.Client(kgo.SeedBrokers(f.Cluster.Node(3).Addr())))
	for i := range s.groups {
		offsets, err := admin.FetchOffsets(f.Context(), fmt.Sprint("group-", i))
		require.NoError(f, err)
		require.Len(f, offsets[s.topic(i)], partitions)
		offsets.Each(func(o kadm.OffsetResponse) { require.EqualValues(f, 1, o.At, "group-%d", i) })
	}
	for _, member := range awaitMembers(f, admin) {
		require.NotContains(f, before, member, "a member has kept its position")
	}
	return got
}

// startMembers starts the members of liveGroup, which do not commit offsets. The returned function counts the
// partitions from which they have received a record other than the first.
func startMembers(f framework.Fixture, s size) (received func() int) {
	var mu sync.Mutex
	continued := map[int32]bool{}
	for range members {
		member := f.Client(kgo.ConsumerGroup(liveGroup), kgo.ConsumeTopics(s.topic(0)), kgo.DisableAutoCommit(),
			kgo.AdjustFetchOffsetsFn(fromStart), kgo.MetadataMinAge(time.Second))
		go func() {
			for f.Context().Err() == nil {
				member.PollFetches(f.Context()).EachRecord(func(r *kgo.Record) {
					mu.Lock()
					defer mu.Unlock()
					if r.Offset > 0 {
						continued[r.Partition] = true
					}
				})
			}
		}()
	}

	return func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(continued)
	}
}

// awaitMembers returns the IDs of the members of liveGroup, once all of them have joined.
func awaitMembers(f framework.Fixture, admin *kadm.Client) (ids []string) {
	f.Await("all members have joined", func(t *assert.CollectT) {
		described, err := admin.DescribeGroups(f.Context(), liveGroup)
		require.NoError(t, err)
		require.Equal(t, "Stable", described[liveGroup].State)
		require.Len(t, described[liveGroup].Members, members)

		for _, member := range described[liveGroup].Members {
			ids = append(ids, member.MemberID)
		}
	})
	return ids
}

// fromStart ignores the group's commits, which are beyond the log ends.
func fromStart(_ context.Context, assigned map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	for _, offsets := range assigned {
		for partition := range offsets {
			offsets[partition] = kgo.NewOffset().AtStart()
		}
	}
	return assigned, nil
}

// writeEverywhere waits for one acknowledgment from every partition, and returns the records with their offsets.
func writeEverywhere(f framework.Fixture, s size) []*kgo.Record {
	client := f.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.SeedBrokers(f.Cluster.Node(3).Addr()))
	defer client.Close()
	var records []*kgo.Record
	for i := range s.topics * partitions {
		records = append(records, &kgo.Record{Topic: s.topic(i), Partition: int32(i / s.topics)})
	}
	require.NoError(f, client.ProduceSync(f.Context(), records...).FirstErr())
	return records
}
