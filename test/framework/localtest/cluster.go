package localtest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/samber/lo"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
)

// Cluster is a running cluster. Callers must Close it.
type Cluster struct {
	*localkafka.Cluster
	Spec Spec
	// JMXPorts maps each broker to the port of its JMX connector on 127.0.0.1, with Spec.JMX.
	JMXPorts map[int32]int

	network Network // Spec.Network while it is open
	phases  map[int32]MigrationPhase
	// controllers has the controllers in the configuration of each node that does not list all of them.
	controllers map[int32][]int32
	// mu guards phases and controllers.
	mu sync.Mutex
}

// Start is like [localkafka.Start].
func Start(ctx context.Context, spec Spec, dir string, log *slog.Logger) (*Cluster, error) {
	if err := spec.validate(); err != nil {
		return nil, err
	}
	base, err := localkafka.Prepare(spec.base(), dir, log)
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		Cluster:     base,
		Spec:        spec,
		JMXPorts:    map[int32]int{},
		phases:      map[int32]MigrationPhase{},
		controllers: map[int32][]int32{},
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) error {
	if c.Spec.Network != nil {
		if err := c.Spec.Network.Open(); err != nil {
			return err
		}
		c.network = c.Spec.Network
	}
	for _, n := range c.Nodes {
		if err := c.prepare(n); err != nil {
			return err
		}
	}
	if c.Spec.DynamicQuorum {
		return c.startDynamicQuorum(ctx)
	}

	nodes := c.Nodes
	if c.Spec.Migratable { // its controller stays stopped until StartMigration
		c.phases[localkafka.FirstController] = Migrating
		nodes = lo.Without(nodes, c.Node(localkafka.FirstController))
	}
	if err := c.FormatAll(ctx, c.Spec.FormatArgs...); err != nil {
		return err
	}
	return c.StartNodes(ctx, nodes)
}

// prepare applies the spec to a node.
func (c *Cluster) prepare(n *localkafka.Node) (err error) {
	n.Adjust = func(properties map[string]string) { c.adjust(n, properties) }
	n.Env, n.ServerFlags = c.Spec.NodeEnv[n.ID], c.Spec.NodeJVMFlags[n.ID]
	n.ToolFlags = lo.Filter(c.Spec.JVMFlags, func(flag string, _ int) bool { return strings.HasPrefix(flag, ArchiveFlag) })
	if network := c.network; network != nil {
		n.Host, n.Prefix = network.Attach(n)
		n.IsCutOff = func() bool { return network.IsCutOff(n.ID) }
	}
	n.Prefix = slices.Concat(n.Prefix, withoutDACOverride())
	if n.IsBroker() {
		n.Disks = lo.Times(c.Spec.LogDirs, func(i int) string { return filepath.Join(n.Dir, fmt.Sprint("logs-", i)) })
	}
	if n.IsBroker() && c.Spec.JMX {
		if c.JMXPorts[n.ID], err = c.ReservePort(); err != nil {
			return err
		}
		n.ServerFlags = slices.Concat(n.ServerFlags, jmxFlags(c.JMXPorts[n.ID]))
	}
	return c.SetClasspath(n.ID, c.Spec.NodeJars[n.ID])
}

// withoutDACOverride returns the prefix of a command that is subject to file permissions even as root, so that an
// unreadable file can be tested.
func withoutDACOverride() []string {
	if os.Geteuid() != 0 {
		return nil
	}
	return []string{"setpriv", "--pdeathsig=keep", "--bounding-set=-dac_override,-dac_read_search"}
}

func jmxFlags(port int) []string {
	const jmx = "-Dcom.sun.management.jmxremote."
	return []string{
		fmt.Sprint(jmx, "port=", port),
		jmx + "host=127.0.0.1",
		jmx + "authenticate=false",
		jmx + "ssl=false",
		"-Djava.rmi.server.hostname=127.0.0.1",
	}
}

// SetClasspath selects Spec.Jars[name] for the node's next start. An empty name selects Spec.Classpath.
func (c *Cluster) SetClasspath(id int32, name string) error {
	jars, exists := c.Spec.Jars[name]
	if name == "" {
		jars = c.Spec.Classpath
	} else if !exists {
		return fmt.Errorf("no jars named %q: the cluster has %v", name, slices.Sorted(maps.Keys(c.Spec.Jars)))
	}
	c.Node(id).Classpath = jars
	return nil
}

// ReplaceDisk wipes and reformats a broker's log directories. It fails if the broker is running.
func (c *Cluster) ReplaceDisk(id int32) error {
	n := c.Node(id)
	if n.Running() {
		return fmt.Errorf("replace the disk of node %d: it is running", id)
	}
	formatted, err := localkafka.ReadStorage(n)
	mustFormat := errors.Is(err, fs.ErrNotExist) // from Kafka 4.4, a broker lacks one of those files
	if err != nil && !mustFormat {
		return fmt.Errorf("replace the disk of node %d: %w", id, err)
	}
	for _, dir := range n.LogDirs() {
		if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)); err != nil {
			return fmt.Errorf("replace the disk of node %d: %w", id, err)
		}
	}
	if c.Spec.Mode == versions.ZK {
		return nil // ZooKeeper brokers format on startup
	}
	if mustFormat {
		return c.Format(context.Background(), id, append([]string{"--ignore-formatted"}, c.Spec.FormatArgs...)...)
	}
	return formatted.Write(id, n.LogDirs())
}

// Close kills all processes, and closes the network. It is idempotent.
func (c *Cluster) Close() error {
	err := c.Cluster.Close()
	if c.network != nil {
		err = errors.Join(err, c.network.Close())
		c.network = nil
	}
	return err
}

// Remove deletes the cluster's files; the cluster must be closed.
func (c *Cluster) Remove() error {
	if err := os.RemoveAll(c.Dir); err != nil {
		return fmt.Errorf("remove cluster directory: %w", err)
	}
	return nil
}
