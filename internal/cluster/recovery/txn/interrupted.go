package txn

import (
	"context"
	"fmt"
	"slices"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// isInterrupted returns [Open.Interrupted] for a transaction that has been judged.
func (s Search) isInterrupted(h *history, o Open) bool {
	switch {
	case o.IsEmpty() || h.lostNothing:
		return false
	case o.Hanging:
		return slices.ContainsFunc(s.coordinators(), s.isTruncated)
	}
	return h.active != nil && h.active.ongoingAtLoss
}

// Ended is a transaction as the log of its partition shows it now.
type Ended struct {
	Transaction
	// Outcome is that of the marker. It is [Ongoing] without a marker or a [Search.Source], and [Unknown] if the log no
	// longer has the first records.
	Outcome      Outcome
	MarkerOffset int64
}

// Has reports whether a batch has records of the transaction.
func (e Ended) Has(b recordbatch.Batch) bool {
	return b.Header.ProducerID == e.ProducerID && e.FirstOffset <= b.BaseOffset && b.BaseOffset < e.MarkerOffset
}

// FindEnd reads how a transaction has ended. It needs READ on the topic.
func (s Search) FindEnd(ctx context.Context, t Transaction) (Ended, error) {
	if s.Source(t.PartitionID) == kafka.None {
		return Ended{Transaction: t, Outcome: Ongoing}, nil
	}

	end := Ended{Transaction: t, Outcome: Unknown}
	err := s.ReadTransaction(ctx, t, func(b recordbatch.Batch) error {
		if b.BaseOffset == t.FirstOffset && b.Count() > 0 {
			end.Outcome = Ongoing
		}
		if end.Outcome == Unknown || !b.Is(recordbatch.Control) {
			return nil
		}

		marker, err := MarkerOf(b)
		end.MarkerOffset = b.BaseOffset
		end.Outcome = Aborted
		if marker.Value.Committed {
			end.Outcome = Committed
		}
		return err
	})
	if err != nil {
		return end, fmt.Errorf("read the transaction at offset %d of %s: %w", t.FirstOffset, t.PartitionID, err)
	}
	return end, nil
}

// RulesOutCommit reports whether the records in the ledger show that t was not committed.
func (s Search) RulesOutCommit(ctx context.Context, ledger *Ledger, t Transaction) (bool, error) {
	if err := s.readBeginning(ctx, &t); err != nil {
		return false, err
	}
	return ledger.IsCertain(t) && ledger.Outcome(t) != Committed, nil
}
