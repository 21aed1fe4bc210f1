package operate

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

const transactionsTopic = "__transaction_state"

// TestSwitchoverUnderTransactions adds observers in west to a cluster in east, and switches over and back while a Java
// producer commits transactions. Consumers must see each acknowledged record exactly once.
func TestSwitchoverUnderTransactions(t *testing.T) {
	tier.Shard(t, "layout")
	const partitions = 100
	f := framework.Start(t, localtest.Spec{
		Brokers: 4,
		Racks:   map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
	})
	f.CreatePartitions("orders", slices.Repeat([][]int32{{1, 2}, {2, 1}}, partitions/2))
	f.CreatePartitions(transactionsTopic, [][]int32{{1, 2}, {2, 1}, {1, 2}}, "cleanup.policy=compact")
	l := startLedger(f)
	l.awaitProgress()
	require.Contains(t, f.Command(exit.Refused, "switchover", "--to", "west", "orders", "--yes"),
		"protect orders --count 2")

	protect := []string{"protect", "--all", "--rack", "west", "--count", "2", "--yes"}
	f.Command(exit.Done, protect...)
	require.Len(t, f.Describe(t, 1, transactionsTopic).Partitions[0].Replicas, 4)
	require.NotContains(t, f.Command(exit.Done, protect...), "moved")
	brokersIn := map[string][]int32{"east": {1, 2}, "west": {3, 4}}
	for _, topics := range []string{"orders", "--all"} {
		for _, rack := range []string{"west", "east"} {
			l.awaitProgress()
			f.Command(exit.Done, "switchover", "--to", rack, topics, "--yes")
			f.AwaitISR("orders", brokersIn[rack]...)
		}
	}
	l.awaitProgress()
	const coordinatorMoves = 2 // the switchovers with --all
	require.LessOrEqual(t, l.stop(partitions).Restarts, coordinatorMoves)
}

// TestFormerCoordinator shows that unpatched Kafka can also fail a commit when a coordinator moves, which is why the
// test above allows producer restarts. With transaction version 2 (KIP-890), the partition's leader opens the
// transaction at the new coordinator, while the producer still commits at the old one. The old coordinator responds
// from its stale state until it receives the new metadata.
func TestFormerCoordinator(t *testing.T) {
	tier.Shard(t, "layout")
	tier.Requires(t, link.Available())
	f := framework.Start(t, localtest.Spec{
		Brokers:   3,
		Network:   link.To(1),
		Classpath: framework.Stock(t, framework.Version).Stock,
		Properties: map[string]string{
			"broker.session.timeout.ms":            "600000",
			"transaction.state.log.num.partitions": "1",
		},
	})
	f.Create("orders", []int32{2, 3})
	f.Create(transactionsTopic, []int32{1, 2, 3}, "cleanup.policy=compact")
	f.Reassign(transactionsTopic, 2, 1, 3)
	l := startLedger(f)
	l.awaitProgress()

	l.whilePaused(func() {
		f.Await("the last transaction is complete", func(t *assert.CollectT) {
			described, err := f.Admin.DescribeTransactions(f.Context(), "ledger")
			require.NoError(t, err)
			require.Equal(t, "CompleteCommit", described["ledger"].State)
		})
		require.NoError(t, link.Of(f.Cluster).SetCut(link.CutControllers))
		election := kmsg.NewPtrElectLeadersRequest()
		election.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: transactionsTopic, Partitions: []int32{0}}}
		resp, err := election.RequestWith(f.Context(), f.Broker(2))
		require.NoError(t, err)
		require.NoError(t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
		f.Await("the leader of orders knows the new coordinator", func(t *assert.CollectT) {
			require.EqualValues(t, 2, f.Describe(t, 2, transactionsTopic).Partitions[0].Leader)
		})
	})
	l.await("the former coordinator refuses a commit", func(p *ledgerProgress) bool { return p.Restarts > 0 })

	require.NoError(t, link.Of(f.Cluster).SetCut(link.CutNothing))
	l.awaitProgress()
	l.stop(1)
}
