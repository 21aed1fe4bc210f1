package framework

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// RecordSize is the size in bytes of the values that [Fixture.Write] writes. A segment of 1 MiB, the minimum in Kafka
// 4, holds exactly ten such records.
const RecordSize = 100_000

const smallSegments = "segment.bytes=1048576"

// Client returns a client that is closed with the test. Unless opts say otherwise, it writes uncompressed batches
// with acks=all, and without lingering.
func (f Fixture) Client(opts ...kgo.Opt) *kgo.Client {
	defaults := []kgo.Opt{
		kgo.SeedBrokers(f.Cluster.Addrs()...),
		kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.AlwaysRetryEOF(), // a broker can be killed during the first request on a connection
	}
	client, err := f.Cluster.NewClient(slices.Concat(defaults, opts)...)
	require.NoError(f, err)
	f.Cleanup(client.Close)
	return client
}

// Write appends count records of [RecordSize] bytes with unique keys, one per batch.
func (f Fixture) Write(topic string, count int) {
	f.Helper()
	client := f.Client()
	defer client.Close()
	for range count {
		require.NoError(f, f.Produce(client, topic, rand.Text(), RecordSize))
	}
}

// Produce writes one record with a value of size bytes, and waits for its acknowledgment.
func (f Fixture) Produce(client *kgo.Client, topic, key string, size int) error {
	ctx, cancel := context.WithTimeout(f.Context(), Patience)
	defer cancel()
	return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: make([]byte, size)}).FirstErr()
}

// Traffic writes up to 20 records a second, with keys 0, 1, 2 and so on.
type Traffic struct {
	Acknowledged atomic.Int64
	// LongestWait is the longest time in nanoseconds that a write has taken, with the client's retries.
	LongestWait atomic.Int64
	// Stop waits for the write in flight. It also runs when the test ends.
	Stop func()
}

// StartTraffic writes records of size bytes in the background. The test fails if a write fails despite the client's
// retries.
func (f Fixture) StartTraffic(topic string, size int) *Traffic {
	return f.ContinueTraffic(topic, size, 0)
}

// ContinueTraffic is like [Fixture.StartTraffic], but for a topic that already contains the keys 0 to written-1.
func (f Fixture) ContinueTraffic(topic string, size int, written int64) *Traffic {
	client := f.Client()
	ctx, cancel := context.WithCancel(f.Context())
	var writer sync.WaitGroup
	w := &Traffic{}
	w.Acknowledged.Store(written)
	w.Stop = func() {
		cancel()
		writer.Wait()
	}
	f.Cleanup(func() {
		client.Close() // ends a write that would wait for a lost broker
		w.Stop()
	})
	writer.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			began := time.Now()
			err := f.Produce(client, topic, fmt.Sprint(w.Acknowledged.Load()), size)
			if f.Context().Err() != nil || !assert.NoError(f, err, "write to %s", topic) {
				return
			}
			w.LongestWait.Store(max(w.LongestWait.Load(), int64(time.Since(began))))
			w.Acknowledged.Add(1)
		}
	})
	return w
}

// AwaitWrites waits for count more acknowledgments.
func (f Fixture) AwaitWrites(w *Traffic, count int64) {
	f.Helper()
	want := w.Acknowledged.Load() + count
	f.Await("writes succeed", func(t *assert.CollectT) { require.GreaterOrEqual(t, w.Acknowledged.Load(), want) })
}

// RequireAcknowledged stops the traffic and consumes every acknowledged record, once and in order.
func (f Fixture) RequireAcknowledged(topic string, w *Traffic) {
	f.Helper()
	w.Stop()
	f.RequireSequence(topic, w.Acknowledged.Load())
}

// RequireSequence requires that a consumer of a topic's only partition reads the keys 0 to count-1, once and in order.
func (f Fixture) RequireSequence(topic string, count int64) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), Patience)
	defer cancel()
	client := f.Client(kgo.ConsumeTopics(topic))
	defer client.Close()
	for next := int64(0); next < count; {
		fetches := client.PollFetches(ctx)
		require.NoError(f, fetches.Err(), "record %d of %d", next, count)
		for _, record := range fetches.Records() {
			require.Equal(f, fmt.Sprint(next), string(record.Key))
			next++
		}
	}
}
