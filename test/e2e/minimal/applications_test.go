package minimal

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
)

type partition struct {
	topic string
	index int32
}

// applications are a producer for each topic, a transactional producer, and a group that reads all topics. They use
// the client's default settings.
type applications struct {
	framework.Fixture
	stopProducers func()
	producing     context.Context //nolint:containedctx // shared by the producers, which start at different times
	consumer      *kgo.Client

	running sync.WaitGroup
	mu      sync.Mutex
	// acknowledged and consumed contain the records' keys, which are unique.
	acknowledged, consumed map[string]bool
	// written maps each partition to the time at which its latest acknowledged record was sent.
	written map[partition]time.Time
	// committed is the time at which the latest committed transaction began.
	committed time.Time
}

const (
	group         = "billing"
	transactional = "ledger"
)

func startApplications(f framework.Fixture, topics []string) *applications {
	a := &applications{
		Fixture:      f,
		acknowledged: map[string]bool{},
		consumed:     map[string]bool{},
		written:      map[partition]time.Time{},
	}
	a.producing, a.stopProducers = context.WithCancel(f.Context())
	f.Cleanup(a.running.Wait)
	for _, topic := range topics {
		a.startProducer(topic)
	}
	a.running.Go(a.transact)
	return a
}

// newClient uses the options of docs/operate/tuning.md. With its default dial timeout, franz-go can spend five minutes
// on asking silent brokers for the new leaders.
func (a *applications) newClient(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.SeedBrokers(a.Cluster.Addrs()...), kgo.AlwaysRetryEOF(), kgo.DialTimeout(time.Second))
	client := lo.Must(kgo.NewClient(options...))
	context.AfterFunc(a.Context(), client.Close) // ends the requests that wait for a lost broker
	return client
}

func (a *applications) locked(do func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	do()
}

// startProducer writes ten records per second, without waiting for the partitions that are down.
func (a *applications) startProducer(topic string) {
	client := a.newClient()
	a.running.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); a.producing.Err() == nil; <-tick {
			sent := time.Now()
			record := &kgo.Record{Topic: topic, Key: []byte(rand.Text()), Value: make([]byte, 1000)}
			client.Produce(a.Context(), record, func(r *kgo.Record, err error) {
				if a.Context().Err() == nil && assert.NoError(a, err, topic) {
					a.locked(func() {
						a.acknowledged[string(r.Key)] = true
						a.written[partition{topic, r.Partition}] = sent
					})
				}
			})
		}
		_ = client.Flush(a.Context()) // fails only when the test has ended
	})
}

// transact commits two records at a time, ten times per second. Like most applications, it restarts after an error.
func (a *applications) transact() {
	for a.producing.Err() == nil {
		client := a.newClient(kgo.TransactionalID("payments"))
		for tick := time.Tick(100 * time.Millisecond); a.producing.Err() == nil; <-tick {
			if err := a.commitPair(client); err != nil {
				break
			}
		}
		client.Close()
	}
}

func (a *applications) commitPair(client *kgo.Client) error {
	began := time.Now()
	debit := &kgo.Record{Topic: transactional, Key: []byte(rand.Text())}
	credit := &kgo.Record{Topic: transactional, Key: []byte(rand.Text())}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(a.Context(), debit, credit).FirstErr(); err != nil {
		return err
	}
	if err := client.EndTransaction(a.Context(), kgo.TryCommit); err != nil {
		return err
	}

	a.locked(func() {
		a.acknowledged[string(debit.Key)], a.acknowledged[string(credit.Key)] = true, true
		a.committed = began
	})
	return nil
}

func (a *applications) startConsumer(topics []string) {
	a.consumer = a.newClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...))
	go a.consume(a.consumer, a.consumed)
}

func (a *applications) consume(client *kgo.Client, keys map[string]bool) {
	for {
		fetches := client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		a.locked(func() { fetches.EachRecord(func(r *kgo.Record) { keys[string(r.Key)] = true }) })
	}
}

// awaitWrites waits until each of the partitions has acknowledged a new record, and a new transaction has committed.
func (a *applications) awaitWrites(partitions []partition) {
	a.Helper()
	now := time.Now()
	a.Await("the applications write", func(t *assert.CollectT) {
		a.mu.Lock()
		defer a.mu.Unlock()
		assert.Empty(t, lo.Reject(partitions, func(p partition, _ int) bool { return a.written[p].After(now) }))
		assert.True(t, a.committed.After(now), "a transaction has committed")
	})
}

// stop stops the applications. It requires that both the group and a new reader get every acknowledged record.
func (a *applications) stop(topics []string) {
	a.stopProducers()
	a.running.Wait()

	stored := map[string]bool{}
	reader := a.newClient(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	go a.consume(reader, stored)
	a.Await("every acknowledged record is read", func(t *assert.CollectT) {
		a.mu.Lock()
		defer a.mu.Unlock()
		keys := slices.Collect(maps.Keys(a.acknowledged))
		require.Zero(t, lo.CountBy(keys, func(key string) bool { return !stored[key] }), "lost")
		require.Zero(t, lo.CountBy(keys, func(key string) bool { return !a.consumed[key] }), "skipped by the group")
	})
	reader.Close()
	a.consumer.Close()
	a.Logf("all %d acknowledged records were read", len(a.acknowledged))
}
