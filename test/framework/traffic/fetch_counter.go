package traffic

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fetchCounter counts fetched bytes by broker.
type fetchCounter struct {
	mu    sync.Mutex
	bytes map[int32]int64
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (s *fetchCounter) OnFetchBatchRead(meta kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes[meta.NodeID] += int64(m.CompressedBytes)
}

// soleBroker returns the broker that served all fetches, or 0 if there were several or none.
func (s *fetchCounter) soleBroker() int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.bytes) == 1 {
		for id := range s.bytes {
			return id
		}
	}
	return 0
}
