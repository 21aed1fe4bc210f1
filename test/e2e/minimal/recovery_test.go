package minimal

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/tier"
)

// TestRunbook follows the runbook after a power loss on all full replicas, and then after their permanent loss.
func TestRunbook(t *testing.T) {
	tier.Shard(t, "by-hand")
	inBothModes(t, func(t *testing.T, mode versions.Mode) {
		o := newOperator(framework.StartMinimal(t, usualCluster(mode)))
		o.losePower()
		o.loseAllFullReplicas()
	})
}

// losePower restores the lost records of one topic, and accepts the loss in another.
func (o *operator) losePower() {
	const (
		restored = "orders"
		accepted = "logs"
		records  = 100
	)
	topics := []string{restored, accepted}
	for _, topic := range topics {
		o.createTopic(topic, 1)
	}
	o.Command(exit.Done, "protect", "--all", "--observer", "4", "--yes")
	o.awaitObserver()
	client := o.Client()
	for _, topic := range topics {
		for key := range records {
			require.NoError(o, o.Produce(client, topic, fmt.Sprint(key), 1000))
		}
		o.AwaitCommitted(4, topic, records)
	}

	power := fault.PowerLoss(1, 2, 3)
	require.NoError(o, power.Inject(o.Context(), o.Cluster))
	o.AwaitLeader(restored, -1)
	require.NoError(o, power.Heal(o.Context(), o.Cluster))
	for _, topic := range topics {
		o.AwaitISR(topic, 1, 2, 3)
		o.Write(topic, 3)
		o.Await("the observer has stopped", func(t *assert.CollectT) {
			require.Contains(t, o.ObserverState(4), "diverged."+topic+"-0")
		})
		require.Len(o, o.Replica(o, 4, topic), records)
	}
	require.Contains(o, o.Command(exit.Failed, "status"), "help runbook")

	o.follow(runbook, "Accept the loss")
	o.AwaitReplicated(4, accepted, 0)

	o.Stop(1, 2)
	require.NoError(o, fault.Stop(3).Inject(o.Context(), o.Cluster))
	o.AwaitLeader(restored, -1)
	o.follow(runbook, "Restore the records")
	o.Restart(1, 2, 3)
	for _, topic := range topics {
		o.AwaitISR(topic, 1, 2, 3, 4)
	}
	o.follow(runbook, "After an election")
	o.awaitObserver()
	o.RequireSequence(restored, records)
	o.AwaitSameLogs()
}

func (o *operator) loseAllFullReplicas() {
	var ahead kadm.Offsets
	ahead.AddOffset("orders", 0, 1<<30, -1)
	o.Await("the group has committed", func(t *assert.CollectT) {
		require.NoError(t, kadm.NewClient(o.Client()).CommitAllOffsets(o.Context(), group, ahead))
	})
	o.Command(exit.Done, "protect", "--all", "--yes")
	o.AwaitSameLogs()
	written, err := framework.LogEnd(o.Context(), o.Cluster, 4, "orders")
	require.NoError(o, err)

	// Under load, the observer's high watermark is below its log end when the leader fails.
	producer := o.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var load sync.WaitGroup
	load.Go(func() {
		for producer.ProduceSync(o.Context(), &kgo.Record{Topic: "orders"}).FirstErr() == nil {
		}
	})
	o.Await("the observer has new records", func(t *assert.CollectT) {
		require.NotEmpty(t, o.Replica(t, 4, "orders").From(written+100))
	})
	o.Kill(1, 2, 3)
	producer.Close()
	load.Wait()
	o.AwaitLeader("orders", -1)
	o.Converge()

	o.follow(runbook, "Elect")
	end, err := framework.LogEnd(o.Context(), o.Cluster, 4, "orders")
	require.NoError(o, err)
	require.GreaterOrEqual(o, end, written)
	survivor := o.Client(kgo.SeedBrokers(o.Cluster.Node(4).Addr()))
	committed, err := kadm.NewClient(survivor).FetchOffsets(o.Context(), group)
	require.NoError(o, err)
	require.Equal(o, end, committed["orders"][0].At)
	require.NoError(o, o.Produce(survivor, "orders", "after the election", 100))
}
