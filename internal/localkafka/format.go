package localkafka

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"observer-patch/internal/upstream/release"
)

// format formats all KRaft nodes. To save JVM launches, StorageTool formats only the first; the rest get copies with
// their own node and directory IDs.
func (c *Cluster) format(ctx context.Context) error {
	first := c.kafkaNodes()[0]
	if err := first.formatStorage(ctx, uuid()); err != nil {
		return err
	}
	meta, err := os.ReadFile(filepath.Join(first.DataDir(), "meta.properties"))
	if err != nil {
		return fmt.Errorf("formatted storage: %w", err)
	}
	boot, err := os.ReadFile(filepath.Join(first.DataDir(), "bootstrap.checkpoint"))
	if err != nil {
		return fmt.Errorf("formatted storage: %w", err)
	}
	for _, n := range c.kafkaNodes()[1:] {
		own := nodeID.ReplaceAll(meta, fmt.Appendf(nil, "node.id=%d", n.ID))
		if bytes.Equal(own, meta) {
			return fmt.Errorf("formatted storage: no node.id in meta.properties of node %d:\n%s", first.ID, meta)
		}
		if err := formatDirs(append(n.LogDirs(), n.DataDir()), own, boot); err != nil {
			return err
		}
	}
	return nil
}

// formatStorage runs StorageTool on the node.
func (n *Node) formatStorage(ctx context.Context, clusterID string) error {
	args := slices.Concat(jvmFlags(), n.archiveFlags(), []string{"-Xmx128m"}, runtimeFlags(n.Dir, n.classpath), []string{
		"kafka.tools.StorageTool", "format", "--cluster-id=" + clusterID, "--config", filepath.Join(n.Dir, "node.properties"),
	})
	cmd := exec.CommandContext(ctx, n.java, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("format storage with upstream's StorageTool: %w\n%s", err, out)
	}
	return nil
}

// formatDirs writes the storage metadata to each directory, with a fresh directory ID.
func formatDirs(dirs []string, meta, boot []byte) error {
	var errs []error
	for _, dir := range dirs {
		meta = directoryID.ReplaceAll(meta, []byte("directory.id="+uuid()))
		errs = append(errs, os.MkdirAll(dir, 0o755),
			os.WriteFile(filepath.Join(dir, "meta.properties"), meta, 0o644),
			os.WriteFile(filepath.Join(dir, "bootstrap.checkpoint"), boot, 0o644))
	}
	return errors.Join(errs...)
}

// ReplaceDisk wipes and reformats a broker's log directories. It fails if the broker is running.
func (c *Cluster) ReplaceDisk(id int32) error {
	n := c.byID[id]
	if n.Running() {
		return fmt.Errorf("replace the disk of node %d: it is running", id)
	}
	var files [2][]byte
	for i, name := range []string{"meta.properties", "bootstrap.checkpoint"} {
		var err error
		if files[i], err = os.ReadFile(filepath.Join(n.DataDir(), name)); err != nil && c.Spec.Mode == release.KRaft {
			return fmt.Errorf("replace the disk of node %d: %w", id, err)
		}
	}
	for _, dir := range n.LogDirs() {
		if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)); err != nil {
			return fmt.Errorf("replace the disk of node %d: %w", id, err)
		}
	}
	if c.Spec.Mode == release.ZK {
		return nil // ZooKeeper brokers format on startup
	}
	return formatDirs(n.LogDirs(), files[0], files[1])
}

var (
	nodeID      = regexp.MustCompile(`(?m)^node\.id=.*$`)
	directoryID = regexp.MustCompile(`(?m)^directory\.id=.*$`)
)

// uuid returns a random Kafka Uuid: 16 bytes in unpadded base64url. Like Uuid.randomUuid, it avoids a leading dash.
func uuid() string {
	for {
		var b [16]byte
		_, _ = rand.Read(b[:]) // never fails, see crypto/rand
		b[6] = b[6]&0x0f | 0x40
		b[8] = b[8]&0x3f | 0x80
		if s := base64.RawURLEncoding.EncodeToString(b[:]); !strings.HasPrefix(s, "-") {
			return s
		}
	}
}
