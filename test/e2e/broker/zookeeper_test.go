// This test runs the subtests for configs, metrics, elections, reassignments and saved records on a ZooKeeper cluster.
// It also checks that brokers reject the configs that require KRaft.

package broker

import (
	"testing"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

func TestObserversWithZooKeeper(t *testing.T) {
	tier.CI(t)
	f := start(t, localkafka.Spec{
		Mode:    versions.ZK,
		Brokers: 3,
		Properties: map[string]string{
			"observer.broker.ids":     "1",
			"replica.lag.time.max.ms": "36000000", // the periodic ISR check never runs
			pluginKey:                 "secret",
		},
	})
	f.Subtest("StaticConfig", testStaticConfig)
	f.Delete("static")
	f.Set("observer.broker.ids", "2,3")
	f.Subtest("LeaderGauges", testLeaderGauges)
	f.Set("observer.broker.ids", "3")
	f.Subtest("InvalidConfigs", testInvalidConfigs)
	f.Subtest("KRaftOnlyConfigs", func(f framework.Fixture) {
		for _, key := range []string{
			"observer.racks", "observer.count", "observer.lease.ms", "observer.topic.orders.broker.ids",
		} {
			requireRejected(f, key, "1000", "Requires KRaft")
		}
	})
	f.Subtest("LegacyAlterConfigs", func(f framework.Fixture) { testLegacyAlterConfigs(f, "3") })
	f.Subtest("LegacyAlterConfigsKeepsNotes", testNotesAreKept)
	f.Subtest("PluginConfigStaysHidden", testPluginConfig)
	f.Subtest("PreferredElection", testPreferredElection)
	f.Subtest("AddedObserverSkipsISR", func(f framework.Fixture) {
		testAddedObserver(f, "added", []int32{1, 2}, 3, func() { f.Reassign("added", 1, 2, 3) })
	})
	f.Subtest("ObserverThatReplacesAReplicaLeavesISR", func(f framework.Fixture) {
		f.Create("replaced", []int32{1, 2})
		f.Write("replaced", 3)
		f.Reassign("replaced", 1, 3)
		f.AwaitISR("replaced", 1)
	})
	f.Subtest("Save", testSave)
}
