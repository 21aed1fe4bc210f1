package health_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// An unreachable leader stops accepting writes when its lease expires. Each surviving replica reports how long that
// can still take, and lists the brokers for which it cannot confirm this. Fencing combines the reports, which are
// keyed by broker ID.
func TestFencing(t *testing.T) {
	const epoch = 7
	leaderless := func(epoch int32, remaining time.Duration, unconfirmed ...int32) kafka.Lease {
		return kafka.Lease{LeaderEpoch: epoch, Remaining: kafka.Known(remaining), Unconfirmed: unconfirmed}
	}
	inASecond := health.Fencing{Remaining: kafka.Known(time.Second)}
	tests := []struct {
		name    string
		reports map[int32]kafka.Lease
		want    health.Fencing
	}{
		{name: "without reports, the remaining time is unknown"},
		{
			name:    "a report from a replica that still has a leader is ignored",
			reports: map[int32]kafka.Lease{3: {LeaderEpoch: epoch}},
		},
		{name: "a report from an earlier leader epoch is ignored", reports: map[int32]kafka.Lease{3: leaderless(epoch-2, 0)}},
		{
			name:    "the shortest remaining time applies",
			reports: map[int32]kafka.Lease{3: leaderless(epoch, time.Minute), 4: leaderless(epoch, time.Second)},
			want:    inASecond,
		},
		{
			name:    "a report with an unconfirmed broker does not shorten the wait",
			reports: map[int32]kafka.Lease{3: leaderless(epoch, 0, 1), 4: leaderless(epoch, time.Second)},
			want:    inASecond,
		},
		{
			name:    "an unconfirmed broker is confirmed by its own report",
			reports: map[int32]kafka.Lease{3: leaderless(epoch, time.Second, 4), 4: leaderless(epoch, 0, 1, 2, 3)},
			want:    inASecond,
		},
		{
			name:    "an unconfirmed broker is not confirmed by its own report from an earlier epoch",
			reports: map[int32]kafka.Lease{3: leaderless(epoch, 0, 4), 4: leaderless(epoch-2, 0)},
			want:    health.Fencing{Unconfirmed: []int32{4}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := health.Partition{
				Topic:     &kafka.Topic{Name: "orders"},
				Partition: &kafka.Partition{Replicas: []int32{1, 2, 3, 4}, LeaderEpoch: epoch},
			}
			states := map[int32]kafka.BrokerState{}
			for broker, report := range test.reports {
				states[broker] = kafka.BrokerState{Leases: map[kafka.PartitionID]kafka.Lease{p.PartitionID(): report}}
			}

			assert.Equal(t, test.want, p.Fencing(states))
		})
	}
}
