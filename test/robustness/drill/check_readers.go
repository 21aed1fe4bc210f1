// After a data loss, new records reuse the offsets of lost records. This file checks the offsets at which observerctl
// tells consumers to resume, so that they do not skip the new records.

package drill

import (
	"fmt"
	"math"
	"slices"
)

// externalReader is a consumer of one partition that stores its offset outside Kafka, so observerctl cannot rewind it.
// It reads to the end of the log before each fault.
type externalReader struct {
	position int64
	seen     map[string]bool
}

// readExternally lets the external readers catch up. It does nothing on real brokers, where each unreachable leader
// would cause a timeout.
func (d *drill) readExternally() {
	if !d.isSimulated() {
		return
	}

	for _, p := range slices.Concat(d.active, d.ledger) {
		records, _, err := d.cluster.ReadCommitted(p.Topic, p.Index)
		if err != nil {
			continue
		}
		if d.readers[p] == nil {
			d.readers[p] = &externalReader{seen: map[string]bool{}}
		}

		reader := d.readers[p]
		reader.position = 0
		for _, r := range records {
			reader.seen[r.Value] = true
			reader.position = r.Offset + 1
		}
	}
}

// checkElectedOffsets verifies the resume offsets that a successful failover has printed. If the output omits an
// elected partition, its reader must be able to continue without rewinding.
func (d *drill) checkElectedOffsets(elected []Partition, o outcome) error {
	offsets := map[Partition]int64{}
	for _, p := range elected {
		offsets[p] = math.MaxInt64
	}
	for id, offset := range o.Resume.All() {
		offsets[Partition{Topic: id.Topic, Index: id.Partition}] = offset
	}
	return d.checkResumption("the election", offsets)
}

// checkReportedOffsets is like checkElectedOffsets, for the offsets in 'salvage report'.
func (d *drill) checkReportedOffsets() error {
	offsets := map[Partition]int64{}
	for p := range d.elected {
		offsets[p] = math.MaxInt64
	}

	for _, r := range d.reports() {
		for topic, partitions := range r.Resume {
			for index, offset := range partitions {
				p := Partition{Topic: topic, Index: index}
				if lowest, found := offsets[p]; !found || offset < lowest {
					offsets[p] = offset
				}
			}
		}
	}
	return d.checkResumption("the report", offsets)
}

// checkResumption verifies that a reader that rewinds to the given offset skips no existing or future record.
func (d *drill) checkResumption(source string, offsets map[Partition]int64) error {
	for _, p := range d.partitions {
		offset, isClaimed := offsets[p]
		reader := d.readers[p]
		if !isClaimed || reader == nil {
			continue
		}
		if offset < reader.position {
			d.countCheck(CheckResumption)
		}

		offset = min(offset, reader.position)
		if unread := d.firstUnread(p, reader); unread < offset {
			return fmt.Errorf("%w: %s lets a reader of %s resume at %d, but offset %d is new to it",
				ErrWrongOffset, source, p, offset, unread)
		}
	}
	return nil
}

// firstUnread returns the first offset of the leader's log that is new to the reader. A reader need not go back for
// an aborted record that an expired hold has made visible. Another check requires that the next command reports it.
func (d *drill) firstUnread(p Partition, reader *externalReader) int64 {
	leader := d.cluster.Partition(p.Topic, p.Index).Leader
	records, _, err := d.cluster.ReadCommitted(p.Topic, p.Index)
	if leader < 0 || err != nil {
		return math.MaxInt64
	}

	for _, r := range records {
		isAborted := slices.Contains(d.published, r.Value) || d.holdExpired && d.uncommitted[r.Value]
		if !reader.seen[r.Value] && !isAborted {
			return r.Offset
		}
	}
	return d.cluster.LogEnd(p.Topic, p.Index, leader)
}
