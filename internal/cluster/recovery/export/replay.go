package export

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// Evidence is what is known about exported records, besides what the export and the leaders' logs show.
type Evidence struct {
	// Ledger, unless it is nil, decides the transactions without a marker; see [Export.OpenProducers].
	Ledger *txn.Ledger
	// LedgerComplete is set if the ledger has every record that the coordinators have written or lost.
	LedgerComplete bool
	// Known has the tails that earlier runs have returned, by [Origin.Key].
	Known map[string][]Tail
	// Reconsider is the part of Known about whose uncommitted transactions the ledger is asked again.
	Reconsider map[string][]Tail
}

// ReplayOptions control [Export.Replay].
type ReplayOptions struct {
	Evidence
	// SideTopic, if set, gets the records that the original partitions lack, with headers such as [OffsetHeader]. It can
	// have any number of partitions.
	SideTopic string
	// Only, unless it is nil, selects the batches that are produced. The others are just counted.
	Only func(partition, epoch int32, offset int64) bool
	// LostAt is when the records were lost at the latest, or zero.
	LostAt time.Time
}

// Counts say what a replay has done with the distinct records of one partition.
type Counts struct {
	// Replayed records were produced, and Present ones were in the target already.
	Replayed int64 `json:"replayed"`
	Present  int64 `json:"present"`
	// Aborted and Open count the records that were left out because their transaction was aborted, or has no known
	// outcome.
	Aborted int64 `json:"aborted,omitempty"`
	Open    int64 `json:"open,omitempty"`
	// Blocked records were left out because the target has them, or part of their transaction, uncommitted; or because
	// that transaction is ongoing.
	Blocked int64 `json:"blocked,omitempty"`
	// Superseded records were left out because the partition is compacted, and their keys have newer values.
	Superseded int64 `json:"superseded,omitempty"`
}

// Result accounts for the distinct records of one partition.
type Result struct {
	Origin
	Counts
	// Tails has the state of the lost records afterwards. It is valid if Counted is set, even with an error.
	Tails   []Tail
	Counted bool
	// Spanning counts the transactions that began before the exported offsets. Their earlier records are read from the
	// leader and included above.
	Spanning int
	// Err is why the replay of this partition stopped early.
	Err error
}

// Survey verifies each segment against its manifest, and counts the records that the leaders lack. It changes nothing.
// [Result.Err] is set only for a segment that cannot be read.
//
// maxBytes, unless it is 0, limits the new records that it reads of a partition into which nothing was restored yet. A
// record whose copy comes later counts as missing.
func (e Export) Survey(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, evidence Evidence, maxBytes int,
) ([]Result, error) {
	options := ReplayOptions{Evidence: evidence}
	return e.runAll(ctx, partitionReplay{mode: counting, client: client, snapshot: s, options: options, limit: maxBytes})
}

// Replay produces the exported records that the target partitions lack, in their original order and with acks=all. It
// compares the export with the leader's log first, so repeating it duplicates nothing. Records are streamed; memory
// grows by a few hundred bytes for each batch of the partitions in progress.
//
// It returns an [errkind.Refused] error, before producing anything, if a target is missing or has another ID, or if the
// directory is being replayed. Later failures are in [Result.Err]. It needs READ and WRITE on the topics.
func (e Export) Replay(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o ReplayOptions,
) ([]Result, error) {
	for _, segment := range e.Segments {
		if t := o.target(s, segment.Origin); t == nil || textutil.IsInternal(t.Name) {
			return nil, errkind.Refused.Errorf("cluster %s has no topic that may receive the records of %s",
				s.ClusterID, segment.Origin)
		}
	}
	if len(e.Segments) == 0 {
		return nil, nil
	}

	// The lock is on the directory itself, so that a replay writes nothing there.
	dir := e.Segments[0].Dir()
	lock := flock.New(dir, flock.SetFlag(os.O_RDONLY))
	locked, err := lock.TryLock()
	if err != nil {
		return nil, fmt.Errorf("lock the export %s: %w", dir, err)
	}
	if !locked {
		return nil, errkind.Refused.Errorf("another process is replaying %s; wait until it ends", dir)
	}
	defer lock.Close()

	job := partitionReplay{mode: replaying, client: client, snapshot: s, options: o}
	if o.SideTopic != "" {
		job.mode = copying
	}
	return e.runAll(ctx, job)
}

// runAll runs a copy of the job for each partition.
func (e Export) runAll(ctx context.Context, job partitionReplay) ([]Result, error) {
	partitions := e.partitions()
	results := make([]Result, len(partitions))

	var g errgroup.Group
	g.SetLimit(parallelism)
	for i, segments := range partitions {
		g.Go(func() error {
			r := job
			r.segments = segments
			r.result.Err = r.run(ctx)
			results[i] = r.result
			return ctx.Err()
		})
	}
	return results, g.Wait()
}

// target returns the topic that receives the records of a partition, or nil if it does not exist.
func (o ReplayOptions) target(s *kafka.Snapshot, origin Origin) *kafka.Topic {
	if o.SideTopic != "" {
		return s.Topic(o.SideTopic)
	}
	return origin.Find(s)
}
