// This file contains subtests that check how brokers validate and protect the observer.* configs. They run with both
// KRaft and ZooKeeper.

package broker

import (
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/test/framework"
)

// requireRejected sets a cluster default, and expects an error that gives the reason.
func requireRejected(f framework.Fixture, key, value, reason string) {
	f.Helper()
	assert.ErrorContains(f, f.Cluster.Configure(f.Context(), map[string]*string{key: &value}), reason, key)
	require.NoError(f, f.Cluster.Configure(f.Context(), map[string]*string{key: nil}), "deleting a key is always allowed")
}

// testConfigs runs the subtests that apply to both profiles. The cluster must have an observer list, and pluginKey.
func testConfigs(f framework.Fixture) {
	f.Subtest("Invalid", testInvalidConfigs)
	f.Subtest("LegacyAlterConfigs", testLegacyAlterConfigs)
	f.Subtest("LegacyAlterConfigsKeepsNotes", testNotesAreKept)
	f.Subtest("PluginConfigStaysHidden", testPluginConfig)
}

var kraftOnlyConfigs = []string{
	"observer.racks", "observer.count", "observer.lease.ms", "observer.topic.orders.broker.ids",
}

func testKRaftOnlyConfigs(f framework.Fixture) {
	for _, key := range kraftOnlyConfigs {
		requireRejected(f, key, "1000", "Requires KRaft")
	}
}

func testFullOnlyConfigs(f framework.Fixture) {
	for _, key := range append([]string{"observer.max.lag.ms"}, kraftOnlyConfigs...) {
		requireRejected(f, key, "1000", "full profile")
	}
}

func testInvalidConfigs(f framework.Fixture) {
	requireRejected(f, "observer.broker.id", "3", "observer.broker.id")
	requireRejected(f, "observer.topics", ".*", "observer.topics")
	requireRejected(f, "observer.promotion", "sometimes", "Expected none")
	requireRejected(f, "observer.max.lag.ms", "999", "observer.max.lag.ms")
	assert.ErrorContains(f, f.Cluster.Configure(f.Context(), map[string]*string{"observer.broker.ids": new("3;4")}), "3;4")
	resp, err := f.Admin.AlterBrokerConfigs(f.Context(),
		[]kadm.AlterConfig{{Name: "observer.broker.ids", Value: new("3")}}, 1)
	require.NoError(f, err)
	require.Contains(f, resp[0].ErrMessage, "--entity-default")
}

// testStaticConfig checks that brokers ignore an observer list in server.properties. The cluster must have
// observer.broker.ids=1 in that file, and no cluster default.
func testStaticConfig(f framework.Fixture) {
	f.AwaitLogLine(1, "Ignoring observer.* in server.properties")
	f.Create("static", []int32{2, 1})
	f.AwaitISR("static", 1, 2)
}

// testLegacyAlterConfigs checks that a non-incremental AlterConfigs request, which replaces all cluster defaults, is
// rejected if it would delete the observer list.
func testLegacyAlterConfigs(f framework.Fixture) {
	ids := *f.Defaults(f, 1)["observer.broker.ids"]
	// With eligible leader replicas (KIP-966), Kafka itself rejects a request that omits this key.
	configs := []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("1")}}
	resp, err := f.Admin.AlterBrokerConfigsState(f.Context(), configs)
	require.NoError(f, err)
	assert.Contains(f, resp[0].ErrMessage, "would delete")
	assert.Equal(f, &ids, f.Defaults(f, 1)["observer.broker.ids"])

	configs = append(configs, kadm.AlterConfig{Name: "observer.broker.ids", Value: &ids})
	resp, err = f.Admin.AlterBrokerConfigsState(f.Context(), configs)
	require.NoError(f, err)
	require.NoError(f, resp[0].Err)
}

// testNotesAreKept checks that a non-incremental AlterConfigs request is rejected if it would delete a note, which is
// state that observerctl stores in the cluster's dynamic configuration.
func testNotesAreKept(f framework.Fixture) {
	const note = "observer.note.recovery.0"
	f.Set(note, "{}")
	configs := []kadm.AlterConfig{
		{Name: "min.insync.replicas", Value: new("1")},
		{Name: "observer.broker.ids", Value: f.Defaults(f, 1)["observer.broker.ids"]},
	}

	resp, err := f.Admin.AlterBrokerConfigsState(f.Context(), configs)
	require.NoError(f, err)
	assert.Error(f, resp[0].Err)
	assert.Contains(f, resp[0].ErrMessage, "observer.note.")
	f.Converge()
	assert.Contains(f, f.Defaults(f, 1), note)

	require.NoError(f, f.Cluster.Configure(f.Context(), map[string]*string{note: nil}), "an explicit deletion")
	f.Converge()
}

// pluginKey is a static config of a third-party plugin that happens to use the prefix "observer.".
const pluginKey = "observer.api.token"

// testPluginConfig checks that DescribeConfigs hides the value of pluginKey, which must be set in server.properties.
func testPluginConfig(f framework.Fixture) {
	described, err := f.Admin.DescribeBrokerConfigs(f.Context(), 1)
	require.NoError(f, err)

	config, found := lo.Find(described[0].Configs, func(c kadm.Config) bool { return c.Key == pluginKey })
	require.True(f, found)
	assert.True(f, config.Sensitive)
	assert.Empty(f, config.MaybeValue())
}
