// Package routine makes everyday changes to real clusters under load, and checks what observerctl reports against the
// processes, their files, and the producers' acknowledgments.
package routine

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
)

// The brokers of each site. Those in the west are observers, except during a switchover.
var (
	east = []int32{1, 2, 3}
	west = []int32{4, 5}
)

// The topics under load, named after the timestamps of their records. Each has one partition.
const (
	present = "present"
	future  = "future"
	past    = "past"
)

// cluster is a healthy cluster with two sites and Kafka's default settings, under load.
type cluster struct {
	framework.Fixture
	// writers maps each topic under load to its producer.
	writers map[string]*writer
	counts  *counts
	// samplerConfig is the --command-config of the commands that sample the lag. They run without a pause, so they have
	// their own client ID. Otherwise they would use up the quota of the commands that change the cluster.
	samplerConfig string
}

func startCluster(t *testing.T, mode versions.Mode) cluster {
	spec := localtest.Spec{
		Mode:          mode,
		Brokers:       len(east) + len(west),
		Racks:         map[int32]string{1: "east", 2: "east", 3: "east", 4: "west", 5: "west"},
		KafkaDefaults: true,
		Properties:    map[string]string{"min.insync.replicas": "2"},
	}
	observers := "--observer=4,5"
	if mode == versions.KRaft {
		spec.Controllers = 3
		observers = "--rack=west"
	}
	f := framework.Start(t, spec)
	f.Create(present, []int32{1, 2, 3})
	f.Create(future, []int32{2, 3, 1})
	f.Create(past, []int32{3, 1, 2})
	f.Command(exit.Done, "protect", "--all", observers, "--count", "2", "--yes")

	c := cluster{Fixture: f, counts: newCounts(t), samplerConfig: f.File("sampler.properties", "client.id=sampler")}
	c.writers = map[string]*writer{
		present: startWriter(f, present, 0),
		future:  startWriter(f, future, 50*time.Minute), // Kafka 4 accepts up to an hour
		past:    startWriter(f, past, -24*time.Hour),
	}
	c.awaitHealthy()
	return c
}

// nodes returns the IDs of all controllers and brokers.
func (c cluster) nodes() []int32 {
	return slices.Concat(c.Cluster.ControllerIDs(), c.Cluster.BrokerIDs())
}

// stop shuts down a node that has passed the restart gate, and requires that a majority of the controllers is left.
func (c cluster) stop(id int32) {
	c.Logf("stopping node %d", id)
	if c.Cluster.Node(id).IsController() {
		controllers := c.Cluster.ControllerIDs()
		left := lo.CountBy(lo.Without(controllers, id), c.hasJoinedQuorum)
		require.Greater(c, left, len(controllers)/2, "controllers left after the gate has passed node %d", id)
		c.counts.add("controller restarts")
	} else {
		c.counts.add("broker restarts")
	}
	c.Stop(id)
}

// hasJoinedQuorum reports whether a controller is running, and has replicated the metadata log since its start.
func (c cluster) hasJoinedQuorum(id int32) bool {
	return c.Cluster.Node(id).Running() && c.LogLines(c, id, "High watermark set to") > 0
}

// start starts a node. Like systemd, it does not wait until the node is ready.
func (c cluster) start(id int32) { require.NoError(c, c.Cluster.Node(id).Start()) }

// requireQuorumWorks commits a change of metadata: a new retention time, which is too long to delete anything.
func (c cluster) requireQuorumWorks() {
	c.ConfigureTopics("retention.ms", fmt.Sprint(time.Now().UnixMilli()), present)
}

// requireNoRejectedWrite looks in the brokers' logs for rejections, which the producers hide by retrying.
func (c cluster) requireNoRejectedWrite() {
	for _, id := range c.Cluster.BrokerIDs() {
		rejected, err := framework.CountLogLines(c.Cluster.Node(id), 0, "NotEnoughReplicasException")
		require.NoError(c, err)
		require.Zero(c, rejected, "writes that broker %d has rejected for too few in-sync replicas", id)
	}
}

// finish stops the load, and requires that every acknowledged record is on every broker.
func (c cluster) finish() {
	c.requireQuorumWorks()
	for topic, w := range c.writers {
		w.stop()
		c.Logf("%s: %d writes, of which the slowest took %v", topic, len(w.acks), w.slowest.Round(time.Millisecond))
		require.NotEmpty(c, w.acks)
		c.RequireSequence(topic, int64(len(w.acks)))
	}
	c.requireNoRejectedWrite()
	c.AwaitSameLogs()
}

// repeat calls step in the background, with a pause after each call, until the test ends. The returned function
// stops it earlier, and waits for the current call.
func repeat(t *testing.T, pause time.Duration, step func()) (stop func()) {
	stopped := make(chan struct{})
	var loop sync.WaitGroup
	loop.Go(func() {
		for {
			step()
			select {
			case <-stopped:
				return
			case <-time.After(pause):
			}
		}
	})
	stop = sync.OnceFunc(func() {
		close(stopped)
		loop.Wait()
	})
	t.Cleanup(stop)
	return stop
}

// counts records how often a test has exercised something, and is logged when the test ends.
type counts struct {
	mu     sync.Mutex
	byName map[string]int
}

func newCounts(t *testing.T) *counts {
	c := &counts{byName: map[string]int{}}
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(c.byName)) {
			t.Logf("%5d  %s", c.byName[name], name)
		}
	})
	return c
}

func (c *counts) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byName[name]++
}

func (c *counts) get(name string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byName[name]
}
