// This file sets up the two-site clusters for quorum_test.go, and implements the steps of losing and recovering a site.

package quorum

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cli/observerctl/recoverycmd"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/contexts"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/recovery/quorum"
	"observer-patch/internal/recovery/state"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

const topic = "orders"

// layout describes a cluster in two sites, and how east is lost.
type layout struct {
	// version selects an unpatched Kafka version. If it is empty, the jars are patched, and west has an observer.
	version string
	// dynamic selects a dynamic quorum (KIP-853) instead of a static voter list.
	dynamic bool
	// combined makes each node both a broker and a controller.
	combined    bool
	controllers int
	// survivors is the number of controllers in west.
	survivors int
	// secure puts SASL and TLS on the controllers' listeners.
	secure bool
	// snapshots makes Kafka take snapshots of the metadata, as it does in a cluster that has run for an hour.
	snapshots bool
	// stale makes the surviving controllers miss the creation of a topic.
	stale bool
	// keepsRunning isolates east instead of killing it. East then elects another partition leader, and accepts writes.
	keepsRunning bool
	// twice makes the test kill the recovered controller, and recover the quorum a second time.
	twice bool
}

// sites is a running cluster with the given layout.
type sites struct {
	framework.Fixture
	layout
	// east lists all nodes of the site that is lost. west is the surviving broker that holds a replica.
	east []int32
	west int32
	// replicas is the topic's assignment. diverged is the last broker that led the topic in east.
	replicas []int32
	diverged int32
	// voters lists the initial controllers. recovered is the controller on which the quorum is rebuilt: either the last
	// voter, or a new controller at its address.
	voters    []int32
	recovered int32
	// written is the number of records that consumers must read.
	written int64
}

func start(t *testing.T, l layout) *sites {
	t.Setenv(contexts.ConfigVariable, filepath.Join(t.TempDir(), "no-contexts.yaml"))
	s := &sites{layout: l, replicas: []int32{1, 2}}
	if l.keepsRunning {
		s.replicas = []int32{1, 2, 3}
	}
	spec := localtest.Spec{
		Brokers:       len(s.replicas),
		Controllers:   l.controllers,
		DynamicQuorum: l.dynamic,
		Properties:    map[string]string{"min.insync.replicas": "1"},
		Racks:         map[int32]string{},
	}
	s.voters = lo.RangeFrom[int32](localkafka.FirstController, l.controllers)
	if l.combined {
		spec.Brokers = l.controllers
		spec.Voters = l.controllers
		spec.Controllers = 0
		s.voters = lo.RangeFrom[int32](1, l.controllers)
		s.replicas = []int32{1, int32(l.controllers)}
	}
	s.recovered = s.voters[len(s.voters)-1]
	s.west = s.replicas[len(s.replicas)-1]
	s.diverged = s.replicas[len(s.replicas)-2]
	s.east = lo.Union(s.voters[:l.controllers-l.survivors], lo.Without(s.replicas, s.west))
	for _, id := range lo.RangeFrom[int32](1, spec.Brokers) {
		spec.Racks[id] = "west"
		if slices.Contains(s.east, id) {
			spec.Racks[id] = "east"
		}
	}
	if l.keepsRunning {
		tier.Requires(t, link.Available())
		spec.Network = link.To(s.east...)
	}
	if l.snapshots {
		spec.Properties["metadata.log.max.record.bytes.between.snapshots"] = "1024"
	}
	if l.secure {
		secureControllers(t, spec.Properties)
	}
	if l.version != "" {
		spec.Classpath = framework.Stock(t, l.version).Stock
	}
	s.Fixture = framework.Start(t, spec)
	if l.version == "" {
		s.Set("observer.racks", "west")
	}
	s.Create("deleted", s.replicas, "retention.ms=3600000")
	s.Delete("deleted")
	s.Create(topic, s.replicas, "retention.ms=7200000")
	s.write(50)
	s.AwaitReplicated(s.west, topic, 0)
	if l.snapshots {
		s.Await("Kafka has taken a snapshot", func(t *assert.CollectT) {
			_, offset := newestSnapshot(t, s.Cluster.Node(s.recovered).DataDir())
			require.Positive(t, offset)
		})
	}
	return s
}

// loseEast kills or isolates east, and then stops all controllers in west.
func (s *sites) loseEast() {
	survivors := lo.Without(s.voters, s.east...)
	if s.stale {
		for _, id := range survivors {
			require.NoError(s, s.Cluster.Node(id).Pause())
		}
		s.awaitVoters(s.voters...) // a paused controller may have been the leader
		s.Create("late", s.replicas)
	}
	if s.keepsRunning {
		require.NoError(s, link.Of(s.Cluster).SetCut(link.CutAll))
		s.Kill(survivors...)
		s.divergeEast()
		return
	}
	s.Kill(s.east...)
	s.Kill(survivors...)
	if s.survivors == 0 {
		for _, id := range s.voters {
			require.NoError(s, os.RemoveAll(s.Cluster.Node(id).DataDir()))
		}
	}
}

// divergeEast makes the isolated east elect another leader and accept writes. An ordinary election in west would reuse
// that leader epoch.
func (s *sites) divergeEast() {
	client := s.Client(kgo.SeedBrokers(s.Cluster.Node(s.diverged).Addr()), kgo.Dialer(link.Of(s.Cluster).DialLocally))
	defer client.Close()
	s.Kill(1)
	s.Await("east has a new leader", func(t *assert.CollectT) {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: new(topic)}}
		resp, err := req.RequestWith(s.Context(), client.SeedBrokers()[0])
		require.NoError(t, err)
		require.Len(t, resp.Brokers, 1)
		require.Equal(t, []int32{s.diverged}, resp.Topics[0].Partitions[0].ISR)
	})
	for _, key := range eastKeys() {
		require.NoError(s, s.Produce(client, topic, key, 0))
	}
}

// eastKeys returns the keys of the records that east acknowledges while it is cut off.
func eastKeys() []string {
	return lo.Times(30, func(i int) string { return fmt.Sprint("east-", i) })
}

// command runs 'quorum recover'. It passes the brokers' addresses only on patched clusters, so that the command is
// tested both with and without them.
func (s *sites) command(args ...string) (outcome recoverycmd.QuorumOutcome, code int) {
	config := s.Cluster.Node(s.recovered).ConfigPath()
	args = append([]string{"quorum", "recover", "--config", config, "-o", "json"}, args...)
	if s.version == "" {
		args = append(args, s.Connection...)
	}
	result := clitest.Run(s, args...)
	s.Logf("$ observerctl %v\n%s", args, result.Stderr)
	require.NoError(s, json.Unmarshal([]byte(result.Stdout), &outcome))
	return outcome, result.Code
}

// commandWithCopies runs 'quorum recover' with copies of the other nodes' metadata logs, and returns the --from flags.
// The command asks for a broker's copy if that broker received more records than the controller.
func (s *sites) commandWithCopies(args ...string) (outcome recoverycmd.QuorumOutcome, from []string) {
	for _, id := range lo.Without(s.voters, append(slices.Clone(s.east), s.recovered)...) {
		from = append(from, "--from", s.copyMetadata(id))
	}
	if s.survivors == 0 {
		from = append(from, "--from", s.copyMetadata(s.west))
	}
	outcome, code := s.command(slices.Concat(from, args)...)
	if s.stale {
		require.NotNil(s, outcome.Newer, "a stale log must be refused")
	}
	if outcome.Newer != nil {
		require.Equal(s, exit.Refused, code)
		from = append(from, "--from", s.copyMetadata(outcome.Newer.Node))
		outcome, code = s.command(slices.Concat(from, args)...)
	}
	require.Equal(s, exit.Done, code)
	require.Equal(s, s.dynamic, outcome.Plan.Dynamic)
	require.Equal(s, []string{"west"}, outcome.Plan.Racks)
	require.Empty(s, outcome.Plan.Warnings)
	return outcome, from
}

func (s *sites) copyMetadata(id int32) string {
	// Avoid TempDir: its path contains the commas of the test's name, and kafka-dump-log.sh splits paths at commas.
	dir, err := os.MkdirTemp(s.Cluster.Dir, "copy-")
	require.NoError(s, err)
	framework.Exec(s, "cp", "-R", s.Path(id, "meta.properties"), s.Path(id, quorum.LogName), dir)
	return dir
}

// startRecovered starts the recovered controller, and waits until west's broker has its metadata.
func (s *sites) startRecovered() {
	require.NoError(s, s.Cluster.Node(s.recovered).Start())
	s.awaitVoters(s.recovered)
	s.Await("the broker has loaded the snapshot", func(t *assert.CollectT) {
		require.Contains(t, s.Defaults(t, s.west), state.QuorumRecoveredKey)
		require.Contains(t, s.Defaults(t, s.west), state.FormerVotersKey)
	})
	if s.stale {
		s.AwaitLeader("late", s.west)
	}
}

// failOver runs the command that the recovery has printed. Like an operator, it does not wait for east to be fenced.
func (s *sites) failOver(outcome recoverycmd.QuorumOutcome) {
	step := outcome.Next[len(outcome.Next)-1]
	require.Equal(s, advice.Failover, step.Kind)
	s.Chdir(s.Cluster.Dir) // for any export
	result := s.TryCommand(append(step.Args(advice.Connection{}), "--yes")...)
	s.Logf("$ %s\n%s", step.Instruction(advice.Connection{}), result.Output())
	require.Equal(s, exit.Done, result.Code)
}

// electWest makes west's broker the leader on an unpatched cluster. An unclean election may be needed, because a
// combined node restarts during the recovery and may have left the ISR.
func (s *sites) electWest() {
	s.Converge()
	if s.Describe(s, s.west, topic).Partitions[0].Leader == -1 {
		_, err := s.Admin.ElectLeaders(s.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}})
		require.NoError(s, err)
	}
	s.AwaitLeader(topic, s.west)
}

// returnEast follows the printed steps to bring the old site back and to add its controllers to the quorum again.
func (s *sites) returnEast() {
	s.Kill(lo.Without(s.east, s.recovered)...)
	if s.keepsRunning {
		require.NoError(s, link.Of(s.Cluster).SetCut(link.CutNothing))
	}
	others := lo.Without(s.voters, s.recovered)
	for _, id := range others {
		if s.survivors > 0 {
			require.NoError(s, os.Rename(s.Path(id, quorum.LogName), filepath.Join(s.Cluster.Node(id).Dir, "old-log")))
		} else {
			var flags []string
			if s.dynamic {
				flags = []string{"--no-initial-controllers"}
			}
			require.NoError(s, s.Cluster.Format(s.Context(), id, flags...))
		}
	}
	if s.dynamic {
		s.Restart(others...)
		for _, id := range others {
			s.addController(id)
		}
	} else {
		s.Kill(s.recovered)
		require.NoError(s, os.Remove(s.Path(s.recovered, filepath.Join(quorum.LogName, quorum.StateName))))
		require.NoError(s, s.Cluster.SetControllers(s.recovered, s.voters...))
		half := len(s.voters) / 2
		s.Restart(append(slices.Clone(others[:half]), s.recovered)...)
		s.awaitNewTopic("majority", s.west)
		s.Restart(others[half:]...)
	}
	s.awaitVoters(s.voters...)
	s.Restart(lo.Without(s.east, s.voters...)...)
}

// addController runs kafka-metadata-quorum.sh until the quorum accepts the change. The quorum rejects it while the
// previous change is uncommitted, and until the new controller has caught up (KIP-853).
func (s *sites) addController(id int32) {
	node := s.Cluster.Node(s.recovered)
	s.Await(fmt.Sprintf("controller %d is added", id), func(t *assert.CollectT) {
		_, err := node.RunTool(s.Context(), "org.apache.kafka.tools.MetadataQuorumCommand",
			"--command-config", s.Cluster.Node(id).ConfigPath(), "--bootstrap-controller", node.QuorumAddr(),
			"add-controller")
		require.NoError(t, err)
	})
}

// requireNewProducerIDs checks that producer IDs are not reused after the recovery. It requests an ID from a restarted
// broker, which has to allocate a new block.
func (s *sites) requireNewProducerIDs(outcome recoverycmd.QuorumOutcome) {
	s.Await("a producer gets an ID", func(t *assert.CollectT) {
		resp, err := s.Cluster.RequestBroker(s.Context(), s.diverged, kmsg.NewPtrInitProducerIDRequest())
		require.NoError(t, err)
		producer := resp.(*kmsg.InitProducerIDResponse)
		require.NoError(t, kerr.ErrorForCode(producer.ErrorCode))
		require.GreaterOrEqual(t, producer.ProducerID, outcome.Result.Start.ProducerID)
	})
}

func (s *sites) requireRedundancy() {
	s.Kill(s.recovered)
	s.awaitNewTopic("after", s.diverged)
}

// awaitVoters waits until the brokers report a quorum with exactly these voters and a responsive leader.
func (s *sites) awaitVoters(voters ...int32) {
	s.Helper()
	s.Await(fmt.Sprint("the voters are ", voters), func(t *assert.CollectT) {
		described, err := s.Cluster.DescribeQuorum(s.Context())
		require.NoError(t, err)
		require.Equal(t, voters, described.Voters)
		require.True(t, s.Cluster.Node(described.Leader).Responsive())
	})
}

// awaitNewTopic checks that the quorum can commit changes, by retrying the creation of a topic until it succeeds.
func (s *sites) awaitNewTopic(name string, broker int32) {
	s.Await("a topic can be created", func(t *assert.CollectT) {
		require.NoError(t, s.Cluster.CreateTopic(s.Context(), name, [][]int32{{broker}}))
	})
}

// write appends the next numbered records with acks=all, one per batch.
func (s *sites) write(count int) {
	var live []string
	for _, id := range s.Cluster.LiveBrokers() {
		live = append(live, s.Cluster.Node(id).Addr())
	}
	client := s.Client(kgo.SeedBrokers(live...))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Context(), framework.Patience)
	defer cancel()
	for range count {
		record := &kgo.Record{Topic: topic, Key: fmt.Append(nil, s.written)}
		require.NoError(s, client.ProduceSync(ctx, record).FirstErr())
		s.written++
	}
}

// readKeys consumes at least count records.
func (s *sites) readKeys(count int) (keys []string) {
	client := s.Client(kgo.ConsumeTopics(topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Context(), framework.Patience)
	defer cancel()
	for len(keys) < count {
		fetches := client.PollFetches(ctx)
		require.NoError(s, fetches.Err(), "after %v", keys)
		for _, record := range fetches.Records() {
			keys = append(keys, string(record.Key))
		}
	}
	return keys
}
