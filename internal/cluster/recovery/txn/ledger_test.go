package txn

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

const producer = 7

var orders = kafka.PartitionID{Topic: "orders"}

// record is a state of the producer's transactional ID. Times are milliseconds.
type record struct {
	state     kmsg.TransactionState
	start, at int64
	epoch     int16
	version   int16
	topic     string
}

// ended returns the records of a transaction on orders that takes 50 ms, and writes its markers 60 ms after its start.
func ended(start int64, outcome Outcome) []record {
	prepare := kmsg.TransactionStatePrepareAbort
	complete := kmsg.TransactionStateCompleteAbort
	if outcome == Committed {
		prepare = kmsg.TransactionStatePrepareCommit
		complete = kmsg.TransactionStateCompleteCommit
	}
	return []record{
		{state: kmsg.TransactionStateOngoing, start: start, at: start, topic: orders.Topic},
		{state: prepare, start: start, at: start + 55, topic: orders.Topic},
		{state: complete, start: start, at: start + 65},
	}
}

func add(t *testing.T, ledger *Ledger, lost bool, offset int64, logs ...[]record) {
	read := ledger.Reader(lost)
	for _, records := range logs {
		for _, r := range records {
			value := kmsg.TxnMetadataValue{
				Version:                  1,
				ProducerID:               producer,
				ProducerEpoch:            r.epoch,
				State:                    r.state,
				StartTimestamp:           r.start,
				ClientTransactionVersion: r.version,
			}
			if r.topic != "" {
				value.Topics = []kmsg.TxnMetadataValueTopic{{Topic: r.topic, Partitions: []int32{0}}}
			}
			key := kmsg.TxnMetadataKey{TransactionalID: "payments"}
			encoded := []recordbatch.Record{{Timestamp: r.at, Key: key.AppendTo(nil), Value: value.AppendTo(nil)}}
			b, err := recordbatch.Encode(kmsg.RecordBatch{FirstOffset: offset}, encoded)
			require.NoError(t, err)
			require.NoError(t, read(b))
			offset++
		}
	}
}

func TestOutcome(t *testing.T) {
	after := func(time int64, outcome Outcome) Transaction {
		return Transaction{Previous: kafka.Known(Marker{Time: time, Committed: outcome == Committed})}
	}
	first := Transaction{FirstOfEpoch: true}
	mixed := [][]record{ended(100, Committed), ended(200, Committed), ended(300, Aborted), ended(400, Committed)}
	elsewhere := ended(200, Aborted)
	elsewhere[0].topic = "audit"
	elsewhere[1].topic = "audit"
	bumped := ended(100, Committed)[1:2]
	bumped[0].epoch = 1
	bumped[0].version = 2
	initialized := []record{{state: kmsg.TransactionStateEmpty, start: -1}}
	slow := ended(100, Committed)
	slow[2].at = 5000
	tests := []struct {
		name string
		log  [][]record
		// compacted makes the log begin after a gap.
		compacted bool
		lost      []record
		open      Transaction
		want      Outcome
	}{
		{name: "the first of its epoch", log: mixed, open: first, want: Committed},
		{name: "the one after its previous marker", log: mixed, open: after(260, Committed), want: Aborted},
		{name: "the leader's clock is 40 ms ahead", log: mixed, open: after(301, Committed), want: Aborted},
		{name: "the leader's clock is 40 ms behind", log: mixed, open: after(220, Committed), want: Aborted},
		{name: "the coordinator has lost it", log: mixed, open: after(460, Committed), want: Unknown},
		{name: "the previous marker has expired", log: mixed, want: Unknown},
		{
			name: "a transaction on other partitions lies between",
			log:  [][]record{ended(100, Committed), elsewhere, ended(300, Committed)},
			open: after(160, Committed),
			want: Committed,
		},
		{
			name: "an earlier recovery wrote the previous marker, long after the decision",
			log:  [][]record{ended(100, Committed), ended(200, Aborted), ended(90_000, Committed)},
			open: after(60_000, Committed),
			want: Committed,
		},
		{name: "compaction may have removed it", log: mixed, compacted: true, open: first, want: Unknown},
		{
			name:      "compaction has kept its predecessor",
			log:       mixed,
			compacted: true,
			open:      after(160, Committed),
			want:      Committed,
		},
		{
			name:      "compaction has kept the beginning of the epoch",
			log:       [][]record{initialized, ended(100, Committed)},
			compacted: true,
			open:      first,
			want:      Committed,
		},
		{
			name: "the previous marker was written seconds after its decision",
			log:  [][]record{slow, ended(5100, Aborted), ended(5200, Committed)},
			open: after(4990, Committed),
			want: Aborted,
		},
		{name: "the decision has bumped the epoch", log: [][]record{bumped}, open: first, want: Committed},
		{name: "another epoch", log: mixed, open: Transaction{FirstOfEpoch: true, ProducerEpoch: 1}, want: Unknown},
		{name: "ongoing", log: [][]record{ended(100, Committed)[:1]}, open: first, want: Ongoing},
		{name: "ongoing only in the lost site", lost: ended(100, Committed)[:1], open: first, want: Unknown},
		{
			name: "the lost site had committed what then timed out",
			log:  [][]record{ended(100, Aborted)},
			lost: ended(100, Committed)[1:2],
			open: first,
			want: Committed,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ledger := NewLedger([]int64{producer})
			firstOffset := int64(0)
			if test.compacted {
				firstOffset = 50
			}
			add(t, ledger, false, firstOffset, test.log...)
			add(t, ledger, true, 1, test.lost)
			test.open.PartitionID = orders
			test.open.ProducerID = producer
			require.Equal(t, test.want, ledger.Outcome(test.open))
		})
	}
}

func TestALostCommitNeedsTheSameLeaders(t *testing.T) {
	tests := []struct {
		name                string
		leader, coordinator int32
		want                Outcome
	}{
		{name: "no change since the previous marker", want: Committed},
		{name: "another leader", leader: 1, want: Unknown},
		{name: "another coordinator", coordinator: 1, want: Unknown},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ledger := NewLedger([]int64{producer})
			add(t, ledger, false, 0, ended(100, Committed))
			add(t, ledger, true, 3, ended(200, Committed))

			open := Transaction{PartitionID: orders, ProducerID: producer, LeaderEpoch: test.leader}
			open.Previous = kafka.Known(Marker{Time: 160, Committed: true, CoordinatorEpoch: test.coordinator})
			require.Equal(t, test.want, ledger.Outcome(open))
			require.Equal(t, test.want == Committed, ledger.IsCertain(open))
		})
	}
}
