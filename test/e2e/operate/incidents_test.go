package operate

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/release"
	"observer-patch/test/framework/tier"
)

// bothDiverged is what status prints once the observer has fetched from the new leader of each partition.
const bothDiverged = "Observer 4 has stopped replicating orders-0 and orders-1"

const healthy = "✓ HEALTHY"

// TestIncidents replaces an observer, then follows the advice of status through rack failures and a disk replacement.
// Each step begins in the state that the one before has left.
func TestIncidents(t *testing.T) {
	o := newOperator(t, release.KRaft)
	o.commonIncidents()
	o.discardDivergedRecords()
	o.racksAndOverrides()
}

func TestIncidentsWithZooKeeper(t *testing.T) {
	tier.Long(t)
	o := newOperator(t, release.ZK)
	o.commonIncidents()
	require.Contains(t, o.Command(exit.Refused, "promote", "4", "--topic", "orders"), "require KRaft")
	o.Command(exit.Done, "protect", "--all", "--count", "2")
	o.Command(exit.Done, "switchover", "--all", "--to", "zone-3,zone-4")
	o.AwaitISR("orders", 3, 4)
	o.produce(1)
}

// commonIncidents are those that both metadata modes must handle.
func (o operator) commonIncidents() {
	o.Command(exit.Done, "demote", "3", "4")
	o.CreatePartitions("orders", [][]int32{{1, 2, 3}, {2, 1, 3}})
	o.AwaitISR("orders", 1, 2)
	o.produce(100)
	o.awaitStatus(healthy, "Protection    2 of 2")
	o.reassign()
	o.watchCycle()
	o.promoteByHand()
	o.replaceLastInSyncDisk()
	o.failOverAndBack()
	o.promoteAutomatically()
}

// promoteByHand loses one of two full replicas, which stops writes until the observer is promoted.
func (o operator) promoteByHand() {
	o.lose(2)
	offline := "offline: broker 2 (rack zone-2)."
	if o.Cluster.Spec.Mode == release.ZK { // ZooKeeper mode does not report the racks of offline brokers
		offline = "offline: broker 2."
	}
	o.awaitStatus("WRITES ARE FAILING   2 of 2 partitions are below min.insync.replicas", offline,
		"observer-patch promote 4 --bootstrap-server", "Do not restart broker 1: it is the only leader left.")
	require.Contains(o, o.Command(exit.Done, "promote", "4"), "writes work on all partitions")
	o.produce(100)
	o.Restart(2)
	o.AwaitISR("orders", 1, 2, 4)
	o.awaitStatus("DEGRADED", "Protection    0 of 2")
	o.Command(exit.Done, "demote", "4")
	o.AwaitISR("orders", 1, 2)
}

// replaceLastInSyncDisk lets the last in-sync replica return empty. Only the observer retains the records.
func (o operator) replaceLastInSyncDisk() {
	o.lose(2)
	o.awaitStatus("2 of 2 partitions are below")
	o.lose(1)
	o.awaitStatus("2 of 2 partitions have no leader", "observer-patch elect --bootstrap-server")
	o.Command(exit.Refused, "promote", "1")
	require.NoError(o, o.Cluster.ReplaceDisk(1))
	o.Restart(1)
	o.Restart(2) // with ELR, Kafka elects broker 1 when the others have come back after it
	o.AwaitISR("orders", 1, 2)
	o.awaitStatus(bothDiverged, "Do not promote observer 4")
	o.Command(exit.Refused, "promote", "4")
	out := o.Command(exit.Done, "elect")
	require.Contains(o, out, "4  200 records")
	require.Contains(o, out, "stop brokers 1 and 2")
}

func (o operator) failOverAndBack() {
	o.lose(1, 2)
	o.awaitStatus("2 of 2 partitions have no leader", "offline: broker 1", ", broker 2")
	require.Contains(o, o.Command(exit.Done, "elect", "orders-0", "--yes"),
		"observer lists and assignments are as before")
	require.Regexp(o, `orders-0 +4 +leader +200 +0`, o.Command(exit.Done, "lag", "orders-0"))
	o.Command(exit.Done, "elect", "--yes")
	o.Restart(1, 2)
	o.AwaitISR("orders", 1, 2)
	o.awaitStatus(healthy)
	lag := o.Command(exit.Done, "lag", "orders")
	require.Equal(o, 6, strings.Count(lag, " 200 "), "every replica has every record again")
}

func (o operator) promoteAutomatically() {
	o.Command(exit.Done, "auto", "on")
	o.lose(2)
	o.awaitStatus("DEGRADED", "Observer 4 replaces 2 missing in-sync replicas.")
	o.produce(100)
	o.Restart(2)
	o.AwaitISR("orders", 1, 2)
	o.awaitStatus(healthy)
	o.Command(exit.Done, "auto", "off")
}

// discardDivergedRecords diverges again, and this time keeps the leader's log and replays the observer's records.
func (o operator) discardDivergedRecords() {
	o.lose(2)
	o.awaitStatus("2 of 2 partitions are below")
	o.lose(1)
	require.NoError(o, o.Cluster.ReplaceDisk(1))
	o.Restart(1)
	o.Restart(2)
	o.AwaitISR("orders", 1, 2)
	o.awaitStatus(bothDiverged)
	o.Command(exit.Done, "elect", "--discard-diverged", "4", "--export-dir", "export", "--yes")
	o.awaitAssignments([]int32{1, 2, 4}, []int32{2, 1, 4})
	o.awaitStatus(healthy)
	require.Regexp(o, `orders-0 +4 +observer +0 +0`, o.Command(exit.Done, "lag", "orders-0"))
	o.Command(exit.Done, "salvage", "replay", "export", "--yes")
	require.Regexp(o, `orders-0 +\d +leader +300 `, o.Command(exit.Done, "lag", "orders-0"))
}

// racksAndOverrides switches orders over to other observers and back, while a second topic follows the default.
func (o operator) racksAndOverrides() {
	require.Contains(o, o.Command(exit.Done, "demote", "--rack", "zone-4"), "observers: 3 4 -> 3, rack zone-4")
	o.Create("orders.racks", []int32{1, 2, 4})
	o.Command(exit.Done, "promote", "--rack", "zone-4", "--topic", "orders")
	o.AwaitISR("orders", 1, 2, 4)
	o.Command(exit.Done, "demote", "--rack", "zone-2", "--topic", "orders")
	o.AwaitISR("orders", 1, 4)
	o.produce(1)
	o.AwaitISR("orders.racks", 1, 2)
	o.awaitStatus(healthy, "Protection    3 of 3")

	// With a single full replica, all observers join.
	require.Contains(o, o.Command(exit.Done, "demote", "4", "--topic", "orders"),
		"observers stay in the ISR of 2 partitions")
	o.AwaitISR("orders", 1, 2, 4)
	o.awaitStatus("3 of 3 partitions accept writes", "acks=all waits for the observers of orders-0 and orders-1")

	o.Command(exit.Done, "auto", "under-replicated", "--topic", "orders")
	require.Contains(o, o.Command(exit.Done, "reset", "--topic", "orders"),
		"observer.topic.orders.promotion=under-replicated")
	o.AwaitISR("orders", 1, 2)
	require.Contains(o, o.Command(exit.Done, "promote", "4"), "undo: observer-patch demote --rack zone-4")
	o.AwaitISR("orders.racks", 1, 2, 4)
}
