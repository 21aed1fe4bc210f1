package recovery_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
)

// [withSites] simulates full replicas 1 and 2 in rack east, observers 3 and 4 in rack west, and a topic orders with
// five records. toWest(fenced) is "failover --to west --fenced".

var orders0 = kafka.PartitionID{Topic: orders}

// loseEastWith writes n records to orders that only east receives, and then kills east.
func (c *sites) loseEastWith(n int) {
	c.lagOn(orders)
	c.write(n)
	c.killEast()
}

func TestTheReportKeepsTheResumeOffsetsOfTheFailover(t *testing.T) {
	tests := []struct {
		name   string
		finish func(*sites)
	}{
		{name: "east is written off", finish: func(c *sites) { c.run(writeOff) }},
		{
			name: "east returns",
			finish: func(c *sites) {
				c.Start(east...)
				c.run(salvageAll)
			},
		},
		{
			name: "the leader's log expires before east returns",
			finish: func(c *sites) {
				c.Expire(orders)
				c.Start(east...)
				c.run(salvageAll)
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSites(t, func(c *sites) {
				want := state.Offsets{orders: {0: 5}}
				c.loseEastWith(4)
				assert.Equal(c.t, want, c.run(toWest(fenced)).Resume)

				c.write(6)
				test.finish(c)
				assert.Equal(c.t, want, c.report().Resume)
			})
		})
	}
}

func TestALossWithoutAFailoverHasAResumeOffset(t *testing.T) {
	withSites(t, func(c *sites) {
		c.loseTail(3)
		assert.Equal(c.t, state.Offsets{orders: {0: 2}}, c.report().Resume)
	})
}

func TestLogRequestsDoNotGrowWithTheTopics(t *testing.T) {
	requestsFor := func(topics int) int32 {
		var requests atomic.Int32
		withSites(t, func(c *sites) {
			for i := range topics {
				c.CreateTopic(fmt.Sprint("topic-", i), 2, []int32{1, 2, 3, 4})
				c.Write(fmt.Sprint("topic-", i), 3)
			}
			c.killEast()

			c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
				switch req.(type) {
				case *kmsg.FetchRequest, *kmsg.ListOffsetsRequest:
					requests.Add(1)
				}
				return nil
			})
			c.run(toWest(fenced))
		})
		return requests.Load()
	}
	assert.Equal(t, requestsFor(2), requestsFor(50))
}
