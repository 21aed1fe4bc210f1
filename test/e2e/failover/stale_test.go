package failover

import (
	"fmt"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

// Each application sends its offsets in transactions, without a member ID. It reads records that are then lost, and
// repeats its transaction with a new producer before it polls again. Its group is named after its protocol.
func TestARepeatedTransactionCommitsNoLostOffset(t *testing.T) {
	tier.Shard(t, "failover")
	const surviving, lost, written = 5, 200, 250
	s := startSites(t, versions.KRaft, "")
	groups := []string{"classic", "consumer"}
	do := func(verb string, offset int) {
		for _, name := range groups {
			s.inWest.do(verb, name, "orders", fmt.Sprint(offset), "group.protocol="+name)
		}
	}
	s.ExhaustQuota(west...)
	s.Write("orders", surviving)
	do("read", surviving)
	do("send-offset", surviving)
	s.awaitExit(exit.Done)
	s.stopReplication()
	s.Write("orders", lost)
	do("read", surviving+lost)
	s.Kill(east...)
	s.Converge()
	s.resumeReplication()

	s.succeed("failover --to west --fenced --yes")
	s.Write("orders", written)
	s.Await("the KIP-848 consumer has rejoined in the background", func(t *assert.CollectT) {
		described, err := s.Admin.DescribeConsumerGroups(s.Context(), "consumer")
		require.NoError(t, err)
		require.Len(t, described["consumer"].Members, 1)
	})
	do("send-offset", surviving+lost)
	do("read", surviving+written)

	want := lo.Map(lo.RangeFrom(surviving, written), func(offset, _ int) string { return fmt.Sprint(offset) })
	for _, name := range groups {
		require.Equal(s, want, s.inWest.values(s, consumed, name)[surviving+lost:], name)
	}

	// The groups are still listed in the hold. Their next coordinators have not seen them start over.
	do("send-offset", surviving+written-1)
	s.Restart(east...)
	s.succeed("salvage --export-dir incident --yes")
	s.awaitExit(exit.Done)
	s.succeed("switchover --failback --yes")
	s.requireLeaders(east, internalTopics...)
	do("send-offset", surviving+written)
	for _, name := range groups {
		assert.Equal(s, []string{"5", "254", "255"}, s.inWest.values(s, committed, name), name)
	}
}

func TestThePlanNamesTheReplayOfAPatternSubscription(t *testing.T) {
	tier.Shard(t, "failover")
	s := startSites(t, versions.KRaft, "")
	s.Write("payments", 20)
	s.subscribeByPattern("matching", "orders|payments")
	s.awaitExit(exit.Done)
	s.Kill(east...)
	s.Converge()

	args := []string{"failover", "--to", "west", "--fenced"}
	planned := s.outcomeOf(exit.Done, append(slices.Clone(args), "--dry-run")...)
	done := s.outcomeOf(exit.Done, append(args, "--yes")...)

	want := map[string]int64{"matching": 20}
	assert.Equal(s, want, group.Replayed(planned.Groups))
	assert.Empty(s, planned.UnprotectedGroups)
	assert.Equal(s, want, group.Replayed(done.Groups))
}

// subscribeByPattern adds a KIP-848 member to a group, which commits only in the topic orders. The pattern must match
// two topics.
func (s sites) subscribeByPattern(name, pattern string) {
	client := s.Client()
	heartbeat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	heartbeat.Group, heartbeat.MemberID, heartbeat.SubscribedTopicRegex = name, "member", &pattern
	heartbeat.RebalanceTimeoutMillis, heartbeat.Topics = 300_000, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	s.Await("the member has its partitions", func(t *assert.CollectT) {
		resp, err := heartbeat.RequestWith(s.Context(), client)
		require.NoError(t, err)
		require.NoError(t, kerr.ErrorForCode(resp.ErrorCode))
		heartbeat.MemberEpoch = resp.MemberEpoch
		require.Len(t, lo.FromPtr(resp.Assignment).Topics, 2)
	})

	commit := &kmsg.OffsetCommitRequest{Group: name, MemberID: heartbeat.MemberID, Generation: heartbeat.MemberEpoch}
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
	}}
	resp, err := commit.RequestWith(s.Context(), client)
	require.NoError(s, err)
	require.NoError(s, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// The group once read the topic former, in which it has committed in one of two partitions.
func TestAnAbandonedTopicGetsNoCommit(t *testing.T) {
	tier.Shard(t, "failover")
	s := startSites(t, versions.KRaft, "")
	s.CreatePartitions("former", [][]int32{{1, 2, 3, 4}, {2, 1, 4, 3}})
	var offsets kadm.Offsets
	offsets.AddOffset("former", 0, 0, -1)
	s.Await("the coordinator accepts the commit", func(t *assert.CollectT) {
		require.NoError(t, s.Admin.CommitAllOffsets(s.Context(), "billing", offsets))
	})
	s.inWest.do("consume", "billing", "orders")
	s.inWest.awaitTotal(committed, "billing", 1)
	s.AwaitSameLogs()
	s.Kill(east...)
	s.Converge()

	outcome := s.outcomeOf(exit.Done, fencedFailover...)

	assert.Equal(s, []string{"billing"}, outcome.UnprotectedGroups)
	inWest := kadm.NewClient(s.Client(kgo.SeedBrokers(s.Cluster.Node(3).Addr())))
	commits, err := inWest.FetchOffsets(s.Context(), "billing")
	require.NoError(s, err)
	assert.Equal(s, []int32{0}, lo.Keys(commits["former"]))
}

// The coordinator's log ends with its decision to commit the first transaction, while the topic has the third one open.
// Kafka 3.9 gives them all the same producer epoch.
func TestTheCoordinatorsLogEndsWithAnEarlierCommit(t *testing.T) {
	tier.Shard(t, "failover")
	const afterFirstPrepare = 3 // the log begins with the states Empty, Ongoing and PrepareCommit
	s := startSites(t, versions.KRaft, "3.9.2")
	s.inEast.transact("payer", "payments", "first")
	s.inEast.transact("payer", "payments", "second")
	s.inEast.do("begin", "payer", "payments", "uncommitted")
	s.awaitReplicated("payments")
	s.awaitExit(exit.Done)
	s.Kill(slices.Concat(east, west)...)
	for _, broker := range west {
		for partition := range 3 {
			dir := s.Path(broker, fmt.Sprint("__transaction_state-", partition))
			require.NoError(s, segment.Truncate(dir, afterFirstPrepare))
		}
	}
	s.Restart(west...)
	s.Converge()

	outcome := s.outcomeOf(exit.Done, "failover", "--to", "west", "--fenced", "--yes")

	s.inWest.transact("west", "payments", "new")
	s.inWest.do("consume", "audit", "payments", "isolation.level=read_committed", "auto.offset.reset=earliest")
	s.inWest.awaitConsumed("audit", "new")
	assert.Equal(s, []string{"first", "second", "new"}, s.inWest.values(s, consumed, "audit"))
	require.Len(s, outcome.MayBeTorn, 1)
	assert.Equal(s, "payer", outcome.MayBeTorn[0].TransactionalID)
}
