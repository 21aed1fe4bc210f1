package routine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
)

// deliveryTimeout is how long a producer retries before its write has failed.
const deliveryTimeout = 30 * time.Second

// writer writes up to five records a second with acks=all. The key of each record is its offset.
type writer struct {
	stop    func()
	slowest time.Duration

	mu sync.Mutex
	// acks holds the time of each record's acknowledgment, by offset.
	acks []time.Time
}

// startWriter starts a producer whose clock is wrong by skew. A failed write fails the test.
func startWriter(f framework.Fixture, topic string, skew time.Duration) *writer {
	client := f.Client()
	// Only closing the client ends an idempotent write that is in flight.
	context.AfterFunc(f.Context(), client.Close)

	w := &writer{}
	w.stop = repeat(f.T, 200*time.Millisecond, func() {
		if f.Failed() {
			return
		}
		timeout := time.AfterFunc(deliveryTimeout, client.Close)
		defer timeout.Stop()

		began := time.Now()
		record := &kgo.Record{Topic: topic, Key: fmt.Append(nil, len(w.acks)), Timestamp: began.Add(skew)}
		err := client.ProduceSync(f.Context(), record).FirstErr()
		if f.Context().Err() != nil || !assert.NoError(f, err, "write to %s, after %v", topic, time.Since(began)) {
			return
		}
		assert.EqualValues(f, len(w.acks), record.Offset, "offset in %s", topic)
		w.slowest = max(w.slowest, time.Since(began))

		w.mu.Lock()
		defer w.mu.Unlock()
		w.acks = append(w.acks, time.Now())
	})
	return w
}

// lag is the number of acknowledged records that a replica lacks, and the age of the oldest.
type lag struct {
	records int64
	age     time.Duration
}

// lagAt returns the lag at a given time of a replica with that log end offset.
func (w *writer) lagAt(at time.Time, logEnd int64) lag {
	w.mu.Lock()
	defer w.mu.Unlock()
	acknowledged, _ := slices.BinarySearchFunc(w.acks, at, time.Time.Compare)
	if logEnd >= int64(acknowledged) {
		return lag{}
	}
	return lag{records: int64(acknowledged) - logEnd, age: at.Sub(w.acks[logEnd])}
}
