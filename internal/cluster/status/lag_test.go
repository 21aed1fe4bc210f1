package status_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown

const behindBy40 = brokers + "orders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:100,2:100,3:100,4:60"

func TestLagColumnsAgreeUnderTraffic(t *testing.T) {
	s := kafkatest.Snapshot(t, behindBy40)
	// Simulate that the observer caught up during the inspection. The reported lag and log end must still add up to 100.
	s.Partition("orders", 0).Logs[3].End.Value = 100

	observer := status.Lag(s, []string{"orders"})[3]
	require.True(t, observer.Condition.Healthy())
	require.EqualValues(t, 40, observer.Behind.Value)
	require.EqualValues(t, 60, observer.LogEnd.Value)
}

// If a lagging observer uses Kafka's small default socket buffers, status mentions these settings as a possible cause.
func TestLaggingObserverGetsItsBuffersNamed(t *testing.T) {
	causes := func(observer kafka.BrokerState) []string {
		s := kafkatest.Snapshot(t, behindBy40)
		s.States = map[int32]kafka.BrokerState{4: observer}
		return status.NewReport(s, status.Options{}).Findings.WithoutRisks().Details()
	}

	require.Len(t, causes(kafka.BrokerState{ReceiveBuffer: -1, SendBuffer: -1}), 1)

	withDefaults := causes(kafka.BrokerState{ReceiveBuffer: 65536, SendBuffer: 102400})
	require.Len(t, withDefaults, 2)
	require.Contains(t, withDefaults[1], kafka.ReceiveBufferKey)
	require.Contains(t, withDefaults[1], kafka.SendBufferKey)
}

// The cluster's maximum lag in milliseconds (its RPO) is known only if the maximum lag of every partition is known.
func TestRPOIsBoundedOnlyIfEveryPartitionIs(t *testing.T) {
	const (
		bounded    = " replicas=1,2,3,4 isr=1,2,3 ends=1:9,4:9\n"
		behind     = " replicas=1,2,3,4 isr=1,2,3 ends=1:9,4:2\n"
		unreadable = " replicas=1,2,3,4 isr=1,2,3 ends=1:9\n"
	)
	tests := []struct {
		name, first, second string
		want                bool
	}{
		{name: "known if both partitions are caught up", first: bounded, second: bounded, want: true},
		{name: "unknown if the first partition is behind", first: behind, second: bounded},
		{name: "unknown if the second partition is behind", first: bounded, second: behind},
		{name: "unknown if the first partition's observer is unreadable", first: unreadable, second: bounded},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, brokers+"orders-0"+test.first+"orders-1"+test.second)
			require.Equal(t, test.want, status.NewReport(s, status.Options{}).ObserverLag.MaxMs.Known)
		})
	}
}
