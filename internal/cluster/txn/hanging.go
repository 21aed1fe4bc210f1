package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/safety"
)

// parallelism is the number of logs that are read concurrently.
const parallelism = 16

// Open describes an open transaction, and how to repair it. A transaction is open in a partition until the partition
// contains its "marker", the control record that commits or aborts it.
type Open struct {
	Transaction
	// TransactionalID is empty if the coordinators do not know the producer.
	TransactionalID string  `json:"transactionalId,omitempty"`
	Outcome         Outcome `json:"outcome"`
	// Hanging is set if no coordinator will end the transaction correctly. [End] commits a hanging transaction if its
	// outcome is [Committed], and aborts it otherwise.
	Hanging bool `json:"hanging"`
	// Stuck is set to the transactional ID if the coordinator's pending marker has an older producer epoch than the
	// partition has seen. The leader rejects such a marker, so the ID is unusable unless [Fence] succeeds.
	Stuck string `json:"-"`
	// Interrupted is set if the transaction was open when its coordinator lost records, which may have included the
	// commit.
	Interrupted bool `json:"-"`

	broker           int32
	lastSequence     int32
	coordinatorEpoch int32
	// sharesEpoch is set unless each transaction of the producer is known to have its own epoch.
	sharesEpoch bool
	// forgottenEpoch is set if the coordinator has lost the producer's epoch, and will hand it out again.
	forgottenEpoch bool
	// needsNextEpoch is set if the marker must use the next producer epoch. Otherwise, a producer that is given the lost
	// epoch again would repeat sequence numbers. The leader would mistake its batches for retries, and acknowledge them
	// without writing them.
	needsNextEpoch bool
}

// IsEmpty reports whether o describes a producer without an open transaction. [Search.Find] returns such an entry if
// the coordinator has lost the producer's epoch.
func (o Open) IsEmpty() bool { return o.FirstOffset < 0 }

// MayBeTorn reports whether the transaction is aborted here although it may have been committed in other partitions.
func (o Open) MayBeTorn() bool {
	return !o.IsEmpty() && o.Outcome != Committed && (o.Interrupted || o.Hanging && o.Outcome == Unknown)
}

// decision is the content of the marker that [End] writes.
type decision struct {
	producer         int64
	epoch            int16
	coordinatorEpoch int32
	commit           bool
}

func (o Open) decision() decision {
	epoch := o.ProducerEpoch
	if o.needsNextEpoch {
		epoch++
	}
	return decision{o.ProducerID, epoch, o.coordinatorEpoch, o.Outcome == Committed}
}

// PartitionsOf returns the distinct partitions of the transactions.
func PartitionsOf(open []Open) []kafka.PartitionID {
	return lo.Uniq(lo.Map(open, func(o Open, _ int) kafka.PartitionID { return o.PartitionID }))
}

func byTopic(ids []kafka.PartitionID) map[string][]int32 {
	partitions := map[string][]int32{}
	for _, id := range ids {
		partitions[id.Topic] = append(partitions[id.Topic], id.Partition)
	}
	return partitions
}

// Search finds open transactions.
type Search struct {
	Client   *kafka.Client
	Snapshot *kafka.Snapshot
	// Source returns the broker from which to read a partition: its current or planned leader, or else [kafka.None].
	Source func(kafka.PartitionID) int32
	// TruncationOffset returns the first lost offset of a partition, or false if the partition has lost nothing.
	TruncationOffset func(kafka.PartitionID) (int64, bool)
	// Restored is the set of partitions whose logs have records that a previous leader has lacked.
	Restored map[kafka.PartitionID]struct{}
	// Lost visits the lost batches of [StateTopic]. It may be nil.
	Lost func(visit func(recordbatch.Batch) error) error
}

// List is like [Search.Find], but does not read the coordinators' logs, and so does not classify the transactions.
func (s Search) List(ctx context.Context, partitions []kafka.PartitionID) (open []Open, err error) {
	for broker, ids := range lo.GroupBy(partitions, s.Source) {
		if broker == kafka.None || s.Snapshot.Topic(StateTopic) == nil && s.Lost == nil {
			continue
		}
		found, err := describe(ctx, s.Client, broker, ids)
		if err != nil {
			return nil, err
		}
		open = append(open, found...)
	}
	return open, nil
}

// OpenAtTruncation is like [Search.List], for the transactions whose marker may be among the lost records.
func (s Search) OpenAtTruncation(ctx context.Context) ([]Open, error) {
	open, err := s.List(ctx, lo.Filter(s.MayHang(), func(id kafka.PartitionID, _ int) bool { return s.isTruncated(id) }))
	return slices.DeleteFunc(open, func(o Open) bool { return o.IsEmpty() || !s.beginsBeforeLoss(o) }), err
}

func (s Search) beginsBeforeLoss(o Open) bool {
	truncatedAt, truncated := s.TruncationOffset(o.PartitionID)
	return truncated && o.FirstOffset < truncatedAt
}

// MayHang returns the partitions that may have hanging transactions: every partition that has lost records, or all
// partitions if the coordinators have lost records.
func (s Search) MayHang() (ids []kafka.PartitionID) {
	all := s.CoordinatorsLostRecords()
	for t, p := range s.Snapshot.Partitions() {
		if id := (kafka.PartitionID{Topic: t.Name, Partition: p.ID}); t.Name != StateTopic && (all || s.isTruncated(id)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// CoordinatorsLostRecords reports whether any partition of [StateTopic] has a truncation offset.
func (s Search) CoordinatorsLostRecords() bool {
	return slices.ContainsFunc(s.coordinators(), s.isTruncated)
}

// Find returns the open transactions of the partitions, sorted. A transaction is marked as hanging only if it is
// certain that no coordinator will end it correctly. If [StateTopic] has lost records, Find can also return producers
// without a transaction; see [Open.IsEmpty].
//
// It needs READ on the topics, and on [StateTopic] if there is an open transaction.
func (s Search) Find(ctx context.Context, partitions []kafka.PartitionID) ([]Open, error) {
	open, err := s.List(ctx, partitions)
	if !s.CoordinatorsLostRecords() {
		open = slices.DeleteFunc(open, Open.IsEmpty)
	}
	if len(open) == 0 {
		return nil, err
	}

	slices.SortFunc(open, func(a, b Open) int {
		return cmp.Or(a.Compare(b.PartitionID), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})

	// Read the coordinators' logs after the partitions. A coordinator records a transaction before its first write. In the
	// opposite order, a transaction that began between the two reads would be missing from the ledger, and would appear to
	// hang.
	ledger, err := s.Ledger(ctx, lo.Map(open, func(o Open, _ int) int64 { return o.ProducerID }))
	if err != nil {
		return nil, err
	}

	pointers := lo.Map(open, func(_ Open, i int) *Open { return &open[i] })
	err = concurrently(ctx, pointers, func(ctx context.Context, o *Open) error {
		return s.classify(ctx, ledger.producers[o.ProducerID], o)
	})
	if err != nil {
		return nil, err
	}
	byProducer := lo.PartitionBy(pointers, func(o *Open) int64 { return o.ProducerID })
	err = concurrently(ctx, byProducer, func(ctx context.Context, own []*Open) error {
		// If a leader rejects one marker, the coordinator cancels the transaction's other markers.
		if slices.ContainsFunc(own, func(o *Open) bool { return o.Stuck != "" }) {
			for _, o := range own {
				o.Hanging = o.Hanging || !o.IsEmpty()
			}
		}
		return s.findLostCommit(ctx, ledger.producers[own[0].ProducerID], own)
	})
	for i, o := range open {
		open[i].Interrupted = s.isInterrupted(ledger.producers[o.ProducerID], o)
	}

	return slices.DeleteFunc(open, func(o Open) bool { return o.IsEmpty() && !o.forgottenEpoch }), err
}

// coordinators returns the partitions of [StateTopic].
func (s Search) coordinators() []kafka.PartitionID {
	return lo.Map(lo.FromPtr(s.Snapshot.Topic(StateTopic)).Partitions, func(p kafka.Partition, _ int) kafka.PartitionID {
		return kafka.PartitionID{Topic: StateTopic, Partition: p.ID}
	})
}

func (s Search) isTruncated(id kafka.PartitionID) bool {
	_, truncated := s.TruncationOffset(id)
	return truncated
}

// classify compares an open transaction with its coordinator's records, and fills in its outcome and whether it hangs.
func (s Search) classify(ctx context.Context, h *history, o *Open) error {
	o.TransactionalID, o.sharesEpoch = h.id, !h.hasOwnEpochs()
	o.isRestored = lo.HasKey(s.Restored, o.PartitionID)
	markerFollows := h.active != nil && h.active.partitions[o.PartitionID]
	if markerFollows && h.markerEpoch < int(o.ProducerEpoch) {
		o.Stuck = h.id
	}

	o.forgottenEpoch = h.epoch.Known && h.epoch.Value < o.ProducerEpoch
	o.needsNextEpoch = o.forgottenEpoch && !markerFollows && o.lastSequence >= 0
	if o.IsEmpty() {
		o.Hanging = o.needsNextEpoch
		return nil
	}

	if mayHaveLostMarker := s.beginsBeforeLoss(*o); !mayHaveLostMarker {
		if live, err := s.isLive(ctx, h, *o); live || err != nil {
			o.Outcome = Ongoing
			return err
		}
	}

	if err := s.readBeginning(ctx, h, &o.Transaction); err != nil {
		return err
	}

	o.Outcome = h.outcome(o.Transaction)
	coordinatorKnown := len(h.attempts) > 0 || s.IsComplete()
	o.Hanging = coordinatorKnown && !h.isActive(o.Transaction)
	return nil
}

// isInterrupted returns [Open.Interrupted] for a transaction that has been classified.
func (s Search) isInterrupted(h *history, o Open) bool {
	switch {
	case o.IsEmpty() || h.lostNothing:
		return false
	case o.Outcome == Aborted && lo.EveryBy(h.identify(o.Transaction), func(a *attempt) bool { return a.decided != 0 }):
		return false // the abort was decided before the loss
	case o.Hanging:
		return s.CoordinatorsLostRecords()
	}
	return h.active != nil && h.active.ongoingAtLoss
}

// isLive reports whether the coordinator is going to end the transaction, or has ended it since the search found it.
func (s Search) isLive(ctx context.Context, h *history, o Open) (bool, error) {
	// After a loss, the coordinator's last transaction may be an earlier one than the partition's.
	if h.willEnd(o.Transaction) && (h.lostNothing || h.active.first.afterLoss) {
		return true, nil
	}
	_, stillOpen, err := recheck(ctx, s.Client, o.broker, []Open{o})
	return stillOpen == 0, err
}

// openLog opens the log of a partition on the broker that [Search.Source] returns.
func (s Search) openLog(ctx context.Context, id kafka.PartitionID) (*kafka.ReplicaLog, error) {
	return s.Client.OpenLog(ctx, s.Snapshot.Topic(id.Topic), id.Partition, s.Source(id))
}

// Read visits the batches of a partition from an offset to the end of its log.
func (s Search) Read(ctx context.Context, id kafka.PartitionID, from int64, visit func(recordbatch.Batch) error) error {
	log, err := s.openLog(ctx, id)
	if err != nil {
		return err
	}
	return log.Read(ctx, from, log.End, visit)
}

// readBeginning sets the fields that distinguish t from the other transactions in its producer's history.
func (s Search) readBeginning(ctx context.Context, h *history, t *Transaction) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("read the transaction at offset %d of %s: %w", t.FirstOffset, t.PartitionID, err)
		}
	}()
	if t.previous.isAll || len(t.previous.markers) > 0 {
		return nil
	}
	log, err := s.openLog(ctx, t.PartitionID)
	if err != nil {
		return err
	}

	err = log.Read(ctx, t.FirstOffset, t.FirstOffset+1, func(b recordbatch.Batch) error {
		t.FirstOfEpoch = b.Header.FirstSequence == 0
		t.LeaderEpoch = b.Header.PartitionLeaderEpoch
		t.writtenAt = leaderTime(t.Topic, b)
		return nil
	})
	if err != nil {
		return err
	}

	t.previous, err = s.readTrail(ctx, log, t.ProducerID, t.FirstOffset, func(previous trail) bool {
		t.previous = previous
		outcome := h.outcome(*t)
		isSettled := outcome == Committed || outcome == Aborted || len(h.identify(*t)) == 1
		sharesEpoch := previous.markers[0].ProducerEpoch == t.ProducerEpoch && !h.hasOwnEpochs()
		return !sharesEpoch || previous.hasWholeSeries() || isSettled && previous.hasLongSeries()
	})
	return err
}

// eachCoordinator concurrently visits the partitions of [StateTopic] for which [Search.Source] returns a broker.
func (s Search) eachCoordinator(ctx context.Context, visit func(context.Context, kafka.PartitionID) error) error {
	readable := lo.Filter(s.coordinators(), func(id kafka.PartitionID, _ int) bool { return s.Source(id) != kafka.None })
	if err := concurrently(ctx, readable, visit); err != nil {
		return fmt.Errorf("read %s: %w", StateTopic, err)
	}
	return nil
}

// concurrently visits all items, and stops at the first error.
func concurrently[T any](ctx context.Context, items []T, visit func(context.Context, T) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelism)
	for _, item := range items {
		g.Go(func() error { return visit(ctx, item) })
	}
	return g.Wait()
}

// IsComplete reports whether [Search.Source] returns a broker for every partition of [StateTopic].
func (s Search) IsComplete() bool {
	return lo.EveryBy(s.coordinators(), func(id kafka.PartitionID) bool { return s.Source(id) != kafka.None })
}

// Ledger reads the transactions of the given producers from [StateTopic].
func (s Search) Ledger(ctx context.Context, producers []int64) (*Ledger, error) {
	ledger := NewLedger(producers)
	err := s.eachCoordinator(ctx, func(ctx context.Context, id kafka.PartitionID) error {
		truncatedAt, truncated := s.TruncationOffset(id)
		if !truncated {
			truncatedAt = math.MaxInt64
		}
		return s.Read(ctx, id, 0, ledger.reader(false, truncatedAt))
	})
	if err == nil && s.Lost != nil {
		err = s.Lost(ledger.reader(true, math.MaxInt64))
	}
	return ledger, err
}

// describe asks one broker for the open transactions of its replicas (KIP-664). The result also contains an entry for
// each transactional producer without an open transaction; see [Open.IsEmpty].
func describe(ctx context.Context, client *kafka.Client, broker int32, ids []kafka.PartitionID) ([]Open, error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	for topic, partitions := range byTopic(ids) {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: partitions})
	}

	resp, err := client.Ask(ctx, broker, req)
	if err != nil {
		return nil, fmt.Errorf("list the open transactions: %w", err)
	}

	var open []Open
	for _, t := range resp.(*kmsg.DescribeProducersResponse).Topics {
		for _, p := range t.Partitions {
			id := kafka.PartitionID{Topic: t.Topic, Partition: p.Partition}
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("list the open transactions of %s on broker %d: %s",
					id, broker, kafka.Reason(err, "READ on the topics"))
			}

			for _, producer := range p.ActiveProducers {
				transactional := producer.CurrentTxnStartOffset >= 0 || producer.CoordinatorEpoch >= 0
				if !transactional {
					continue
				}

				open = append(open, Open{
					Transaction: Transaction{
						PartitionID:   id,
						ProducerID:    producer.ProducerID,
						ProducerEpoch: int16(producer.ProducerEpoch),
						FirstOffset:   producer.CurrentTxnStartOffset,
					},
					broker:           broker,
					lastSequence:     producer.LastSequence,
					coordinatorEpoch: max(0, producer.CoordinatorEpoch),
				})
			}
		}
	}
	return open, nil
}

// Ended is the result of [End].
type Ended struct {
	Transactions []Open
	// Left counts the transactions that may still hang.
	Left int
}

// End writes the markers of the hanging transactions among open. It leaves those whose partitions reject writes in the
// snapshot. It also skips a transaction that has ended or received more records since it was found, because the marker
// would apply to records that were not examined.
//
// It needs ALTER on the cluster, or CLUSTER_ACTION before Kafka 3.8.
func End(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, open []Open) (ended Ended, err error) {
	hanging := lo.Filter(open, func(o Open, _ int) bool { return o.Hanging })
	pending := lo.Filter(hanging, func(o Open, _ int) bool { return health.IsWritable(s, o.PartitionID) })
	ended.Left = len(hanging) - len(pending)
	err = safety.Await(ctx, func() (string, error) {
		var again []Open
		for broker, group := range lo.GroupBy(pending, func(o Open) int32 { return o.broker }) {
			unchanged, stillOpen, err := recheck(ctx, client, broker, group)
			if err != nil {
				return "", err
			}

			ended.Left += stillOpen - len(unchanged)
			done, retry, err := endOn(ctx, client, broker, unchanged)
			ended.Transactions = append(ended.Transactions, done...)
			again = append(again, retry...)
			if err != nil {
				return "", err
			}
		}

		pending = again
		if len(pending) > 0 {
			return fmt.Sprintf("%s to accept the marker of a hanging transaction", pending[0].PartitionID), nil
		}
		return "", nil
	})
	return ended, err
}

// recheck returns the transactions that have not changed since they were found, and counts those that are still open.
func recheck(
	ctx context.Context, client *kafka.Client, broker int32, open []Open,
) (unchanged []Open, stillOpen int, err error) {
	now, err := describe(ctx, client, broker, PartitionsOf(open))
	byKey := lo.KeyBy(now, Open.key)

	for _, o := range open {
		current, isOpen := byKey[o.key()]
		if !isOpen {
			continue
		}

		sameEpoch := current.ProducerEpoch == o.ProducerEpoch
		if o.IsEmpty() && !sameEpoch {
			continue // the producer has a newer epoch by now, so no marker is needed
		}

		stillOpen++
		if sameEpoch && current.lastSequence == o.lastSequence {
			unchanged = append(unchanged, o)
		}
	}
	return unchanged, stillOpen, err
}

func endOn(ctx context.Context, client *kafka.Client, broker int32, open []Open) (done, retry []Open, err error) {
	// A response contains one result per producer, so different markers of one producer need separate requests.
	for _, same := range lo.PartitionBy(open, Open.decision) {
		results, err := writeMarker(ctx, client, broker, same)
		if err != nil {
			return done, retry, err
		}

		for _, o := range same {
			switch err := results[o.PartitionID]; {
			case err == nil:
				done = append(done, o)
			// An outdated producer or coordinator epoch means that the coordinator's own marker arrived first. The next
			// recheck then drops the transaction.
			case kerr.IsRetriable(err), errors.Is(err, kerr.InvalidProducerEpoch),
				errors.Is(err, kerr.TransactionCoordinatorFenced):
				retry = append(retry, o)
			default:
				return done, retry, fmt.Errorf("end the hanging transaction at offset %d of %s: %s",
					o.FirstOffset, o.PartitionID, kafka.Reason(err, "ALTER and CLUSTER_ACTION on the cluster"))
			}
		}
	}
	return done, retry, nil
}

// writeMarker writes a marker to the partition of each given transaction, in one request. The transactions must all
// have the same [decision].
func writeMarker(
	ctx context.Context, client *kafka.Client, broker int32, same []Open,
) (map[kafka.PartitionID]error, error) {
	d := same[0].decision()
	marker := kmsg.WriteTxnMarkersRequestMarker{
		ProducerID:       d.producer,
		ProducerEpoch:    d.epoch,
		Committed:        d.commit,
		CoordinatorEpoch: d.coordinatorEpoch,
	}

	results := map[kafka.PartitionID]error{}
	for _, o := range same {
		results[o.PartitionID] = kerr.UnknownServerError // remains if the response omits the partition
	}
	for topic, partitions := range byTopic(PartitionsOf(same)) {
		marker.Topics = append(marker.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: topic, Partitions: partitions})
	}

	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = append(req.Markers, marker)
	resp, err := client.Ask(ctx, broker, req)
	if err != nil {
		return nil, fmt.Errorf("end the hanging transactions: %w", err)
	}

	for _, m := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				results[kafka.PartitionID{Topic: t.Topic, Partition: p.Partition}] = kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return results, nil
}
