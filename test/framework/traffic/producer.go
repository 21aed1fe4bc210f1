package traffic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework/history"
)

const (
	// ReplicationTimeout is the timeout_ms of a produce request: how long the leader waits for the in-sync replicas.
	ReplicationTimeout = 5 * time.Second
	// RequestTimeout is how long a producer waits for a broker that does not answer.
	RequestTimeout  = ReplicationTimeout + timeoutOverhead
	timeoutOverhead = 2 * time.Second
)

const dialTimeout = 2 * time.Second

// Options configures a producer.
type Options struct {
	// Name is embedded in every record and must be unique within a run.
	Name string
	// Topic and Partitions select the destination. Sequence numbers are per partition.
	Topic      string
	Partitions int32
	// Rate is in records per second per partition. Zero means unlimited.
	Rate int
	// Count is the number of records per partition. Zero means until Stop.
	Count int64
	// Size is the value size in bytes.
	Size int
	// Timeout is the delivery timeout, after which a record's outcome is unknown.
	Timeout time.Duration
	// ID is the transactional.id, if any.
	ID string
	// Dial, if set, opens the connections.
	Dial DialFunc
}

// DialFunc opens a connection, as [net.Dialer.DialContext] does.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// Producer produces in the background until it is stopped.
type Producer struct {
	opt Options
	rec *history.Recorder
	// clients has one client per partition, because a produce response waits for its slowest partition.
	clients []*kgo.Client
	stop    context.CancelFunc
	done    chan struct{}
	wg      sync.WaitGroup
}

// Start starts a producer that records the outcome of each record in rec.
func Start(ctx context.Context, addrs []string, opt Options, rec *history.Recorder) (*Producer, error) {
	p := &Producer{opt: opt, rec: rec, done: make(chan struct{})}
	for range opt.Partitions {
		client, err := kgo.NewClient(append(producerOpts(addrs, opt), kgo.MaxBufferedRecords(20000),
			kgo.UnknownTopicRetries(-1))...)
		if err != nil {
			p.close()
			return nil, fmt.Errorf("producer %s: %w", opt.Name, err)
		}
		p.clients = append(p.clients, client)
	}
	ctx, p.stop = context.WithCancel(ctx)
	go p.run(ctx)
	return p, nil
}

// producerOpts returns the options shared by all producers.
func producerOpts(addrs []string, opt Options) []kgo.Opt {
	if opt.Dial == nil {
		opt.Dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	return []kgo.Opt{
		kgo.Dialer(withReconnectBackoff(opt.Dial)),
		kgo.SeedBrokers(addrs...),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RecordDeliveryTimeout(opt.Timeout),
		kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		// By default a paused broker stalls clients for 20 s, plus 10 s per metadata request.
		kgo.ProduceRequestTimeout(ReplicationTimeout),
		kgo.RequestTimeoutOverhead(timeoutOverhead),
		kgo.MetadataMinAge(100 * time.Millisecond),
		// The default exponential backoff would dominate failover measurements.
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}
}

func (p *Producer) run(ctx context.Context) {
	defer close(p.done)
	var tick <-chan time.Time
	if p.opt.Rate > 0 {
		t := time.NewTicker(time.Second / time.Duration(p.opt.Rate))
		defer t.Stop()
		tick = t.C
	}
	for seq := int64(0); p.opt.Count == 0 || seq < p.opt.Count; seq++ {
		if tick != nil {
			select {
			case <-ctx.Done():
				return
			case <-tick:
			}
		}
		if ctx.Err() != nil {
			return
		}
		for k := range p.opt.Partitions {
			p.send(k, seq)
		}
	}
}

// send hands one record to the client. It blocks only when the client's buffer is full.
func (p *Producer) send(partition int32, seq int64) {
	op := p.opt.newOp(partition, seq, p.rec.Now())
	p.wg.Add(1)
	// Stopping the producer must not cancel in-flight records.
	p.clients[partition].Produce(context.Background(), p.opt.newRecord(op), func(r *kgo.Record, err error) {
		defer p.wg.Done()
		complete(&op, r, err, p.rec.Now())
		p.rec.Record(history.Event{Op: &op})
	})
}

func (o Options) newOp(partition int32, seq int64, start float64) history.Op {
	return history.Op{Producer: o.Name, Topic: o.Topic, Partition: partition, Seq: seq, Start: start}
}

func (o Options) newRecord(op history.Op) *kgo.Record {
	return &kgo.Record{Topic: op.Topic, Partition: op.Partition, Value: encode(op.Producer, op.Seq, o.Size)}
}

// complete fills in the result of a produced record.
func complete(op *history.Op, r *kgo.Record, err error, end float64) {
	op.End = end
	op.Offset = r.Offset
	op.Outcome = outcome(err)
	if err != nil {
		op.Err = err.Error()
		op.Offset = -1
	}
}

// outcome classifies a produce error. Only an explicit rejection proves that the record was not appended.
func outcome(err error) string {
	switch {
	case err == nil:
		return history.Acked
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.InvalidRecord),
		errors.Is(err, kerr.TopicAuthorizationFailed):
		return history.Failed
	default:
		return history.Unknown
	}
}

// Stop stops producing and waits for in-flight records to complete or time out.
func (p *Producer) Stop() {
	p.stop()
	p.Wait()
}

// Wait blocks until Options.Count records per partition have completed, then closes the clients.
func (p *Producer) Wait() {
	<-p.done
	p.wg.Wait()
	p.close()
	p.stop()
}

// Abandon stops producing without draining. In-flight records are recorded as unknown.
func (p *Producer) Abandon() {
	p.stop()
	<-p.done
	p.close()
	p.wg.Wait()
}

func (p *Producer) close() {
	for _, c := range p.clients {
		c.Close()
	}
}
