//go:build cluster

package brokertest

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// recordSize makes exactly ten records fit into a segment of smallSegments, the minimum of Kafka 4.
const (
	recordSize    = 100_000
	smallSegments = "segment.bytes=1048576"
)

// client returns a client that writes uncompressed batches with acks=all.
func (f fixture) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(f.cluster.Addrs()...), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))...)
	require.NoError(f, err)
	f.Cleanup(client.Close)
	return client
}

// write appends count records of recordSize bytes with unique keys, one per batch.
func (f fixture) write(topic string, count int) {
	f.Helper()
	client := f.client()
	defer client.Close()
	for range count {
		require.NoError(f, f.produce(client, topic, rand.Text(), recordSize))
	}
}

func (f fixture) produce(client *kgo.Client, topic, key string, size int) error {
	ctx, cancel := context.WithTimeout(f.Context(), max(*patience, time.Minute))
	defer cancel()
	return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: make([]byte, size)}).FirstErr()
}

// traffic writes up to 20 records a second, with keys 0, 1, 2 and so on.
type traffic struct {
	acknowledged atomic.Int64
	// stop waits for the write in flight. It also runs when the test ends.
	stop func()
}

// startTraffic writes records of size bytes in the background. A write that the client gives up on fails the test.
func (f fixture) startTraffic(topic string, size int) *traffic {
	client := f.client()
	ctx, cancel := context.WithCancel(f.Context())
	var writer sync.WaitGroup
	w := &traffic{stop: func() { cancel(); writer.Wait() }}
	f.Cleanup(func() { client.Close(); w.stop() })
	writer.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			err := f.produce(client, topic, fmt.Sprint(w.acknowledged.Load()), size)
			if f.Context().Err() != nil || !assert.NoError(f, err, "write to %s", topic) {
				return
			}
			w.acknowledged.Add(1)
		}
	})
	return w
}

// awaitWrites waits for count more acknowledgments.
func (f fixture) awaitWrites(w *traffic, count int64) {
	f.Helper()
	want := w.acknowledged.Load() + count
	f.await("writes succeed", func(t *assert.CollectT) { require.GreaterOrEqual(t, w.acknowledged.Load(), want) })
}

// requireAcknowledged stops the traffic and consumes every acknowledged record, once and in order.
func (f fixture) requireAcknowledged(topic string, w *traffic) {
	f.Helper()
	w.stop()
	ctx, cancel := context.WithTimeout(f.Context(), *patience)
	defer cancel()
	client := f.client(kgo.ConsumeTopics(topic))
	for next := int64(0); next < w.acknowledged.Load(); {
		fetches := client.PollFetches(ctx)
		require.NoError(f, fetches.Err(), "record %d of %d", next, w.acknowledged.Load())
		for _, record := range fetches.Records() {
			require.Equal(f, fmt.Sprint(next), string(record.Key))
			next++
		}
	}
	f.Logf("%s has all %d acknowledged records", topic, w.acknowledged.Load())
}
