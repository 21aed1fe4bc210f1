package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// With ZooKeeper, the controller reports a new reassignment before every broker knows its replicas.
func TestSnapshotPrefersControllerAssignment(t *testing.T) {
	fake, c := newFakeCluster(t, 1)
	fake.ControlKey(int16(kmsg.ListPartitionReassignments), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
		topic := kmsg.NewListPartitionReassignmentsResponseTopic()
		topic.Topic = "t"
		p := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
		p.Partition = 1
		p.Replicas = []int32{0, 4, 3}
		p.AddingReplicas = []int32{4}
		p.RemovingReplicas = []int32{3}
		topic.Partitions = append(topic.Partitions, p)
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	s, err := c.Snapshot(t.Context(), "t")
	require.NoError(t, err)
	require.Empty(t, s.Missing)
	require.Equal(t, []int32{0}, s.Partition("t", 0).Replicas)
	p := s.Partition("t", 1)
	require.Equal(t, [][]int32{{0, 4, 3}, {4}, {3}}, [][]int32{p.Replicas, p.Adding, p.Removing})
	require.Equal(t, []int32{3, 4}, s.BrokersWhere(func(b Broker) bool { return !b.Alive }))
}

// Topic names appear in suggested commands, which operators copy into a shell.
func TestSnapshotRejectsIllegalTopicName(t *testing.T) {
	fake, c := newFakeCluster(t, 1)
	fake.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		if allTopics := req.(*kmsg.MetadataRequest).Topics == nil; !allTopics {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		topic := kmsg.NewMetadataResponseTopic()
		topic.Topic = kmsg.StringPtr("orders;reboot")
		resp.Brokers = append(resp.Brokers, kmsg.NewMetadataResponseBroker())
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	_, err := c.Snapshot(t.Context())
	require.ErrorContains(t, err, `"orders;reboot"`)
}

// A starting ZooKeeper-mode broker serves empty metadata, which must not be taken for deleted topics.
func TestSnapshotRetriesEmptyMetadata(t *testing.T) {
	fake, c := newFakeCluster(t, 2)
	answered := false
	fake.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		asked := req.(*kmsg.MetadataRequest).Topics
		if len(asked) == 0 || answered {
			return nil, nil, false
		}
		answered = true
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		topic := kmsg.NewMetadataResponseTopic()
		topic.Topic = asked[0].Topic
		topic.ErrorCode = kerr.UnknownTopicOrPartition.Code
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	s, err := c.Snapshot(t.Context(), "t")
	require.NoError(t, err)
	require.Len(t, s.Brokers, 2)
}
