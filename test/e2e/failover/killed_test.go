// These tests kill a failover after its elections, and let something else happen before it is repeated.

package failover

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/tier"
)

var fencedFailover = []string{"failover", "--to", "west", "--fenced", "--yes"}

// TestRollingRestartAfterAKilledFailover checks that the failover leaves nothing behind that blocks an ordinary
// truncation. A leader that stops under load has records that its successor lacks, and must drop them to rejoin.
func TestRollingRestartAfterAKilledFailover(t *testing.T) {
	tier.Shard(t, "failover")
	s := sites{Fixture: framework.Start(t, localtest.Spec{
		Brokers: 4,
		Racks:   map[int32]string{1: "east", 2: "east", 3: "west", 4: "west"},
	})}
	t.Chdir(t.TempDir())
	s.Set("observer.racks", "west")
	assignment := slices.Repeat([][]int32{{1, 2, 3, 4}, {2, 1, 4, 3}}, 2)
	for _, topic := range internalTopics {
		s.CreatePartitions(topic, assignment[:localkafka.OffsetsPartitions], "cleanup.policy=compact")
	}
	for _, topic := range dataTopics {
		s.CreatePartitions(topic, assignment)
	}
	awaitWrites, stop := s.startLoad(len(assignment))
	awaitWrites()
	stop()
	s.AwaitSameLogs()

	s.Kill(east...)
	s.Converge()
	s.KillAfterElections(3, dataTopics, fencedFailover...)

	awaitWrites, stop = s.startLoad(len(assignment))
	for _, broker := range west {
		awaitWrites()
		s.Stop(broker)
		s.Restart(broker)
		for _, topic := range dataTopics {
			s.AwaitISR(topic, west...)
		}
	}

	s.Command(exit.Done, fencedFailover...)
	s.requireMinISR()
	for _, topic := range slices.Concat(dataTopics, internalTopics) {
		s.AwaitISR(topic, west...)
	}
	awaitWrites()
	stop()
	s.AwaitSameLogs()
}

// startLoad writes to all partitions of the data topics with acks=all. Several producers write without a pause, so that
// a leader nearly always has records that its follower has not fetched yet.
func (s sites) startLoad(partitions int) (awaitWrites, stop func()) {
	const producers = 4
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	var rounds atomic.Int64
	for range producers {
		client := s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
		running.Go(func() {
			for ctx.Err() == nil {
				records := lo.Times(len(dataTopics)*partitions, func(i int) *kgo.Record {
					return &kgo.Record{Topic: dataTopics[i/partitions], Partition: int32(i % partitions)}
				})
				if err := client.ProduceSync(ctx, records...).FirstErr(); ctx.Err() != nil || !assert.NoError(s, err) {
					return
				}
				rounds.Add(1)
			}
		})
	}

	awaitWrites = func() {
		want := rounds.Load() + 25*producers
		s.Await("writes succeed", func(t *assert.CollectT) { require.GreaterOrEqual(t, rounds.Load(), want) })
	}
	stop = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(stop)
	return awaitWrites, stop
}

// TestHoldExpiresWhileProducersRetryTheirCommits checks that held transactions still time out:
//
//  1. Each producer writes a debit and a credit, and only the debit reaches west.
//  2. East fails, and the producers keep retrying their commits.
//  3. The failover is killed after it has elected their coordinators, and before it has fenced them.
//  4. The hold expires. A transaction that was still ongoing would now be committed without its credit.
func TestHoldExpiresWhileProducersRetryTheirCommits(t *testing.T) {
	tier.Shard(t, "failover")
	const debits, credits = "payments", "refunds"
	s := startSites(t, versions.KRaft, "")
	// The producers cannot be fenced while their coordinators are loading, which leaves time to kill the command.
	s.FillTransactionLog(3, 10_000_000)
	s.ExhaustQuota(west...)

	payers := lo.Times(6, func(i int) string { return fmt.Sprint("payer-", i) })
	for _, payer := range payers {
		s.inWest.do("begin", payer, debits, payer, "transaction.timeout.ms=60000")
	}
	s.AwaitSameLogs()
	s.stopReplication()
	for _, payer := range payers {
		s.inWest.do("send", payer, credits, payer)
	}

	s.Kill(east...)
	for _, payer := range payers {
		s.inWest.do("start-commit", payer)
	}
	s.Converge()
	s.resumeReplication()
	for _, broker := range west {
		require.Len(s, s.Replica(s, broker, debits), len(payers), "west must have the debits, and no markers")
		require.Empty(s, s.Replica(s, broker, credits), "west must lack the credits")
	}
	s.KillAfterElections(3, []string{"__transaction_state"}, fencedFailover...)

	s.Await("the hold expires, and the commits are answered", func(t *assert.CollectT) {
		require.Len(t, slices.Concat(s.inWest.events(t, committed, ""), s.inWest.events(t, failed, "")), len(payers))
	})
	assert.Empty(s, s.inWest.values(s, committed, ""), "these commits have succeeded")

	result := s.TryCommand(fencedFailover...)
	s.Log(result.Output())
	assert.NotEqual(s, exit.Done, result.Code, "the hold has expired before the repairs")
	s.requireNothingCommitted(debits)
	s.AwaitSameLogs()
}

// requireNothingCommitted appends a record, and requires that it is the first that a read_committed consumer gets.
func (s sites) requireNothingCommitted(topic string) {
	s.Helper()
	client := s.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	require.NoError(s, s.Produce(client, topic, "last", 0))

	ctx, cancel := context.WithTimeout(s.Context(), framework.Patience)
	defer cancel()
	var records []*kgo.Record
	for len(records) == 0 {
		fetches := client.PollFetches(ctx)
		require.NoError(s, fetches.Err(), "a transaction may still be open")
		records = fetches.Records()
	}
	require.Equal(s, "last", string(records[0].Key), "the record %q is visible", records[0].Value)
}
