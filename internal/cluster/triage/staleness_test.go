package triage_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
)

// StalenessOf reports when the logs that are about to be elected were last written. oldest and newest are hours of the
// day.
func TestStaleness(t *testing.T) {
	hour := func(n int) time.Time { return time.Date(2026, time.March, 1, n, 0, 0, 0, time.UTC) }
	election := func(topic string, end int64, last time.Time) triage.Election {
		e := triage.Election{Logs: []kafka.Log{{Broker: 1, End: kafka.Known(end), LastTime: last}}}
		e.Topic = topic
		return e
	}
	s := &kafka.Snapshot{}
	leaderless := []kafka.Partition{{Leader: kafka.None, LeaderEpoch: 2}}
	for _, name := range []string{"audit", "moved", "orders"} {
		s.Topics = append(s.Topics, kafka.Topic{Name: name, Partitions: leaderless})
	}
	isMoved := func(p health.Partition, _ kafka.Log) bool { return p.Topic.Name == "moved" }
	earlierFailover := triage.History{Reverts: isMoved}

	tests := []struct {
		name string
		// second is the second of two elections. The log of the first election was last written at 12:00.
		second                triage.Election
		oldest, newest, risks int
	}{
		{name: "an older log", second: election("audit", 9, hour(9)), oldest: 9, newest: 12},
		{name: "a newer log", second: election("audit", 9, hour(13)), oldest: 12, newest: 13},
		{name: "an internal topic is ignored", second: election("__consumer_offsets", 9, hour(9)), oldest: 12, newest: 12},
		{name: "an empty log has no age", second: election("audit", 0, time.Time{}), oldest: 12, newest: 12},
		{name: "a log from before the last failover", second: election("moved", 9, hour(9)), oldest: 9, newest: 12, risks: 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			found := triage.StalenessOf(s, []triage.Election{election("orders", 9, hour(12)), test.second}, earlierFailover)

			assert.Equal(t, hour(test.oldest), found.Oldest)
			assert.Equal(t, hour(test.newest), found.Newest)
			assert.Len(t, found.Risks(), test.risks)
		})
	}
}
