package failover

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestUncommittedRecordsRewindNoGroup crashes a leader together with an observer that is ahead of the ISR. The observer
// saves its extra records when it returns, but no consumer can have read them.
func TestUncommittedRecordsRewindNoGroup(t *testing.T) {
	tier.Shard(t, "failover")
	s := sites{Fixture: framework.Start(t, localtest.Spec{
		Brokers:       3,
		KafkaDefaults: true,
		Properties:    map[string]string{"min.insync.replicas": "1", "offsets.topic.num.partitions": "1"},
	})}
	t.Chdir(t.TempDir())
	s.Set("observer.broker.ids", "3")
	s.Create("__consumer_offsets", []int32{2, 1, 3}, "cleanup.policy=compact")
	s.Create("orders", []int32{1, 2, 3})
	producer := s.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	require.NoError(t, s.Produce(producer, "orders", "", 1))
	s.AwaitSameLogs()

	require.NoError(t, s.Cluster.Node(2).Pause())
	for range 2 { // the follower's last fetch can still receive the first record
		require.NoError(t, s.Produce(producer, "orders", "", 1))
		s.AwaitReplicated(3, "orders", 0)
	}
	s.Kill(1, 3)
	require.NoError(t, s.Cluster.Node(2).Resume())
	s.AwaitLeader("orders", 2)

	s.Write("orders", 10)
	s.Restart(1, 3)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 10, -1)
	require.NoError(t, s.Admin.CommitAllOffsets(t.Context(), "billing", offsets))
	s.AwaitSameLogs()

	outcome := s.outcomeOf(exit.Done, "salvage", "--yes")
	require.NotNil(t, outcome.Report, "the observer must have saved a record")
	assert.Equal(t, []string{"orders"}, outcome.Report.ExportedTopics())
	assert.Empty(t, outcome.Groups)
	assert.Empty(t, outcome.LateRewinds)
	assert.Nil(t, outcome.Recovery)
}
