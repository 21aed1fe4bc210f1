package localkafka

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/upstream/versions"
)

// format formats all KRaft nodes.
func (c *Cluster) format(ctx context.Context) error {
	c.ID = uuid()
	if c.Spec.DynamicQuorum {
		return c.formatDynamicQuorum(ctx)
	}
	// To save JVM launches, run Kafka's StorageTool only for the first node. Every other node gets a copy of the resulting
	// files, with its own IDs.
	first := c.kafkaNodes()[0]
	if err := c.Format(ctx, first.ID); err != nil {
		return err
	}
	formatted, err := readStorage(first.DataDir())
	if errors.Is(err, fs.ErrNotExist) { // from Kafka 4.4, the files depend on the node's role
		return c.formatEach(ctx, c.kafkaNodes()[1:])
	}
	if err != nil {
		return err
	}
	for _, n := range c.kafkaNodes()[1:] {
		own := formatted
		own.meta = nodeID.ReplaceAll(formatted.meta, fmt.Appendf(nil, "node.id=%d", n.ID))
		if bytes.Equal(own.meta, formatted.meta) {
			return fmt.Errorf("formatted storage: no node.id in meta.properties of node %d:\n%s", first.ID, formatted.meta)
		}
		if err := own.write(append(n.LogDirs(), n.DataDir())); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) formatEach(ctx context.Context, nodes []*Node) error {
	for _, n := range nodes {
		if err := c.Format(ctx, n.ID); err != nil {
			return err
		}
	}
	return nil
}

// formatDynamicQuorum runs StorageTool for every node, because it writes the voters into each controller's snapshot.
func (c *Cluster) formatDynamicQuorum(ctx context.Context) error {
	var voters []string
	for _, id := range c.ControllerIDs() {
		voters = append(voters, fmt.Sprintf("%d@%s:%s", id, c.byID[id].QuorumAddr(), uuid()))
	}
	for _, n := range c.Nodes {
		var args []string
		if n.IsController() {
			args = []string{"--initial-controllers", strings.Join(voters, ",")}
		}
		if err := c.Format(ctx, n.ID, args...); err != nil {
			return err
		}
	}
	return nil
}

// Format runs 'kafka-storage.sh format' for a node, with the cluster's ID, Spec.FormatArgs and args.
func (c *Cluster) Format(ctx context.Context, id int32, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, c.Patience())
	defer cancel()
	n := c.byID[id]
	format := []string{"format", "--cluster-id=" + c.ID, "--config", n.ConfigPath()}
	out, err := n.RunTool(ctx, StorageClass, slices.Concat(format, c.Spec.FormatArgs, args)...)
	if err == nil {
		return nil
	}
	err = errors.Unwrap(err)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("%w after %v", ErrTimeout, c.Patience())
	}
	err = fmt.Errorf("format the storage of node %d: %w\n%s", id, err, out)
	return errors.Join(err, os.WriteFile(n.LogPath(), []byte(out), 0o644))
}

// RunTool runs the main class behind one of Kafka's scripts on the node's class path, and returns its combined
// output. The error includes that output.
func (n *Node) RunTool(ctx context.Context, class string, args ...string) (string, error) {
	line := n.commandLine(append(JVMFlags(n.archiveFlags()), "-Xmx128m"), class, args...)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.WaitDelay = time.Second // after a cancellation, a script's child may still hold the pipe
	out, err := cmd.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("%s %s: %w\n%s", class, strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// storage is the content of a freshly formatted directory of a static quorum.
type storage struct {
	meta      []byte
	bootstrap []byte
}

func readStorage(dir string) (storage, error) {
	meta, err := os.ReadFile(filepath.Join(dir, "meta.properties"))
	if err != nil {
		return storage{}, fmt.Errorf("formatted storage: %w", err)
	}
	bootstrap, err := os.ReadFile(filepath.Join(dir, "bootstrap.checkpoint"))
	if err != nil {
		return storage{}, fmt.Errorf("formatted storage: %w", err)
	}
	return storage{meta: meta, bootstrap: bootstrap}, nil
}

// write formats each directory, with a fresh directory ID.
func (s storage) write(dirs []string) error {
	var errs []error
	for _, dir := range dirs {
		meta := directoryID.ReplaceAll(s.meta, []byte("directory.id="+uuid()))
		errs = append(errs,
			os.MkdirAll(dir, 0o755),
			os.WriteFile(filepath.Join(dir, "meta.properties"), meta, 0o644),
			os.WriteFile(filepath.Join(dir, "bootstrap.checkpoint"), s.bootstrap, 0o644),
		)
	}
	return errors.Join(errs...)
}

// ReplaceDisk wipes and reformats a broker's log directories. It fails if the broker is running.
func (c *Cluster) ReplaceDisk(id int32) error {
	n := c.byID[id]
	if n.Running() {
		return fmt.Errorf("replace the disk of node %d: it is running", id)
	}
	formatted, err := readStorage(n.DataDir())
	if err != nil && c.Spec.Mode == versions.KRaft {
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
	return formatted.write(n.LogDirs())
}

var (
	nodeID      = regexp.MustCompile(`(?m)^node\.id=.*$`)
	directoryID = regexp.MustCompile(`(?m)^directory\.id=.*$`)
)

// uuid returns a random Kafka Uuid: 16 bytes in unpadded base64url. Like Uuid.randomUuid, it avoids a leading dash.
func uuid() string {
	for {
		var b [16]byte
		_, _ = rand.Read(b[:])  // never fails, see crypto/rand
		b[6] = b[6]&0x0f | 0x40 // version 4
		b[8] = b[8]&0x3f | 0x80 // the variant of RFC 4122
		if s := base64.RawURLEncoding.EncodeToString(b[:]); !strings.HasPrefix(s, "-") {
			return s
		}
	}
}
