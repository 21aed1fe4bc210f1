package framework

import (
	"fmt"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/upstream/versions"
)

// RefusalFile is the file in the directory of a replica that has stopped to keep its records, with the minimal profile.
const RefusalFile = "observer-refusal"

// Profile returns the profile of the patch that a broker runs.
func (f Fixture) Profile(broker int32) versions.Profile {
	f.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: fmt.Sprint(broker),
		ConfigNames:  []string{"observer.state"},
	}}
	resp, err := f.Cluster.RequestPatiently(f.Context(), broker, req)
	require.NoError(f, err)
	for _, c := range resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		if c.Name == "observer.state.node.profile" {
			return versions.Profile(lo.FromPtr(c.Value))
		}
	}
	return versions.Full
}

// HighWatermark returns the high watermark that a broker has in memory for partition 0 of a topic. The broker may be a
// follower.
func (f Fixture) HighWatermark(t require.TestingT, broker int32, topic string) int64 {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic:      topic,
		TopicID:    f.Describe(t, broker, topic).TopicID,
		Partitions: []kmsg.FetchRequestTopicPartition{partition},
	}}
	resp, err := f.Cluster.RequestPatiently(f.Context(), broker, req)
	require.NoError(t, err)
	fetched := resp.(*kmsg.FetchResponse)
	require.NoError(t, kerr.ErrorForCode(fetched.ErrorCode))
	require.NoError(t, kerr.ErrorForCode(fetched.Topics[0].Partitions[0].ErrorCode))
	return fetched.Topics[0].Partitions[0].HighWatermark
}
