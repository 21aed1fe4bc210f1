package health

import (
	"fmt"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Kafka's defaults. docs/how-to/tuning.md has the measurements of their cost.
const (
	defaultReceiveBuffer = 64 << 10
	defaultSendBuffer    = 100 << 10
	defaultSession       = 9 * time.Second
)

// BufferWarnings returns a sentence if socket buffers are no larger than Kafka's defaults. A fetcher transfers at most
// one buffer per round trip.
func BufferWarnings(s *kafka.Snapshot) []string {
	isSmall := func(size, limit int) bool { return 0 < size && size <= limit }
	brokers := s.BrokersWhere(func(b kafka.Broker) bool {
		state := s.States[b.ID]
		return isSmall(state.ReceiveBuffer, defaultReceiveBuffer) || isSmall(state.SendBuffer, defaultSendBuffer)
	})
	if len(brokers) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("Small socket buffers on %s slow a distant observer down: set %s=-1 and %s=-1.",
		textutil.Count(len(brokers), "broker"), kafka.ReceiveBufferKey, kafka.SendBufferKey)}
}

// TimeoutWarnings returns a sentence if failure detection is no faster than by Kafka's defaults. Dedicated controllers
// cannot be asked, so it goes by the brokers, which the failover profile configures alike.
func TimeoutWarnings(s *kafka.Snapshot) []string {
	var longest time.Duration
	for _, state := range s.States {
		longest = max(longest, state.SessionTimeout)
	}
	if longest < defaultSession || s.Observers.ZooKeeper {
		return nil
	}

	return []string{fmt.Sprintf("%s=%d and the producers' default timeouts prolong an outage; "+
		"the tuning guide has shorter ones.", kafka.SessionTimeoutKey, longest.Milliseconds())}
}
