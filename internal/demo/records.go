package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/localkafka"
)

// producer writes the values 0, 1, 2 and so on, 100 per second. It is idempotent and retries without a limit, so the
// record at offset N must have the value N, unless the leader loses records.
type producer struct {
	cluster      *localkafka.Cluster
	client       *kgo.Client
	sent         atomic.Int64
	acknowledged atomic.Int64
	failure      atomic.Pointer[error]
	stopSending  func()
}

func startProducer(ctx context.Context, c *localkafka.Cluster) (*producer, error) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(c.Addrs()...),
		kgo.DefaultProduceTopic(topic),
		kgo.UnknownTopicRetries(-1), // a practice cluster can be without a leader for any length of time
		// With the default codec, Snappy, a broker unpacks a native library into the temporary directory, and leaves the file
		// behind when it is killed.
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		// The client's defaults would add seconds to the outage that the demo shows.
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	)
	if err != nil {
		return nil, fmt.Errorf("producer: %w", err)
	}

	p := &producer{cluster: c, client: client}
	sending, cancel := context.WithCancel(ctx)
	var sender sync.WaitGroup
	p.stopSending = func() {
		cancel()
		sender.Wait()
	}
	sender.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); sending.Err() == nil; <-tick {
			// Produce blocks when the buffer is full, which would prevent this goroutine from stopping.
			if client.BufferedProduceRecords() < 5000 {
				value := strconv.FormatInt(p.sent.Add(1)-1, 10)
				client.Produce(ctx, kgo.StringRecord(value), p.count)
			}
		}
	})
	return p, nil
}

func (p *producer) count(_ *kgo.Record, err error) {
	if err != nil {
		p.failure.CompareAndSwap(nil, &err)
		return
	}
	p.acknowledged.Add(1)
}

// err returns the first error with which a write has failed.
func (p *producer) err() error {
	if err := p.failure.Load(); err != nil {
		return fmt.Errorf("a write failed: %w", *err)
	}
	return nil
}

// awaitNewRecords waits for the acknowledgment of count records that have not been sent yet.
func (p *producer) awaitNewRecords(ctx context.Context, count int64) error {
	total := p.sent.Load() + count
	return p.cluster.Await(ctx, waitTimeout, "writes are acknowledged", func(context.Context) error {
		return p.checkAcknowledged(total)
	})
}

// checkAcknowledged returns nil if at least total records have been acknowledged since the start.
func (p *producer) checkAcknowledged(total int64) error {
	if acknowledged := p.acknowledged.Load(); acknowledged < total {
		return errors.Join(fmt.Errorf("%d of %d records are acknowledged", acknowledged, total), p.err())
	}
	return nil
}

// flush stops sending, and waits until every record that was sent is acknowledged.
func (p *producer) flush(ctx context.Context) error {
	p.stopSending()
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return errors.Join(p.client.Flush(ctx), p.err())
}

func (p *producer) close() {
	p.stopSending()
	p.client.Close()
}

// startConsumer consumes the topic in the group "billing" until ctx is done. It commits often, so that after a failover
// the group's committed offset shows that it consumed lost records.
func startConsumer(ctx context.Context, c *localkafka.Cluster) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(c.Addrs()...),
		kgo.ConsumeTopics(topic),
		kgo.ConsumerGroup("billing"),
		kgo.AutoCommitInterval(200*time.Millisecond),
	)
	if err != nil {
		return fmt.Errorf("consumer: %w", err)
	}

	go func() {
		defer client.Close()
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			client.PollFetches(ctx) // errors are expected during an outage, and the client retries
		}
	}()
	return nil
}

// checkLog returns nil if the segments in a partition's directory hold exactly the values 0 to count-1, in order.
func checkLog(dir string, count int64) error {
	values, err := readValues(dir)
	if err != nil {
		return err
	}
	for i, value := range values {
		if value != strconv.Itoa(i) {
			return fmt.Errorf("record %d has the value %q", i, value)
		}
	}
	if int64(len(values)) != count {
		return fmt.Errorf("the log has %d records, and %d were acknowledged", len(values), count)
	}
	return nil
}

func readValues(dir string) ([]string, error) {
	segments, err := filepath.Glob(filepath.Join(dir, "*.log")) // sorted, and thus in the order of their offsets
	if err != nil {
		return nil, err
	}
	var log []byte
	for _, segment := range segments {
		data, err := os.ReadFile(segment)
		if err != nil {
			return nil, err
		}
		log = append(log, data...)
	}
	var values []string
	batches := recordbatch.NewReader(bytes.NewReader(log))
	for {
		batch, err := batches.Next()
		if errors.Is(err, io.EOF) {
			return values, nil
		}
		if err != nil {
			return nil, err
		}
		records, err := batch.Records()
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			values = append(values, string(r.Value))
		}
	}
}
