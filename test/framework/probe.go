package framework

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/test/framework/link"
)

// Broker returns a connection to one broker that neither routes nor retries requests. It connects from the broker's
// side of the simulated network link, so it also works while the link is cut.
func (f Fixture) Broker(id int32) kmsg.Requestor {
	client := f.Client(
		kgo.SeedBrokers(f.Cluster.Node(id).Addr()),
		kgo.Dialer(link.Of(f.Cluster).DialLocally),
		kgo.RequestTimeoutOverhead(time.Minute),
	)
	return client.SeedBrokers()[0]
}

// PreferredReadReplica sends a consumer fetch for partition 0 of a topic to a broker. It returns the broker to which
// the response redirects the consumer, or -1 if there is no redirect.
func (f Fixture) PreferredReadReplica(broker int32, topic string, offset int64) int32 {
	f.Helper()
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = offset
	partition.PartitionMaxBytes = 1
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic:      topic,
		TopicID:    f.Describe(f, broker, topic).TopicID,
		Partitions: []kmsg.FetchRequestTopicPartition{partition},
	}}
	resp, err := req.RequestWith(f.Context(), f.Broker(broker))
	require.NoError(f, err)
	require.NoError(f, kerr.ErrorForCode(resp.ErrorCode))
	answer := resp.Topics[0].Partitions[0]
	require.NoError(f, kerr.ErrorForCode(answer.ErrorCode))
	return answer.PreferredReadReplica
}

// Attempt is one request of a [Probe]. The broker has handled it between Sent and Answered.
type Attempt struct {
	Sent     time.Time
	Answered time.Time
	// Offset is the offset of the record, if it was acknowledged.
	Offset int64
	// Err is nil for an acknowledgment.
	Err error
}

// Probe sends up to 20 requests a second to one broker, one at a time. Unlike [Traffic], it does not retry, so it
// records every rejected request.
type Probe struct {
	// Stop waits for the request in flight. It also runs when the test ends.
	Stop func()

	mu       sync.Mutex
	attempts []Attempt
}

// Attempts returns the answered requests that were sent after a time, in order.
func (p *Probe) Attempts(since time.Time) []Attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.attempts), func(a Attempt) bool { return a.Sent.Before(since) })
}

// ProbeWrites writes one record per request to a topic's first partition, with acks=all.
func (f Fixture) ProbeWrites(broker int32, topic string) *Probe {
	f.Helper()
	header := kmsg.RecordBatch{ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}
	batch, err := recordbatch.Encode(header, []recordbatch.Record{{Timestamp: time.Now().UnixMilli()}})
	require.NoError(f, err)
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.TimeoutMillis = int32(time.Minute.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic:      topic,
		TopicID:    f.Describe(f, broker, topic).TopicID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Raw}},
	}}
	connection := f.Broker(broker)
	return f.startProbe(func() (int64, error) {
		resp, err := req.RequestWith(f.Context(), connection)
		if err != nil {
			return 0, err
		}
		partition := resp.Topics[0].Partitions[0]
		return partition.BaseOffset, kerr.ErrorForCode(partition.ErrorCode)
	})
}

// ProbeCommits commits offsets of a topic's first partition, for a group without members.
func (f Fixture) ProbeCommits(coordinator int32, topic string) *Probe {
	f.Helper()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = "probe"
	req.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic:      topic,
		TopicID:    f.Describe(f, coordinator, topic).TopicID,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{kmsg.NewOffsetCommitRequestTopicPartition()},
	}}
	connection := f.Broker(coordinator)
	return f.startProbe(func() (int64, error) {
		partition := &req.Topics[0].Partitions[0]
		partition.Offset++
		resp, err := req.RequestWith(f.Context(), connection)
		if err != nil {
			return 0, err
		}
		return partition.Offset, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

func (f Fixture) startProbe(send func() (offset int64, err error)) *Probe {
	ctx, cancel := context.WithCancel(f.Context())
	var sender sync.WaitGroup
	p := &Probe{}
	p.Stop = func() {
		cancel()
		sender.Wait()
	}
	f.Cleanup(p.Stop)
	sender.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			attempt := Attempt{Sent: time.Now()}
			attempt.Offset, attempt.Err = send()
			attempt.Answered = time.Now()
			p.mu.Lock()
			p.attempts = append(p.attempts, attempt)
			p.mu.Unlock()
		}
	})
	return p
}

// AwaitAnswer waits until the probe's latest request has the result want, where nil means success. It ignores requests
// that were sent before since, which may be in the future.
func (f Fixture) AwaitAnswer(p *Probe, since time.Time, want error) {
	f.Helper()
	f.Await("the broker answers as expected", func(t *assert.CollectT) {
		attempts := p.Attempts(since)
		require.NotEmpty(t, attempts)
		require.ErrorIs(t, attempts[len(attempts)-1].Err, want)
	})
}

// RequireAcknowledgments waits until the probe has run until since+duration, and requires that every request sent after
// since has succeeded.
func (f Fixture) RequireAcknowledgments(p *Probe, since time.Time, duration time.Duration) {
	f.Helper()
	f.Await("the probe goes on", func(t *assert.CollectT) { require.NotEmpty(t, p.Attempts(since.Add(duration))) })
	for _, attempt := range p.Attempts(since) {
		require.NoError(f, attempt.Err, "after %v", attempt.Sent.Sub(since))
	}
}
