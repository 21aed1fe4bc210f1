// Package fault holds what can go wrong with a cluster. A scenario decides when it happens.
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

	"golang.org/x/sync/errgroup"

	"observer-patch/internal/lab/cluster"
	"observer-patch/internal/lab/segment"
)

// Fault is something bad that can be made to happen, and undone.
type Fault struct {
	// Name goes into the history, for example "kill -9".
	Name string
	// Nodes are the ids of the nodes that it hits.
	Nodes []int32
	// inject and heal act on one node. The nodes are hit side by side.
	inject, heal func(context.Context, *cluster.Cluster, *cluster.Node) error
}

// Inject makes the fault happen. All nodes have to run.
func (f Fault) Inject(ctx context.Context, c *cluster.Cluster) error {
	for _, id := range f.Nodes {
		if n := c.Node(id); n == nil || !n.Answers() {
			return fmt.Errorf("%s: node %d is not running", f.Name, id)
		}
	}
	return f.each(ctx, c, f.inject)
}

// Heal undoes the fault. The nodes take part in the cluster again when it returns.
func (f Fault) Heal(ctx context.Context, c *cluster.Cluster) error { return f.each(ctx, c, f.heal) }

func (f Fault) each(ctx context.Context, c *cluster.Cluster, do func(context.Context, *cluster.Cluster, *cluster.Node) error) error {
	var g errgroup.Group
	for _, id := range f.Nodes {
		g.Go(func() error { return do(ctx, c, c.Node(id)) })
	}
	return g.Wait()
}

func kill(_ context.Context, _ *cluster.Cluster, n *cluster.Node) error { return n.Kill() }

func restart(ctx context.Context, c *cluster.Cluster, n *cluster.Node) error {
	return c.Restart(ctx, n.ID)
}

// Kill is kill -9. Healing restarts the nodes on their data.
func Kill(nodes ...int32) Fault {
	return Fault{Name: "kill -9", Nodes: nodes, inject: kill, heal: restart}
}

// Stop shuts brokers down in order, and kills those that do not manage it within 30 seconds: the last
// one finds nobody to hand its partitions to.
func Stop(nodes ...int32) Fault {
	return Fault{Name: "stop", Nodes: nodes, heal: restart,
		inject: func(ctx context.Context, _ *cluster.Cluster, n *cluster.Node) error {
			ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
			defer cancel()
			if err := n.Stop(ctx); err != nil {
				return n.Kill()
			}
			return nil
		}}
}

// Pause is SIGSTOP: the node keeps its connections and answers nothing, as in a long garbage collection.
func Pause(nodes ...int32) Fault {
	return Fault{Name: "pause", Nodes: nodes,
		inject: func(_ context.Context, _ *cluster.Cluster, n *cluster.Node) error { return n.Pause() },
		heal:   func(_ context.Context, _ *cluster.Cluster, n *cluster.Node) error { return n.Resume() }}
}

// PowerLoss kills brokers and then cuts every log back to its recovery point: what was not flushed is gone.
func PowerLoss(nodes ...int32) Fault {
	return Fault{Name: "power loss", Nodes: nodes, heal: restart,
		inject: func(_ context.Context, _ *cluster.Cluster, n *cluster.Node) error {
			return errors.Join(n.Kill(), cutLogs(n.DataDir()))
		}}
}

// cutLogs cuts every partition in the directory back to its recovery point, 0 for those without one.
func cutLogs(data string) error {
	text, err := os.ReadFile(filepath.Join(data, "recovery-point-offset-checkpoint"))
	if err != nil && !errors.Is(err, os.ErrNotExist) { // missing: no log was flushed yet
		return fmt.Errorf("recovery points: %w", err)
	}
	points := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		var topic string
		var partition, offset int64
		if n, _ := fmt.Sscan(line, &topic, &partition, &offset); n == 3 {
			points[fmt.Sprintf("%s-%d", topic, partition)] = offset
		}
	}
	dirs, err := filepath.Glob(filepath.Join(data, "*-*", "partition.metadata"))
	if err != nil {
		return fmt.Errorf("partitions: %w", err)
	}
	for _, file := range dirs {
		dir := filepath.Dir(file)
		if strings.HasPrefix(filepath.Base(dir), "__cluster_metadata") {
			continue // flushed with every write
		}
		if err := segment.Cut(dir, points[filepath.Base(dir)]); err != nil {
			return err
		}
	}
	return nil
}

// NewDisk kills brokers and replaces their disks by empty ones.
func NewDisk(nodes ...int32) Fault {
	return Fault{Name: "disk replaced", Nodes: nodes, heal: restart,
		inject: func(_ context.Context, c *cluster.Cluster, n *cluster.Node) error {
			return errors.Join(n.Kill(), c.ReplaceDisk(n.ID))
		}}
}

// Cut cuts the link of the broker that is behind one. No connection is closed.
func Cut(node int32) Fault {
	return Fault{Name: "cut link", Nodes: []int32{node},
		inject: func(_ context.Context, c *cluster.Cluster, _ *cluster.Node) error { return c.Cut(true) },
		heal:   func(_ context.Context, c *cluster.Cluster, _ *cluster.Node) error { return c.Cut(false) }}
}

// Slow lets the link carry so many bits per second towards the broker that is behind it.
func Slow(node int32, bits int) Fault {
	return Fault{Name: "slow link", Nodes: []int32{node},
		inject: func(_ context.Context, c *cluster.Cluster, _ *cluster.Node) error { return c.Slow(bits) },
		heal:   func(_ context.Context, c *cluster.Cluster, _ *cluster.Node) error { return c.Slow(0) }}
}

// Distant lets packets travel that long between all others and the broker that is behind the link.
func Distant(node int32, oneWay time.Duration) Fault {
	return Fault{Name: "distance", Nodes: []int32{node},
		inject: func(_ context.Context, c *cluster.Cluster, _ *cluster.Node) error { return c.Delay(oneWay) },
		heal:   func(_ context.Context, c *cluster.Cluster, _ *cluster.Node) error { return c.Delay(0) }}
}

// File damages the text files with observers in one of the ways that Damages names. Healing writes
// the good text again.
func File(kind string, good string, nodes ...int32) Fault {
	return Fault{Name: "text file: " + kind, Nodes: nodes,
		inject: func(ctx context.Context, _ *cluster.Cluster, n *cluster.Node) error {
			return damages[kind](ctx, n.IDsPath(), []byte(good))
		},
		heal: func(_ context.Context, _ *cluster.Cluster, n *cluster.Node) error {
			return rewrite(n.IDsPath(), []byte(good))
		}}
}

// Damages are the ways in which a text file can be damaged.
var Damages = []string{"too large", "garbage", "deleted", "a directory", "rewritten in place"}

var damages = map[string]func(ctx context.Context, path string, good []byte) error{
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
	// Readers meet it empty and half full.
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

// rewrite replaces whatever is at the path by a file with the text.
func rewrite(path string, text []byte) error {
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}
