package txn

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/kafka/recordbatch"
)

// A Ledger reads __transaction_state to find the outcome of a transaction whose commit or abort marker was lost.
// Transactions in one producer epoch have no IDs, so the Ledger identifies a transaction by the time of the producer's
// previous marker. In the tables, test.log is the surviving coordinator log, test.lost contains the records that only
// the lost site had, and test.open is the transaction to look up.

const producer = 7

var orders = kafka.PartitionID{Topic: "orders"}

// record is a state of the producer's transactional ID. Times are milliseconds.
type record struct {
	state     kmsg.TransactionState
	start, at int64
	epoch     int16
	version   int16
	topic     string
	// leaderEpoch is the leader epoch of the coordinator's log.
	leaderEpoch int32
	// nextID is added to the producer ID. The value 1 simulates that the coordinator has assigned a new one.
	nextID int64
}

// ended returns the coordinator's records for a finished transaction on the topic orders. The outcome is decided 55 ms
// after the start, and the transaction is complete 10 ms later.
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

func add(t *testing.T, read func(recordbatch.Batch) error, offset int64, logs ...[]record) {
	for _, records := range logs {
		for _, r := range records {
			value := kmsg.TxnMetadataValue{
				Version:                  1,
				ProducerID:               producer + r.nextID,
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
			b, err := recordbatch.Encode(kmsg.RecordBatch{FirstOffset: offset, PartitionLeaderEpoch: r.leaderEpoch}, encoded)
			require.NoError(t, err)
			require.NoError(t, read(b))
			offset++
		}
	}
}

// after returns a transaction whose previous marker has the given time and outcome, and the same producer epoch.
func after(time int64, outcome Outcome) Transaction {
	return Transaction{previous: trail{markers: []Marker{{Time: time, Committed: outcome == Committed}}}}
}

func TestOutcome(t *testing.T) {
	first := Transaction{FirstOfEpoch: true}
	mixed := [][]record{ended(100, Committed), ended(3000, Committed), ended(6000, Aborted), ended(9000, Committed)}
	elsewhere := ended(200, Aborted)
	elsewhere[0].topic = "audit"
	elsewhere[1].topic = "audit"
	bumped := ended(100, Committed)[1:2]
	bumped[0].epoch = 1
	bumped[0].version = 2
	initialized := []record{{state: kmsg.TransactionStateEmpty, start: -1}}
	slow := ended(100, Committed)
	slow[2].at = 5000
	bumpedLog := slices.Concat(ended(100, Aborted), ended(200, Committed), ended(300, Committed), ended(400, Aborted),
		ended(3000, Aborted))
	for i := range bumpedLog {
		bumpedLog[i].leaderEpoch = 2
	}
	tests := []struct {
		name string
		log  [][]record
		// compacted makes the log begin at offset 50, as if compaction had removed the earlier records.
		compacted bool
		lost      []record
		open      Transaction
		want      Outcome
	}{
		{name: "the first transaction of a producer epoch", log: mixed, open: first, want: Committed},
		{
			name: "the transaction is identified by the previous marker",
			log:  mixed,
			open: after(3060, Committed),
			want: Aborted,
		},
		{name: "the leader's clock is 900 ms ahead", log: mixed, open: after(3960, Committed), want: Aborted},
		{name: "the leader's clock is 900 ms behind", log: mixed, open: after(2160, Committed), want: Aborted},
		{name: "the coordinator has lost the transaction", log: mixed, open: after(9060, Committed), want: Unknown},
		{
			name: "the log has a new leader epoch, but the coordinator has kept its own",
			log:  [][]record{bumpedLog},
			open: Transaction{previous: trail{markers: []Marker{{Time: 260, Committed: true, endsRecords: true}, {Time: 160}}}},
			want: Committed,
		},
		{name: "the previous marker has expired", log: mixed, want: Unknown},
		{
			name: "the marker of an earlier transaction without records may have expired",
			log:  mixed[1:],
			open: Transaction{FirstOfEpoch: true, previous: trail{isAll: true, seenSince: 4000}},
			want: Unknown,
		},
		{
			name: "the log still has older markers of other producers",
			log:  mixed[1:],
			open: Transaction{FirstOfEpoch: true, previous: trail{isAll: true, seenSince: 1000}},
			want: Committed,
		},
		{
			name: "a transaction on other partitions lies between",
			log:  [][]record{ended(100, Committed), elsewhere, ended(3000, Committed)},
			open: after(160, Committed),
			want: Committed,
		},
		{
			name: "an earlier recovery wrote the previous marker, long after the decision",
			log:  [][]record{ended(100, Committed), ended(200, Aborted), ended(90_000, Committed)},
			open: after(60_000, Committed),
			want: Unknown,
		},
		{name: "compaction may have removed the transaction", log: mixed, compacted: true, open: first, want: Unknown},
		{
			name:      "compaction has kept the previous transaction",
			log:       mixed,
			compacted: true,
			open:      after(6060, Aborted),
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
			log:  [][]record{slow, ended(5100, Aborted), ended(8000, Committed)},
			open: after(4990, Committed),
			want: Aborted,
		},
		{name: "the decision has bumped the epoch", log: [][]record{bumped}, open: first, want: Committed},
		{name: "another epoch", log: mixed, open: Transaction{FirstOfEpoch: true, ProducerEpoch: 1}, want: Unknown},
		{name: "ongoing", log: [][]record{ended(100, Committed)[:1]}, open: first, want: Ongoing},
		{name: "ongoing only in the lost site", lost: ended(100, Committed)[:1], open: first, want: Unknown},
		{
			name: "a commit in the lost site overrides a later abort by timeout",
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
			add(t, ledger.reader(false, math.MaxInt64), firstOffset, test.log...)
			add(t, ledger.reader(true, math.MaxInt64), 1, test.lost)
			test.open.PartitionID = orders
			test.open.ProducerID = producer
			require.Equal(t, test.want, ledger.producers[test.open.ProducerID].outcome(test.open))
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
			add(t, ledger.reader(false, math.MaxInt64), 0, ended(100, Committed))
			add(t, ledger.reader(true, math.MaxInt64), 3, ended(3000, Committed))

			open := Transaction{PartitionID: orders, ProducerID: producer, LeaderEpoch: test.leader}
			open.previous.markers = []Marker{{Time: 160, Committed: true, CoordinatorEpoch: test.coordinator}}
			require.Equal(t, test.want, ledger.producers[open.ProducerID].outcome(open))
		})
	}
}

func TestNoTransactionGetsTheOutcomeOfAnother(t *testing.T) {
	initialized := []record{{state: kmsg.TransactionStateEmpty, start: -1}}
	firstRecordsAfter := func(time int64, outcome Outcome) Transaction {
		return Transaction{FirstOfEpoch: true, previous: after(time, outcome).previous}
	}
	tests := []struct {
		name      string
		log, lost [][]record
		// firstOffset is the log start offset. truncatedAt is the offset at which a failover truncated the log.
		firstOffset, truncatedAt int64
		open                     Transaction
		want                     Outcome
	}{
		{
			name: "the third transaction was aborted, and the leader's clock is 100 ms behind",
			log:  [][]record{ended(100, Committed), ended(200, Committed), ended(300, Aborted)},
			open: after(160, Committed),
			want: Unknown,
		},
		{
			name: "the second transaction was committed, and the leader's clock is 100 ms ahead",
			log:  [][]record{ended(100, Committed), ended(200, Committed), ended(300, Aborted)},
			open: after(260, Committed),
			want: Unknown,
		},
		{
			name:        "the coordinator has lost the third transaction, and the leader's clock is 100 ms behind",
			log:         [][]record{ended(100, Committed), ended(200, Committed)},
			truncatedAt: 6,
			open:        after(160, Committed),
			want:        Unknown,
		},
		{
			name: "the first transaction wrote the only known marker, and the leader's clock is 1.5 s ahead",
			log:  [][]record{ended(100, Committed), ended(200, Aborted), ended(1600, Committed), ended(9000, Committed)},
			open: after(1660, Committed),
			want: Unknown,
		},
		{
			name: "a transaction every two seconds, and only one known marker",
			log: [][]record{
				initialized, ended(100, Committed), ended(2300, Committed), ended(4500, Committed), ended(6700, Aborted),
			},
			truncatedAt: 13,
			open:        after(160, Committed),
			want:        Committed,
		},
		{
			name: "all candidate transactions were committed",
			log:  [][]record{ended(100, Committed), ended(200, Committed), ended(3000, Committed), ended(3100, Aborted)},
			open: after(160, Committed),
			want: Committed,
		},
		{
			name: "the first transaction was aborted before it sent a record",
			log:  [][]record{initialized, ended(100, Aborted), ended(3000, Committed)},
			open: firstRecordsAfter(160, Aborted),
			want: Committed,
		},
		{
			name: "the first transaction was committed without a record",
			log:  [][]record{initialized, ended(100, Committed), ended(3000, Aborted)},
			open: firstRecordsAfter(160, Committed),
			want: Aborted,
		},
		{
			name:        "compaction has removed the transaction that wrote the previous marker",
			log:         [][]record{ended(200, Aborted), ended(300, Committed)},
			firstOffset: 50,
			open:        after(160, Aborted),
			want:        Unknown,
		},
		{
			name: "the coordinator's clock was set back after the first transaction",
			log:  [][]record{initialized, ended(500, Aborted), ended(100, Committed)},
			open: Transaction{FirstOfEpoch: true},
			want: Aborted,
		},
		{
			name: "the coordinator's clock was set back to the start of an aborted transaction",
			log:  [][]record{initialized, ended(100, Aborted), ended(100, Committed)},
			open: Transaction{FirstOfEpoch: true},
			want: Aborted,
		},
		{
			name:        "the coordinator has lost the transaction, and the producer has committed a later transaction",
			log:         [][]record{ended(100, Committed), ended(30_000, Committed)},
			truncatedAt: 3,
			open:        after(160, Committed),
			want:        Unknown,
		},
		{
			name:        "the coordinator has lost the abort, and has applied the next commit to the aborted transaction",
			log:         [][]record{initialized, ended(100, Committed)},
			lost:        [][]record{ended(100, Aborted)[1:], ended(3000, Committed)[:1]},
			truncatedAt: 2,
			open:        Transaction{FirstOfEpoch: true},
			want:        Unknown,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ledger := NewLedger([]int64{producer})
			add(t, ledger.reader(false, cmp.Or(test.truncatedAt, math.MaxInt64)), test.firstOffset, test.log...)
			add(t, ledger.reader(true, math.MaxInt64), test.truncatedAt, test.lost...)

			test.open.PartitionID = orders
			test.open.ProducerID = producer
			assert.Equal(t, test.want, ledger.producers[test.open.ProducerID].outcome(test.open))
		})
	}
}

func TestNoMarkerFollowsOnceTheEpochsAreExhausted(t *testing.T) {
	const last = math.MaxInt16 - 1
	ledger := NewLedger([]int64{producer})
	add(t, ledger.reader(false, math.MaxInt64), 0, []record{
		{state: kmsg.TransactionStatePrepareCommit, version: 2, epoch: last + 1, topic: orders.Topic},
		{state: kmsg.TransactionStateCompleteCommit, version: 2, nextID: 1},
	})

	open := Transaction{PartitionID: orders, ProducerID: producer, ProducerEpoch: last, FirstOfEpoch: true}
	assert.Equal(t, Committed, ledger.producers[open.ProducerID].outcome(open))
	assert.False(t, ledger.producers[producer].willEnd(open))
}
