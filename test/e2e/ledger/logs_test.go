package ledger

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// state says whether a read_committed consumer gets a record.
type state int

const (
	visible state = iota
	aborted
	open
)

type record struct {
	position
	state state
}

// commit is an offset that was stored for a group.
type commit struct {
	at     time.Time
	offset int64
}

type subscription struct{ group, topic string }

// logs is the content of one site's logs.
type logs struct {
	// records holds the records of the data topics. ends maps each topic to its log end offset.
	records []record
	ends    map[string]int64
	commits map[subscription][]commit
	// decided maps each transactional ID to the last time that its coordinator decided to commit.
	decided map[string]time.Time
}

func (l *ledger) westLogs(t require.TestingT) logs {
	return l.logsOf(t, l.existing(west...))
}

// logsOf reads the longest replica of each partition from the disks of a site.
func (l *ledger) logsOf(t require.TestingT, site []int32) logs {
	read := func(topic string, partition int32) (longest replica) {
		var from int64
		if topic == stateTopic && partition == lost {
			from = l.fillerEnd
		}
		for _, broker := range site {
			if r := readReplica(t, l.Glob(broker, fmt.Sprintf("%s-%d/*.log", topic, partition)), from); r.end > longest.end {
				longest = r
			}
		}
		return longest
	}

	result := logs{ends: map[string]int64{}, commits: map[subscription][]commit{}, decided: map[string]time.Time{}}
	for _, topic := range userTopics {
		r := read(topic, 0)
		result.ends[topic] = r.end
		for _, e := range r.entries {
			result.records = append(result.records, record{position{topic, e.Offset, value(e.Value)}, e.state})
		}
	}
	for _, partition := range []int32{lost, surviving} {
		for _, e := range read(offsetsTopic, partition).entries {
			result.addCommit(t, e)
		}
		for _, e := range read(stateTopic, partition).entries {
			result.addDecision(t, e)
		}
	}
	return result
}

func (l logs) addCommit(t require.TestingT, e entry) {
	const lastCommitKeyVersion = 1 // higher versions describe the members
	if e.state != visible || e.Value == nil || binary.BigEndian.Uint16(e.Key) > lastCommitKeyVersion {
		return
	}
	var key kmsg.OffsetCommitKey
	var stored kmsg.OffsetCommitValue
	require.NoError(t, errors.Join(key.ReadFrom(e.Key), stored.ReadFrom(e.Value)))
	s := subscription{key.Group, key.Topic}
	l.commits[s] = append(l.commits[s], commit{at: time.UnixMilli(e.Timestamp), offset: stored.Offset})
}

func (l logs) addDecision(t require.TestingT, e entry) {
	var key kmsg.TxnMetadataKey
	var stored kmsg.TxnMetadataValue
	require.NoError(t, errors.Join(key.ReadFrom(e.Key), stored.ReadFrom(e.Value)))
	if stored.State == kmsg.TransactionStatePrepareCommit {
		l.decided[key.TransactionalID] = time.UnixMilli(e.Timestamp)
	}
}

// parts counts the topics that have each value in one of the given states. A complete transfer is visible in two.
func (l logs) parts(states ...state) map[value]int {
	topics := map[position]bool{}
	parts := map[value]int{}
	for _, r := range l.records {
		if part := (position{topic: r.topic, value: r.value}); slices.Contains(states, r.state) && !topics[part] {
			topics[part] = true
			parts[r.value]++
		}
	}
	return parts
}

type entry struct {
	recordbatch.Record
	state state
}

type replica struct {
	entries []entry
	end     int64
}

// readSegment returns the batches of a segment that begin at or after an offset. It does not read the others.
func readSegment(t require.TestingT, path string, from int64) []byte {
	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()

	var start int64
	for {
		var prefix [12]byte // a batch's base offset, and the length of its remainder
		if _, err := file.ReadAt(prefix[:], start); err != nil || int64(binary.BigEndian.Uint64(prefix[:])) >= from {
			break
		}
		start += int64(len(prefix)) + int64(binary.BigEndian.Uint32(prefix[8:]))
	}
	_, err = file.Seek(start, io.SeekStart)
	require.NoError(t, err)
	content, err := io.ReadAll(file)
	require.NoError(t, err)
	return content
}

// readReplica reads segments to which a broker may be appending, from an offset on, and applies their transaction
// markers.
func readReplica(t require.TestingT, segments []string, from int64) replica {
	var content bytes.Buffer
	for _, path := range segments {
		content.Write(readSegment(t, path, from))
	}

	var r replica
	pending := map[int64][]int{} // the indexes of each producer's open entries
	for batches := recordbatch.NewReader(&content); ; {
		batch, err := batches.Next()
		if errors.Is(err, io.EOF) || errors.Is(err, recordbatch.ErrIncomplete) {
			return r
		}
		require.NoError(t, err)
		records, err := batch.Records()
		require.NoError(t, err)
		r.end = batch.LastOffset + 1

		producer := batch.Header.ProducerID
		if batch.Is(recordbatch.Control) {
			outcome := aborted
			if binary.BigEndian.Uint16(records[0].Key[2:]) == uint16(kmsg.ControlRecordKeyTypeCommit) {
				outcome = visible
			}
			for _, i := range pending[producer] {
				r.entries[i].state = outcome
			}
			delete(pending, producer)
			continue
		}
		for _, decoded := range records {
			e := entry{Record: decoded}
			e.Key, e.Value = bytes.Clone(e.Key), bytes.Clone(e.Value)
			if batch.Is(recordbatch.Transactional) {
				e.state = open
				pending[producer] = append(pending[producer], len(r.entries))
			}
			r.entries = append(r.entries, e)
		}
	}
}
