package routine

import (
	"context"
	"flag"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

var rolls = flag.Int("rolls", 2, "number of rolling restarts in TestRollingRestartWithZooKeeper")

// Under this load, the observer is often ahead of a new leader. The runbook's script ends only if status is HEALTHY.
func TestRollingRestartWithZooKeeper(t *testing.T) {
	tier.Shard(t, "routine")
	const (
		topic    = "orders"
		observer = 4
	)
	f := framework.Start(t, localtest.Spec{
		Mode:          versions.ZK,
		Brokers:       4,
		KafkaDefaults: true,
		Properties:    map[string]string{"min.insync.replicas": "2"},
	})
	f.CreatePartitions(topic, lo.Times(12, func(i int) []int32 {
		return []int32{east[i%3], east[(i+1)%3], east[(i+2)%3]}
	}))
	f.Command(exit.Done, "protect", "--all", "--observer", fmt.Sprint(observer), "--yes")

	c := cluster{Fixture: f, counts: newCounts(t)}
	nodeList := regexp.MustCompile(`for id in [\d ]+`)
	script := c.installScript(nodeList.ReplaceAllString(rollingRestart(t), "for id in 1 2 3 4"))
	stopLoad := startLoad(f, topic, 550)
	for roll := range *rolls {
		// Kafka would spread the leaders again within five minutes.
		_, err := f.Admin.ElectLeaders(f.Context(), kadm.ElectPreferredReplica, nil)
		require.NoError(t, err)
		c.awaitHealthy()

		before := len(f.Glob(observer, "*.uncommitted.log"))
		c.runRollingRestart(script)
		t.Logf("rolling restart %d: %d uncommitted files", roll+1, len(f.Glob(observer, "*.uncommitted.log"))-before)
	}

	requireKeys(f, topic, stopLoad())
	c.AwaitSameLogs()
	c.awaitHealthy()
}

// startLoad writes records with the keys 0, 1, 2 and so on to all partitions, with acks=all. The returned function
// stops it, waits for the acknowledgments, and returns the number of records.
func startLoad(f framework.Fixture, topic string, perSecond float64) (stop func() int) {
	client := f.Client()
	written := 0
	began := time.Now()
	stopWriting := repeat(f.T, 5*time.Millisecond, func() {
		for due := int(time.Since(began).Seconds() * perSecond); written < due; written++ {
			record := &kgo.Record{Topic: topic, Key: fmt.Append(nil, written)}
			client.Produce(f.Context(), record, func(_ *kgo.Record, err error) {
				if f.Context().Err() == nil {
					assert.NoError(f, err)
				}
			})
		}
	})
	return func() int {
		stopWriting()
		f.Await("all writes are acknowledged", func(t *assert.CollectT) {
			require.Zero(t, client.BufferedProduceRecords())
		})
		f.Logf("%d records in %v", written, time.Since(began).Round(time.Second))
		return written
	}
}

// requireKeys requires that a consumer finds count different keys in a topic.
func requireKeys(f framework.Fixture, topic string, count int) {
	ctx, cancel := context.WithTimeout(f.Context(), framework.Patience)
	defer cancel()
	client := f.Client(kgo.ConsumeTopics(topic))
	keys := map[string]bool{}
	for len(keys) < count {
		fetches := client.PollFetches(ctx)
		require.NoError(f, fetches.Err(), "after %d of %d keys", len(keys), count)
		fetches.EachRecord(func(r *kgo.Record) { keys[string(r.Key)] = true })
	}
}
