//go:build cluster

package brokertest

import (
	"testing"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/release"
)

func TestZooKeeper(t *testing.T) {
	f := newFixture(t, clusterDir(t), localkafka.Spec{Mode: release.ZK, Brokers: 3, Properties: map[string]string{
		"observer.broker.ids":     "1",
		"replica.lag.time.max.ms": "36000000", // the periodic ISR check never runs
	}})
	f.run("StaticConfig", testStaticConfig)
	f.delete("static")
	f.set("observer.broker.ids", "2,3")
	f.run("LeaderGauges", testLeaderGauges)
	f.set("observer.broker.ids", "3")
	f.run("InvalidConfigs", testInvalidConfigs)
	f.run("KRaftOnlyConfigs", func(f fixture) {
		for _, key := range []string{"observer.racks", "observer.count", "observer.topic.orders.broker.ids"} {
			f.requireRefused(key, "1", "Requires KRaft")
		}
	})
	f.run("LegacyAlterConfigs", func(f fixture) { testLegacyAlterConfigs(f, "3") })
	f.run("PreferredElection", testPreferredElection)
	f.run("AddedObserverLeavesISR", func(f fixture) {
		f.create("added", []int32{1, 2})
		f.write("added", 3)
		f.reassign("added", 1, 2, 3)
		f.awaitLogLine(1, "[Partition added-0 broker=1] Shrinking ISR")
		f.awaitISR("added", 1, 2)
	})
	f.run("Save", testSave)
}
