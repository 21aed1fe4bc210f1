// Package probe samples metadata, high watermarks and log end offsets through the Kafka protocol.
package probe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/history"
	"observer-patch/test/framework/localtest"
)

// Special replica IDs of ListOffsets. A consumer gets the leader's high watermark; the debugging ID gets any
// replica's log end offset.
const (
	consumerReplicaID  = -1
	debuggingReplicaID = -2
)

// Metadata returns a view of the topics, without offsets, from any live broker.
func Metadata(ctx context.Context, c *localtest.Cluster, topics ...string) (history.View, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, t)
	}
	resp, via, err := c.RequestAny(ctx, req)
	if err != nil {
		return history.View{}, fmt.Errorf("metadata: %w", err)
	}
	m := resp.(*kmsg.MetadataResponse)
	v := history.View{Via: via, Controller: -1}
	for _, b := range m.Brokers {
		v.Brokers = append(v.Brokers, b.NodeID)
	}
	slices.Sort(v.Brokers)
	for _, t := range m.Topics {
		if t.ErrorCode != 0 {
			return v, fmt.Errorf("metadata of %s: %w", *t.Topic, kerr.ErrorForCode(t.ErrorCode))
		}
		for _, p := range t.Partitions {
			v.Partitions = append(v.Partitions, history.Partition{
				Topic:    *t.Topic,
				ID:       p.Partition,
				Leader:   p.Leader,
				Epoch:    p.LeaderEpoch,
				Replicas: p.Replicas,
				ISR:      p.ISR,
				HW:       -1,
			})
		}
	}
	slices.SortFunc(v.Partitions, func(x, y history.Partition) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.ID, y.ID))
	})
	return v, nil
}

// Sample takes one [history.View], reading high watermarks from the leaders in last. now supplies the run's clock. It
// fails only if metadata is unavailable.
func Sample(
	ctx context.Context, c *localtest.Cluster, now func() float64, last history.View, topics ...string,
) (history.View, error) {
	from := now()
	watermarks := highWatermarks(ctx, c, last.Partitions)
	v, err := Metadata(ctx, c, topics...)
	if err != nil {
		return v, err
	}
	v.From = from
	if id, err := c.ActiveController(ctx); err == nil {
		v.Controller = id
	}
	ends := logEnds(ctx, c, v.Partitions)
	for i := range v.Partitions {
		p := &v.Partitions[i]
		k := key{topic: p.Topic, partition: p.ID}
		if watermark, ok := watermarks[k]; ok {
			p.HW = watermark
		}
		for _, broker := range p.Replicas {
			end, ok := ends[broker][k]
			if !ok {
				continue
			}
			if p.LEO == nil {
				p.LEO = map[int32]int64{}
			}
			p.LEO[broker] = end
		}
	}
	return v, nil
}

// highWatermarks returns the high watermark of each partition whose leader is running.
func highWatermarks(ctx context.Context, c *localtest.Cluster, partitions []history.Partition) map[key]int64 {
	watermarks := map[key]int64{}
	for _, p := range partitions {
		if p.Leader >= 0 && slices.Contains(c.LiveBrokers(), p.Leader) {
			maps.Copy(watermarks, listOffsets(ctx, c, p.Leader, consumerReplicaID, []history.Partition{p}))
		}
	}
	return watermarks
}

// logEnds returns the log end offsets by broker. It queries all live brokers concurrently.
func logEnds(ctx context.Context, c *localtest.Cluster, partitions []history.Partition) map[int32]map[key]int64 {
	ends := map[int32]map[key]int64{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, broker := range c.LiveBrokers() {
		wg.Go(func() {
			offsets := listOffsets(ctx, c, broker, debuggingReplicaID, partitions)
			mu.Lock()
			defer mu.Unlock()
			ends[broker] = offsets
		})
	}
	wg.Wait()
	return ends
}

type key struct {
	topic     string
	partition int32
}

// listOffsets lists the latest offsets on broker using the given replica ID. Partitions with errors are omitted.
func listOffsets(
	ctx context.Context, c *localtest.Cluster, broker, replica int32, parts []history.Partition,
) map[key]int64 {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = replica
	for _, p := range parts {
		if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].Topic != p.Topic {
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		q := kmsg.NewListOffsetsRequestTopicPartition()
		q.Partition = p.ID
		q.Timestamp = -1 // the latest offset
		q.CurrentLeaderEpoch = -1
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, q)
	}
	out := map[key]int64{}
	resp, err := c.RequestBroker(ctx, broker, req)
	if err != nil {
		return out
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				out[key{t.Topic, p.Partition}] = p.Offset
			}
		}
	}
	return out
}
