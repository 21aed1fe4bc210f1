// This file contains the producers of TestNoFalseStops, and the check of what they have written.

package minimal

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
)

// A writer produces to a topic with acks=all, and remembers the acknowledged records. Each value is unique.
type writer struct {
	topic    string
	settings []string
	interval time.Duration
	// keys is the number of keys that the writer overwrites and deletes. If it is 0, each record has a new key.
	keys int
	// deletedUntil is the highest offset that was passed to DeleteRecords.
	deletedUntil int64
	// stop waits for the write in flight.
	stop func()

	mu           sync.Mutex
	acknowledged []*kgo.Record
}

func (w *writer) start(f framework.Fixture, seed uint64) {
	client := f.Client(kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
	random := rand.New(rand.NewPCG(seed, 0))
	running, cancel := context.WithCancel(f.Context())
	var producer sync.WaitGroup
	w.stop = func() {
		cancel()
		producer.Wait()
	}
	f.Cleanup(func() {
		client.Close() // ends a write that would wait for a stopped replica
		w.stop()
	})
	producer.Go(func() {
		for tick := time.Tick(w.interval); running.Err() == nil; <-tick {
			record := w.next(random)
			err := client.ProduceSync(f.Context(), record).FirstErr()
			if f.Context().Err() != nil || !assert.NoError(f, err, "write to %s", w.topic) {
				return
			}
			w.mu.Lock()
			w.acknowledged = append(w.acknowledged, record)
			w.mu.Unlock()
		}
	})
}

func (w *writer) next(random *rand.Rand) *kgo.Record {
	number := fmt.Append(nil, w.count())
	record := &kgo.Record{Topic: w.topic, Key: number, Value: number}
	if w.keys > 0 {
		record.Key = fmt.Append(nil, random.IntN(w.keys))
		if random.IntN(5) == 0 {
			record.Value = nil
		}
	}
	return record
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acknowledged)
}

// end returns the offset after the last acknowledged record.
func (w *writer) end() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.acknowledged) == 0 {
		return 0
	}
	return w.acknowledged[len(w.acknowledged)-1].Offset + 1
}

// requireRecords requires that each replica has the last value of every key that was not deleted. It ignores deleted
// keys, because Kafka lets a full replica keep them if it has missed their tombstones, and others then copy them.
func (w *writer) requireRecords(c guardedCluster, replicas []int32) {
	require.NotEmpty(c, w.acknowledged, w.topic)
	latest := lo.KeyBy(w.acknowledged, func(r *kgo.Record) string { return string(r.Key) })
	for _, broker := range replicas {
		c.Await(fmt.Sprintf("broker %d has the records of %s", broker, w.topic), func(t *assert.CollectT) {
			values := map[string]string{}
			for _, record := range c.records(t, broker, w.topic) {
				values[record.Key] = record.Value
			}
			for key, record := range latest {
				if record.Offset >= w.deletedUntil && record.Value != nil {
					require.Equal(t, string(record.Value), values[key], "key %s at offset %d", key, record.Offset)
				}
			}
		})
	}
}
