// This file lets drills run on real brokers. It injects faults into their processes, disks and network.

package drill_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/segment"
	"observer-patch/test/robustness/drill"
)

// realCluster implements drill.Cluster on broker processes.
type realCluster struct {
	t       *testing.T
	cluster *localtest.Cluster
	layout  drill.Layout
	voters  []int32
	cut     drill.Cut
	// partitions and ends are as of the last call of Settle.
	partitions map[drill.Partition]fakekafka.Partition
	ends       map[drill.Partition]map[int32]int64
}

// failedSuffix marks a log directory that was moved away from under its broker.
const failedSuffix = ".failed"

const savedSuffix = ".saved.log"

func (r *realCluster) await(what string, condition func(context.Context) error) {
	require.NoError(r.t, r.cluster.Await(r.t.Context(), 2*time.Minute, what, condition))
}

// request sends an idempotent request until the broker responds: connections do not survive restarts.
func (r *realCluster) request(broker int32, req kmsg.Request) (resp kmsg.Response) {
	r.await(kmsg.NameForKey(req.Key())+" is answered", func(ctx context.Context) (err error) {
		resp, err = r.cluster.RequestBroker(ctx, broker, req)
		return err
	})
	return resp
}

// live returns the running brokers that are reachable from this process and connected to the controllers.
func (r *realCluster) live() []int32 {
	if r.cut&drill.CutControllers != 0 {
		return lo.Without(r.cluster.LiveBrokers(), r.layout.Linked...)
	}
	return r.cluster.LiveBrokers()
}

func (r *realCluster) anyBroker() int32 { return r.live()[0] }

func (r *realCluster) CreateAssigned(topic string, assignments ...[]int32) {
	require.NoError(r.t, r.cluster.CreateTopic(r.t.Context(), topic, assignments))
	r.Settle()
}

func (r *realCluster) Reassign(topic string, partition int32, replicas ...int32) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic:      topic,
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
	}}
	resp := r.request(r.anyBroker(), req).(*kmsg.AlterPartitionAssignmentsResponse)
	r.Settle()
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// resource is a configuration resource, and the brokers that serve it.
type resource struct {
	kind    kmsg.ConfigResourceType
	name    string
	source  kmsg.ConfigSource
	brokers []int32
}

func (r *realCluster) defaults() resource {
	source := kmsg.ConfigSourceDynamicDefaultBrokerConfig
	return resource{kmsg.ConfigResourceTypeBroker, "", source, r.live()}
}

func (r *realCluster) topic(name string) resource {
	return resource{kmsg.ConfigResourceTypeTopic, name, kmsg.ConfigSourceDynamicTopicConfig, r.live()}
}

func brokerResource(id int32) resource {
	return resource{kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), kmsg.ConfigSourceDynamicBrokerConfig, []int32{id}}
}

func (r *realCluster) SetDefault(key, value string) { r.configure(r.defaults(), key, &value) }
func (r *realCluster) SetTopicConfig(topic, key, value string) {
	r.configure(r.topic(topic), key, &value)
}

func (r *realCluster) SetBrokerConfig(id int32, key, value string) {
	r.configure(brokerResource(id), key, &value)
}

func (r *realCluster) Defaults() map[string]string { return r.describe(r.anyBroker(), r.defaults()) }

func (r *realCluster) TopicConfigs(topic string) map[string]string {
	return r.describe(r.anyBroker(), r.topic(topic))
}

// configure sets a key, or deletes it if value is nil, and waits for the brokers.
func (r *realCluster) configure(of resource, key string, value *string) {
	op := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
	if value == nil {
		op.Op = kmsg.IncrementalAlterConfigOpDelete
		value = new("")
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: of.kind, ResourceName: of.name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{op}},
	}}
	resp := r.request(of.brokers[0], req).(*kmsg.IncrementalAlterConfigsResponse)
	require.NoError(r.t, kerr.ErrorForCode(resp.Resources[0].ErrorCode), key)
	r.await(key+" is applied", func(context.Context) error {
		for _, id := range of.brokers {
			if got := r.describe(id, of)[key]; got != *value {
				return fmt.Errorf("broker %d has %q", id, got)
			}
		}
		return nil
	})
}

func (r *realCluster) describe(broker int32, of resource) map[string]string {
	req := &kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: of.kind, ResourceName: of.name}},
	}
	values := map[string]string{}
	for _, entry := range r.request(broker, req).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		if entry.Value != nil && entry.Source == of.source {
			values[entry.Name] = *entry.Value
		}
	}
	return values
}

func (r *realCluster) Expire(topic string)  { r.clean(topic, "retention.ms", "1") }
func (r *realCluster) Compact(topic string) { r.clean(topic, "min.cleanable.dirty.ratio", "0.01") }

// clean applies a setting until every replica of the topic's first partition has deleted records.
func (r *realCluster) clean(topic, key, value string) {
	p := r.Partition(topic, 0)
	before := len(r.Records(topic, 0, p.Leader))
	r.configure(r.topic(topic), key, &value)
	r.await(topic+" is cleaned", func(context.Context) error {
		for _, id := range p.Replicas {
			if len(r.Records(topic, 0, id)) == before {
				return fmt.Errorf("broker %d has all %d records", id, before)
			}
		}
		return nil
	})
	r.configure(r.topic(topic), key, nil)
}

func (r *realCluster) Start(ids ...int32) {
	for _, id := range ids {
		r.repairLogDirs(id)
		require.NoError(r.t, r.cluster.Node(id).Start())
	}
}

// Stop shuts the nodes down. It kills them instead if a controlled shutdown might not reach a controller quorum.
func (r *realCluster) Stop(ids ...int32) {
	if !r.hasQuorum(ids...) || r.cut != drill.CutNothing {
		r.Kill(ids...)
		return
	}
	require.NoError(r.t, fault.Stop(ids...).Inject(r.t.Context(), r.cluster))
}

func (r *realCluster) Kill(ids ...int32) {
	require.NoError(r.t, fault.Kill(ids...).Inject(r.t.Context(), r.cluster))
}

func (r *realCluster) Suspend(broker int32) (resume func()) {
	require.NoError(r.t, r.cluster.Node(broker).Pause())
	return func() { require.NoError(r.t, r.cluster.Node(broker).Resume()) }
}

// HoldBack simulates lag, because the fetchers of a real broker cannot be paused. The returned function kills the
// broker, truncates its logs to their earlier end offsets, and restarts it.
func (r *realCluster) HoldBack(broker int32, topics ...string) (resume func()) {
	ends := r.ends
	return func() {
		if len(topics) == 0 {
			return
		}
		r.Kill(broker)
		for p, end := range ends {
			if slices.Contains(topics, p.Topic) {
				r.Truncate(p.Topic, p.Index, broker, end[broker])
			}
		}
		r.Start(broker)
	}
}

func (r *realCluster) SetCut(cut drill.Cut) {
	r.cut = cut
	kinds := map[drill.Cut]link.Cut{
		drill.CutInbound:     link.CutInbound,
		drill.CutOutbound:    link.CutOutbound,
		drill.CutControllers: link.CutControllers,
	}
	var links link.Cut
	for kind, link := range kinds {
		if cut&kind != 0 {
			links |= link
		}
	}
	require.NoError(r.t, link.Of(r.cluster).SetCut(links))
}

// Visit has nothing to do, because all brokers run on this host.
func (r *realCluster) Visit(int32) (leave func()) { return func() {} }

func (r *realCluster) RecoverQuorum(int32) { r.t.Skip("e2e/quorum recovers real quorums") }

func (r *realCluster) Truncate(topic string, partition, broker int32, offset int64) {
	for _, dir := range r.cluster.Node(broker).LogDirs() {
		require.NoError(r.t, segment.Truncate(filepath.Join(dir, fmt.Sprint(topic, "-", partition)), offset))
	}
}

func (r *realCluster) ReplaceDisk(ids ...int32) {
	for _, id := range ids {
		r.repairLogDirs(id)
		require.NoError(r.t, r.cluster.ReplaceDisk(id))
	}
}

func (r *realCluster) Unregister(broker int32) {
	resp := r.request(r.anyBroker(), &kmsg.UnregisterBrokerRequest{BrokerID: broker})
	require.NoError(r.t, kerr.ErrorForCode(resp.(*kmsg.UnregisterBrokerResponse).ErrorCode))
}

// FailLogDir replaces the directory with a file, which fails the broker's next checkpoint in it.
func (r *realCluster) FailLogDir(broker int32, index int) {
	dir := r.cluster.Node(broker).LogDirs()[index]
	require.NoError(r.t, errors.Join(os.Rename(dir, dir+failedSuffix), os.WriteFile(dir, nil, 0o644)))
	r.await("the log directory is offline", func(context.Context) error {
		for _, d := range r.request(broker, kmsg.NewPtrDescribeLogDirsRequest()).(*kmsg.DescribeLogDirsResponse).Dirs {
			if d.ErrorCode == kerr.KafkaStorageError.Code {
				return nil
			}
		}
		return errors.New("all are online")
	})
}

func (r *realCluster) repairLogDirs(id int32) {
	for _, dir := range r.cluster.Node(id).LogDirs() {
		if _, err := os.Stat(dir + failedSuffix); err == nil {
			require.NoError(r.t, errors.Join(os.Remove(dir), os.Rename(dir+failedSuffix, dir)))
		}
	}
}

func (r *realCluster) Partition(topic string, partition int32) fakekafka.Partition {
	return r.partitions[drill.Partition{Topic: topic, Index: partition}]
}

func (r *realCluster) LogEnd(topic string, partition, broker int32) int64 {
	return r.ends[drill.Partition{Topic: topic, Index: partition}][broker]
}

// Records reads the segments in the partition's directory, which excludes saved files and deleted replicas.
func (r *realCluster) Records(topic string, partition, broker int32) []segment.Record {
	return r.decode(r.glob(broker, fmt.Sprint(topic, "-", partition, "/*.log")))
}

func (r *realCluster) SavedRecords(topic string, partition, broker int32) []segment.Record {
	return r.decode(r.glob(broker, fmt.Sprint("*.", topic, "-", partition, savedSuffix)))
}

// glob searches all log directories of a broker, also failed ones.
func (r *realCluster) glob(broker int32, pattern string) (files []string) {
	for _, dir := range r.cluster.Node(broker).LogDirs() {
		for _, dir := range []string{dir, dir + failedSuffix} {
			files = append(files, lo.Must(filepath.Glob(filepath.Join(dir, pattern)))...)
		}
	}
	return files
}

func (r *realCluster) decode(files []string) (records []segment.Record) {
	for _, file := range files {
		data, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the broker has just deleted it
		}
		require.NoError(r.t, err)
		decoded, err := segment.Decode(data)
		require.NoError(r.t, err, file)
		records = append(records, decoded...)
	}
	return records
}

func (r *realCluster) ProduceAll(records map[drill.Partition]segment.Record) []drill.Partition {
	timeout := 20 * time.Second
	if !r.hasQuorum() {
		timeout = 500 * time.Millisecond // the ISRs cannot shrink, so waiting does not help
	} else if r.cut != drill.CutNothing {
		timeout = 2 * time.Second // writes may wait for a replica that cannot fetch
	}
	return r.produce(records, timeout, r.leader)
}

func (r *realCluster) ProduceAllAt(broker int32, records map[drill.Partition]segment.Record) []drill.Partition {
	return r.produce(records, 500*time.Millisecond, func(drill.Partition) (int32, bool) { return broker, true })
}

// leader returns the leader of p, and whether the applications can reach it.
func (r *realCluster) leader(p drill.Partition) (int32, bool) {
	id := r.partitions[p].Leader
	return id, slices.Contains(r.live(), id)
}

// produce writes each record to the broker that route selects. It backdates the timestamps, as if the operator arrived
// some minutes after the writes.
func (r *realCluster) produce(
	records map[drill.Partition]segment.Record, timeout time.Duration, route func(drill.Partition) (int32, bool),
) (acknowledged []drill.Partition) {
	byLeader := map[int32]map[string][]kmsg.ProduceRequestTopicPartition{}
	for p, record := range records {
		leader, found := route(p)
		if !found {
			continue
		}
		if byLeader[leader] == nil {
			byLeader[leader] = map[string][]kmsg.ProduceRequestTopicPartition{}
		}
		byLeader[leader][p.Topic] = append(byLeader[leader][p.Topic], kmsg.ProduceRequestTopicPartition{
			Partition: p.Index,
			Records:   segment.Encode(time.Now().Add(-5*time.Minute), record),
		})
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for leader, topics := range byLeader {
		client, err := kgo.NewClient(kgo.SeedBrokers(r.cluster.Node(leader).Addr()), kgo.ProduceRequestTimeout(timeout),
			kgo.Dialer(link.Of(r.cluster).DialLocally), kgo.MaxVersions(kversion.V3_6_0())) // newer versions omit topic names
		require.NoError(r.t, err)
		req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(timeout.Milliseconds())}
		for topic, partitions := range topics {
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: topic, Partitions: partitions})
		}
		wg.Go(func() {
			defer client.Close()
			resp, err := req.RequestWith(r.t.Context(), client.SeedBrokers()[0])
			if err != nil {
				return // not acknowledged
			}
			mu.Lock()
			defer mu.Unlock()
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode == 0 {
						acknowledged = append(acknowledged, drill.Partition{Topic: t.Topic, Index: p.Partition})
					}
				}
			}
		})
	}
	wg.Wait()
	return acknowledged
}

func (r *realCluster) Interrupt(point int, cancel func()) (disarm func()) {
	timer := time.AfterFunc(time.Duration(point+1)*60*time.Millisecond, cancel)
	return func() { timer.Stop() }
}
