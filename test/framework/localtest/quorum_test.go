package localtest

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fakeController answers DescribeQuorum with a fixed state of the metadata log.
type fakeController kmsg.DescribeQuorumResponseTopicPartition

func (c fakeController) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	log := kmsg.DescribeQuorumResponseTopicPartition(c)
	topic := kmsg.DescribeQuorumResponseTopic{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{log}}
	return &kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{topic}}, nil
}

func TestCheckCommitted(t *testing.T) {
	tests := []struct {
		name       string
		controller fakeController
		check      require.ErrorAssertionFunc
	}{
		{"follower", fakeController{ErrorCode: kerr.NotLeaderForPartition.Code}, require.Error},
		{"leader before its first commit", fakeController{HighWatermark: -1}, require.Error},
		{"leader after its first commit", fakeController{HighWatermark: 3}, require.NoError},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			test.check(t, checkCommitted(t.Context(), test.controller))
		})
	}
}
