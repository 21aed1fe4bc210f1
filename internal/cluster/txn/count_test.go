package txn

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/kafka"
)

func TestCount(t *testing.T) {
	in := func(topic string, producer int64) Transaction {
		return Transaction{PartitionID: kafka.PartitionID{Topic: topic}, ProducerID: producer}
	}
	assert.Equal(t, 1, Count([]Transaction{in("a", 7), in("b", 7)}), "one transaction in two partitions")
	assert.Equal(t, 2, Count([]Transaction{in("a", 7), in("b", 8)}), "two producers")
	assert.Equal(t, 2, Count([]Transaction{in("a", 7), in("a", 7), in("b", 7)}), "two transactions in a row")
}
