package broker

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// TestRestartGate simulates a rolling restart that waits, before each broker, until kafka-topics.sh lists no
// under-replicated partition. An observer outside the ISR would block it forever. The test checks that the restart
// completes with observer.promotion=always.
func TestRestartGate(t *testing.T) {
	tier.Shard(t, "broker")
	f := startMinimal(t, localtest.Spec{Brokers: 3})
	f.Set("observer.broker.ids", "3")
	f.Create("gated", []int32{1, 2, 3})
	f.Write("gated", 10)
	f.AwaitReplicated(3, "gated", 0)
	require.NotEmpty(t, listUnderReplicated(t, f), "the observer is caught up, but outside the ISR")

	f.Set("observer.promotion", "always")
	awaitGate := func() {
		f.AwaitISR("gated", 1, 2, 3) // wait here first, because each run of kafka-topics.sh starts a JVM
		f.Await("the topic is fully replicated", func(t *assert.CollectT) { require.Empty(t, listUnderReplicated(t, f)) })
	}
	for _, broker := range f.Cluster.BrokerIDs() {
		awaitGate()
		f.Stop(broker)
		f.Write("gated", 10)
		f.Restart(broker)
	}
	awaitGate()

	f.Set("observer.promotion", "none")
	f.AwaitISR("gated", 1, 2)
	require.NotEmpty(t, listUnderReplicated(t, f))
}

// listUnderReplicated returns the lines that the tool prints for the topic.
func listUnderReplicated(t require.TestingT, f framework.Fixture) (lines []string) {
	out, err := f.Cluster.Node(1).RunTool(f.Context(), "org.apache.kafka.tools.TopicCommand",
		"--bootstrap-server", f.Bootstrap(), "--describe", "--under-replicated-partitions")
	require.NoError(t, err)
	for line := range strings.Lines(out) {
		if strings.Contains(line, "Topic: gated") {
			lines = append(lines, line)
		}
	}
	return lines
}
