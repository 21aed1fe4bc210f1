package segment

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// partitionDir matches the directory of a replica. It excludes deleted, stray and future replicas.
var partitionDir = regexp.MustCompile(`^.+-\d+$`)

// Comparison compares the replicas of all partitions on running brokers, batch by batch.
type Comparison struct {
	logDirs []string
	// ends maps each partition to its largest log end offset at the first check. Later records are ignored, so the
	// comparison can succeed while writes continue.
	ends map[string]int64
}

// NewComparison returns a comparison of the replicas in the given log directories.
func NewComparison(logDirs ...string) *Comparison {
	return &Comparison{logDirs: logDirs, ends: map[string]int64{}}
}

// Check returns an error if a replica lags, if two replicas contain different batches, or if no partition has two
// replicas. Call it repeatedly until it succeeds. It ignores offsets that retention or compaction may have removed from
// one of the replicas.
func (c *Comparison) Check() error {
	replicas := map[string][]string{}
	for _, logDir := range c.logDirs {
		entries, err := os.ReadDir(logDir)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if name := entry.Name(); entry.IsDir() && partitionDir.MatchString(name) {
				replicas[name] = append(replicas[name], filepath.Join(logDir, name))
			}
		}
	}

	delete(replicas, "__cluster_metadata-0")
	maps.DeleteFunc(replicas, func(_ string, dirs []string) bool { return len(dirs) < 2 })
	if len(replicas) == 0 {
		return fmt.Errorf("no partition has two replicas in %v", c.logDirs)
	}

	var problems []error
	for _, partition := range slices.Sorted(maps.Keys(replicas)) {
		problems = append(problems, c.checkPartition(partition, replicas[partition]))
	}
	return errors.Join(problems...)
}

func (c *Comparison) checkPartition(partition string, dirs []string) error {
	var logs []replicaLog
	var end int64
	for _, dir := range dirs {
		log, err := readLog(dir)
		if err != nil {
			return fmt.Errorf("read %s: %w", dir, err)
		}
		logs = append(logs, log)
		end = max(end, log.end)
	}
	if first, known := c.ends[partition]; known {
		end = min(end, first)
	}
	c.ends[partition] = end

	for _, log := range logs {
		if log.end < end {
			return fmt.Errorf("%s ends at offset %d, and another replica at %d", log.dir, log.end, end)
		}
		for _, other := range logs {
			if err := log.checkHasBatchesOf(other, end); err != nil {
				return err
			}
		}
	}
	return nil
}

type replicaLog struct {
	dir string
	// start and end delimit the offsets that retention and compaction have not touched.
	start, end int64
	// checksums maps the base offset of each batch to a checksum of all its bytes, including the leader epoch.
	checksums map[int64]uint32
}

func (l *replicaLog) checkHasBatchesOf(other replicaLog, until int64) error {
	from := max(l.start, other.start)
	for _, offset := range slices.Sorted(maps.Keys(other.checksums)) {
		if from <= offset && offset < until && l.checksums[offset] != other.checksums[offset] {
			return fmt.Errorf("%s lacks the batch that %s has at offset %d", l.dir, other.dir, offset)
		}
	}
	return nil
}

func readLog(dir string) (replicaLog, error) {
	log := replicaLog{dir: dir, checksums: map[int64]uint32{}}
	segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		return log, err
	}

	for i, path := range segments {
		if log.end, err = strconv.ParseInt(strings.TrimSuffix(filepath.Base(path), ".log"), 10, 64); err != nil {
			return log, err
		}
		if i == 0 {
			log.start = max(log.end, firstDirtyOffset(dir))
		}
		if err := log.readSegment(path); err != nil {
			return log, err
		}
	}
	return log, nil
}

func (l *replicaLog) readSegment(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	for reader := recordbatch.NewReader(bufio.NewReader(file)); ; {
		batch, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		l.checksums[batch.BaseOffset] = crc32.ChecksumIEEE(batch.Raw)
		l.end = batch.LastOffset + 1
	}
}

// firstDirtyOffset returns the offset up to which the cleaner has compacted a replica, or 0.
func firstDirtyOffset(dir string) int64 {
	checkpoint, _ := os.ReadFile(filepath.Join(dir, "..", "cleaner-offset-checkpoint")) // the file may not exist
	for line := range strings.Lines(string(checkpoint)) {
		var topic, partition string
		var offset int64
		if _, err := fmt.Sscan(line, &topic, &partition, &offset); err == nil && topic+"-"+partition == filepath.Base(dir) {
			return offset
		}
	}
	return 0
}
