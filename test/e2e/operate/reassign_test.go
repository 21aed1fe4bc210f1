// These steps of TestIncidents move replicas with 'reassign', 'drain' and 'protect', and check the resulting
// assignments.

package operate

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
)

// reassign replaces observer 3 with 4, exercising interruption, resumption, undo and cancellation.
func (o operator) reassign() {
	placement := o.File("placement.json",
		`{"version": 2, "replicas": [{"count": 2}], "observers": [{"count": 1, "constraints": {"rack": "zone-4"}}]}`)
	wrong := o.File("wrong.json", `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,3,4]}]}`)
	before := filepath.Join(o.Cluster.Dir, "before.json")

	require.Contains(o, o.Command(exit.Refused, "reassign", wrong, "--yes"), "min.insync.replicas is 2")
	require.Contains(o, o.Command(exit.Done, "reassign", placement, "orders", "--dry-run"), "20 MB to copy")
	o.awaitAssignments([]int32{1, 2, 3}, []int32{2, 1, 3})
	require.Contains(o,
		o.interrupt(" left, ", "reassign", placement, "orders", "--throttle", "1", "--backup", before, "--yes"),
		"Run the same command again")
	o.stallMove(4)
	require.Contains(o, o.Command(exit.Done, "reassign", placement, "orders", "--throttle", "0", "--yes"),
		"2 partitions moved")
	o.awaitAssignments([]int32{1, 2, 4}, []int32{2, 1, 4})
	o.interrupt(" left, ", "reassign", before, "--throttle", "1", "--yes")
	o.stallMove(3)
	require.Contains(o, o.Command(exit.Done, "reassign", "--cancel", "--yes"), "orders-0 on broker 3")
	require.Regexp(o, `orders-0 +1 2 3 4 +1 2 4`, o.Command(exit.Done, "reassign", placement, "orders", "--yes"),
		"the old observer stays while the new one copies")
	o.awaitAssignments([]int32{1, 2, 4}, []int32{2, 1, 4})
	require.Contains(o, o.Command(exit.Done, "reassign", placement, "orders", "--yes"),
		"every partition is where it should be")
}

// drain moves the observer's replicas away, and checks that protect restores the replica counts that reassign has
// stored.
func (o operator) drain() {
	o.Command(exit.Refused, "drain", "1", "--yes")
	o.Command(exit.Done, "drain", "4", "--yes")
	o.awaitAssignments([]int32{1, 2, 3}, []int32{2, 1, 3})
	o.Command(exit.Done, "drain", "4", "--cancel", "--yes")
	require.Equal(o, 2, o.awaitVerdict(status.OK, 2).Drift.Misplaced)
	o.Command(exit.Done, "protect", "orders", "--yes")
	o.awaitAssignments([]int32{1, 2, 4}, []int32{2, 1, 4})
}

// awaitAssignments waits until the assignments have propagated, no observer is in the ISR, and throttles are removed.
func (o operator) awaitAssignments(assignments ...[]int32) {
	o.Helper()
	o.AwaitPartitions("orders", fmt.Sprint("replicas ", assignments, " and ISR [1 2]"), func(p localkafka.Partition) bool {
		return slices.Equal(p.Replicas, assignments[p.Partition]) && slices.Equal(p.ISR, []int32{1, 2})
	})
	o.Await("no throttle is left", func(t *assert.CollectT) {
		topics, err := o.Admin.DescribeTopicConfigs(o.Context(), "orders")
		require.NoError(t, err)
		brokers, err := o.Admin.DescribeBrokerConfigs(o.Context(), o.Cluster.BrokerIDs()...)
		require.NoError(t, err)
		for _, resource := range append(topics, brokers...) {
			for _, entry := range resource.Configs {
				if strings.Contains(entry.Key, "replication.throttled") && entry.Source != kmsg.ConfigSourceDefaultConfig {
					require.Empty(t, entry.MaybeValue(), "%s of %s", entry.Key, resource.Name)
				}
			}
		}
	})
}

// interrupt runs a command until it has printed the text, and returns its output.
func (o operator) interrupt(text string, args ...string) string {
	o.Helper()
	o.Converge()
	ctx, stop := context.WithTimeout(o.Context(), framework.Patience)
	defer stop()
	out := &watcher{text: text, found: stop}
	code := observerctl.Run(ctx, clitest.Env(out, out), append(args, o.Connection...))
	o.Logf("%v:\n%s", args, out.String())
	require.NotZero(o, code)
	require.Contains(o, out.String(), text)
	return out.String()
}

// watcher buffers output and calls found once it contains text.
type watcher struct {
	bytes.Buffer
	text  string
	found func()
}

func (w *watcher) Write(p []byte) (int, error) {
	n, err := w.Buffer.Write(p)
	if strings.Contains(w.String(), w.text) {
		w.found()
	}
	return n, err
}

// stallMove keeps an interrupted reassignment to the broker from completing before the next command, and waits until
// every broker has applied the change. Even at the command's lowest throttle, the move would finish within seconds.
func (o operator) stallMove(broker int32) {
	o.Helper()
	o.SetOnBrokers("follower.replication.throttled.rate", "01", broker)
	o.AwaitPartitions("orders", "4 replicas", func(p localkafka.Partition) bool { return len(p.Replicas) == 4 })
}
