package fakekafka

import (
	"slices"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	clusterID = "simulated"
	host      = "127.0.0.1"
	// partitionLimit is max.request.partition.size.limit.
	partitionLimit = 2000
)

// apiVersionsByKafkaVersion maps each simulated Kafka version to the API versions that its brokers support.
var apiVersionsByKafkaVersion = sync.OnceValue(func() map[string]*kversion.Versions {
	versions := map[string]*kversion.Versions{}
	for _, v := range []string{"3.6", "3.7", "3.8", "3.9", "4.0", "4.1"} {
		versions[v] = kversion.FromString(v)
		versions[v].SetMaxKeyVersion(kmsg.DescribeQuorum.Int16(), 1)             // kversion's 3.x uses ZooKeeper
		versions[v].SetMaxKeyVersion(kmsg.GetTelemetrySubscriptions.Int16(), -1) // needs a metrics plugin
	}
	return versions
})

func (c *Cluster) apiVersions() kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ApiKeys = make([]kmsg.ApiVersionsResponseApiKey, 0, kmsg.MaxKey+1)
	for key := range int16(kmsg.MaxKey + 1) {
		if version, ok := c.versions.LookupMaxKeyVersion(key); ok {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
		}
	}
	// The epoch is the broker's metadata offset. It grows twice a second while there is a quorum (KIP-835).
	resp.FinalizedFeaturesEpoch = 1
	if c.hasQuorum() {
		resp.FinalizedFeaturesEpoch = time.Now().UnixMilli() / 500
	}
	if c.spec.ELR || c.spec.Unfinalized {
		resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{
			{Name: "eligible.leader.replicas.version", MaxVersion: 1},
		}
	}
	if c.spec.ELR {
		resp.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{
			{Name: "eligible.leader.replicas.version", MinVersionLevel: 1, MaxVersionLevel: 1},
		}
	}
	return resp
}

func (n *node) nullableRack() *string {
	if n.rack == "" {
		return nil
	}
	return new(n.rack)
}

func (c *Cluster) metadata(to route, req *kmsg.MetadataRequest) kmsg.Response {
	resp := kmsg.NewPtrMetadataResponse()
	resp.ClusterID = new(clusterID)
	resp.ControllerID = to.broker
	for _, b := range c.brokers {
		if !c.fenced[b.id] {
			resp.Brokers = append(resp.Brokers,
				kmsg.MetadataResponseBroker{NodeID: b.id, Host: host, Port: b.port, Rack: b.nullableRack()})
		}
	}
	if req.Topics == nil {
		for _, t := range c.topics {
			resp.Topics = append(resp.Topics, c.topicMetadata(t.name))
		}
	}
	for _, t := range req.Topics {
		name := c.topicName("", t.TopicID)
		if t.Topic != nil {
			name = *t.Topic
		}
		resp.Topics = append(resp.Topics, c.topicMetadata(name))
	}
	return resp
}

// topicName returns the name of the topic in a request. Depending on its version, a request specifies either the name
// or the ID.
func (c *Cluster) topicName(name string, id [16]byte) string {
	if t := c.topicIDs[id]; t != nil {
		return t.name
	}
	return name
}

func (c *Cluster) topicMetadata(name string) kmsg.MetadataResponseTopic {
	t := c.topic(name)
	if t == nil {
		return kmsg.MetadataResponseTopic{Topic: &name, ErrorCode: kerr.UnknownTopicOrPartition.Code}
	}
	out := kmsg.MetadataResponseTopic{
		Topic:      &name,
		TopicID:    t.id,
		Partitions: make([]kmsg.MetadataResponseTopicPartition, len(t.partitions)),
		IsInternal: slices.Contains([]string{OffsetsTopic, TransactionsTopic, "__share_group_state"}, name),
	}
	for i, p := range t.partitions {
		out.Partitions[i] = kmsg.MetadataResponseTopicPartition{
			Partition:       p.index,
			Leader:          p.Leader,
			LeaderEpoch:     p.LeaderEpoch,
			Replicas:        slices.Clone(p.Replicas),
			ISR:             slices.Clone(p.ISR),
			OfflineReplicas: c.offlineReplicas(p),
		}
		if p.Leader == none {
			out.Partitions[i].ErrorCode = kerr.LeaderNotAvailable.Code
		}
	}
	return out
}

func (c *Cluster) offlineReplicas(p *partition) []int32 {
	return lo.Filter(p.Replicas, func(id int32, _ int) bool { return !c.acceptable(p, id) })
}

func (c *Cluster) describeCluster(to route, req *kmsg.DescribeClusterRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ClusterID = clusterID
	resp.ControllerID = to.broker
	for _, b := range c.brokers {
		if !c.fenced[b.id] || req.IncludeFencedBrokers && !b.unregistered && c.spec.Version >= "4.0" {
			resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{
				NodeID:   b.id,
				Host:     host,
				Port:     b.port,
				Rack:     b.nullableRack(),
				IsFenced: c.fenced[b.id],
			})
		}
	}
	return resp
}

func (c *Cluster) describeTopicPartitions(req *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeTopicPartitionsResponse()
	requested := map[string]bool{}
	for _, t := range req.Topics {
		requested[t.Topic] = true
	}
	remaining := max(1, min(req.ResponsePartitionLimit, partitionLimit))
	for _, t := range c.topics {
		wanted := len(requested) == 0 || requested[t.name]
		onEarlierPage := req.Cursor != nil && t.name < req.Cursor.Topic
		if !wanted || onEarlierPage {
			continue
		}
		partitions := t.partitions
		if req.Cursor != nil && t.name == req.Cursor.Topic {
			partitions = partitions[req.Cursor.Partition:]
		}
		resp.Topics = append(resp.Topics, kmsg.DescribeTopicPartitionsResponseTopic{Topic: new(t.name), TopicID: t.id})
		out := &resp.Topics[len(resp.Topics)-1]
		for _, p := range partitions {
			remaining--
			if remaining < 0 {
				resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: t.name, Partition: p.index}
				return resp
			}
			out.Partitions = append(out.Partitions, kmsg.DescribeTopicPartitionsResponseTopicPartition{
				Partition:              p.index,
				LeaderID:               p.Leader,
				LeaderEpoch:            p.LeaderEpoch,
				Replicas:               slices.Clone(p.Replicas),
				ISR:                    slices.Clone(p.ISR),
				OfflineReplicas:        c.offlineReplicas(p),
				EligibleLeaderReplicas: slices.Clone(p.ELR),
				LastKnownELR:           lo.Without([]int32{p.LastKnownLeader}, none),
			})
		}
	}
	return resp
}
