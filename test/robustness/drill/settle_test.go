// This file implements Settle for real brokers. It waits until elections, ISR changes and replication have finished.

package drill_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/fakekafka"
	"observer-patch/test/robustness/drill"
)

// quietPeriod is how long the cluster must stay unchanged before Settle assumes that a lagging replica has stopped
// fetching. It is long enough for many fetches.
const quietPeriod = 500 * time.Millisecond

// hasQuorum reports whether a majority of the voters runs, not counting the given nodes.
func (r *realCluster) hasQuorum(except ...int32) bool {
	running := slices.DeleteFunc(slices.Clone(r.voters), func(id int32) bool {
		cutOff := r.cut&drill.CutControllers != 0 && slices.Contains(r.layout.Linked, id)
		return !r.cluster.Node(id).Running() || cutOff || slices.Contains(except, id)
	})
	return 2*len(running) > len(r.voters)
}

// state is the metadata on which all live brokers agree, and their log end offsets.
type state struct {
	partitions map[drill.Partition]fakekafka.Partition
	ends       map[drill.Partition]map[int32]int64
}

func (r *realCluster) Settle() {
	if !r.hasQuorum() || len(r.live()) == 0 {
		return // the metadata is frozen
	}
	require.NoError(r.t, r.cluster.AwaitBrokers(r.t.Context(), r.live()...))
	var last state
	var since time.Time
	r.await("the cluster is at rest", func(ctx context.Context) error {
		now, err := r.readState(ctx)
		if err != nil || !reflect.DeepEqual(now, last) {
			last = now
			since = time.Now()
			return errors.Join(err, errors.New("it has just changed"))
		}
		if !now.replicated() && time.Since(since) < quietPeriod {
			return errors.New("a replica may still catch up")
		}
		return nil
	})
	r.partitions = last.partitions
	r.ends = last.ends
}

// replicated reports whether all live replicas have caught up with their leaders, and the ISRs have their usual size.
func (s state) replicated() bool {
	for id, p := range s.partitions {
		for _, end := range s.ends[id] {
			if end != s.ends[id][p.Leader] || len(p.ISR) != 3 {
				return false
			}
		}
	}
	return true
}

func (r *realCluster) readState(ctx context.Context) (state, error) {
	s := state{ends: map[drill.Partition]map[int32]int64{}}
	live := r.live()
	unfenced := len(live)
	if r.cut == drill.CutInbound {
		unfenced = lo.CountBy(r.cluster.BrokerIDs(), func(id int32) bool { return r.cluster.Node(id).Running() })
	}
	for _, broker := range live {
		resp, err := r.cluster.RequestBroker(ctx, broker, kmsg.NewPtrMetadataRequest())
		if err != nil {
			return state{}, err
		}
		metadata := resp.(*kmsg.MetadataResponse)
		partitions := map[drill.Partition]fakekafka.Partition{}
		for _, t := range metadata.Topics {
			for _, p := range t.Partitions {
				partitions[drill.Partition{Topic: *t.Topic, Index: p.Partition}] = fakekafka.Partition{
					Replicas:    p.Replicas,
					ISR:         p.ISR,
					Leader:      p.Leader,
					LeaderEpoch: p.LeaderEpoch,
				}
			}
		}
		if len(metadata.Brokers) != unfenced || s.partitions != nil && !reflect.DeepEqual(partitions, s.partitions) {
			return state{}, fmt.Errorf("broker %d has other metadata", broker)
		}
		s.partitions = partitions
		if err := r.readEnds(ctx, broker, metadata, s); err != nil {
			return state{}, fmt.Errorf("broker %d: %w", broker, err)
		}
	}
	return s, nil
}

// readEnds adds a broker's log end offsets to s. It fails if the broker has not applied its metadata yet.
func (r *realCluster) readEnds(ctx context.Context, broker int32, metadata *kmsg.MetadataResponse, s state) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -2 // ListOffsetsRequest.DEBUGGING_REPLICA_ID
	for _, t := range metadata.Topics {
		topic := kmsg.ListOffsetsRequestTopic{Topic: *t.Topic}
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, broker) {
				topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{
					Partition:          p.Partition,
					CurrentLeaderEpoch: p.LeaderEpoch,
					Timestamp:          -1,
				})
			}
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := r.cluster.RequestBroker(ctx, broker, req)
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			id := drill.Partition{Topic: t.Topic, Index: p.Partition}
			if p.ErrorCode != 0 && p.ErrorCode != kerr.KafkaStorageError.Code {
				return fmt.Errorf("%s: %w", id, kerr.ErrorForCode(p.ErrorCode))
			}
			if s.ends[id] == nil {
				s.ends[id] = map[int32]int64{}
			}
			s.ends[id][broker] = p.Offset
		}
	}
	return nil
}
