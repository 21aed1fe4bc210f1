// Package traffic writes numbered records to a local cluster, and checks that the brokers have kept them.
package traffic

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

// Producer writes the values 0, 1, 2 and so on, 100 per second. It is idempotent and retries without a limit, so the
// record at offset N must have the value N, unless the leader loses records.
type Producer struct {
	topic        string
	cluster      *localkafka.Cluster
	client       *kgo.Client
	sent         atomic.Int64
	acknowledged atomic.Int64
	failure      atomic.Pointer[error]
	stopSending  func()
}

// StartProducer starts to write to partition 0 of a topic, which must have no other. Close the producer afterwards.
func StartProducer(ctx context.Context, c *localkafka.Cluster, topic string) (*Producer, error) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(c.Addrs()...),
		kgo.DefaultProduceTopic(topic),
		kgo.UnknownTopicRetries(-1), // a practice cluster can be without a leader for any length of time
		kgo.AlwaysRetryEOF(),        // a broker can be killed during the first request on a connection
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

	p := &Producer{topic: topic, cluster: c, client: client}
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

func (p *Producer) count(_ *kgo.Record, err error) {
	if err != nil {
		p.failure.CompareAndSwap(nil, &err)
		return
	}
	p.acknowledged.Add(1)
}

// Sent returns the number of records that were handed to the client.
func (p *Producer) Sent() int64 { return p.sent.Load() }

// Acknowledged returns the number of records that were written with acks=all.
func (p *Producer) Acknowledged() int64 { return p.acknowledged.Load() }

// err returns the first error with which a write has failed.
func (p *Producer) err() error {
	if err := p.failure.Load(); err != nil {
		return fmt.Errorf("a write failed: %w", *err)
	}
	return nil
}

// AwaitNewRecords waits for the acknowledgment of count records that have not been sent yet.
func (p *Producer) AwaitNewRecords(ctx context.Context, count int64) error {
	total := p.sent.Load() + count
	return p.cluster.Await(ctx, p.cluster.Patience(), "writes are acknowledged", func(context.Context) error {
		return p.CheckAcknowledged(total)
	})
}

// CheckAcknowledged returns nil if at least total records have been acknowledged since the start.
func (p *Producer) CheckAcknowledged(total int64) error {
	if acknowledged := p.acknowledged.Load(); acknowledged < total {
		return errors.Join(fmt.Errorf("%d of %d records are acknowledged", acknowledged, total), p.err())
	}
	return nil
}

// flush stops sending, and waits until every record that was sent is acknowledged.
func (p *Producer) flush(ctx context.Context) error {
	p.stopSending()
	ctx, cancel := context.WithTimeout(ctx, p.cluster.Patience())
	defer cancel()
	return errors.Join(p.client.Flush(ctx), p.err())
}

// Close stops sending.
func (p *Producer) Close() {
	p.stopSending()
	p.client.Close()
}

// AwaitCopied waits until a broker's disk has all records that are acknowledged now.
func (p *Producer) AwaitCopied(ctx context.Context, broker int32) error {
	count := p.Acknowledged()
	return p.awaitLog(ctx, broker, func(dir string) error {
		values, err := readValues(dir)
		if err != nil {
			return err
		}
		return checkValues(values[:min(count, int64(len(values)))], count)
	})
}

// Verify stops sending, and waits until the disk of each given broker has exactly the acknowledged records.
func (p *Producer) Verify(ctx context.Context, brokers ...int32) error {
	if err := p.flush(ctx); err != nil {
		return err
	}
	for _, broker := range brokers {
		if err := p.awaitLog(ctx, broker, func(dir string) error { return checkLog(dir, p.Acknowledged()) }); err != nil {
			return err
		}
	}
	return nil
}

// awaitLog waits until check accepts a broker's directory of the partition. An observer's may be incomplete at first.
func (p *Producer) awaitLog(ctx context.Context, broker int32, check func(dir string) error) error {
	dir, err := p.cluster.Node(broker).PartitionDir(p.topic, 0)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("broker %d has every acknowledged record", broker)
	return p.cluster.Await(ctx, p.cluster.Patience(), what, func(context.Context) error { return check(dir) })
}

// checkLog returns nil if the segments in a partition's directory hold exactly the values 0 to count-1, in order.
func checkLog(dir string, count int64) error {
	values, err := readValues(dir)
	if err != nil {
		return err
	}
	return checkValues(values, count)
}

func checkValues(values []string, count int64) error {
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
