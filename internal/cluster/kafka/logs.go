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

// Replica ids for requests about a broker's own log, with or without a leader: ListOffsets answers the debugging
// id with the log end offset, and Fetch answers the id of a replica that moves between disks up to the log end
// (FetchRequest.isConsumer and FetchIsolation, 3.6.2 to 4.3.1).
const (
	debuggingReplica   int32 = -2
	futureLocalReplica int32 = -3
)

const (
	latestOffset  = -1 // the time stamp that asks ListOffsets for the end
	offsetBatch   = 5000
	fetchParallel = 16
)

// replica is the place of a log in a snapshot.
type replica struct{ topic, partition, log int }

// ReadLogs reads the log ends of the replicas that want selects, and with epochs also the leader epochs of their
// last batches. Each broker is asked for its own logs, so this works for observers and without a leader.
//
// The ends can be compared although they are read one after the other. A replica has the same end as its leader when it
// has every record that the leader had at one moment. Its end is higher only when it has records that the leader lacks.
//
// The logs replace those of an earlier call, except where want selects none of a partition.
//
// It needs DESCRIBE on the topics, and READ for epochs. Logs that cannot be read say why.
func (c *Client) ReadLogs(ctx context.Context, s *Snapshot, epochs bool, want func(t *Topic, p *Partition, broker int32) bool) error {
	leaders, followers := map[int32][]replica{}, map[int32][]replica{}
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
					leaders[l.Broker] = append(leaders[l.Broker], replica{i, j, k})
				default:
					followers[l.Broker] = append(followers[l.Broker], replica{i, j, k})
				}
			}
		}
	}
	c.logEnds(ctx, s, followers)
	c.logEnds(ctx, s, leaders)
	behind := map[int32][]replica{}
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
			l.End.V = min(l.End.V, p.Log(p.Leader).End.V) // the leader may have got more records meanwhile
		}
	}
	if epochs {
		c.eachBroker(leaders, func(broker int32, replicas []replica) { c.lastEpochs(ctx, s, broker, replicas) })
		c.eachBroker(followers, func(broker int32, replicas []replica) { c.lastEpochs(ctx, s, broker, replicas) })
	}
	return ctx.Err()
}

func (s *Snapshot) log(r replica) (*Partition, *Log) {
	p := &s.Topics[r.topic].Partitions[r.partition]
	return p, &p.Logs[r.log]
}

// eachBroker calls read for all brokers at the same time.
func (c *Client) eachBroker(replicas map[int32][]replica, read func(broker int32, replicas []replica)) {
	var wg sync.WaitGroup
	for broker, of := range replicas {
		wg.Go(func() { read(broker, of) })
	}
	wg.Wait()
}

// logEnds asks each broker for the log end offsets of its replicas, which are in the snapshot's order.
func (c *Client) logEnds(ctx context.Context, s *Snapshot, replicas map[int32][]replica) {
	c.eachBroker(replicas, func(broker int32, all []replica) {
		for batch := range slices.Chunk(all, offsetBatch) {
			req := kmsg.NewPtrListOffsetsRequest()
			req.ReplicaID = debuggingReplica
			places := make(map[[2]int]replica, len(batch))
			for i, r := range batch {
				places[[2]int{r.topic, r.partition}] = r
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
				for _, r := range all { // a broker that does not answer for these does not answer for the rest either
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
					r, asked := places[[2]int{topic, partition}]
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

// lastEpochs reads the last batch of each replica of a broker. A request has one partition: a broker sends a batch
// that is larger than the limit only for the first one.
func (c *Client) lastEpochs(ctx context.Context, s *Snapshot, broker int32, replicas []replica) {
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
	_ = g.Wait() // problems are in the logs
}

// batchHeader is the length of the header of a record batch (KIP-98, message format 2).
const batchHeader = 61

// batchAt returns the leader epoch and the newest time stamp of the batch that holds the offset in a broker's own log.
func (c *Client) batchAt(ctx context.Context, broker int32, topic *Topic, partition int32, offset int64) (epoch int32, written time.Time, err error) {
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
	answer := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return 0, written, err
	}
	batch := answer.RecordBatches
	if len(batch) < batchHeader {
		return 0, written, errors.New("the broker did not send the batch")
	}
	if format := batch[16]; format != 2 {
		return 0, written, fmt.Errorf("message format %d, expected 2", format)
	}
	return int32(binary.BigEndian.Uint32(batch[12:])), time.UnixMilli(int64(binary.BigEndian.Uint64(batch[35:]))), nil
}

// maxDiverged bounds how many logs FindDiverged looks into.
const maxDiverged = 1000

// FindDiverged looks for followers whose logs have a different end than their leader's, and checks whether they
// only have not copied everything yet, or have records that the leader lacks. It fills in Diverged and Common.
//
// It needs READ on the topics; without it only a log that is longer than its leader's is found.
func (c *Client) FindDiverged(ctx context.Context, s *Snapshot) error {
	var g errgroup.Group
	g.SetLimit(fetchParallel)
	looked := 0
	for t, p := range s.Partitions() {
		leader := p.Log(p.Leader)
		for i := range p.Logs {
			l := &p.Logs[i]
			if !leader.End.Known || !l.End.Known || l.End.V == leader.End.V && l.LastEpoch == leader.LastEpoch || l.End.V == 0 {
				continue
			}
			l.Diverged = l.End.V > leader.End.V
			if looked++; looked > maxDiverged {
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
	_ = g.Wait() // problems are in the logs
	return ctx.Err()
}

// commonEnd returns the offset up to which a follower's log is the same as its leader's: the leader says where the epoch of
// the follower's last batch ended.
func (c *Client) commonEnd(ctx context.Context, t *Topic, p *Partition, l *Log) (int64, error) {
	epoch, _, err := c.batchAt(ctx, l.Broker, t, p.ID, l.End.V-1)
	if err != nil {
		return 0, err
	}
	answers, err := c.Admin().OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{t.Name: {p.ID: epoch}})
	if err != nil {
		return 0, err
	}
	answer, ok := answers[t.Name][p.ID]
	if !ok {
		return 0, errors.New("the OffsetForLeaderEpoch response omits the partition")
	}
	return min(max(answer.EndOffset, 0), l.End.V), answer.Err
}
