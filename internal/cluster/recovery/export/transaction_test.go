package export_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/txn"
)

// ledgerOf has decisions of producer 1 about orders, every 3 s from a time on.
func ledgerOf(t *testing.T, from int64, decisions ...kmsg.TransactionState) *txn.Ledger {
	ledger := txn.NewLedger([]int64{'1'})
	read := ledger.Reader(false)
	for i, decision := range decisions {
		value := kmsg.TxnMetadataValue{
			ProducerID:     '1',
			State:          decision,
			StartTimestamp: from + 3000*int64(i),
			Topics:         []kmsg.TxnMetadataValueTopic{{Topic: "orders", Partitions: []int32{0}}},
		}
		key := kmsg.TxnMetadataKey{TransactionalID: "payments"}
		record := recordbatch.Record{Timestamp: value.StartTimestamp, Key: key.AppendTo(nil), Value: value.AppendTo(nil)}

		b, err := recordbatch.Encode(kmsg.RecordBatch{FirstOffset: int64(i)}, []recordbatch.Record{record})
		require.NoError(t, err)
		require.NoError(t, read(b))
	}
	return ledger
}

func TestNoClockOverrulesAnAbortMarker(t *testing.T) {
	const (
		commit = kmsg.TransactionStateCompleteCommit
		abort  = kmsg.TransactionStateCompleteAbort
	)
	tests := []struct {
		name string
		// firstCommit is by the coordinator's clock. Its marker has the time 1000.
		firstCommit int64
		ambiguous   bool
	}{
		{name: "the clocks agree", firstCommit: 1000},
		{name: "the coordinator's is far behind", firstCommit: -5000, ambiguous: true},
		{name: "the coordinator's is far ahead", firstCommit: 5000, ambiguous: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			f := newFixture(t, "orders", "", "", "1a 1+ 1b")
			f.lose(0)
			f.write("1-")
			f.lose(2)

			evidence := export.Evidence{
				Ledger:         ledgerOf(t, test.firstCommit, commit, abort, commit, commit),
				LedgerComplete: true,
				Known:          map[string][]export.Tail{},
			}
			e := f.export(2, 4)
			for range 2 { // the second run recalls the verdict
				f.requireReplay("", e, export.ReplayOptions{Evidence: evidence})
				assert.Equal(t, test.ambiguous, evidence.Known[e.Segments[0].Key()][0].Ambiguous)
			}
		})
	}
}
