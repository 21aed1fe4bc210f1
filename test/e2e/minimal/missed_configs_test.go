package minimal

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestFrozenReplicasMissConfigChanges turns the guard on while two replicas are frozen. They hear of a leader that has
// lost records while they are still applying the changes of many topics.
func TestFrozenReplicasMissConfigChanges(t *testing.T) {
	tier.Shard(t, "absence")
	inBothProfiles(t, func(_ *testing.T, mode versions.Mode, start starter) {
		const unclean = "unclean.leader.election.enable"
		f := start(guardedSpec(mode))
		c := guardedCluster{operator: newOperator(f), profile: f.Profile(5)}
		c.subtest("TheFirstList", func(c guardedCluster) {
			c.loseWhileFrozen("unlisted", unclean+"=false", func(topics []string) {
				c.ConfigureTopics("retention.ms", "-1", topics...)
				c.Set("observer.broker.ids", "4")
			})
		})
		c.subtest("NoUncleanElections", func(c guardedCluster) {
			c.loseWhileFrozen("unclean", unclean+"=true", func(topics []string) {
				c.ConfigureTopics(unclean, "false", topics...)
			})
		})
	})
}

// loseWhileFrozen creates topics with a setting, and freezes their followers during a change and a later loss.
func (c guardedCluster) loseWhileFrozen(prefix, setting string, change func(topics []string)) {
	const topicCount, committed, fork = 100, 4, 2
	var topics []string
	var creations errgroup.Group
	for i := range topicCount {
		topic := fmt.Sprint(prefix, i)
		topics = append(topics, topic)
		creations.Go(func() error {
			return c.Cluster.CreateTopic(c.Context(), topic, [][]int32{{1, 2, 4}}, "min.insync.replicas=1", setting)
		})
	}
	require.NoError(c, creations.Wait())

	client := c.Client(kgo.DisableIdempotentWrite())
	for range committed {
		var records []*kgo.Record
		for _, topic := range topics {
			records = append(records, &kgo.Record{Topic: topic, Value: []byte(topic)})
		}
		require.NoError(c, client.ProduceSync(c.Context(), records...).FirstErr())
	}
	acknowledged := map[string]framework.Batches{}
	for _, topic := range topics {
		c.AwaitCommitted(2, topic, committed)
		c.AwaitCommitted(4, topic, committed)
		acknowledged[topic] = c.log(c, 4, topic)
	}

	require.NoError(c, c.Cluster.Node(2).Pause())
	require.NoError(c, c.Cluster.Node(4).Pause())
	c.Converge()
	change(topics)
	c.Kill(1)
	for _, topic := range topics {
		c.loseFrom(fork, topic, 1)
	}
	c.Converge()
	c.Restart(1)
	for _, topic := range topics {
		c.AwaitLeader(topic, 1)
	}

	require.NoError(c, c.Cluster.Node(2).Resume())
	require.NoError(c, c.Cluster.Node(4).Resume())
	for _, topic := range topics {
		c.requireKept(topic, acknowledged[topic], fork, 2, 4)
	}
}
