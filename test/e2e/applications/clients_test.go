// This file contains the helpers with which the test's applications produce and consume records.

package applications

import (
	"context"
	"fmt"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
)

// numbered returns count names for each phase, in the format of VerifiableProducer's values.
func numbered(count int, phases ...phase) []string {
	return lo.FlatMap(phases, func(p phase, _ int) []string {
		return lo.Times(count, func(i int) string { return fmt.Sprintf("%d.%d", p, i) })
	})
}

// connect returns a client that knows nothing about earlier leaders and coordinators.
func (s *sites) connect(opts ...kgo.Opt) *kgo.Client {
	return s.Client(append(opts, kgo.SeedBrokers(s.Cluster.Node(4).Addr()))...)
}

// produce writes each record in a batch of its own.
func (s *sites) produce(name string, records ...*kgo.Record) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), framework.Patience)
	defer cancel()
	client := s.connect(kgo.DefaultProduceTopic(name))
	defer client.Close()

	for _, r := range records {
		assert.NoError(s, client.ProduceSync(ctx, r).FirstErr(), name)
	}
}

// produceKeys writes a value of size bytes for each key.
func (s *sites) produceKeys(name string, keys []string, size int) {
	s.Helper()
	s.produce(name, lo.Map(keys, func(key string, _ int) *kgo.Record {
		return kgo.KeySliceRecord([]byte(key), make([]byte, size))
	})...)
}

// read returns the committed records of a topic's only partition. If the consumer fails, read logs the error and
// returns the records so far, so that the caller's comparison fails.
func (s *sites) read(name string) []*kgo.Record {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), framework.Patience)
	defer cancel()
	client := s.connect(
		kgo.ConsumeTopics(name),
		kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(),
	)
	defer client.Close()

	end, err := framework.LogEnd(ctx, s.Cluster, s.Describe(s, 4, name).Partitions[0].Leader, name)
	require.NoError(s, err)

	var records []*kgo.Record
	for next := int64(0); next < end; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.Logf("%s is unreadable at offset %d: %v", name, next, err)
			break
		}

		for _, r := range fetches.Records() {
			next = r.Offset + 1
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records
}

func (s *sites) readKeys(name string) []string {
	s.Helper()
	return lo.Map(s.read(name), func(r *kgo.Record, _ int) string { return string(r.Key) })
}

// readTable returns the last value of each key that is not deleted.
func (s *sites) readTable(name string) map[string]string {
	s.Helper()
	table := map[string]string{}
	for _, r := range s.read(name) {
		table[string(r.Key)] = string(r.Value)
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	return table
}

// awaitProcessed waits until a group has committed the end of every partition of a topic.
func (s *sites) awaitProcessed(group, name string) {
	s.Helper()
	admin := kadm.NewClient(s.connect())
	defer admin.Close()

	s.Await(group+" has processed "+name, func(t *assert.CollectT) {
		ends, err := admin.ListEndOffsets(s.Context(), name)
		require.NoError(t, err)
		require.NoError(t, ends.Error())
		commits, err := admin.FetchOffsets(s.Context(), group)
		require.NoError(t, err)

		for partition, end := range ends[name] {
			require.Equal(t, end.Offset, commits[name][partition].At, "partition %d", partition)
		}
	})
}
