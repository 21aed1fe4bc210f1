package fakekafka

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// detectionTime is added to the age of a stopped node's last fetch, so that tests need not wait for a timeout before
// the node appears to be down.
const detectionTime = time.Minute

func (c *Cluster) describeQuorum() kmsg.Response {
	p := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: c.activeController()}
	state := func(id int32) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
		fetched := time.Now()
		if n := c.nodes[id]; !n.running {
			fetched = n.stoppedAt.Add(-detectionTime)
		} else if n.stale != nil {
			fetched = n.stale.frozenAt.Add(-detectionTime)
		}
		return kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			ReplicaID:             id,
			LastFetchTimestamp:    fetched.UnixMilli(),
			LastCaughtUpTimestamp: fetched.UnixMilli(),
		}
	}
	for _, id := range c.spec.Controllers {
		p.CurrentVoters = append(p.CurrentVoters, state(id))
	}
	for _, b := range c.brokers {
		if !slices.Contains(c.spec.Controllers, b.id) {
			p.Observers = append(p.Observers, state(b.id))
		}
	}
	return &kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}},
	}}
}

func (c *Cluster) listReassignments(req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	requested := map[string][]int32{}
	for _, t := range req.Topics {
		requested[t.Topic] = t.Partitions
	}
	for _, t := range c.topics {
		out := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.name}
		for _, p := range t.partitions {
			if p.reassigning() && (req.Topics == nil || slices.Contains(requested[t.name], p.index)) {
				out.Partitions = append(out.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
					Partition:        p.index,
					Replicas:         slices.Clone(p.Replicas),
					AddingReplicas:   slices.Clone(p.Adding),
					RemovingReplicas: slices.Clone(p.Removing),
				})
			}
		}
		if len(out.Partitions) > 0 {
			resp.Topics = append(resp.Topics, out)
		}
	}
	return resp
}

func (c *Cluster) alterReassignments(req *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	for _, t := range req.Topics {
		out := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			err := c.reassign(c.partition(t.Topic, p.Partition), p.Replicas)
			out.Partitions = append(out.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
				Partition: p.Partition,
				ErrorCode: code(err),
			})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (c *Cluster) electLeaders(req *kmsg.ElectLeadersRequest) kmsg.Response {
	resp := kmsg.NewPtrElectLeadersResponse()
	kind := preferredElection
	if req.ElectionType == 1 {
		kind = uncleanElection
	}
	if req.Topics == nil {
		for p := range c.partitions() {
			_ = c.elect(p, kind) // the model reports results only for explicitly requested partitions
		}
	}
	for _, t := range req.Topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, index := range t.Partitions {
			err := c.elect(c.partition(t.Topic, index), kind)
			out.Partitions = append(out.Partitions, kmsg.ElectLeadersResponseTopicPartition{
				Partition: index,
				ErrorCode: code(err),
			})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
