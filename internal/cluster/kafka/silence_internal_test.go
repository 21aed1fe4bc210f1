package kafka

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// overQuota is a cluster with one broker, which throttles every Metadata request.
type overQuota struct {
	Transport
	requests atomic.Int32
}

func (q *overQuota) Broker(int32) kmsg.Requestor { return q }

func (q *overQuota) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	q.requests.Add(1)
	return &kmsg.MetadataResponse{ThrottleMillis: 1000, Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1}}}, nil
}

func TestPollingForFencedBrokersLeavesTheQuotaToTheInspection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cluster overQuota
		NewClient(&cluster).onFencing(t.Context(), []int32{1}, t.Fail)
		time.Sleep(time.Minute)
		assert.EqualValues(t, 1, cluster.requests.Load())
	})
}
