package operate_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/test/framework/kafkatest"
)

// The replica has diverged at offset 5, and its compacted topic keeps tombstones for a day.
func TestCopyReason(t *testing.T) {
	const week = 7 * 24 * time.Hour
	tests := []struct {
		name        string
		from        int64
		logStart    int64
		localStart  int64
		recordAge   time.Duration
		recoveryAge time.Duration
		want        operate.CopyReason
	}{
		{name: "the broker agrees with the export", from: 5},
		{name: "it would truncate more", from: 4, want: operate.CopyOtherOffset},
		{name: "it would keep a lost record", from: 6, want: operate.CopyOtherOffset},
		{name: "the difference has expired", from: 0, logStart: 6},
		{name: "only shared records are offloaded", from: 5, localStart: 5},
		{name: "lost records are offloaded", from: 5, localStart: 6, want: operate.CopyOffloaded},
		{name: "the lost site went on writing", from: 5, recoveryAge: week, want: operate.CopyMissedTombstones},
		{name: "a timestamp in the future", from: 5, recordAge: -week, want: operate.CopyMissedTombstones},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, racks+"orders-0 replicas=1,2,4 isr=1,2 ends=1:9,4:9 diverged=4:5")
			topic := s.Topic("orders")
			topic.ID = [16]byte{1}
			topic.Compacted = true
			topic.DeleteRetention = 24 * time.Hour

			diverged, err := operate.DivergedReplicas(s, nil)
			require.NoError(t, err)
			d := diverged[0]
			d.Observer.Start = kafka.Known(test.logStart)
			d.Observer.LocalStart = test.localStart
			d.Observer.LastTime = time.Now().Add(-test.recordAge)

			stopped := kafka.StoppedReplica{From: test.from, Tail: kafka.TailSaved}
			s.States[4] = kafka.BrokerState{Stopped: map[kafka.PartitionID]kafka.StoppedReplica{d.PartitionID: stopped}}

			require.Equal(t, test.want, d.CopyReason(s, time.Now().Add(-test.recoveryAge)))
		})
	}
}
