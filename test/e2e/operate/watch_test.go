package operate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/status"
	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
)

// watchCycle checks that 'observerctl watch --promote' promotes the observer when a full replica fails, and demotes it
// when the replica returns, even if watch is killed and restarted in between. Broker 4 must be the observer of orders.
func (o operator) watchCycle() {
	state := filepath.Join(o.Cluster.Dir, "watch")
	promoting := []string{"--promote", "--state-dir", state, "--cooldown", "1s"}

	dryRun := o.startWatch()
	o.lose(2)
	o.awaitEvents(dryRun.LogPath, "would-promote")
	require.NoError(o, dryRun.Terminate())
	o.AwaitISR("orders", 1)

	killed := o.startWatch(promoting...)
	o.AwaitISR("orders", 1, 4)
	killed.Kill()

	successor := o.startWatch(promoting...)
	o.Restart(2)
	o.AwaitISR("orders", 1, 2)
	o.awaitEvents(filepath.Join(state, "audit.jsonl"), "promote", "started", "demote", "demoted")
	require.NoError(o, successor.Terminate())
	o.awaitVerdict(status.OK, 2)
}

// watchProtects creates a topic while watch is running, and checks that watch assigns the unused observer 3 to it.
func (o operator) watchProtects() {
	state := filepath.Join(o.Cluster.Dir, "watch-protect")
	watch := o.startWatch("--protect", "--state-dir", state, "--ignore-topic", "orders")
	o.Create("deployed", []int32{1, 2})
	o.Write("deployed", 10)
	o.AwaitPartitions("deployed", "it has the observer", func(p localkafka.Partition) bool {
		return slices.Contains(p.Replicas, 3)
	})
	o.AwaitReplicated(3, "deployed", 0)
	o.awaitEvents(filepath.Join(state, "audit.jsonl"), "protect", "submitted", "unthrottled")
	require.NoError(o, watch.Terminate())
	o.Delete("deployed")
}

func (o operator) startWatch(flags ...string) *framework.Daemon {
	watch := []string{"watch", "--interval", "500ms", "--listen", "127.0.0.1:0"}
	return framework.StartDaemon(o, framework.Observerctl(o), slices.Concat(watch, flags, o.Connection)...)
}

// awaitEvents waits until a log of watch has the events in this order, with any others in between.
func (o operator) awaitEvents(log string, events ...string) {
	o.Await(fmt.Sprint("the events ", events), func(t *assert.CollectT) {
		text, err := os.ReadFile(log)
		require.NoError(t, err)
		missing := events
		for line := range bytes.Lines(text) {
			var entry struct{ Event string }
			isEntry := json.Unmarshal(line, &entry) == nil // standard error is in the same file
			if isEntry && len(missing) > 0 && entry.Event == missing[0] {
				missing = missing[1:]
			}
		}
		require.Empty(t, missing, "%s", text)
	})
}
