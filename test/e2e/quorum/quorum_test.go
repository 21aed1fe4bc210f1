// Package quorum tests the recovery of a lost controller quorum as docs/controllers.md describes it, on stock jars.
package quorum

import (
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// TestRecovery loses broker 1 and the quorum, while the surviving controllers have stale metadata. No topic or record
// may be lost, and the new quorum must tolerate another failure.
func TestRecovery(t *testing.T) {
	tier.Long(t)
	tests := []struct {
		name        string
		dynamic     bool
		controllers int
		survivors   int
	}{
		{name: "static, 1 of 3 survives", controllers: 3, survivors: 1},
		{name: "static, 2 of 5 survive", controllers: 5, survivors: 2},
		{name: "static, none survives", controllers: 3},
		{name: "dynamic, 1 of 3 survives", dynamic: true, controllers: 3, survivors: 1},
		{name: "dynamic, 2 of 5 survive", dynamic: true, controllers: 5, survivors: 2},
		{name: "dynamic, none survives", dynamic: true, controllers: 3},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			version := "3.9.2"
			if test.dynamic {
				version = "4.1.0"
			}
			r := recovery{Fixture: framework.Start(t, localkafka.Spec{
				Brokers:       2,
				Controllers:   test.controllers,
				DynamicQuorum: test.dynamic,
				Classpath:     framework.Stock(t, version).Stock,
				Properties:    map[string]string{"min.insync.replicas": "1"},
			})}
			r.all = r.Cluster.ControllerIDs()
			r.survivors = r.all[len(r.all)-test.survivors:]
			r.last = r.all[len(r.all)-1]

			r.loseQuorum()
			r.copyNewestMetadata()
			if test.dynamic {
				r.voteWithStandIns()
			} else {
				r.reduceToOneVoter()
			}
			r.requireRecords(1)

			if test.dynamic {
				r.addDynamicVoters()
			} else {
				r.addStaticVoters()
			}
			r.Kill(r.last)
			r.awaitNewTopic("after")
			r.requireRecords(2)
		})
	}
}

// recovery follows the steps of the guide. Broker 2 runs throughout.
type recovery struct {
	framework.Fixture
	// all are the controllers at the start, and survivors those that keep their disks.
	all       []int32
	survivors []int32
	// last is the controller that carries on. If none survives, it is a new one with the old address.
	last int32
	// newest is the copy of the most recent metadata log.
	newest string
}

const (
	metadataLog = "__cluster_metadata-0"
	quorumState = metadataLog + "/quorum-state"
	// batch is the number of records that each topic gets at each stage.
	batch = 1000
)

// topics are one that all controllers know, and one that only the lost controllers and the brokers know.
var topics = []string{"before", "late"}

func (r *recovery) loseQuorum() {
	r.Create("before", []int32{1, 2})
	r.write("before", 0)
	for _, id := range r.survivors {
		require.NoError(r, r.Cluster.Node(id).Pause())
	}
	// A paused controller may have been the leader.
	r.awaitVoters(r.all...)
	r.Create("late", []int32{1, 2})
	r.write("late", 0)
	r.Kill(r.all...)
	r.Kill(1)
}

// copyNewestMetadata is step 4.
func (r *recovery) copyNewestMetadata() {
	for _, id := range r.survivors {
		require.Greater(r, r.metadataEnd(2), r.metadataEnd(id), "controller %d is not stale, so nothing is tested", id)
	}
	r.newest = r.TempDir()
	require.NoError(r, os.CopyFS(r.newest, os.DirFS(r.Path(2, metadataLog))))
}

// metadataEnd returns the base offset of the last batch in a node's metadata log.
func (r *recovery) metadataEnd(id int32) int64 {
	batches := framework.ReadBatches(r, r.Glob(id, metadataLog+"/*.log")...)
	return slices.Max(slices.Collect(maps.Keys(batches)))
}

// installNewestMetadata replaces a controller's metadata log. It keeps its own quorum-state, if it has one.
func (r *recovery) installNewestMetadata(id int32) {
	ownState, err := os.ReadFile(r.Path(id, quorumState))
	hasState := err == nil
	require.NoError(r, os.RemoveAll(r.Path(id, metadataLog)))
	require.NoError(r, os.CopyFS(r.Path(id, metadataLog), os.DirFS(r.newest)))
	if hasState {
		require.NoError(r, os.WriteFile(r.Path(id, quorumState), ownState, 0o644))
	}
}

// provision gives a controller an empty, formatted disk.
func (r *recovery) provision(id int32, formatArgs ...string) {
	require.NoError(r, os.RemoveAll(r.Cluster.Node(id).DataDir()))
	require.NoError(r, r.Cluster.Format(r.Context(), id, formatArgs...))
}

// configure makes each of the controllers list exactly these.
func (r *recovery) configure(controllers ...int32) {
	for _, id := range controllers {
		require.NoError(r, r.Cluster.SetControllers(id, controllers...))
	}
}

// reduceToOneVoter is step 6.
func (r *recovery) reduceToOneVoter() {
	r.configure(r.last)
	if len(r.survivors) == 0 {
		r.provision(r.last)
	}
	r.installNewestMetadata(r.last)
	state, err := os.ReadFile(r.Path(r.last, quorumState))
	require.NoError(r, err)
	// The same edit as the guide's sed command.
	voters := regexp.MustCompile(`"currentVoters":\[[^]]*]`)
	state = voters.ReplaceAll(state, fmt.Appendf(nil, `"currentVoters":[{"voterId":%d}]`, r.last))
	require.NoError(r, os.WriteFile(r.Path(r.last, quorumState), state, 0o644))
	r.Restart(r.last)
	r.awaitVoters(r.last)
}

// voteWithStandIns is step 7.
func (r *recovery) voteWithStandIns() {
	majority := r.all[len(r.all)/2:]
	standIns := lo.Without(majority, r.survivors...)
	temporary := lo.Without(standIns, r.last)
	for _, id := range temporary {
		require.NoError(r, r.Cluster.Relocate(id))
	}
	r.configure(majority...)
	for _, id := range standIns {
		r.provision(id, "--initial-controllers", r.Cluster.InitialControllers)
	}
	for _, id := range majority {
		r.installNewestMetadata(id)
	}
	r.Restart(majority...)

	remaining := lo.Without(majority, temporary...)
	for _, id := range lo.Without(r.all, remaining...) {
		r.changeVoters("remove-controller",
			"--controller-id", fmt.Sprint(id), "--controller-directory-id", r.Cluster.Node(id).DirectoryID)
	}
	r.Kill(temporary...)
	r.awaitVoters(remaining...)
}

// addStaticVoters is step 9 for a static quorum.
func (r *recovery) addStaticVoters() {
	added := r.all[:2]
	voters := append(slices.Clone(added), r.last)
	r.Kill(r.last)
	require.NoError(r, os.Remove(r.Path(r.last, quorumState)))
	r.configure(voters...)
	for _, id := range added {
		r.provision(id)
		require.NoError(r, os.CopyFS(r.Path(id, metadataLog), os.DirFS(r.Path(r.last, metadataLog))))
	}
	r.Restart(voters...)
	r.awaitVoters(voters...)
}

// addDynamicVoters is step 9 for a dynamic quorum.
func (r *recovery) addDynamicVoters() {
	current := lo.Union(r.survivors, []int32{r.last})
	added := r.all[:3-len(current)]
	voters := slices.Concat(added, current)
	for _, id := range added {
		require.NoError(r, r.Cluster.SetControllers(id, voters...))
		r.provision(id, "--no-initial-controllers")
		r.Restart(id)
		r.changeVoters("--command-config", r.Cluster.Node(id).ConfigPath(), "add-controller")
	}
	r.awaitVoters(voters...)
}

// changeVoters runs kafka-metadata-quorum.sh until the quorum accepts the change. It refuses while it has no leader,
// while the previous change is uncommitted, and until a new controller has caught up (KIP-853).
func (r *recovery) changeVoters(args ...string) {
	node := r.Cluster.Node(r.last)
	args = append([]string{"--bootstrap-controller", node.QuorumAddr()}, args...)
	r.Await(fmt.Sprint(args), func(t *assert.CollectT) {
		_, err := node.RunTool(r.Context(), "org.apache.kafka.tools.MetadataQuorumCommand", args...)
		require.NoError(t, err)
	})
}

// awaitVoters waits until a responsive controller leads exactly these voters, and the brokers have found it.
func (r *recovery) awaitVoters(voters ...int32) {
	r.Helper()
	r.Await(fmt.Sprint("the voters are ", voters), func(t *assert.CollectT) {
		quorum, err := r.Cluster.DescribeQuorum(r.Context())
		require.NoError(t, err)
		require.Equal(t, voters, quorum.Voters)
		require.True(t, r.Cluster.Node(quorum.Leader).Responsive())
	})
}

// awaitNewTopic shows that the quorum commits changes. Creation fails until it has elected a leader.
func (r *recovery) awaitNewTopic(topic string) {
	r.Await("a topic can be created", func(t *assert.CollectT) {
		require.NoError(t, r.Cluster.CreateTopic(r.Context(), topic, [][]int32{{2}}))
	})
}

// write appends the numbered records of a stage, with acks=all.
func (r *recovery) write(topic string, stage int) {
	client := r.Client(kgo.DefaultProduceTopic(topic))
	defer client.Close()
	var records []*kgo.Record
	for i := range batch {
		records = append(records, kgo.KeyStringRecord(fmt.Sprint(stage*batch+i), ""))
	}
	ctx, cancel := context.WithTimeout(r.Context(), framework.Patience)
	defer cancel()
	require.NoError(r, client.ProduceSync(ctx, records...).FirstErr())
}

// requireRecords writes the records of a stage, and requires that a consumer reads those of all stages in order.
func (r *recovery) requireRecords(stage int) {
	for _, topic := range topics {
		r.AwaitLeader(topic, 2)
		r.write(topic, stage)
		r.RequireSequence(topic, int64((stage+1)*batch))
	}
}
