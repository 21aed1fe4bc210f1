package localkafka

import (
	"cmp"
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
	"strings"
	"time"

	"observer-patch/internal/upstream/versions"
)

// FormatAll writes the configuration of all nodes. With KRaft, it also formats them; see [Cluster.Format].
func (c *Cluster) FormatAll(ctx context.Context, args ...string) error {
	for _, n := range c.Nodes {
		if err := c.WriteConfig(n); err != nil {
			return err
		}
	}
	if c.Spec.Mode == versions.ZK {
		return nil
	}

	// To save JVM launches, run Kafka's StorageTool only for the first node, which is a controller. Every other node gets
	// a copy of the resulting files. From Kafka 4.4, there are none to copy, because they depend on the node's role.
	c.ID = NewUUID()
	for _, n := range c.Nodes {
		formatted, err := ReadStorage(c.Nodes[0])
		if errors.Is(err, fs.ErrNotExist) {
			err = c.Format(ctx, n.ID, args...)
		} else if err == nil {
			err = formatted.Write(n.ID, append(n.LogDirs(), n.DataDir()))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Format runs 'kafka-storage.sh format' for a node, with the cluster's ID and args.
func (c *Cluster) Format(ctx context.Context, id int32, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, c.Patience())
	defer cancel()
	n := c.byID[id]
	format := []string{"format", "--cluster-id=" + c.ID, "--config", n.ConfigPath()}
	out, err := n.RunTool(ctx, StorageClass, append(format, args...)...)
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
	line := n.commandLine(append(JVMFlags(n.ToolFlags), "-Xmx128m"), class, args...)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.WaitDelay = time.Second // after a cancellation, a script's child may still hold the pipe
	out, err := cmd.CombinedOutput()
	if err != nil {
		return string(out), fmt.Errorf("%s %s: %w\n%s", class, strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// Storage is the content of a freshly formatted directory of a static quorum.
type Storage struct{ meta, bootstrap []byte }

// ReadStorage reads the files with which a node was formatted.
func ReadStorage(n *Node) (Storage, error) {
	meta, metaErr := os.ReadFile(filepath.Join(n.DataDir(), "meta.properties"))
	bootstrap, bootstrapErr := os.ReadFile(filepath.Join(n.DataDir(), "bootstrap.checkpoint"))
	return Storage{meta, bootstrap}, cmp.Or(metaErr, bootstrapErr)
}

// Write formats each directory for a node, with a fresh directory ID.
func (s Storage) Write(node int32, dirs []string) error {
	var errs []error
	for _, dir := range dirs {
		meta := nodeID.ReplaceAll(s.meta, fmt.Appendf(nil, "node.id=%d", node))
		meta = directoryID.ReplaceAll(meta, []byte("directory.id="+NewUUID()))
		errs = append(errs,
			os.MkdirAll(dir, 0o755),
			os.WriteFile(filepath.Join(dir, "meta.properties"), meta, 0o644),
			os.WriteFile(filepath.Join(dir, "bootstrap.checkpoint"), s.bootstrap, 0o644),
		)
	}
	return errors.Join(errs...)
}

var (
	nodeID      = regexp.MustCompile(`(?m)^node\.id=.*$`)
	directoryID = regexp.MustCompile(`(?m)^directory\.id=.*$`)
)

// NewUUID returns a random Kafka Uuid: 16 bytes in unpadded base64url. Like Uuid.randomUuid, it avoids a leading dash.
func NewUUID() string {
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
