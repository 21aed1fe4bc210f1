package localkafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/upstream/versions"
)

// Cluster is a running Kafka cluster. Callers must Close it.
type Cluster struct {
	Spec  Spec
	Dir   string
	Nodes []*Node
	// ID is the cluster ID. In ZooKeeper mode it is empty until a migration starts.
	ID string

	byID    map[int32]*Node
	ports   *ports
	network Network // Spec.Network while it is open
	spawner *spawner
	log     *slog.Logger

	mu      sync.Mutex
	clients map[int32]*kgo.Client
	// forwards holds the clients for requests that brokers forward to the controller; see forwardTimeout.
	forwards map[int32]*kgo.Client
	admin    *kgo.Client
}

// Start launches a cluster in dir, which must be absent or empty, and waits until all brokers are registered. On
// error, all processes are killed and dir is kept.
func Start(ctx context.Context, spec Spec, dir string, log *slog.Logger) (*Cluster, error) {
	if err := spec.validate(); err != nil {
		return nil, err
	}
	c := &Cluster{
		Spec:     spec,
		Dir:      dir,
		byID:     map[int32]*Node{},
		clients:  map[int32]*kgo.Client{},
		forwards: map[int32]*kgo.Client{},
		log:      log,
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) error {
	began := time.Now()
	if err := c.prepareNodes(); err != nil {
		return err
	}
	if c.Spec.Mode == versions.KRaft {
		if err := c.format(ctx); err != nil {
			return err
		}
	}
	// The controller of a migration stays stopped until StartMigration.
	nodes := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n.phase == Migrating })
	slices.SortStableFunc(nodes, func(a, b *Node) int { return startOrder(a, c.Spec.First) - startOrder(b, c.Spec.First) })
	for _, n := range nodes {
		if c.Spec.DynamicQuorum && !n.IsController() {
			if err := c.awaitCommittedVoters(ctx); err != nil {
				return err
			}
		}
		if err := n.Start(); err != nil {
			return err
		}
		if n.role == roleZooKeeper {
			if err := c.Await(ctx, c.Patience(), "ZooKeeper answers", n.listening); err != nil {
				return err
			}
		}
		if n.ID == c.Spec.First {
			if err := c.AwaitBrokers(ctx, n.ID); err != nil {
				return err
			}
		}
	}
	if err := c.AwaitBrokers(ctx, c.BrokerIDs()...); err != nil {
		return err
	}
	c.log.Info("cluster is up", "mode", c.Spec.Mode, "brokers", c.Spec.Brokers, "controllers", c.Spec.Controllers,
		"took", time.Since(began).Round(100*time.Millisecond))
	return nil
}

// prepareNodes reserves ports and writes every node's directory.
func (c *Cluster) prepareNodes() (err error) {
	// A container engine needs all capabilities to run a process as root.
	if c.spawner, err = newSpawner(c.Spec.Command == nil); err != nil {
		return err
	}
	if c.ports, err = newPorts(); err != nil {
		return err
	}
	if c.Spec.Network != nil {
		if err := c.Spec.Network.Open(); err != nil {
			return err
		}
		c.network = c.Spec.Network
	}
	for _, node := range c.Spec.nodes() {
		if err := c.prepareNode(node); err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, node)
		c.byID[node.ID] = node
	}
	// Write the files only after all ports are reserved, because a node's configuration refers to other nodes' ports.
	for _, n := range c.Nodes {
		if err := c.writeFiles(n); err != nil {
			return err
		}
	}
	return nil
}

// prepareNode gives a node its directory, command line and ports.
func (c *Cluster) prepareNode(node *Node) (err error) {
	node.Dir = filepath.Join(c.Dir, fmt.Sprintf("node-%d", node.ID))
	node.java, node.command, node.onExit = c.Spec.Java, c.Spec.Command, c.Spec.OnExit
	node.spawner = c.spawner
	node.host = "127.0.0.1"
	node.flags = slices.Concat(c.Spec.JVMFlags, c.Spec.NodeJVMFlags[node.ID])
	node.env = c.Spec.NodeEnv[node.ID]
	if node.classpath, err = c.Spec.classpath(c.Spec.NodeJars[node.ID]); err != nil {
		return err
	}
	if node.Port, err = c.ports.reserve(); err != nil {
		return err
	}
	if node.role == roleCombined {
		if node.QuorumPort, err = c.ports.reserve(); err != nil {
			return err
		}
	}
	if c.network != nil {
		node.network = c.network
		node.host, node.prefix = c.network.Attach(node)
	}
	if c.Spec.JMX && node.IsBroker() {
		node.JMXPort, err = c.ports.reserve()
	}
	return err
}

// startOrder ranks nodes for startup: ZooKeeper and controllers, Spec.First, then the rest.
func startOrder(n *Node, first int32) int {
	switch {
	case !n.IsBroker():
		return 0
	case n.ID == first:
		return 1
	}
	return 2
}

// SetClasspath selects Spec.Jars[name] for the node's next start. An empty name selects Spec.Classpath.
func (c *Cluster) SetClasspath(id int32, name string) error {
	jars, err := c.Spec.classpath(name)
	if err != nil {
		return err
	}
	n := c.byID[id]
	n.mu.Lock()
	defer n.mu.Unlock()
	n.classpath = jars
	return nil
}

// Rack returns a broker's default broker.rack, which is different for every broker.
func Rack(broker int32) string { return fmt.Sprintf("zone-%d", broker) }

// Close kills all processes and waits for them to exit. It is idempotent.
func (c *Cluster) Close() error {
	c.mu.Lock()
	for _, clients := range []map[int32]*kgo.Client{c.clients, c.forwards} {
		for _, cl := range clients {
			cl.Close()
		}
		clear(clients)
	}
	if c.admin != nil {
		c.admin.Close()
		c.admin = nil
	}
	c.mu.Unlock()
	var errs []error
	for _, n := range slices.Backward(c.Nodes) { // brokers before ZooKeeper and controllers
		errs = append(errs, n.Kill())
	}
	if c.spawner != nil {
		c.spawner.close()
		c.spawner = nil
	}
	if c.network != nil {
		errs = append(errs, c.network.Close())
		c.network = nil
	}
	if c.ports != nil {
		c.ports.release()
		c.ports = nil
	}
	return errors.Join(errs...)
}

// Remove deletes the cluster's files; the cluster must be closed.
func (c *Cluster) Remove() error {
	if err := os.RemoveAll(c.Dir); err != nil {
		return fmt.Errorf("remove cluster directory: %w", err)
	}
	return nil
}

// Node returns the node with the given ID, or nil.
func (c *Cluster) Node(id int32) *Node { return c.byID[id] }

// BrokerIDs returns the ids of all brokers, running or not.
func (c *Cluster) BrokerIDs() []int32 { return c.ids((*Node).IsBroker) }

// LiveBrokers returns the brokers that are running, unpaused and not cut off by [CutInbound]. Recently started or
// resumed brokers come last, because their metadata may be stale.
func (c *Cluster) LiveBrokers() []int32 {
	ids := c.ids(func(n *Node) bool { return n.IsBroker() && n.Responsive() && !n.isCutOff() })
	slices.SortStableFunc(ids, func(a, b int32) int {
		return c.byID[a].responsiveSince().Compare(c.byID[b].responsiveSince())
	})
	return ids
}

func (c *Cluster) ids(want func(*Node) bool) []int32 {
	var out []int32
	for _, n := range c.Nodes {
		if want(n) {
			out = append(out, n.ID)
		}
	}
	return out
}

// kafkaNodes returns all nodes except ZooKeeper. In KRaft mode, the first node is always a controller.
func (c *Cluster) kafkaNodes() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n.role == roleZooKeeper })
}

// Addrs returns the host:port of every broker.
func (c *Cluster) Addrs() []string {
	var out []string
	for _, id := range c.BrokerIDs() {
		out = append(out, c.byID[id].Addr())
	}
	return out
}
