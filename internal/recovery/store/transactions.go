package store

import (
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/state"
)

// Transactions converts transactions from their stored form.
func Transactions(stored []state.Transaction) []txn.Transaction {
	return lo.Map(stored, func(t state.Transaction, _ int) txn.Transaction {
		return txn.Transaction{
			PartitionID: t.PartitionID, ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, FirstOffset: t.FirstOffset,
		}
	})
}

// Stored is the inverse of [Transactions].
func Stored(all []txn.Transaction) []state.Transaction {
	return lo.Map(all, func(t txn.Transaction, _ int) state.Transaction {
		return state.Transaction{
			PartitionID: t.PartitionID, ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, FirstOffset: t.FirstOffset,
		}
	})
}

// AddUnmarked adds transactions to [state.Transactions.Unmarked].
func (st *Store) AddUnmarked(all ...txn.Transaction) {
	pending := &st.State.Transactions
	pending.Unmarked = Stored(addNew(Transactions(pending.Unmarked), all))
}

// AddInDoubt adds transactions to the report, and makes the next salvage export their records.
func (st *Store) AddInDoubt(all ...txn.Transaction) {
	pending := &st.State.Transactions
	pending.InDoubt = Stored(addNew(Transactions(pending.InDoubt), all))
	st.Findings.InDoubt = addNew(st.Findings.InDoubt, all)
}

func addNew(list, all []txn.Transaction) []txn.Transaction {
	for _, t := range all {
		if !slices.ContainsFunc(list, t.Is) {
			list = append(list, t)
		}
	}
	return list
}

// RemoveCommitted removes a transaction from all lists, because a run has written its commit marker.
func (st *Store) RemoveCommitted(t txn.Transaction) {
	pending := &st.State.Transactions
	pending.Unmarked = Stored(slices.DeleteFunc(Transactions(pending.Unmarked), t.Is))
	pending.InDoubt = Stored(slices.DeleteFunc(Transactions(pending.InDoubt), t.Is))
	st.Findings.InDoubt = slices.DeleteFunc(st.Findings.InDoubt, t.Is)
}
