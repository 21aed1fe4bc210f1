// Package localkafka runs Kafka clusters as local processes, in KRaft mode (dedicated or combined controllers) or
// ZooKeeper mode. Nodes never outlive the calling process. It requires Linux.
package localkafka

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/upstream/versions"
)

// Spec describes a cluster.
type Spec struct {
	// Mode is versions.KRaft or versions.ZK.
	Mode versions.Mode
	// Brokers is the number of brokers, 1 to 99. IDs start at 1.
	Brokers int
	// Controllers is the number of dedicated KRaft controllers, with IDs from FirstController. With none, the brokers of a
	// KRaft cluster are combined nodes.
	Controllers int
	// Voters, if nonzero, makes only that many brokers combined nodes, starting with broker 1.
	Voters int
	// JVMFlags are added to the command line of every node.
	JVMFlags []string
	// KafkaDefaults leaves out [Settings] and the properties that reduce a node's footprint.
	KafkaDefaults bool
	// Properties overrides server properties on all brokers and controllers.
	Properties map[string]string
	Classpath  []string
	// First, if nonzero, is the broker that registers first. In ZooKeeper mode it becomes the controller.
	First int32
	// ClientOpts are added to the options of the clients with which the cluster queries its brokers.
	ClientOpts []kgo.Opt
	// Racks overrides broker.rack by broker ID. The default is [Rack].
	Racks map[int32]string
	// Java is the path of the java binary.
	Java string
	// Command, if set, returns the command line that runs a main class for a node. It replaces Classpath, Java and all
	// JVM flags.
	Command func(n *Node, class string, args ...string) []string
	// OnExit, if set, is called when a node exits although it was not stopped or killed.
	OnExit func(n *Node, status *os.ProcessState)
	// Patience limits each wait for the cluster. The default of four minutes allows for a busy machine.
	Patience time.Duration
}

// The main classes of Kafka's scripts.
const (
	ServerClass    = "kafka.Kafka"
	StorageClass   = "kafka.tools.StorageTool"
	ZooKeeperClass = "org.apache.zookeeper.server.ZooKeeperServerMain"
)

// Node IDs of the first dedicated controller and the ZooKeeper server.
const (
	FirstController = 101
	ZooKeeperID     = 100
)

// OffsetsPartitions is the number of partitions that the brokers expect __consumer_offsets to have.
const OffsetsPartitions = 3

func (s Spec) validate() error {
	switch {
	case runtime.GOOS != "linux": // only Linux kills the nodes if this process crashes
		return errors.New("local clusters need Linux")
	case s.Mode != versions.KRaft && s.Mode != versions.ZK:
		return fmt.Errorf("cluster mode %q: expected %s or %s", s.Mode, versions.KRaft, versions.ZK)
	case s.Brokers < 1 || s.Brokers > 99:
		return fmt.Errorf("%d brokers: expected 1 to 99", s.Brokers)
	case s.Command == nil && (len(s.Classpath) == 0 || s.Java == ""):
		return fmt.Errorf("cluster without a class path or a java binary")
	}
	return nil
}

// role is a value of process.roles, or "zookeeper".
type role string

const (
	roleBroker     role = "broker"
	roleController role = "controller"
	roleCombined   role = "broker,controller"
	roleZooKeeper  role = "zookeeper"
)

// nodes returns the spec's nodes in startup order.
func (s Spec) nodes() []*Node {
	var out []*Node
	if s.Mode == versions.ZK {
		out = append(out, &Node{ID: ZooKeeperID, role: roleZooKeeper})
	}
	for i := range s.Controllers {
		out = append(out, &Node{ID: FirstController + int32(i), role: roleController})
	}
	for i := range s.Brokers {
		r := roleBroker
		votes := s.Controllers == 0 && (s.Voters == 0 || i < s.Voters)
		if s.Mode == versions.KRaft && votes {
			r = roleCombined
		}
		out = append(out, &Node{ID: 1 + int32(i), role: r})
	}
	return out
}

// Settings returns the server properties that affect failover behavior and timing. Fault injection tests store them
// with their results.
func Settings() map[string]string {
	return map[string]string{
		"replica.lag.time.max.ms":        "10000",
		"min.insync.replicas":            "2",
		"auto.create.topics.enable":      "false",
		"auto.leader.rebalance.enable":   "false",
		"unclean.leader.election.enable": "false",
		// Affects only consumers that set client.rack.
		"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
	}
}

// footprintProperties returns the properties that reduce a node's footprint.
func footprintProperties(brokers int) map[string]string {
	rf := fmt.Sprint(min(3, brokers))
	return map[string]string{
		// Registration can exceed the default minute on a busy machine.
		"initial.broker.registration.timeout.ms":   "240000",
		"num.network.threads":                      "2",
		"num.io.threads":                           "4",
		"log.cleaner.dedupe.buffer.size":           "4194304",
		"offsets.topic.replication.factor":         rf,
		"offsets.topic.num.partitions":             fmt.Sprint(OffsetsPartitions),
		"transaction.state.log.replication.factor": rf,
		"transaction.state.log.min.isr":            fmt.Sprint(min(2, brokers)),
		"transaction.state.log.num.partitions":     "3",
		"group.initial.rebalance.delay.ms":         "0",
	}
}
