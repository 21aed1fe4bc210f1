package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/errkind"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/localkafka/traffic"
	"observer-patch/internal/upstream/versions"
)

// Topology is the arrangement of the four brokers of a practice cluster.
type Topology string

// The topologies.
const (
	// TwoSites has brokers 1 and 2 in rack east, and brokers 3 and 4 in rack west. The topics start in east.
	TwoSites Topology = "two-sites"
	// ThreePlusOne has one broker in each of the racks a, b, c and d. The topics start in a, b and c.
	ThreePlusOne Topology = "3+1"
)

// racks returns the rack of each broker.
func (t Topology) racks() map[int32]string {
	if t == TwoSites {
		return map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"}
	}
	return map[int32]string{1: "a", 2: "b", 3: "c", 4: "d"}
}

// fullReplicas returns the brokers on which the topics are created.
func (t Topology) fullReplicas() []int32 {
	if t == TwoSites {
		return []int32{1, 2}
	}
	return []int32{1, 2, 3}
}

// Config describes a practice cluster, which always runs in KRaft mode.
type Config struct {
	Topology Topology
	// Classpath lists the absolute paths of the patched Kafka jars, and Java is the path of the java binary.
	Classpath []string
	Java      string
}

// State describes the processes and the sample traffic of a practice cluster.
type State struct {
	ClusterID     string      `json:"clusterId"`
	SupervisorPID int         `json:"supervisorPid"`
	Nodes         []NodeState `json:"nodes"`
	// Acknowledged counts the records that the sample producer has written with acks=all.
	Acknowledged int64 `json:"acknowledged"`
}

// NodeState describes a broker or the controller.
type NodeState struct {
	ID      int32  `json:"id"`
	Broker  bool   `json:"broker"`
	Rack    string `json:"rack"`
	Address string `json:"address"`
	// PID is 0 while the node is stopped.
	PID int `json:"pid"`
}

// Bootstrap returns the addresses of all brokers.
func (s State) Bootstrap() []string {
	return lo.FilterMap(s.Nodes, func(n NodeState, _ int) (string, bool) { return n.Address, n.Broker })
}

// controllerRack is the rack that is displayed for the controller. No broker is in it, so stopping a rack never stops
// the controller.
const controllerRack = "tiebreaker"

// practice is a running practice cluster with its sample traffic. It is used only in the supervisor, the background
// process that owns the nodes.
type practice struct {
	cluster  *localkafka.Cluster
	producer *traffic.Producer
}

// offsetsPartitions is Kafka's default, so that the output of commands looks as it does in production.
const offsetsPartitions = 50

// startPractice starts the cluster, and returns once the first record is acknowledged. No topic has an observer yet,
// because adding one is the user's first exercise. The sample traffic continues until the process exits, even if ctx is
// canceled.
func startPractice(ctx context.Context, config Config, dir string) (*practice, error) {
	spec := localkafka.Spec{
		Mode:        versions.KRaft,
		Brokers:     4,
		Controllers: 1,
		Racks:       config.Topology.racks(),
		Classpath:   config.Classpath,
		Java:        config.Java,
		JVMFlags:    localkafka.LightStartFlags(),
		Properties: map[string]string{
			// The session is longer than Kafka's default, so that a busy machine does not look like an outage.
			"broker.session.timeout.ms":    "15000",
			"broker.heartbeat.interval.ms": "500",
			"replica.lag.time.max.ms":      "15000",
			"offsets.topic.num.partitions": strconv.Itoa(offsetsPartitions),
		},
	}
	cluster, err := localkafka.Start(ctx, spec, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}

	p := &practice{cluster: cluster}
	if err := p.startTraffic(ctx, config.Topology.fullReplicas()); err != nil {
		return nil, errors.Join(err, cluster.Close())
	}
	return p, nil
}

func (p *practice) startTraffic(ctx context.Context, replicas []int32) (err error) {
	// Small segments and a size limit keep a forgotten cluster from filling the disk.
	const smallSegments = "segment.bytes=16000000"
	err = p.cluster.CreateTopic(ctx, topic, [][]int32{replicas}, smallSegments, "retention.bytes=64000000")
	if err != nil {
		return err
	}

	// Kafka would spread the offsets topic over all racks, including the racks that are meant for observers.
	assignment := slices.Repeat([][]int32{replicas}, offsetsPartitions)
	err = p.cluster.CreateTopic(ctx, "__consumer_offsets", assignment, smallSegments, "cleanup.policy=compact")
	if err != nil {
		return err
	}

	if err := startConsumer(context.WithoutCancel(ctx), p.cluster); err != nil {
		return err
	}
	if p.producer, err = traffic.StartProducer(context.WithoutCancel(ctx), p.cluster, topic); err != nil {
		return err
	}
	return p.producer.AwaitNewRecords(ctx, 1)
}

func (p *practice) state() State {
	state := State{ClusterID: p.cluster.ID, SupervisorPID: os.Getpid(), Acknowledged: p.producer.Acknowledged()}
	for _, node := range p.cluster.Nodes {
		state.Nodes = append(state.Nodes, NodeState{
			ID:      node.ID,
			Broker:  node.IsBroker(),
			Rack:    cmp.Or(p.cluster.Spec.Racks[node.ID], controllerRack),
			Address: node.Addr(),
			PID:     node.PID(),
		})
	}
	return state
}

// selectBrokers resolves targets to sorted broker IDs. A target is a broker ID or a rack.
func selectBrokers(racks map[int32]string, targets []string) ([]int32, error) {
	var brokers []int32
	for _, target := range targets {
		matches := lo.PickBy(racks, func(id int32, rack string) bool {
			return target == rack || target == strconv.Itoa(int(id))
		})
		if len(matches) == 0 {
			names := slices.Compact(slices.Sorted(maps.Values(racks)))
			return nil, errkind.Invalid.Errorf("%q is not a broker or a rack with brokers: expected 1 to %d, or one of %s",
				target, len(racks), strings.Join(names, ", "))
		}
		brokers = append(brokers, lo.Keys(matches)...)
	}

	slices.Sort(brokers)
	return slices.Compact(brokers), nil
}

// stop kills brokers, and waits until the controller has fenced them.
func (p *practice) stop(ctx context.Context, brokers []int32, loseRecords bool) error {
	if loseRecords {
		if err := p.checkCanLoseRecords(ctx, brokers); err != nil {
			return err
		}
		if err := killWithUnreplicatedRecords(ctx, p.cluster, p.producer, brokers); err != nil {
			return err
		}
	} else if err := forEachNode(p.cluster, brokers, (*localkafka.Node).Kill); err != nil {
		return err
	}

	return p.cluster.AwaitConvergence(ctx)
}

// checkCanLoseRecords returns an error unless the given brokers include the whole ISR and writes are succeeding.
func (p *practice) checkCanLoseRecords(ctx context.Context, brokers []int32) error {
	var isr []int32
	err := p.cluster.AwaitPartitions(ctx, topic, 1, "a known ISR", func(partition localkafka.Partition) bool {
		isr = partition.ISR
		return true
	})
	if err != nil {
		return err
	}
	if !lo.Every(brokers, isr) {
		return errkind.Refused.Errorf("no record can be lost while an in-sync replica survives, and the ISR of %s is %v; "+
			"stop all of these brokers, or leave out --lose-records", topic, isr)
	}

	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := p.producer.AwaitNewRecords(ctx, 1); err != nil {
		return errkind.Refused.Errorf("no record can be lost while writes fail (%w); leave out --lose-records", err)
	}
	return nil
}

// start starts the brokers that are not running, and waits until they appear in every broker's metadata.
func (p *practice) start(ctx context.Context, brokers []int32) error {
	return restart(ctx, p.cluster, lo.Without(brokers, p.cluster.LiveBrokers()...))
}

// startConsumer consumes the topic in the group "billing" until ctx is done. It commits often, so that after a failover
// the group's committed offset shows that it consumed lost records.
func startConsumer(ctx context.Context, c *localkafka.Cluster) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(c.Addrs()...),
		kgo.ConsumeTopics(topic),
		kgo.ConsumerGroup("billing"),
		kgo.AutoCommitInterval(200*time.Millisecond),
	)
	if err != nil {
		return fmt.Errorf("consumer: %w", err)
	}

	go func() {
		defer client.Close()
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			client.PollFetches(ctx) // errors are expected during an outage, and the client retries
		}
	}()
	return nil
}
