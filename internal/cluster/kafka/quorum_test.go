package kafka

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestVoterLiveness(t *testing.T) {
	const never = time.Hour
	tests := []struct {
		name string
		// Voter 102 does not fetch in this period, which is relative to the first request.
		silentFrom, silentUntil time.Duration
		// lag is the time between the voter's LastCaughtUpTimestamp and its LastFetchTimestamp.
		lag time.Duration
		// alive is the expected result of recheckVoters, and confirmed is that of the stricter confirmNodes.
		alive, confirmed bool
	}{
		{name: "running", silentFrom: never, alive: true, confirmed: true},
		{name: "stopped long ago", silentFrom: -time.Minute, silentUntil: never},
		{name: "stopped two seconds ago", silentFrom: -2 * time.Second, silentUntil: never},
		{name: "just stopped, with a fetch pending", silentFrom: 500 * time.Millisecond, silentUntil: never, alive: true},
		{name: "paused", silentFrom: -2 * time.Second, silentUntil: time.Second, alive: true, confirmed: true},
		{name: "catching up", silentFrom: never, lag: time.Minute, alive: true},
	}
	for _, test := range tests {
		// connect starts the test's timeline.
		connect := func(t *testing.T) (*Client, *Snapshot) {
			began := time.Now()
			c := NewClient(twoBrokers{given: func() kmsg.Response {
				now := time.Since(began)
				if test.silentFrom < now && now < test.silentUntil {
					return quorumResponse(now, test.silentFrom, test.silentFrom-test.lag)
				}
				return quorumResponse(now, now, now-test.lag)
			}})
			q, err := c.describeQuorum(t.Context(), []int32{101})
			require.NoError(t, err)
			return c, &Snapshot{Quorum: q, Brokers: []Broker{{ID: 101, Alive: true}}}
		}

		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, s := connect(t)
				c.recheckVoters(t.Context(), s)
				assert.Equal(t, test.alive, s.Quorum.Voters[1].Alive, "alive")

				c, s = connect(t)
				assert.Equal(t, test.confirmed, slices.Contains(c.confirmNodes(t.Context(), s), 102), "confirmed")
			})
		})
	}
}

// quorumResponse describes leader 101 and voter 102. The leader's clock is decades behind the test's.
func quorumResponse(now, fetched, caughtUp time.Duration) kmsg.Response {
	timestamp := func(d time.Duration) int64 { return (24*time.Hour + d).Milliseconds() }
	partition := kmsg.DescribeQuorumResponseTopicPartition{
		LeaderID: 101,
		CurrentVoters: []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			{ReplicaID: 101, LastFetchTimestamp: timestamp(now), LastCaughtUpTimestamp: timestamp(now)},
			{ReplicaID: 102, LastFetchTimestamp: timestamp(fetched), LastCaughtUpTimestamp: timestamp(caughtUp)},
		},
	}
	topic := kmsg.DescribeQuorumResponseTopic{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{partition}}
	return &kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{topic}}
}
