package txn

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// A commit marker publishes all open records of its producer ID, whatever their epoch, meaning that read_committed
// consumers can see them. If a partition has lost an abort marker, the producer's next commit therefore publishes the
// aborted records. This file prevents and detects that.

// MustAbort reports that the transaction has records which a commit marker would wrongly publish.
func (o Open) MustAbort() bool { return o.Hanging && !o.IsEmpty() && o.Outcome != Committed }

// FindPublishers returns the producers whose next commit would publish a transaction that must be aborted. It skips
// coordinators for which [Search.Source] returns no broker.
//
// Pass the result to [Fence], which makes each coordinator abort a transaction on the affected partitions. The
// coordinator accepts no new transaction from the producer until the abort markers are written. The producer is thus
// blocked even before the partitions have leaders, and even if this command exits.
func (s Search) FindPublishers(ctx context.Context, open []Open) ([]Outdated, error) {
	byProducer := map[int64][]Open{}
	for _, o := range open {
		if o.MustAbort() && o.Stuck == "" {
			byProducer[o.ProducerID] = append(byProducer[o.ProducerID], o)
		}
	}

	needed := func(kafka.PartitionID) bool { return len(byProducer) > 0 }
	return s.findIDs(ctx, needed, func(t *Outdated, state lastState) bool {
		t.producer = incarnation{id: state.ProducerID, epoch: state.ProducerEpoch}
		for _, o := range byProducer[state.ProducerID] {
			t.aborts = append(t.aborts, o.PartitionID)
			t.epoch = max(t.epoch, o.markerEpoch())
		}
		return len(t.aborts) > 0
	})
}

// addAborts adds the partitions in t.aborts to the producer's transaction, so that aborting the transaction writes
// markers to them. It begins a transaction if none is open.
func (t Outdated) addAborts(ctx context.Context, client *kafka.Client) error {
	// Use the coordinator's current producer epoch only if it has reached t.epoch. Otherwise increase it first: the
	// leaders would reject markers with an older epoch, and the transaction would never complete.
	if t.producer.epoch >= t.epoch {
		err := t.addPartitions(ctx, client, t.producer)
		superseded := []error{kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping}
		if !slices.Contains(superseded, err) {
			return err
		}
	}

	producer, err := t.catchUp(ctx, client)
	if err != nil {
		return err
	}
	return t.addPartitions(ctx, client, producer)
}

func (t Outdated) addPartitions(ctx context.Context, client *kafka.Client, producer incarnation) error {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID = t.TransactionalID
	req.ProducerID = producer.id
	req.ProducerEpoch = producer.epoch
	for topic, partitions := range byTopic(t.aborts) {
		req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: topic, Partitions: partitions})
	}

	resp, err := client.Ask(ctx, t.broker, req)
	if err != nil {
		return err
	}

	for _, topic := range resp.(*kmsg.AddPartitionsToTxnResponse).Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != kerr.OperationNotAttempted.Code { // this code only means that another partition failed
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return err
}

// Published is a transaction that was ended by a commit marker, although its coordinator did not commit it.
type Published struct {
	Transaction
	MarkerOffset int64 `json:"markerOffset"`
}

// FindPublished returns those of the given transactions that a later commit has wrongly published. Its second result
// lists the transactions that still have no marker, or for whose partition [Search.Source] returns no broker.
//
// It needs READ on their topics, and on [StateTopic].
func (s Search) FindPublished(
	ctx context.Context, watched []Transaction,
) (published []Published, open []Transaction, err error) {
	for _, t := range watched {
		if s.Source(t.PartitionID) == kafka.None {
			open = append(open, t)
			continue
		}

		marker, commits, err := s.findMarker(ctx, &t)
		switch {
		case err != nil:
			return nil, nil, fmt.Errorf("read the transaction at offset %d of %s: %w", t.FirstOffset, t.PartitionID, err)
		case !marker.Known:
			open = append(open, t)
		case commits:
			published = append(published, Published{Transaction: t, MarkerOffset: marker.Value})
		}
	}

	if len(published) == 0 {
		return nil, open, nil
	}

	ledger, _, err := s.Ledger(ctx, lo.Map(published, func(p Published, _ int) int64 { return p.ProducerID }))
	if err != nil {
		return nil, nil, err
	}

	rightly := func(p Published) bool { return ledger.Outcome(p.Transaction) == Committed }
	return slices.DeleteFunc(published, rightly), open, nil
}

// findMarker returns the offset of the marker that ended a transaction. If the marker is a commit, it also fills in the
// fields of t that a [Ledger] needs.
func (s Search) findMarker(ctx context.Context, t *Transaction) (offset kafka.Value[int64], commits bool, err error) {
	var marker kafka.Value[Marker]
	err = s.ReadTransaction(ctx, *t, func(b recordbatch.Batch) (err error) {
		if b.Is(recordbatch.Control) {
			offset = kafka.Known(b.BaseOffset)
			marker, err = MarkerOf(b)
		}
		return err
	})
	if err != nil || !marker.Value.Committed {
		return offset, false, err
	}
	return offset, true, s.readBeginning(ctx, t)
}

// ReadTransaction visits the batches of a transaction, up to and including its marker.
func (s Search) ReadTransaction(ctx context.Context, t Transaction, visit func(recordbatch.Batch) error) error {
	return s.read(ctx, t.PartitionID, t.FirstOffset, func(b recordbatch.Batch) error {
		if b.Header.ProducerID != t.ProducerID {
			return nil
		}
		if err := visit(b); err != nil || !b.Is(recordbatch.Control) {
			return err
		}
		return kafka.ErrStopReading
	})
}
