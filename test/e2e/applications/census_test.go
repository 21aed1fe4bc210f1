// This file counts the copies of each record on the brokers' disks throughout a recovery. It checks that the recovery
// keeps the copies of replicated records, and that it exports diverged records before it truncates them.

package applications

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// censusInterval is the pause between two counts while a command runs.
const censusInterval = 50 * time.Millisecond

// constantKey is written once to a compacted topic, so no cleaner may remove its record.
const constantKey = "constant"

// record identifies a record in any log or export of its topic.
type record struct {
	offset    int64
	timestamp int64
	key       string
	checksum  uint32
}

// copies counts how often each record exists.
type copies map[record]int

func (c copies) without(other copies) copies {
	return lo.PickBy(c, func(r record, _ int) bool { return !lo.HasKey(other, r) })
}

// census tracks, by topic, how many copies of each record are on disk. It includes stopped brokers.
type census map[string]*topicCensus

type topicCensus struct {
	// most is the highest number of copies that each record has had.
	most copies
	// inWest contains the records that have reached west, and therefore survive the failover.
	inWest copies
	// deleted is the largest number of copies of a record in inWest that were missing simultaneously during this step.
	deleted int
	// vanished contains the records outside inWest that were in no log and no export at some time during this step.
	vanished copies
}

// countCopies updates the census. It skips topics from which retention deletes records.
func (s *sites) countCopies() {
	for _, t := range s.topics {
		if t.cleanup == byRetention {
			continue
		}
		if s.census[t.name] == nil {
			s.census[t.name] = &topicCensus{most: copies{}, inWest: copies{}, vanished: copies{}}
		}

		c := s.census[t.name]
		now := s.stableCount(t)
		maps.Copy(c.inWest, s.onDisk(4, t.name))
		for r, count := range now {
			c.most[r] = max(c.most[r], count)
		}
		for r := range c.inWest {
			c.deleted = max(c.deleted, c.most[r]-now[r])
		}

		if truncated := c.most.without(c.inWest).without(now); len(truncated) > 0 {
			exported := s.readSegments(filepath.Join(s.exports, "*", "*."+t.name+"-[0-9].export.log"))
			maps.Copy(c.vanished, truncated.without(exported))
		}
	}
}

// assertCopies fails the test if the census has found missing copies since the previous call.
func (s *sites) assertCopies(step string) {
	s.Helper()
	for _, t := range s.topics {
		c := s.census[t.name]
		if c == nil {
			continue
		}

		// A compacted log may have to be replicated again from the start, which removes one replica at a time.
		allowed := 0
		if t.cleanup == byCompaction {
			allowed = 1
		}
		assert.LessOrEqual(s, c.deleted, allowed, "%s: copies of a record of %s that were gone at once", step, t.name)
		assert.Zero(s, len(c.vanished), "%s: lost records of %s that were truncated without an export", step, t.name)
		c.deleted = 0
		clear(c.vanished)
	}
}

func (s *sites) awaitAllCopies() {
	s.Await("every broker has every record", func(collect *assert.CollectT) {
		for _, t := range s.topics {
			if t.cleanup != byRetention {
				incomplete := lo.PickBy(s.stableCount(t), func(_ record, n int) bool { return n != len(initialReplicas) })
				assert.Empty(collect, incomplete, t.name)
			}
		}
	})
}

// stableCount counts until two results agree, because the four disks cannot be read at the same moment.
func (s *sites) stableCount(t topic) copies {
	var previous copies
	for {
		current := copies{}
		for _, broker := range initialReplicas {
			for r := range s.onDisk(broker, t.name) {
				if t.cleanup == never || r.key == constantKey {
					current[r]++
				}
			}
		}

		if previous != nil && maps.Equal(previous, current) {
			return current
		}
		previous = current
	}
}

// recordsInWest returns the records of each application topic.
func (s *sites) recordsInWest() map[string]copies {
	records := map[string]copies{}
	for _, t := range s.topics {
		records[t.name] = copies{}
		for _, broker := range s.west {
			maps.Copy(records[t.name], s.onDisk(broker, t.name))
		}
	}
	return records
}

// onDisk returns the records in a broker's logs of a topic with at most ten partitions.
func (s *sites) onDisk(broker int32, name string) copies {
	return s.readSegments(s.Path(broker, name+"-[0-9]/*.log*"))
}

// liveSegment matches segment files, including the .swap files that the log cleaner creates.
var liveSegment = regexp.MustCompile(`\.log(\.swap)?$`)

// readSegments reads files that a broker may be appending to, renaming or deleting.
func (s *sites) readSegments(pattern string) copies {
	files, err := filepath.Glob(pattern)
	assert.NoError(s, err)

	records := copies{}
	for _, file := range files {
		if !liveSegment.MatchString(file) {
			continue
		}

		err := records.addSegment(file)
		if errors.Is(err, fs.ErrNotExist) {
			return s.readSegments(pattern)
		}
		assert.NoError(s, err, file)
	}
	return records
}

func (c copies) addSegment(file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	for reader := recordbatch.NewReader(bytes.NewReader(data)); ; {
		batch, err := reader.Next()
		if errors.Is(err, io.EOF) || errors.Is(err, recordbatch.ErrIncomplete) {
			return nil
		}
		if err != nil {
			return err
		}
		if batch.Is(recordbatch.Control) {
			continue
		}

		records, err := batch.Records()
		if err != nil {
			return err
		}
		for _, r := range records {
			c[record{offset: r.Offset, timestamp: r.Timestamp, key: string(r.Key), checksum: crc32.ChecksumIEEE(r.Value)}] = 1
		}
	}
}
