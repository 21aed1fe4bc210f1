// Package localtest adds to the clusters of [localkafka] what only tests need: users, simulated networks, several sets
// of jars, dynamic quorums, migrations and damaged disks.
package localtest

import (
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
)

// Spec describes a cluster.
type Spec struct {
	// These fields are those of [localkafka.Spec].
	Mode                         versions.Mode
	Brokers, Controllers, Voters int
	First                        int32
	Racks                        map[int32]string
	KafkaDefaults                bool
	Properties                   map[string]string
	Java                         string
	Classpath, JVMFlags          []string

	// Migratable adds a stopped KRaft controller to a ZooKeeper cluster. See [Cluster.StartMigration].
	Migratable bool
	// DynamicQuorum stores the voters in the metadata log (KIP-853), which needs Kafka 3.9 or later. The
	// controllers' listeners must be plaintext.
	DynamicQuorum bool
	// FormatArgs are further arguments of 'kafka-storage.sh format', such as --add-scram.
	FormatArgs []string
	// Listeners are additional listeners, as NAME://HOST:PORT. They require a single-broker cluster, and Properties must
	// set listener.security.protocol.map.
	Listeners []string
	// LogDirs, if nonzero, gives each broker that many log directories, separate from its metadata log.
	LogDirs int
	// NodeJVMFlags, NodeEnv and NodeProperties add flags, NAME=VALUE variables and properties by node ID.
	NodeJVMFlags, NodeEnv map[int32][]string
	NodeProperties        map[int32]map[string]string
	// Jars holds named alternatives to Classpath, and NodeJars assigns them by node ID. See also [Cluster.SetClasspath].
	Jars     map[string][]string
	NodeJars map[int32]string
	// Network, if set, replaces the loopback interface. The cluster opens and closes it.
	Network Network
	// Users maps user names to passwords. If set, it must include Admin, and enables SASL/PLAIN and ACLs.
	Users map[string]string
	// JMX enables unauthenticated remote JMX on the loopback interface of each broker. See [Cluster.JMXPorts].
	JMX bool
}

// Network connects the nodes of a cluster. It simulates distance and outages.
type Network interface {
	Open() error
	// Attach returns the address of a node whose ports are reserved, and the prefix of the commands that run beside it.
	Attach(n *localkafka.Node) (host string, prefix []string)
	// IsCutOff reports whether this process cannot connect to a broker.
	IsCutOff(broker int32) bool
	Close() error
}

// Admin is the name of the superuser.
const Admin = "admin"

// ArchiveFlag is the prefix of the JVM flag that loads classes from a class data archive (JEP 350). A node ignores an
// archive that was created with a different class path.
const ArchiveFlag = "-XX:SharedArchiveFile="

func (s Spec) validate() error {
	switch {
	case len(s.Users) > 0 && s.Users[Admin] == "":
		return fmt.Errorf("users %v: expected %s among them", slices.Sorted(maps.Keys(s.Users)), Admin)
	case len(s.Listeners) > 0 && s.Brokers > 1:
		return fmt.Errorf("listeners %v for %d brokers: their ports allow only one", s.Listeners, s.Brokers)
	case s.Mode == versions.ZK && s.Controllers != 0:
		return fmt.Errorf("%d separate controllers: a ZooKeeper cluster has none", s.Controllers)
	}
	return nil
}

func (s Spec) base() localkafka.Spec {
	base := localkafka.Spec{
		Mode: s.Mode, Brokers: s.Brokers, Controllers: s.Controllers, Voters: s.Voters, First: s.First, Racks: s.Racks,
		KafkaDefaults: s.KafkaDefaults, Properties: s.Properties, Java: s.Java, Classpath: s.Classpath, JVMFlags: s.JVMFlags,
	}
	if s.Migratable {
		base.Controllers = 1
	}
	if len(s.Users) > 0 {
		base.ClientOpts = []kgo.Opt{kgo.SASL(plain.Auth{User: Admin, Pass: s.Users[Admin]}.AsMechanism())}
	}
	return base
}

// PatchedJars returns the paths of the bundle's jars in a distribution.
func PatchedJars(d localkafka.Distribution) []string { return lo.Without(d.Patched, d.Stock...) }
