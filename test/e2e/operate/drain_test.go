// This test replaces every broker of a cluster with 'observerctl drain' while a producer is writing. It checks that the
// topic keeps a caught-up observer while its observer is replaced.

package operate

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

const (
	// backlog is the number of records of 100 kB that a new replica must copy.
	backlog = 100
	// observerSlack is how many records a caught-up observer may trail another: two seconds of traffic.
	observerSlack = 40
)

// TestReplaceEveryBroker replaces 1, 2, 3 and observer 4 with 5 to 8, one after the other and under traffic.
func TestReplaceEveryBroker(t *testing.T) {
	tier.Shard(t, "layout")
	for _, mode := range []versions.Mode{versions.KRaft, versions.ZK} {
		t.Run(string(mode), func(t *testing.T) { replaceEveryBroker(t, mode) })
	}
}

func replaceEveryBroker(t *testing.T, mode versions.Mode) {
	spec := localtest.Spec{Mode: mode, Brokers: 8, Racks: map[int32]string{}}
	for id := range int32(4) {
		spec.Racks[id+5] = localkafka.Rack(id + 1)
	}
	o := operator{framework.StartMinimal(t, spec)}
	o.Set("observer.broker.ids", "4")
	o.Create("ledger", []int32{1, 2, 3})
	o.CreatePartitions("wide", [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}})
	o.Create("small", []int32{2, 3, 4})
	o.Command(exit.Done, "protect", "ledger", "wide", "--yes")
	client := o.Client()
	for i := range backlog {
		require.NoError(o, o.Produce(client, "ledger", fmt.Sprint(i), 100_000))
	}
	o.AwaitReplicated(4, "ledger", 0)
	traffic := o.ContinueTraffic("ledger", 100, backlog)
	stopWatching := o.watchProtection("ledger", 4, 8)

	for old := int32(1); old <= 4; old++ {
		drain := []string{"drain", fmt.Sprint(old), "--to", fmt.Sprint(old + 4), "--yes"}
		// Interrupt every second drain at its first progress line, to check that it can be resumed.
		if old%2 == 0 {
			o.interrupt(" left, ", append(drain, "--throttle", "1")...)
		}
		o.Command(exit.Done, append(drain, "--throttle", "2")...)
		if old == 4 {
			stopWatching() // the watcher would query the broker that is stopped next
		}
		o.AwaitWrites(traffic, 10)
		o.Stop(old)
	}
	o.RequireAcknowledged("ledger", traffic)
	o.Logf("the longest write took %s", time.Duration(traffic.LongestWait.Load()))

	o.AwaitPartitions("small", "replicas 6, 7 and 8", func(p localkafka.Partition) bool {
		return slices.Equal(slices.Sorted(slices.Values(p.Replicas)), []int32{6, 7, 8})
	})
	var leaders []int32
	for _, p := range o.Describe(o, 5, "wide").Partitions {
		assert.ElementsMatch(o, []int32{5, 6, 7, 8}, p.Replicas)
		assert.ElementsMatch(o, []int32{5, 6, 7}, p.ISR)
		leaders = append(leaders, p.Replicas[0])
	}
	assert.Greater(o, len(lo.Uniq(leaders)), 1, "preferred leaders")
	o.Await("the new observer has all records", func(t *assert.CollectT) {
		require.Equal(t, traffic.Acknowledged.Load(), o.logEnd(8, "ledger"))
	})
	for id := int32(1); id <= 4 && mode == versions.KRaft; id++ {
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = id
		resp, err := req.RequestWith(o.Context(), o.Broker(5))
		require.NoError(o, err)
		require.Zero(o, resp.ErrorCode)
	}
	assert.Empty(o, o.awaitVerdict(status.OK, 5).Drift.Topics)
}

// watchProtection checks in the background that the most advanced observer of the topic never falls behind. That would
// happen if an observer were removed before its replacement had caught up. It queries the brokers directly.
func (o operator) watchProtection(topic string, observers ...int32) (stop func()) {
	ctx, cancel := context.WithCancel(o.Context())
	var watcher sync.WaitGroup
	stop = func() {
		cancel()
		watcher.Wait()
	}
	o.Cleanup(stop)
	watcher.Go(func() {
		reached := int64(backlog)
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			best := int64(0)
			replicas := o.Describe(o, observers[len(observers)-1], topic).Partitions[0].Replicas
			for _, observer := range observers {
				if slices.Contains(replicas, observer) {
					best = max(best, o.logEnd(observer, topic))
				}
			}
			if !assert.GreaterOrEqual(o, best, reached-observerSlack, "the log end of the best observer in %v", replicas) {
				return
			}
			reached = max(reached, best)
		}
	})
	return stop
}

// logEnd returns the log end offset of a replica of the topic's first partition, or -1 if the broker has none.
func (o operator) logEnd(broker int32, topic string) int64 {
	end, err := framework.LogEnd(o.Context(), o.Cluster, broker, topic)
	if err != nil {
		return -1
	}
	return end
}
