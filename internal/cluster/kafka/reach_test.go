package kafka

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// twoSites is a Transport to the distant broker 1 and the near broker 2.
type twoSites struct {
	zooKeeper bool
	// isolated is the broker that does not reach the controller.
	isolated int32
	broker   int32
}

func (s twoSites) Broker(id int32) kmsg.Requestor {
	s.broker = id
	return s
}

func (twoSites) Close() {}

func (s twoSites) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if s.broker == 1 && !Pause(ctx, 50*time.Millisecond) {
		return nil, ctx.Err()
	}
	switch req.(type) {
	case *kmsg.MetadataRequest:
		return &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1}, {NodeID: 2}}}, nil
	case *kmsg.ApiVersionsRequest:
		resp := &kmsg.ApiVersionsResponse{}
		if !s.zooKeeper {
			resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.DescribeQuorum.Int16()}}
		}
		return resp, nil
	}
	if s.broker == s.isolated {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return quorumResponse(0, 0, 0), nil
}

func TestReachPrefersANearBrokerThatReachesTheController(t *testing.T) {
	tests := []struct {
		name  string
		sites twoSites
		want  int32
	}{
		{name: "both reach it", want: 2},
		{name: "the near one is isolated", sites: twoSites{isolated: 2}, want: 1},
		{name: "ZooKeeper mode cannot tell", sites: twoSites{zooKeeper: true}, want: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := NewClient(test.sites)
				for range 2 {
					_, err := c.reach(t.Context())
					require.NoError(t, err)
					require.Equal(t, test.want, *c.reached.Load())
				}
			})
		})
	}
}
