package framework

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/localkafka"
)

// Set sets a cluster-wide default config, and waits until every live broker reports it. It skips brokers that the spec
// assigns [StockJars], because an unpatched broker hides the values of observer.* keys.
func (f Fixture) Set(key, value string) {
	f.Helper()
	require.NoError(f, f.Cluster.Configure(f.Context(), map[string]*string{key: &value}))
	f.Await(key+" is applied", func(t *assert.CollectT) {
		for _, id := range f.Cluster.LiveBrokers() {
			if f.Cluster.Spec.NodeJars[id] == StockJars {
				continue
			}
			require.Equal(t, &value, f.Defaults(t, id)[key])
		}
	})
}

// SetOnBrokers sets a dynamic config of individual brokers.
func (f Fixture) SetOnBrokers(key, value string, brokers ...int32) {
	f.Helper()
	results, err := f.Admin.AlterBrokerConfigs(f.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, brokers...)
	require.NoError(f, err)
	for _, result := range results {
		require.NoError(f, result.Err)
	}
}

// Defaults returns the cluster defaults as one broker knows them.
func (f Fixture) Defaults(t require.TestingT, broker int32) map[string]*string {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}
	resp, err := f.Cluster.RequestPatiently(f.Context(), broker, req)
	require.NoError(t, err)
	values := map[string]*string{}
	for _, c := range resp.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		values[c.Name] = c.Value
	}
	return values
}

// ObserverState returns the observer.state.* entries of a broker, without that prefix. It omits the broker's clock,
// profile and file.
func (f Fixture) ObserverState(broker int32) map[string]string {
	f.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: fmt.Sprint(broker),
		ConfigNames:  []string{"observer.state"},
	}}
	resp, err := req.RequestWith(f.Context(), f.Broker(broker))
	require.NoError(f, err)
	require.NoError(f, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	state := map[string]string{}
	for _, c := range resp.Resources[0].Configs {
		require.True(f, c.ReadOnly, c.Name)
		state[strings.TrimPrefix(c.Name, "observer.state.")] = *c.Value
	}
	for _, key := range []string{"time.ms", "node.profile", "node.file", "node.problem"} {
		delete(state, key)
	}
	return state
}

// Create creates a topic with one partition. Each setting is NAME=VALUE.
func (f Fixture) Create(topic string, replicas []int32, settings ...string) {
	f.Helper()
	f.CreatePartitions(topic, [][]int32{replicas}, settings...)
}

// CreatePartitions creates a topic with the given replica assignment, and waits until the brokers serve it.
func (f Fixture) CreatePartitions(topic string, assignment [][]int32, settings ...string) {
	f.Helper()
	require.NoError(f, f.Cluster.CreateTopic(f.Context(), topic, assignment, settings...))
}

// Delete deletes a topic and waits until the live brokers have removed the replicas of its first partition.
func (f Fixture) Delete(topic string) {
	f.Helper()
	_, err := f.Admin.DeleteTopic(f.Context(), topic)
	require.NoError(f, err)
	f.Await(topic+" is deleted", func(t *assert.CollectT) {
		for _, id := range f.Cluster.LiveBrokers() {
			require.NoDirExists(t, f.Path(id, topic+"-0"))
		}
	})
}

// Describe returns a topic as one broker knows it.
func (f Fixture) Describe(t require.TestingT, broker int32, topic string) kmsg.MetadataResponseTopic {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := f.Cluster.RequestPatiently(f.Context(), broker, req)
	require.NoError(t, err)
	return resp.(*kmsg.MetadataResponse).Topics[0]
}

// AwaitPartitions waits until cond holds for every partition of a topic on every live broker, and the replicas have
// applied that state.
func (f Fixture) AwaitPartitions(topic, what string, cond func(localkafka.Partition) bool) {
	f.Helper()
	require.NoError(f, f.Cluster.AwaitPartitions(f.Context(), topic, localkafka.AllPartitions, what, cond))
}

// AwaitISR waits until every partition of a topic has the given ISR and a leader in that ISR. isr must be in ascending
// order.
func (f Fixture) AwaitISR(topic string, isr ...int32) {
	f.Helper()
	require.NoError(f, f.Cluster.AwaitISR(f.Context(), topic, isr...))
}

// AwaitLeader waits until the given broker leads every partition of a topic. Pass -1 to wait until there is no leader.
func (f Fixture) AwaitLeader(topic string, leader int32) {
	f.Helper()
	f.AwaitPartitions(topic, fmt.Sprint("leader ", leader), func(p localkafka.Partition) bool {
		return p.Leader == leader
	})
}

// Reassign gives all partitions of a topic these replicas, and waits until the reassignment has ended.
func (f Fixture) Reassign(topic string, replicas ...int32) {
	f.Helper()
	var req kadm.AlterPartitionAssignmentsReq
	var partitions kadm.TopicsSet
	described, err := f.Admin.ListTopics(f.Context(), topic)
	require.NoError(f, err)
	require.NoError(f, described.Error())
	for partition := range described[topic].Partitions {
		req.Assign(topic, partition, replicas)
		partitions.Add(topic, partition)
	}
	resp, err := f.Admin.AlterPartitionAssignments(f.Context(), req)
	require.NoError(f, err)
	require.NoError(f, resp.Error())
	f.Await("the reassignment ends", func(t *assert.CollectT) {
		ongoing, err := f.Admin.ListPartitionReassignments(f.Context(), partitions)
		require.NoError(t, err)
		require.Empty(t, ongoing[topic])
	})
	f.AwaitPartitions(topic, fmt.Sprint("replicas ", replicas), func(p localkafka.Partition) bool {
		return slices.Equal(p.Replicas, replicas)
	})
}

// ElectPreferred requests a preferred election of a topic's only partition, and returns that partition's error.
func (f Fixture) ElectPreferred(topic string) error {
	f.Helper()
	resp, err := f.Admin.ElectLeaders(f.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
	require.NoError(f, err)
	require.Len(f, resp[topic], 1)
	return resp[topic][0].Err
}

// MoveLeader reorders the replicas of a topic's only partition, and elects the first.
func (f Fixture) MoveLeader(topic string, replicas ...int32) {
	f.Helper()
	f.Reassign(topic, replicas...)
	require.NoError(f, f.ElectPreferred(topic))
	f.AwaitLeader(topic, replicas[0])
}
