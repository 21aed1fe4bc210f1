package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// Replica IDs that read a broker's local log, even without a leader. ListOffsets returns the log end offset to the
// debugging ID, and Fetch serves the future replica ID past the high watermark (FetchRequest.isConsumer and
// FetchIsolation, 3.6.2 to 4.3.1).
const (
	debuggingReplica   int32 = -2
	futureLocalReplica int32 = -3
)

const (
	latestOffset  = -1 // ListOffsetsRequest.LATEST_TIMESTAMP
	offsetBatch   = 5000
	fetchParallel = 16
)

// logIndex locates a Log within a Snapshot.
type logIndex struct{ topic, partition, log int }

// ReadLogs reads the log end offsets of the replicas that want selects into [Partition.Logs] and, if epochs is set, the
// leader epochs of their last batches. It queries each broker directly, so it works for observers and leaderless
// partitions.
//
// Offsets are comparable under concurrent writes: a replica's equals the leader's if it reached the leader's sampled
// offset, and exceeds it only if the replica has records that the leader does not.
//
// Earlier results are replaced, except for partitions of which no replica is selected.
//
// It needs DESCRIBE on the topics, and READ for epochs. Failures are recorded in [Log.Problem]; the only error returned
// is that of ctx.
func (c *Client) ReadLogs(
	ctx context.Context, s *Snapshot, epochs bool, want func(t *Topic, p *Partition, broker int32) bool,
) error {
	leaders, followers := map[int32][]logIndex{}, map[int32][]logIndex{}
	for i := range s.Topics {
		t := &s.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			var logs []Log
			for _, b := range p.Replicas {
				if want(t, p, b) {
					logs = append(logs, Log{Broker: b, Problem: "no response"})
				}
			}
			if len(logs) == 0 {
				continue
			}
			p.Logs = logs
			slices.SortFunc(p.Logs, func(a, b Log) int { return cmp.Compare(a.Broker, b.Broker) })
			for k := range p.Logs {
				l := &p.Logs[k]
				switch {
				case !s.Broker(l.Broker).Alive:
					l.Problem = "the broker is offline"
				case l.Broker == p.Leader:
					leaders[l.Broker] = append(leaders[l.Broker], logIndex{i, j, k})
				default:
					followers[l.Broker] = append(followers[l.Broker], logIndex{i, j, k})
				}
			}
		}
	}
	c.logEnds(ctx, s, followers)
	c.logEnds(ctx, s, leaders)
	behind := map[int32][]logIndex{}
	for broker, replicas := range followers {
		for _, r := range replicas {
			p, l := s.log(r)
			if leader := p.Log(p.Leader); l.End.Known && leader.End.Known && l.End.V < leader.End.V {
				behind[broker] = append(behind[broker], r)
			}
		}
	}
	c.logEnds(ctx, s, behind)
	for _, replicas := range behind {
		for _, r := range replicas {
			p, l := s.log(r)
			l.End.V = min(l.End.V, p.Log(p.Leader).End.V) // the leader may have advanced since it was sampled
		}
	}
	if epochs {
		c.eachBroker(leaders, func(broker int32, replicas []logIndex) { c.lastEpochs(ctx, s, broker, replicas) })
		c.eachBroker(followers, func(broker int32, replicas []logIndex) { c.lastEpochs(ctx, s, broker, replicas) })
	}
	return ctx.Err()
}

func (s *Snapshot) log(r logIndex) (*Partition, *Log) {
	p := &s.Topics[r.topic].Partitions[r.partition]
	return p, &p.Logs[r.log]
}

// eachBroker calls read concurrently for each broker, and waits.
func (c *Client) eachBroker(replicas map[int32][]logIndex, read func(broker int32, replicas []logIndex)) {
	var wg sync.WaitGroup
	for broker, of := range replicas {
		wg.Go(func() { read(broker, of) })
	}
	wg.Wait()
}

// logEnds issues ListOffsets to each broker. Its replicas must be in snapshot order.
func (c *Client) logEnds(ctx context.Context, s *Snapshot, replicas map[int32][]logIndex) {
	c.eachBroker(replicas, func(broker int32, all []logIndex) {
		for batch := range slices.Chunk(all, offsetBatch) {
			req := kmsg.NewPtrListOffsetsRequest()
			req.ReplicaID = debuggingReplica
			indexes := make(map[[2]int]logIndex, len(batch))
			for i, r := range batch {
				indexes[[2]int{r.topic, r.partition}] = r
				if i == 0 || batch[i-1].topic != r.topic {
					t := kmsg.NewListOffsetsRequestTopic()
					t.Topic = s.Topics[r.topic].Name
					req.Topics = append(req.Topics, t)
				}
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.Timestamp = s.Topics[r.topic].Partitions[r.partition].ID, latestOffset
				t := &req.Topics[len(req.Topics)-1]
				t.Partitions = append(t.Partitions, p)
			}
			resp, err := c.Ask(ctx, broker, req)
			if err != nil {
				for _, r := range all { // do not wait for another timeout per batch
					if _, l := s.log(r); !l.End.Known {
						l.Problem = Reason(err, describeTopics)
					}
				}
				return
			}
			for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
				topic, ok := s.topicIndex(t.Topic)
				for _, a := range t.Partitions {
					if !ok {
						break
					}
					partition, _ := s.Topics[topic].partitionIndex(a.Partition)
					r, asked := indexes[[2]int{topic, partition}]
					if !asked {
						continue
					}
					_, l := s.log(r)
					if err := kerr.ErrorForCode(a.ErrorCode); err != nil {
						l.Problem = Reason(err, describeTopics)
						continue
					}
					l.Problem, l.End = "", Known(a.Offset)
				}
			}
		}
	})
}

// lastEpochs fetches the last batch of each replica on a broker. It sends one Fetch per partition, because only the
// first partition may exceed the size limit (KIP-74).
func (c *Client) lastEpochs(ctx context.Context, s *Snapshot, broker int32, replicas []logIndex) {
	var g errgroup.Group
	g.SetLimit(fetchParallel)
	for _, r := range replicas {
		p, l := s.log(r)
		switch {
		case !l.End.Known:
		case l.End.V == 0:
			l.LastEpoch = Known(NoEpoch)
		default:
			g.Go(func() error {
				epoch, written, err := c.batchAt(ctx, broker, &s.Topics[r.topic], p.ID, l.End.V-1)
				if err != nil {
					l.Problem = "last batch: " + Reason(err, readTopics)
					return nil
				}
				l.LastEpoch, l.LastTime = Known(epoch), written
				return nil
			})
		}
	}
	_ = g.Wait() // failures are recorded in Log.Problem
}

// batchHeaderSize is the size in bytes of a v2 record batch header (KIP-98).
const batchHeaderSize = 61

// batchAt returns the leader epoch and max timestamp of the batch that contains offset in the broker's local log.
func (c *Client) batchAt(
	ctx context.Context, broker int32, topic *Topic, partition int32, offset int64,
) (epoch int32, written time.Time, err error) {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.ReplicaState.ID = futureLocalReplica, futureLocalReplica // up to version 14, and from 15 on
	req.MaxBytes = 1
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID = topic.Name, topic.ID
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	r, err := c.Ask(ctx, broker, req)
	if err != nil {
		return 0, written, err
	}
	resp := r.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return 0, written, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, written, errors.New("the Fetch response omits the partition")
	}
	result := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		return 0, written, err
	}
	batch := result.RecordBatches
	if len(batch) < batchHeaderSize {
		return 0, written, errors.New("the broker did not send the batch")
	}
	if format := batch[16]; format != 2 {
		return 0, written, fmt.Errorf("message format %d, expected 2", format)
	}
	return int32(binary.BigEndian.Uint32(batch[12:])), time.UnixMilli(int64(binary.BigEndian.Uint64(batch[35:]))), nil
}

// maxDiverged limits how many logs FindDiverged compares by epoch.
const maxDiverged = 1000

// FindDiverged distinguishes lagging from diverged followers among the logs that [Client.ReadLogs] has read, and sets
// [Log.Diverged] and [Log.Common]. The only error returned is that of ctx.
//
// It needs READ on the topics. Without that, and beyond the first 1,000 candidates, it detects only logs that are
// longer than the leader's.
func (c *Client) FindDiverged(ctx context.Context, s *Snapshot) error {
	var g errgroup.Group
	g.SetLimit(fetchParallel)
	compared := 0
	for t, p := range s.Partitions() {
		leader := p.Log(p.Leader)
		for i := range p.Logs {
			l := &p.Logs[i]
			if !leader.End.Known || !l.End.Known || l.End.V == leader.End.V && l.LastEpoch == leader.LastEpoch || l.End.V == 0 {
				continue
			}
			l.Diverged = l.End.V > leader.End.V
			if compared++; compared > maxDiverged {
				continue
			}
			g.Go(func() error {
				common, err := c.commonEnd(ctx, t, p, l)
				if err != nil {
					l.Problem = Reason(err, readTopics)
					return nil
				}
				l.Common, l.Diverged = Known(common), common < l.End.V
				return nil
			})
		}
	}
	_ = g.Wait() // failures are recorded in Log.Problem
	return ctx.Err()
}

// commonEnd returns the end of the common prefix of a follower's log and its leader's, by OffsetForLeaderEpoch for the
// follower's last epoch (KIP-101).
func (c *Client) commonEnd(ctx context.Context, t *Topic, p *Partition, l *Log) (int64, error) {
	epoch, _, err := c.batchAt(ctx, l.Broker, t, p.ID, l.End.V-1)
	if err != nil {
		return 0, err
	}
	results, err := c.Admin().OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{t.Name: {p.ID: epoch}})
	if err != nil {
		return 0, err
	}
	result, ok := results[t.Name][p.ID]
	if !ok {
		return 0, errors.New("the OffsetForLeaderEpoch response omits the partition")
	}
	return min(max(result.EndOffset, 0), l.End.V), result.Err
}

// Inspect is like [Client.Snapshot], but also reads the logs that package health needs to classify every replica.
func (c *Client) Inspect(ctx context.Context, topics ...string) (*Snapshot, error) {
	s, err := c.Snapshot(ctx, topics...)
	if err != nil {
		return nil, err
	}
	return s, errors.Join(
		c.ReadLogs(ctx, s, true, func(_ *Topic, p *Partition, _ int32) bool { return p.Leader == None }),
		c.ReadLogs(ctx, s, false, func(_ *Topic, p *Partition, _ int32) bool { return p.Leader != None }),
		c.FindDiverged(ctx, s))
}
