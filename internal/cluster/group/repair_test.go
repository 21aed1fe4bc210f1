package group_test

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
)

// CommitOffset takes a group, topic, partition, offset and leader epoch.

// survivors is the number of records of orders that survived a failover. Groups that have read further must be rewound
// to this offset. The topic audit has lost no records.
const survivors = 5

var billing = group.Key{Group: "billing", PartitionID: kafka.PartitionID{Topic: "orders"}}

// cluster has eight records in each topic. Brokers 2 and 3 store the offsets.
type cluster struct {
	*fakekafka.Cluster
	t      *testing.T
	client *kafka.Client
}

func run(t *testing.T, name string, test func(*cluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := fakekafka.New(fakekafka.Spec{Racks: []string{"a", "b", "c"}})
			c.CreateTopic(group.OffsetsTopic, 1, []int32{2, 3})
			for _, topic := range []string{"orders", "audit"} {
				c.CreateTopic(topic, 1, []int32{1})
				require.Len(t, c.Write(topic, 8), 8)
			}
			test(&cluster{Cluster: c, t: t, client: kafka.NewClient(c)})
		})
	})
}

func resume(id kafka.PartitionID) (int64, bool) {
	return survivors, id.Topic == "orders"
}

func (c *cluster) snapshot() *kafka.Snapshot {
	s, err := c.client.Snapshot(c.t.Context())
	require.NoError(c.t, err)
	return s
}

// options vary a repair.
type options struct {
	pending    group.Commits
	except     []string
	onlyIfIdle bool
}

// try repairs all groups of a snapshot, and returns the outcome for billing.
func (c *cluster) try(s *kafka.Snapshot, o options) (group.Group, error) {
	repair := group.Repair{Coordinators: group.NewCoordinators(c.client, s), To: resume, Lost: o.pending}
	groups, err := repair.Plan(c.t.Context(), o.except)
	if len(groups) == 0 {
		return group.Group{}, err
	}
	if groups[0].OnlyIfIdle = o.onlyIfIdle; groups[0].NeedsRepair() {
		groups, err = repair.Apply(c.t.Context(), groups)
	}
	return groups[0], err
}

func (c *cluster) apply(o options) group.Group {
	g, err := c.try(c.snapshot(), o)
	require.NoError(c.t, err)
	return g
}

func (c *cluster) edit(edit func(kmsg.Response)) {
	c.client = kafka.NewClient(kafkatest.EditResponses(c.Cluster, edit))
}

func (c *cluster) commit(topic string, offset int64) {
	require.NoError(c.t, c.CommitOffset("billing", topic, 0, offset, -1))
}

// join adds a member to the group "billing". The member reads the entire topic and commits nothing.
func (c *cluster) join(topic, protocol string) *fakekafka.Consumer {
	member := c.NewConsumer(fakekafka.ConsumerSpec{
		Group:            "billing",
		Topics:           []string{topic},
		ConsumerProtocol: protocol == "consumer",
	})
	member.Poll()
	return member
}

// before arranges for the given function to be called before each request of type R.
func before[R kmsg.Request](c *cluster, act func()) {
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if _, matches := req.(R); matches {
			act()
		}
		return nil
	})
}

// The rules are in "Groups and transactions" of docs/full/recovery.md.
func TestApply(t *testing.T) {
	tests := []struct {
		name   string
		repair options
		topic  string
		// member is the group.protocol of the group's member, if it has one.
		member          string
		committed, want int64
		evicted         int
	}{
		{name: "a commit beyond the surviving log goes back", topic: "orders", committed: 8, want: survivors},
		{name: "an earlier commit stays", topic: "orders", committed: 3, want: 3},
		{name: "a classic member is removed", topic: "orders", member: "classic", committed: 8, want: survivors, evicted: 1},
		{name: "a KIP-848 member is removed", topic: "orders", member: "consumer", committed: 8, want: survivors, evicted: 1},
		{
			name:      "a member is removed despite an early commit, because it may have read further",
			topic:     "orders",
			member:    "classic",
			committed: 3,
			want:      3,
			evicted:   1,
		},
		{name: "a reader of another topic is undisturbed", topic: "audit", member: "classic", committed: 8, want: 8},
		{name: "an exempt group", repair: options{except: []string{"billing"}}, topic: "orders", committed: 8, want: 8},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			c.commit(test.topic, test.committed)
			if test.member != "" {
				c.join(test.topic, test.member)
			}

			result := c.apply(test.repair)

			assert.Equal(c.t, test.want, c.CommittedOffset("billing", test.topic, 0))
			assert.Equal(c.t, test.want != test.committed, len(result.Changes) == 1)
			assert.Len(c.t, result.Members, test.evicted)
			assert.NoError(c.t, result.Err)
		})
	}
}

func TestApplyWhileTheGroupWorks(t *testing.T) {
	run(t, "a member commits just before its removal", func(c *cluster) {
		c.commit("orders", 3)
		member := c.join("orders", "classic")
		before[*kmsg.LeaveGroupRequest](c, func() { assert.NoError(c.t, member.Commit()) })

		result := c.apply(options{})

		assert.Equal(c.t, []group.Change{{Key: billing, From: kafka.Known[int64](8), To: survivors}}, result.Changes)
	})

	run(t, "a member rejoins once", func(c *cluster) {
		c.commit("orders", 8)
		before[*kmsg.OffsetCommitRequest](c, sync.OnceFunc(func() { c.join("orders", "classic") }))

		assert.Len(c.t, c.apply(options{}).Members, 1)
		assert.EqualValues(c.t, survivors, c.CommittedOffset("billing", "orders", 0))
	})

	run(t, "a member keeps rejoining", func(c *cluster) {
		c.commit("orders", 8)
		require.NoError(c.t, c.CommitOffset("shipping", "orders", 0, 8, -1))
		member := c.join("orders", "classic")
		before[*kmsg.OffsetCommitRequest](c, func() { member.Poll() })

		result := c.apply(options{})

		assert.Error(c.t, result.Err)
		assert.EqualValues(c.t, survivors, c.CommittedOffset("shipping", "orders", 0))
	})

	run(t, "an open transaction has the group's first commit", func(c *cluster) {
		c.apply(options{pending: group.Commits{billing: {Offset: 8}}})

		assert.EqualValues(c.t, survivors, c.CommittedOffset("billing", "orders", 0))
	})
}

func TestNothingIsCommitted(t *testing.T) {
	run(t, "a group that must be idle has a member", func(c *cluster) {
		c.commit("orders", 8)
		member := c.join("orders", "classic")

		assert.Error(c.t, c.apply(options{onlyIfIdle: true}).Err)
		assert.EqualValues(c.t, 8, c.CommittedOffset("billing", "orders", 0))
		assert.NoError(c.t, member.Commit())
	})

	run(t, "nothing is committed without __consumer_offsets", func(c *cluster) {
		c.DeleteTopic(group.OffsetsTopic)

		assert.Empty(c.t, c.apply(options{}).Changes)
	})

	run(t, "nothing is committed to a coordinator below min.insync.replicas", func(c *cluster) {
		c.commit("orders", 8)
		c.Kill(3)

		result := c.apply(options{pending: group.Commits{billing: {Offset: 8}}})

		assert.ErrorIs(c.t, result.Err, kerr.CoordinatorNotAvailable)
	})

	run(t, "nothing is committed for a share group", func(c *cluster) {
		c.commit("orders", 8)
		c.edit(kafkatest.On(func(r *kmsg.ListGroupsResponse) { r.Groups[0].GroupType = "share" }))

		assert.Empty(c.t, c.apply(options{}).Changes)
	})

	// Kafka keeps the commits of a topic that is deleted while their coordinator is offline.
	run(t, "nothing is committed for a deleted topic", func(c *cluster) {
		c.commit("orders", 8)
		withoutOrders, err := c.client.Snapshot(c.t.Context(), group.OffsetsTopic)
		require.NoError(c.t, err)

		result, err := c.try(withoutOrders, options{})

		require.NoError(c.t, err)
		assert.Empty(c.t, result.Changes)
	})
}

func TestAnswersOfTheCoordinator(t *testing.T) {
	denied := kerr.GroupAuthorizationFailed.Code
	onOffsets := func(edit func(*kmsg.OffsetFetchResponseGroupTopic)) func(kmsg.Response) {
		return kafkatest.On(func(r *kmsg.OffsetFetchResponse) {
			for i := range r.Groups[0].Topics {
				edit(&r.Groups[0].Topics[i])
			}
		})
	}
	tests := []struct {
		name string
		edit func(kmsg.Response)
		// err is the expected error of the entire repair, and failure is the expected error for the one group.
		err     error
		failure error
	}{
		{name: "topic IDs in place of names", edit: onOffsets(func(t *kmsg.OffsetFetchResponseGroupTopic) { t.Topic = "" })},
		{
			name: "topic names without IDs",
			edit: onOffsets(func(t *kmsg.OffsetFetchResponseGroupTopic) { clear(t.TopicID[:]) }),
		},
		{
			name: "the member has left by itself",
			edit: kafkatest.On(func(r *kmsg.LeaveGroupResponse) { r.Members[0].ErrorCode = kerr.UnknownMemberID.Code }),
		},
		{
			name: "the groups are never loaded",
			edit: kafkatest.On(func(r *kmsg.OffsetFetchResponse) {
				r.Groups[0].ErrorCode = kerr.CoordinatorLoadInProgress.Code
			}),
			err: safety.ErrTimeout,
		},
		{
			name: "the groups cannot be listed",
			edit: kafkatest.On(func(r *kmsg.ListGroupsResponse) { r.ErrorCode = denied }),
			err:  kerr.GroupAuthorizationFailed,
		},
		{
			name:    "an offset cannot be read",
			edit:    onOffsets(func(t *kmsg.OffsetFetchResponseGroupTopic) { t.Partitions[0].ErrorCode = denied }),
			failure: kerr.GroupAuthorizationFailed,
		},
		{
			name:    "the member cannot be removed",
			edit:    kafkatest.On(func(r *kmsg.LeaveGroupResponse) { r.ErrorCode = denied }),
			failure: kerr.GroupAuthorizationFailed,
		},
		{
			name: "a rebalance waits for a dead member",
			edit: kafkatest.On(func(r *kmsg.DescribeGroupsResponse) { r.Groups[0].State = "PreparingRebalance" }),
		},
	}
	for _, test := range tests {
		run(t, test.name, func(c *cluster) {
			c.commit("orders", 8)
			c.join("orders", "classic")
			c.edit(test.edit)

			result, err := c.try(c.snapshot(), options{})

			require.ErrorIs(c.t, err, test.err)
			assert.ErrorIs(c.t, result.Err, test.failure)
			rewound := c.CommittedOffset("billing", "orders", 0) == survivors
			assert.Equal(c.t, test.err == nil && test.failure == nil, rewound)
		})
	}
}
