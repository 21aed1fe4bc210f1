// Package fault injects process, disk, network and configuration faults into local test clusters.
package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework/history"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/segment"
)

// Fault is a failure that can be injected and healed.
type Fault struct {
	// Name is recorded in the history, e.g. "kill -9".
	Name string
	// Nodes lists the target node IDs.
	Nodes []int32
	// inject and heal are called concurrently, once per target.
	inject action
	heal   action
}

type action func(context.Context, *localtest.Cluster, *localkafka.Node) error

// Inject applies the fault. It fails if a target is stopped or paused.
func (f Fault) Inject(ctx context.Context, c *localtest.Cluster) error {
	for _, id := range f.Nodes {
		if n := c.Node(id); n == nil || !n.Responsive() {
			return fmt.Errorf("%s: node %d is not running", f.Name, id)
		}
	}
	return f.each(ctx, c, f.inject)
}

// Heal reverts the fault and waits for restarted nodes to become ready.
func (f Fault) Heal(ctx context.Context, c *localtest.Cluster) error { return f.each(ctx, c, f.heal) }

func (f Fault) each(ctx context.Context, c *localtest.Cluster, do action) error {
	var g errgroup.Group
	for _, id := range f.Nodes {
		g.Go(func() error { return do(ctx, c, c.Node(id)) })
	}
	return g.Wait()
}

func kill(_ context.Context, _ *localtest.Cluster, n *localkafka.Node) error { return n.Kill() }

func restart(ctx context.Context, c *localtest.Cluster, n *localkafka.Node) error {
	if err := c.Restart(ctx, n.ID); err != nil {
		return err
	}
	if n.ID == localkafka.ZooKeeperID {
		return awaitZooKeeperSessions(ctx, c)
	}
	return nil
}

// awaitZooKeeperSessions waits until every live broker can read from ZooKeeper. It tests this with
// DescribeClientQuotas, because ZooKeeper stores the quotas. An open port is not enough: ZooKeeper accepts connections
// before it is ready, and a broker that connects too early can hang until its session expires.
func awaitZooKeeperSessions(ctx context.Context, c *localtest.Cluster) error {
	return c.Await(ctx, time.Minute, "the brokers have ZooKeeper sessions", func(ctx context.Context) error {
		for _, id := range c.LiveBrokers() {
			response, err := c.RequestBroker(ctx, id, kmsg.NewPtrDescribeClientQuotasRequest())
			if err != nil {
				return err
			}
			if err := kerr.ErrorForCode(response.(*kmsg.DescribeClientQuotasResponse).ErrorCode); err != nil {
				return err
			}
		}
		return nil
	})
}

// Kill sends SIGKILL. Healing restarts the nodes with their data intact.
func Kill(nodes ...int32) Fault {
	return Fault{Name: "kill -9", Nodes: nodes, inject: kill, heal: restart}
}

// Stop performs a controlled shutdown. It falls back to SIGKILL after 30 seconds, because the last broker cannot
// hand off leadership.
func Stop(nodes ...int32) Fault {
	return Fault{
		Name:  "stop",
		Nodes: nodes,
		heal:  restart,
		inject: func(ctx context.Context, _ *localtest.Cluster, n *localkafka.Node) error {
			ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
			defer cancel()
			if err := n.Stop(ctx); err != nil {
				return n.Kill()
			}
			return nil
		},
	}
}

// Pause sends SIGSTOP, which resembles a long GC pause.
func Pause(nodes ...int32) Fault {
	return Fault{
		Name:   history.PauseFault,
		Nodes:  nodes,
		inject: func(_ context.Context, _ *localtest.Cluster, n *localkafka.Node) error { return n.Pause() },
		heal:   func(_ context.Context, _ *localtest.Cluster, n *localkafka.Node) error { return n.Resume() },
	}
}

// PowerLoss kills brokers and discards their unflushed data.
func PowerLoss(nodes ...int32) Fault { return PowerLossIn("*", nodes...) }

// PowerLossIn is like [PowerLoss], but only the topics that match a pattern of [filepath.Match] lose data.
func PowerLossIn(topics string, nodes ...int32) Fault {
	return Fault{
		Name:  "power loss",
		Nodes: nodes,
		heal:  restart,
		inject: func(_ context.Context, _ *localtest.Cluster, n *localkafka.Node) error {
			return errors.Join(n.Kill(), truncateLogs(n.DataDir(), topics))
		},
	}
}

// StoredHighWatermarks returns the high watermarks that a broker would have after a crash, by names such as "orders-0".
func StoredHighWatermarks(n *localkafka.Node) (map[string]int64, error) {
	return readCheckpoint(filepath.Join(n.DataDir(), "replication-offset-checkpoint"))
}

// readCheckpoint returns the offset of each partition in a checkpoint file. A missing file has none.
func readCheckpoint(path string) (map[string]int64, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	offsets := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		var topic string
		var partition, offset int64
		// The first two lines, with the version and the number of entries, have fewer fields.
		if _, err := fmt.Sscan(line, &topic, &partition, &offset); err == nil {
			offsets[fmt.Sprintf("%s-%d", topic, partition)] = offset
		}
	}
	return offsets, nil
}

// truncateLogs truncates every partition of the topics in data to its recovery point, or to 0 if it has none.
func truncateLogs(data, topics string) error {
	points, err := readCheckpoint(filepath.Join(data, "recovery-point-offset-checkpoint"))
	if err != nil {
		return fmt.Errorf("recovery points: %w", err)
	}
	dirs, err := filepath.Glob(filepath.Join(data, topics+"-*", "partition.metadata"))
	if err != nil {
		return fmt.Errorf("partitions: %w", err)
	}
	for _, file := range dirs {
		dir := filepath.Dir(file)
		if strings.HasPrefix(filepath.Base(dir), "__cluster_metadata") {
			continue // flushed with every write
		}
		if err := segment.Truncate(dir, points[filepath.Base(dir)]); err != nil {
			return err
		}
	}
	return nil
}

// ReplaceDisk kills brokers and wipes their log directories.
func ReplaceDisk(nodes ...int32) Fault {
	return Fault{
		Name:  "disk replaced",
		Nodes: nodes,
		heal:  restart,
		inject: func(_ context.Context, c *localtest.Cluster, n *localkafka.Node) error {
			return errors.Join(n.Kill(), c.ReplaceDisk(n.ID))
		},
	}
}

// FailLogDir replaces a broker's log directory with a regular file, so that its next checkpoint fails with an I/O error
// (KIP-112, KIP-858). Healing restarts the broker with the directory restored.
func FailLogDir(node int32, dir string) Fault {
	moved := dir + ".failed"
	return Fault{
		Name:  "log directory failure",
		Nodes: []int32{node},
		inject: func(context.Context, *localtest.Cluster, *localkafka.Node) error {
			return errors.Join(os.Rename(dir, moved), os.WriteFile(dir, nil, 0o644))
		},
		heal: func(ctx context.Context, c *localtest.Cluster, n *localkafka.Node) error {
			if err := errors.Join(n.Kill(), os.Remove(dir), os.Rename(moved, dir)); err != nil {
				return err
			}
			return restart(ctx, c, n)
		},
	}
}

// Partition drops all packets to and from node, which must be behind the cluster's link.
func Partition(node int32) Fault { return Cut(link.CutAll, node) }

// Cut drops the packets of the given kinds of connections. The nodes must be behind the cluster's link.
func Cut(kinds link.Cut, nodes ...int32) Fault {
	return Fault{
		Name:  history.CutFault,
		Nodes: nodes,
		inject: func(_ context.Context, c *localtest.Cluster, _ *localkafka.Node) error {
			return link.Of(c).SetCut(kinds)
		},
		heal: func(_ context.Context, c *localtest.Cluster, _ *localkafka.Node) error {
			return link.Of(c).SetCut(link.CutNothing)
		},
	}
}

// LimitBandwidth limits the bandwidth toward the linked node, in bits per second.
func LimitBandwidth(node int32, bits int) Fault {
	return Fault{
		Name:  "slow link",
		Nodes: []int32{node},
		inject: func(_ context.Context, c *localtest.Cluster, _ *localkafka.Node) error {
			return link.Of(c).SetBandwidth(bits)
		},
		heal: func(_ context.Context, c *localtest.Cluster, _ *localkafka.Node) error {
			return link.Of(c).SetBandwidth(0)
		},
	}
}

// AddLatency delays packets to and from the linked node by oneWay.
func AddLatency(node int32, oneWay time.Duration) Fault {
	return Fault{
		Name:  "distance",
		Nodes: []int32{node},
		inject: func(_ context.Context, c *localtest.Cluster, _ *localkafka.Node) error {
			return link.Of(c).SetLatency(oneWay)
		},
		heal: func(_ context.Context, c *localtest.Cluster, _ *localkafka.Node) error {
			return link.Of(c).SetLatency(0)
		},
	}
}

// CorruptFile corrupts the nodes' observer ids files. kind is one of [Corruptions]. Healing writes good to the files.
func CorruptFile(kind string, good string, nodes ...int32) Fault {
	return Fault{
		Name:  "text file: " + kind,
		Nodes: nodes,
		inject: func(ctx context.Context, _ *localtest.Cluster, n *localkafka.Node) error {
			return corruptors[kind](ctx, n.IDsPath(), []byte(good))
		},
		heal: func(_ context.Context, _ *localtest.Cluster, n *localkafka.Node) error {
			return rewrite(n.IDsPath(), []byte(good))
		},
	}
}

// Corruptions lists the kinds that [CorruptFile] accepts.
var Corruptions = []string{"too large", "garbage", "deleted", "a directory", "rewritten in place"}

var corruptors = map[string]func(ctx context.Context, path string, good []byte) error{
	"too large": func(_ context.Context, path string, _ []byte) error {
		return os.WriteFile(path, bytes.Repeat([]byte("1\n"), 1<<20), 0o644)
	},
	"garbage": func(_ context.Context, path string, _ []byte) error {
		return os.WriteFile(path, []byte("\x00\xff{not an id}\n"), 0o644)
	},
	"deleted": func(_ context.Context, path string, _ []byte) error { return os.Remove(path) },
	"a directory": func(_ context.Context, path string, _ []byte) error {
		return errors.Join(os.Remove(path), os.Mkdir(path, 0o755))
	},
	// Exposes readers to empty and partial content.
	"rewritten in place": func(ctx context.Context, path string, good []byte) error {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for range 1000 {
			if err := os.WriteFile(path, good, 0o644); err != nil {
				return err
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-tick.C:
			}
		}
		return nil
	},
}

// rewrite replaces the file or directory at path with text.
func rewrite(path string, text []byte) error {
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}
