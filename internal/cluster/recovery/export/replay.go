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
)

// ReplayOptions control [Export.Replay].
type ReplayOptions struct {
	// SideTopic, if set, gets the records that the original partitions lack, with headers such as [OffsetHeader]. It can
	// have any number of partitions.
	SideTopic string
	// Ledger, unless it is nil, decides the transactions without a marker; see [Export.OpenProducers].
	Ledger *txn.Ledger
	// LedgerComplete is set if the ledger has every record that the coordinators have written or lost.
	LedgerComplete bool
	// Known has the tails that earlier runs have returned, by [Origin.Key].
	Known map[string][]Tail
	// Reconsider asks the ledger again about the transactions that Known does not have as committed.
	Reconsider bool
	// Only, unless it is nil, selects the batches that are produced. The others are just counted.
	Only func(partition, epoch int32, offset int64) bool
	// SurveyBytes, unless it is 0, limits the new records that [Export.Survey] reads of a partition into which nothing was
	// restored yet. A record whose copy comes later counts as missing. A replay always reads them all.
	SurveyBytes int
	// LostAt is when the records were lost at the latest, or zero.
	LostAt time.Time
}

// Result accounts for the distinct records of one partition.
type Result struct {
	Origin
	// Replayed records were produced, and Present ones were in the target already.
	Replayed, Present int64
	// Aborted and Open count the records that were left out because their transaction was aborted, or has no known
	// outcome.
	Aborted, Open int64
	// Blocked records were left out because the target has them, or part of their transaction, uncommitted; or because
	// that transaction is ongoing.
	Blocked int64
	// Superseded records were left out because the partition is compacted, and their keys have newer values.
	Superseded int64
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
func (e Export) Survey(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o ReplayOptions,
) ([]Result, error) {
	var jobs []*partitionReplay
	for _, segments := range e.partitions() {
		result := Result{Origin: segments[0].Origin}
		jobs = append(jobs, &partitionReplay{client: client, snapshot: s, options: o, segments: segments, result: result})
	}
	return runAll(ctx, jobs)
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
	var jobs []*partitionReplay
	for _, segments := range e.partitions() {
		origin := segments[0].Origin
		target, err := o.target(s, origin)
		if err != nil {
			return nil, err
		}

		jobs = append(jobs, &partitionReplay{
			client:   client,
			snapshot: s,
			options:  o,
			segments: segments,
			topic:    target,
			result:   Result{Origin: origin},
		})
	}
	if len(jobs) == 0 {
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

	return runAll(ctx, jobs)
}

func runAll(ctx context.Context, jobs []*partitionReplay) ([]Result, error) {
	results := make([]Result, len(jobs))
	var g errgroup.Group
	g.SetLimit(parallelism)
	for i, job := range jobs {
		g.Go(func() error {
			job.result.Err = job.run(ctx)
			results[i] = job.result
			return ctx.Err()
		})
	}
	return results, g.Wait()
}

// target returns the topic that receives the records of a partition, or an [errkind.Refused] error.
func (o ReplayOptions) target(s *kafka.Snapshot, origin Origin) (*kafka.Topic, error) {
	t := origin.Find(s)
	if o.SideTopic != "" {
		t = s.Topic(o.SideTopic)
	}

	if t == nil || IsInternal(t.Name) {
		return nil, errkind.Refused.Errorf("cluster %s has no topic that may receive the records of %s", s.ClusterID, origin)
	}
	return t, nil
}
