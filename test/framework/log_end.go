package framework

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/localtest"
)

// LogEnd returns the log end offset of a broker's replica of the topic's first partition. It fails if there is none.
func LogEnd(ctx context.Context, c *localtest.Cluster, broker int32, topic string) (int64, error) {
	ends, err := LogEnds(ctx, c, broker, topic, 1)
	if err != nil {
		return 0, err
	}
	return ends[0], nil
}

// LogEnds is like [LogEnd] for the first n partitions, in order.
func LogEnds(ctx context.Context, c *localtest.Cluster, broker int32, topic string, n int32) ([]int64, error) {
	const debuggingReplica, latest = -2, -1
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = debuggingReplica
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	for id := range n {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition = id
		partition.Timestamp = latest
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	}

	resp, err := c.RequestBroker(ctx, broker, req)
	if err != nil {
		return nil, err
	}

	ends := make([]int64, n)
	for _, result := range resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return nil, err
		}
		ends[result.Partition] = result.Offset
	}
	return ends, nil
}
