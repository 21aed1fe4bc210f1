package localkafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Cluster is a running Kafka cluster. Callers must Close it.
type Cluster struct {
	Spec  Spec
	Dir   string
	Nodes []*Node
	// ID is the cluster ID. It is empty in ZooKeeper mode.
	ID string

	byID map[int32]*Node
	// releases unlock the ports.
	releases []func()
	spawner  spawner
	log      *slog.Logger

	mu      sync.Mutex
	clients map[int32]*kgo.Client
	admin   *kgo.Client
}

// Start launches a cluster in dir, which must be absent or empty, and waits until all brokers are registered. On
// error, all processes are killed and dir is kept.
func Start(ctx context.Context, spec Spec, dir string, log *slog.Logger) (*Cluster, error) {
	c, err := Prepare(spec, dir, log)
	if err != nil {
		return nil, err
	}
	if err = c.FormatAll(ctx); err == nil {
		err = c.StartNodes(ctx, c.Nodes)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Prepare is the first step of [Start], for a caller that changes the nodes. It reserves their ports.
func Prepare(spec Spec, dir string, log *slog.Logger) (*Cluster, error) {
	if err := spec.validate(); err != nil {
		return nil, err
	}
	c := &Cluster{
		Spec:    spec,
		Dir:     dir,
		Nodes:   spec.nodes(),
		byID:    map[int32]*Node{},
		clients: map[int32]*kgo.Client{},
		spawner: newSpawner(),
		log:     log,
	}
	for _, n := range c.Nodes {
		c.byID[n.ID] = n
		n.cluster, n.Host, n.Classpath = c, "127.0.0.1", spec.Classpath
		n.Dir = filepath.Join(dir, fmt.Sprintf("node-%d", n.ID))
		var err error
		if n.Port, err = c.ReservePort(); err == nil && n.role == roleCombined {
			n.QuorumPort, err = c.ReservePort()
		}
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// StartNodes starts formatted nodes, and waits until all brokers of the cluster are registered.
func (c *Cluster) StartNodes(ctx context.Context, nodes []*Node) error {
	began := time.Now()
	nodes = slices.Clone(nodes)
	slices.SortStableFunc(nodes, func(a, b *Node) int { return startOrder(a, c.Spec.First) - startOrder(b, c.Spec.First) })
	for _, n := range nodes {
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

// Rack returns a broker's default broker.rack, which is different for every broker.
func Rack(broker int32) string { return fmt.Sprintf("zone-%d", broker) }

// Close kills all processes and waits for them to exit. It is idempotent.
func (c *Cluster) Close() error {
	c.mu.Lock()
	for _, cl := range c.clients {
		cl.Close()
	}
	clear(c.clients)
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
		close(c.spawner)
		c.spawner = nil
	}
	for _, release := range c.releases {
		release()
	}
	c.releases = nil
	return errors.Join(errs...)
}

// Node returns the node with the given ID, or nil.
func (c *Cluster) Node(id int32) *Node { return c.byID[id] }

// BrokerIDs returns the ids of all brokers, running or not.
func (c *Cluster) BrokerIDs() []int32 { return c.ids((*Node).IsBroker) }

// LiveBrokers returns the brokers that are running, unpaused and not cut off. Recently started or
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

// Addrs returns the host:port of every broker.
func (c *Cluster) Addrs() []string {
	var out []string
	for _, id := range c.BrokerIDs() {
		out = append(out, c.byID[id].Addr())
	}
	return out
}
