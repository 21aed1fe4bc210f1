package failover

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

var (
	east = []int32{1, 2}
	west = []int32{3, 4}

	dataTopics     = []string{"orders", "payments", "refunds"}
	internalTopics = []string{"__consumer_offsets", "__transaction_state"}
)

// sites is the cluster for the tests of this package. The full replicas are in east, which can be cut off from the
// network. The observers and the controller are in west.
type sites struct {
	framework.Fixture
	// inEast and inWest are the applications of each site.
	inEast *applications
	inWest *applications
}

// startSites starts the cluster. An empty mode selects KRaft, and an empty version selects the default Kafka version
// for the mode. With KRaft, observer.lease.ms is set, so an isolated leader stops accepting writes.
func startSites(t *testing.T, mode versions.Mode, version string) sites {
	tier.Full(t)
	tier.Requires(t, link.Available())
	mode = cmp.Or(mode, versions.KRaft)
	version = cmp.Or(version, framework.VersionFor(mode))
	spec := localtest.Spec{
		Mode:    mode,
		Brokers: 4,
		Racks:   map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
		Network: link.To(east...),
		Properties: map[string]string{
			// Make Kafka move leadership back to the preferred replica as soon as it is eligible.
			"auto.leader.rebalance.enable":            "true",
			"leader.imbalance.check.interval.seconds": "1",
			"replication.quota.window.size.seconds":   "3600", // see ExhaustQuota
			"zookeeper.session.timeout.ms":            "9000",
		},
	}
	if mode == versions.ZK {
		spec.First = 4 // the broker that starts first becomes the controller
	}
	s := sites{Fixture: framework.StartVersion(t, version, spec)}
	s.inEast = startApplications(s.Fixture, version, "east", 1)
	s.inWest = startApplications(s.Fixture, version, "west", 3)
	t.Chdir(t.TempDir()) // for exports

	if mode == versions.KRaft {
		s.Set("observer.racks", "west")
		s.Set("observer.lease.ms", "9000")
	} else {
		s.Set("observer.broker.ids", "3,4")
	}
	for _, topic := range internalTopics {
		s.CreatePartitions(topic, [][]int32{{1, 2, 3, 4}, {2, 1, 4, 3}, {1, 2, 4, 3}}, "cleanup.policy=compact")
	}
	for _, topic := range dataTopics {
		s.Create(topic, []int32{2, 1, 3, 4})
	}
	return s
}

// stopReplication throttles the data topics so that they no longer reach west. Kafka does not throttle a follower that
// is caught up, so the function also moves the leaders, which resets that state.
func (s sites) stopReplication() {
	s.Helper()
	s.ConfigureTopics(kafka.ThrottledReplicas, "0:3,0:4", dataTopics...)
	for _, topic := range dataTopics {
		s.Reassign(topic, slices.Concat(east, west)...)
	}
	for _, topic := range dataTopics {
		s.AwaitLeader(topic, 1) // by auto.leader.rebalance.enable
	}
}

func (s sites) resumeReplication() {
	s.Helper()
	s.ConfigureTopics(kafka.ThrottledReplicas, "", dataTopics...)
}

// awaitReplicated waits until the observers have caught up with broker 1 on the first partition of each topic.
func (s sites) awaitReplicated(topics ...string) {
	s.Helper()
	for _, topic := range topics {
		for _, observer := range west {
			s.AwaitReplicated(observer, topic, 0)
		}
	}
}

// awaitExit waits until status exits with a code. The brokers take a moment to follow a change of roles.
func (s sites) awaitExit(code int) {
	s.Helper()
	s.Await("the exit code of status", func(t *assert.CollectT) {
		result := s.TryCommand("status")
		require.Equal(t, code, result.Code, result.Output())
	})
}

// requireLeaders requires that the brokers of one site lead all partitions of the topics.
func (s sites) requireLeaders(site []int32, topics ...string) {
	s.Helper()
	for _, topic := range topics {
		for _, p := range s.Describe(s, 3, topic).Partitions {
			require.Contains(s, site, p.Leader, "the leader of %s-%d", topic, p.Partition)
		}
	}
}

// requireMinISR requires that min.insync.replicas of all topics has its original value.
func (s sites) requireMinISR() {
	s.Helper()
	described, err := s.Admin.DescribeTopicConfigs(s.Context(), slices.Concat(dataTopics, internalTopics)...)
	require.NoError(s, err)
	for _, topic := range described {
		i := slices.IndexFunc(topic.Configs, func(c kadm.Config) bool { return c.Key == "min.insync.replicas" })
		require.Equal(s, "2", topic.Configs[i].MaybeValue(), topic.Name)
	}
}

// succeed runs a command line, which must exit with 0.
func (s sites) succeed(line string, more ...string) {
	s.Helper()
	s.Command(exit.Done, append(strings.Fields(line), more...)...)
}
