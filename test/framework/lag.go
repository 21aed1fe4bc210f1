package framework

import (
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cluster/kafka"
)

// ConfigureTopics sets a configuration key on the topics. An empty value deletes the key.
func (f Fixture) ConfigureTopics(key, value string, topics ...string) {
	f.Helper()
	change := kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value}
	if value == "" {
		change = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key}
	}

	results, err := f.Admin.AlterTopicConfigs(f.Context(), []kadm.AlterConfig{change}, topics...)
	require.NoError(f, err)
	for _, result := range results {
		require.NoError(f, result.Err, result.Name)
	}
}

// ExhaustQuota uses up the observers' replication quota, so that they stop fetching throttled partitions. The server
// property replication.quota.window.size.seconds determines how long the effect lasts. Kafka does not throttle a
// follower that is caught up, so a partition is affected only after its next leader epoch begins. Broker 1 must be a
// full replica.
func (f Fixture) ExhaustQuota(observers ...int32) {
	f.Helper()
	const ballast = "ballast"
	f.SetOnBrokers(kafka.FollowerRateKey, "1", observers...)
	f.Create(ballast, f.Cluster.BrokerIDs())

	// With ZooKeeper, brokers ignore the throttle that a topic is created with.
	f.ConfigureTopics(kafka.ThrottledReplicas, "*", ballast)
	for _, observer := range observers {
		f.AwaitLogLine(observer, kafka.ThrottledReplicas+" -> *")
	}

	f.Write(ballast, 1)
	for _, observer := range observers {
		f.AwaitReplicated(observer, ballast, 0)
	}
	f.Delete(ballast)
}
