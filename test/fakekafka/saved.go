package fakekafka

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/samber/lo"

	"observer-patch/test/framework/segment"
)

// savedFile holds the batches that a patched broker saved to a file before truncating them (rule 14 in
// docs/maintain/patch.md).
type savedFile struct {
	of TopicPartition
	// name is FROM.UNTIL.EPOCH.TOPICID.TOPIC-PARTITION, without the suffix.
	name    string
	dir     int
	batches []*batch
}

func (f savedFile) content() (data []byte) {
	for _, b := range f.batches {
		data = append(data, b.raw...)
	}
	return data
}

// save saves a replica's batches, starting at offset. It returns false if that would exceed observer.saved.max.bytes.
func (c *Cluster) save(p *partition, broker int32, offset int64) bool {
	l := p.logs[broker]
	f := savedFile{of: p.name(), dir: c.dirOf(p, broker), batches: slices.Clone(l.from(offset))}
	if len(f.batches) == 0 {
		return true
	}
	id := base64.RawURLEncoding.EncodeToString(p.topic.id[:])
	until := f.batches[len(f.batches)-1].end
	f.name = fmt.Sprintf("%d.%d.%d.%s.%.120s-%d", max(offset, l.start), until, l.latestEpoch(), id, p.topic.name, p.index)
	b := c.broker(broker)
	if slices.ContainsFunc(b.savedFiles(), func(other savedFile) bool { return other.name == f.name }) {
		return true
	}
	if c.exceedsSavedLimit(b, f) {
		return false
	}

	b.saved = append(b.saved, f)
	b.writeSaved(f)
	return true
}

// savedFiles returns the broker's saved files. After [Cluster.Mount], it first drops the files that were deleted from
// disk.
func (n *node) savedFiles() []savedFile {
	if n.mountedAt != "" {
		n.saved = slices.DeleteFunc(n.saved, func(f savedFile) bool {
			_, err := os.Stat(n.pathOf(f))
			return err != nil
		})
	}
	return n.saved
}

func (n *node) logDir(index int) string {
	if n.mountedAt == "" {
		return fmt.Sprint("/data/", index)
	}
	return filepath.Join(n.mountedAt, strconv.Itoa(index))
}

func (n *node) pathOf(f savedFile) string { return filepath.Join(n.logDir(f.dir), f.name+".saved.log") }

func (n *node) writeSaved(f savedFile) {
	if n.mountedAt != "" {
		lo.Must0(os.WriteFile(n.pathOf(f), f.content(), 0o600))
	}
}

func (n *node) deleteSaved() {
	for _, f := range n.savedFiles() {
		if n.mountedAt != "" {
			lo.Must0(os.Remove(n.pathOf(f)))
		}
	}
	n.saved = nil
}

// Mount creates real log directories for a broker below the absolute path root, and returns their paths. Use it to test
// commands that run on a broker's host.
//
// The directories contain meta.properties and the broker's saved files, including files that it saves later.
// DescribeLogDirs reports the new paths, and the broker notices when a file is deleted. Mount panics on a write error.
func (c *Cluster) Mount(broker int32, root string) (logDirs []string) {
	defer c.lock()()
	b := c.broker(broker)
	files := b.savedFiles()
	b.mountedAt = filepath.Join(root, fmt.Sprint("broker-", broker))
	for i := range c.spec.LogDirs {
		dir := b.logDir(i)
		meta := fmt.Appendf(nil, "version=1\ncluster.id=%s\nnode.id=%d\n", clusterID, broker)
		lo.Must0(os.MkdirAll(dir, 0o700))
		lo.Must0(os.WriteFile(filepath.Join(dir, "meta.properties"), meta, 0o600))
		logDirs = append(logDirs, dir)
	}
	for _, f := range files {
		b.writeSaved(f)
	}
	return logDirs
}

// Unmount undoes [Cluster.Mount]. The broker keeps the saved files that were not deleted.
func (c *Cluster) Unmount(broker int32) {
	defer c.lock()()
	b := c.broker(broker)
	b.savedFiles()
	lo.Must0(os.RemoveAll(b.mountedAt))
	b.mountedAt = ""
}

// SavedRecords returns the records in a broker's saved files of a partition.
func (c *Cluster) SavedRecords(topic string, partition, broker int32) (records []segment.Record) {
	defer c.lock()()
	for _, f := range c.broker(broker).savedFiles() {
		if f.of == (TopicPartition{Topic: topic, Partition: partition}) {
			for _, b := range f.batches {
				records = append(records, b.records...)
			}
		}
	}
	return records
}
