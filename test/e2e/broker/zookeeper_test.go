// This test runs the subtests for configs, metrics, elections, reassignments and lost records on a ZooKeeper cluster.

package broker

import (
	"testing"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

func TestObserversWithZooKeeper(t *testing.T) {
	tier.CI(t)
	f := startMinimal(t, localtest.Spec{
		Mode:    versions.ZK,
		Brokers: 3,
		Properties: map[string]string{
			"replica.lag.time.max.ms": "36000000", // the periodic ISR check never runs
			pluginKey:                 "secret",
		},
	})
	f.Set("observer.broker.ids", "2,3")
	f.Subtest("LeaderGauges", testLeaderGauges)
	f.Set("observer.broker.ids", "3")
	f.Subtest("Configs", testConfigs)
	f.Subtest("FullOnlyConfigs", testFullOnlyConfigs)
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
	f.Subtest("LastCopy", testLastCopy)
}
