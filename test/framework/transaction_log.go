package framework

import (
	"fmt"
	"math"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/link"
)

const (
	transactionLog = "__transaction_state"
	// fillersPerPartition is the number of transactional IDs that [Fixture.FillTransactionLog] uses in each partition.
	fillersPerPartition = 10
	// firstFillerID is a producer ID that the cluster will never assign.
	firstFillerID = 1 << 40
)

// FillTransactionLog appends about size bytes of committed transactions to each of the first n partitions of
// __transaction_state, and waits until all live brokers have them. It returns the log end offsets. The next
// coordinators have to load these records, but the present ones do not notice them.
//
// Real transactions would take too long, so it produces the records itself, in large batches. A coordinator writes one
// record per batch. Long transactional IDs make up for the missing batch headers, so the record count is realistic.
func (f Fixture) FillTransactionLog(n int32, size int) (ends []int64) {
	f.Helper()
	client := f.Client(
		kgo.ClientID("__admin_client"), // only this client may write to an internal topic
		kgo.Dialer(link.Of(f.Cluster).DialLocally),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableIdempotentWrite(),
	)
	defer client.Close()

	partitions := len(f.Describe(f, f.Cluster.LiveBrokers()[0], transactionLog).Partitions)
	for partition := range n {
		records := fillerTransactions(partition, partitions)
		var last *kgo.Record
		for written := 0; written < size; {
			var chunk []*kgo.Record
			for limit := min(size, written+1_000_000); written < limit; {
				for _, r := range records {
					last = &kgo.Record{Topic: transactionLog, Partition: partition, Key: r.Key, Value: r.Value}
					chunk = append(chunk, last)
					written += len(r.Key) + len(r.Value) + 10 // with the other fields of a record
				}
			}
			require.NoError(f, client.ProduceSync(f.Context(), chunk...).FirstErr())
		}
		ends = append(ends, last.Offset+1)
	}

	f.Await("all brokers have the transactions", func(t *assert.CollectT) {
		for _, broker := range f.Cluster.LiveBrokers() {
			replicated, err := LogEnds(f.Context(), f.Cluster, broker, transactionLog, n)
			require.NoError(t, err)
			for partition, end := range ends {
				require.GreaterOrEqual(t, replicated[partition], end)
			}
		}
	})
	return ends
}

// fillerTransactions returns the records of one transaction for each of several transactional IDs of a partition.
func fillerTransactions(partition int32, partitions int) (records []kgo.Record) {
	now := time.Now().UnixMilli()
	topics := []kmsg.TxnMetadataValueTopic{
		{Topic: "filler-debits", Partitions: []int32{0, 1}},
		{Topic: "filler-credits", Partitions: []int32{0, 1}},
	}
	for i, found := 0, 0; found < fillersPerPartition; i++ {
		key := kmsg.TxnMetadataKey{TransactionalID: fmt.Sprintf("filler-%090d", i)}
		if coordinatorPartition(key.TransactionalID, partitions) != partition {
			continue
		}
		found++

		value := kmsg.TxnMetadataValue{
			ProducerID:          firstFillerID + int64(i),
			TimeoutMillis:       60_000,
			StartTimestamp:      now,
			LastUpdateTimestamp: now,
		}
		add := func(state kmsg.TransactionState, topics []kmsg.TxnMetadataValueTopic) {
			value.State, value.Topics = state, topics
			records = append(records, kgo.Record{Key: key.AppendTo(nil), Value: value.AppendTo(nil)})
		}
		add(kmsg.TransactionStateOngoing, topics)
		add(kmsg.TransactionStatePrepareCommit, topics)
		add(kmsg.TransactionStateCompleteCommit, topics[:0]) // a coordinator cannot load a null list
	}
	return records
}

// coordinatorPartition maps an ASCII name to a partition of an internal topic, as Kafka does.
func coordinatorPartition(name string, partitions int) int32 {
	var hash int32
	for _, c := range name {
		hash = 31*hash + c
	}
	if hash == math.MinInt32 {
		return 0
	}
	return max(hash, -hash) % int32(partitions)
}
