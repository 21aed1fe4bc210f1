package group

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/txn"
)

// lastCommitKey is the highest key version in [OffsetsTopic] that denotes an offset commit. Higher versions denote
// group metadata.
const lastCommitKey = 1

// Commits maps each group and partition to its latest commit. [Commits.Add] fills it from batches of [OffsetsTopic].
type Commits map[Key]Commit

// Add applies the commits and deletions in a batch. Errors wrap [recordbatch.ErrCorrupt].
func (c Commits) Add(b recordbatch.Batch) error {
	records, err := b.Records()
	if err != nil || b.Is(recordbatch.Control) {
		return err
	}

	for _, r := range records {
		if len(r.Key) < 2 || binary.BigEndian.Uint16(r.Key) > lastCommitKey {
			continue
		}
		if err := c.addRecord(r); err != nil {
			return fmt.Errorf("%w: the commit at offset %d: %w", recordbatch.ErrCorrupt, r.Offset, err)
		}
	}
	return nil
}

func (c Commits) addRecord(r recordbatch.Record) error {
	var key kmsg.OffsetCommitKey
	if err := key.ReadFrom(r.Key); err != nil {
		return err
	}
	k := Key{Group: key.Group, PartitionID: kafka.PartitionID{Topic: key.Topic, Partition: key.Partition}}
	if r.Value == nil {
		delete(c, k)
		return nil
	}

	var value kmsg.OffsetCommitValue
	if err := value.ReadFrom(r.Value); err != nil {
		return err
	}
	c[k] = Commit{Offset: value.Offset, Time: value.CommitTimestamp, LeaderEpoch: value.LeaderEpoch}
	return nil
}

// ReadCommits reads the latest commits of all groups from the logs that search selects.
func ReadCommits(ctx context.Context, search txn.Search) (_ Commits, err error) {
	commits := Commits{}
	for _, id := range NewCoordinators(search.Client, search.Snapshot).Partitions() {
		if err == nil && search.Source(id) != kafka.None {
			err = search.Read(ctx, id, 0, commits.Add)
		}
	}
	return commits, err
}
