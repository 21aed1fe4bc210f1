package ledger

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

// The data topics have one partition each. Orders are written without transactions.
const (
	orders  = "orders"
	debits  = "debits"
	credits = "credits"

	fastDebits  = "fast-debits"
	fastCredits = "fast-credits"
	// The quiet topics get new records only after each election. One has older records, and the other is empty at first.
	quiet = "quiet"
	empty = "empty"

	offsetsTopic = "__consumer_offsets"
	stateTopic   = "__transaction_state"
)

// The partitions of the internal topics. The first is led by east, and the second has replicas only in west.
const (
	lost      = 0
	surviving = 1
)

// fillerBytes is the size of the earlier transactions that each new coordinator of the lost partition has to load.
const fillerBytes = 30_000_000

var (
	east = []int32{1, 2}
	west = []int32{3, 4}

	dataTopics     = []string{orders, debits, credits}
	quietTopics    = []string{quiet, empty}
	userTopics     = slices.Concat(dataTopics, quietTopics, []string{fastDebits, fastCredits})
	laggingTopics  = []string{orders, credits, fastCredits}
	internalTopics = []string{offsetsTopic, stateTopic}
	allTopics      = slices.Concat(userTopics, internalTopics)
)

// ledger is a cluster with its applications. The observers and the controller are in west.
type ledger struct {
	framework.Fixture
	applications
	started time.Time
	// python and observerctl are the paths of these programs.
	python, observerctl string
	// doomed runs the consumers that die with east.
	doomed *framework.Daemon
	// fillerEnd is the offset at which the filler ends in the lost partition of __transaction_state.
	fillerEnd int64
}

func startCluster(t *testing.T, mode versions.Mode) *ledger {
	tier.Requires(t, link.Available())
	spec := localtest.Spec{
		Mode:          mode,
		Brokers:       4,
		Racks:         map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
		Network:       link.To(east...),
		KafkaDefaults: true,
		Properties: map[string]string{
			"min.insync.replicas":                   "2",
			"offsets.topic.num.partitions":          "2",
			"transaction.state.log.num.partitions":  "2",
			"replication.quota.window.size.seconds": "3600", // see ExhaustQuota
		},
	}
	if mode == versions.ZK {
		spec.First = 4 // the broker that starts first becomes the controller
	}
	l := &ledger{started: time.Now(), applications: applicationsFor(framework.VersionFor(mode)), python: installPython(t)}
	l.observerctl = framework.Observerctl(t)
	l.Fixture = framework.Start(t, spec)
	t.Chdir(t.TempDir()) // for exports

	if !l.usesZooKeeper() {
		l.Set("observer.lease.ms", "9000")
	}
	for _, topic := range internalTopics {
		l.CreatePartitions(topic, [][]int32{lost: {1, 2, 3, 4}, surviving: {3, 4, 1, 2}}, "cleanup.policy=compact")
	}
	for _, topic := range userTopics {
		l.Create(topic, []int32{1, 2, 3, 4})
	}
	l.writeTo(east[0], quiet)
	l.pinCoordinators()
	l.fillerEnd = l.FillTransactionLog(1, fillerBytes)[lost]
	l.ExhaustQuota(west...)
	return l
}

// writeTo writes one record to each topic.
func (l *ledger) writeTo(bootstrap int32, topics ...string) {
	client := l.Client(kgo.SeedBrokers(l.Cluster.Node(bootstrap).Addr()))
	defer client.Close()
	for _, topic := range topics {
		record := &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%s:%d", topic, time.Now().UnixMilli())}
		require.NoError(l, client.ProduceSync(l.Context(), record).FirstErr())
	}
}

// existing omits broker 4 if the cluster has only one observer.
func (l *ledger) existing(brokers ...int32) []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return l.Cluster.Node(id) == nil })
}

func (l *ledger) usesZooKeeper() bool { return l.Cluster.Spec.Mode == versions.ZK }

// observerList returns the setting that makes west's brokers observers.
func (l *ledger) observerList() (key, value string) {
	if l.usesZooKeeper() {
		return "observer.broker.ids", "3,4"
	}
	return "observer.racks", "west"
}

// leader returns the leader of a partition as west knows it, or -1.
func (l *ledger) leader(t require.TestingT, topic string, partition int32) int32 {
	for _, p := range l.Describe(t, west[0], topic).Partitions {
		if p.Partition == partition {
			return p.Leader
		}
	}
	return -1
}

// stopReplication throttles the lagging topics so that they no longer reach west. Kafka does not throttle a follower
// that is caught up, so the function also moves the leaders, which resets that state.
func (l *ledger) stopReplication() {
	for _, topic := range laggingTopics {
		l.throttle(topic)
		if l.leader(l, topic, 0) == 1 {
			l.MoveLeader(topic, l.existing(2, 1, 3, 4)...)
		} else {
			l.MoveLeader(topic, l.existing(1, 2, 3, 4)...)
		}
	}
}

// throttle returns once west knows the throttle. With ZooKeeper, that could otherwise be after the next leader epoch.
func (l *ledger) throttle(topic string) {
	applied := "Processing override for entityPath: topics/" + topic + " with"
	before := map[int32]int{}
	if l.usesZooKeeper() {
		for _, observer := range l.existing(west...) {
			before[observer] = l.LogLines(l, observer, applied)
		}
	}
	l.ConfigureTopics(kafka.ThrottledReplicas, "0:3,0:4", topic)
	for observer, count := range before {
		l.Await("the observer applies the throttle", func(t *assert.CollectT) {
			require.Greater(t, l.LogLines(t, observer, applied), count)
		})
	}
}

// resumeReplication sends its request to west, because an isolated broker would not answer.
func (l *ledger) resumeReplication() {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for _, topic := range laggingTopics {
		req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: kafka.ThrottledReplicas, Op: kmsg.IncrementalAlterConfigOpDelete},
			},
		})
	}
	resp, err := req.RequestWith(l.Context(), l.Broker(west[0]))
	require.NoError(l, err)
	for _, result := range resp.Resources {
		require.Zero(l, result.ErrorCode, result.ResourceName)
	}
}

// cutLink cuts east off from west and from the controller. The clients still reach east, and keep working there until
// it is fenced: by the lease with KRaft, and by the operator with ZooKeeper.
func (l *ledger) cutLink() {
	require.NoError(l, link.Of(l.Cluster).SetCut(link.ResetFetchers|link.CutOutbound|link.CutControllers))
	l.awaitOutage()
	if l.usesZooKeeper() {
		l.Kill(east...)
		return
	}
	for _, id := range east {
		broker := l.Broker(id)
		l.Await("east hides its leaders", func(t *assert.CollectT) {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: new(debits)}}
			resp, err := req.RequestWith(l.Context(), broker)
			require.NoError(t, err)
			require.EqualValues(t, -1, resp.Topics[0].Partitions[0].Leader)
		})
	}
}

// cutSilently drops the clients' packets too, so their requests to east time out.
func (l *ledger) cutSilently() { require.NoError(l, link.Of(l.Cluster).SetCut(link.CutAll)) }

// awaitOutage waits until only the partitions of the surviving coordinators have leaders.
func (l *ledger) awaitOutage() {
	l.Await("east's partitions have no leaders", func(t *assert.CollectT) {
		for _, topic := range allTopics {
			require.EqualValues(t, -1, l.leader(t, topic, lost), topic)
		}
	})
	for _, topic := range internalTopics {
		require.Contains(l, west, l.leader(l, topic, surviving), topic)
	}
}

// failBack moves all leaders to east. A switchover requires replicas there for every partition.
func (l *ledger) failBack() {
	l.reassignSurviving(slices.Concat(west, east))
	args := []string{"switchover", "--to", "east", "--all"}
	l.Await("east has caught up", func(t *assert.CollectT) {
		result := l.TryCommand(append(args, "--dry-run")...)
		require.Equal(t, exit.Done, result.Code, result.Output())
	})
	l.Command(exit.Done, append(args, "--yes")...)
	for _, topic := range allTopics {
		require.Contains(l, east, l.leader(l, topic, 0), topic)
	}
}

// pinCoordinators moves the surviving coordinators to west, whose brokers must be full replicas while they take over.
// It then makes them the observers of all other partitions.
func (l *ledger) pinCoordinators() {
	key, value := l.observerList()
	l.Set(key, "")
	for _, topic := range internalTopics {
		l.AwaitISR(topic, 1, 2, 3, 4)
	}
	l.reassignSurviving(west)
	l.Set(key, value)
	for _, topic := range allTopics {
		l.AwaitPartitions(topic, "one site in the ISR", func(p localkafka.Partition) bool { return len(p.ISR) == 2 })
	}
}

func (l *ledger) reassignSurviving(replicas []int32) {
	var req kadm.AlterPartitionAssignmentsReq
	for _, topic := range internalTopics {
		req.Assign(topic, surviving, replicas)
	}
	resp, err := l.Admin.AlterPartitionAssignments(l.Context(), req)
	require.NoError(l, err)
	require.NoError(l, resp.Error())
	for _, topic := range internalTopics {
		l.AwaitPartitions(topic, "the new replicas", func(p localkafka.Partition) bool {
			return p.Partition != surviving || slices.Equal(p.Replicas, replicas)
		})
	}
}
