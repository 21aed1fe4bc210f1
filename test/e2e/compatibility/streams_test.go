// This file runs a Kafka Streams application for TestLossOfTwoRacks, and checks that it processes every payment exactly
// once despite the failures.

package compatibility

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
)

// accounts is the number of accounts in testdata/Ledger.java.
const accounts = 16

// streamsApp runs testdata/Ledger.java under load. All payments have different amounts, so the difference between two
// consecutive balances of an account identifies the payment.
type streamsApp struct {
	kill     func()
	load     *load
	results  *kgo.Client
	balances map[string]int64
	booked   map[int64]bool
}

func startStreams(f framework.Fixture) *streamsApp {
	producer := f.Client(kgo.DefaultProduceTopic("payments"))
	s := &streamsApp{
		results:  f.Client(kgo.ConsumeTopics("balances"), kgo.FetchIsolationLevel(kgo.ReadCommitted())),
		balances: map[string]int64{},
		booked:   map[int64]bool{},
	}
	s.load = startLoad(f, func(n int64) {
		// The producer is idempotent and retries indefinitely. A failure shows as a missing payment.
		producer.Produce(f.Context(), kgo.KeyStringRecord(fmt.Sprint(n), fmt.Sprint(n)), nil)
	})
	s.start(f, "streams")
	return s
}

func (s *streamsApp) start(f framework.Fixture, name string) {
	s.kill = startJVM(f, name, "testdata/Ledger.java",
		"application.id=ledger", "processing.guarantee=exactly_once_v2", "state.dir="+path(f, name),
		"statestore.cache.max.bytes=0", // one result per payment
		"session.timeout.ms=15000",     // the group evicts a killed instance sooner
	)
}

// restartWithoutState replaces the instance with one that must restore the balances from the changelog.
func (s *streamsApp) restartWithoutState(f framework.Fixture) {
	s.kill()
	s.start(f, "streams-restarted")
	s.awaitProgress(f)
	log, err := os.ReadFile(path(f, "streams-restarted.log"))
	require.NoError(f, err)
	for partition := range 3 {
		restored := regexp.MustCompile(fmt.Sprint(`Ledger restored [1-9]\d* records of \S+-changelog-`, partition))
		require.True(f, restored.Match(log), "the log does not match %s", restored)
	}
}

// awaitProgress waits until each account has processed a payment sent after this call, and all earlier payments.
func (s *streamsApp) awaitProgress(f framework.Fixture) {
	f.Helper()
	s.awaitBooked(f, s.load.last.Load()+accounts)
}

func (s *streamsApp) awaitBooked(f framework.Fixture, last int64) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), framework.Patience)
	defer cancel()
	for n := int64(1); n <= last; n++ {
		for !s.booked[n] {
			fetches := s.results.PollFetches(ctx)
			require.NoError(f, fetches.Err(), "waiting for payment %d of %d", n, last)
			fetches.EachRecord(func(r *kgo.Record) { s.book(f, r) })
		}
	}
	f.Logf("Streams has booked payments 1 to %d", last)
}

// book requires that a result adds exactly one new payment to its account.
func (s *streamsApp) book(f framework.Fixture, r *kgo.Record) {
	balance, err := strconv.ParseInt(string(r.Value), 10, 64)
	require.NoError(f, err)
	account := string(r.Key)
	amount := balance - s.balances[account]
	require.True(f, amount > 0 && amount <= s.load.last.Load() && fmt.Sprint(amount%accounts) == account,
		"account %s changed by %d, which is none of its payments", account, amount)
	require.False(f, s.booked[amount], "payment %d was booked twice", amount)
	s.balances[account] = balance
	s.booked[amount] = true
}

// verify stops the load, and requires that each account has the sum of its payments.
func (s *streamsApp) verify(f framework.Fixture) {
	s.awaitProgress(f) // reads past any duplicates that the restart may have caused
	s.load.stop()
	s.awaitBooked(f, s.load.last.Load())
	want := map[string]int64{}
	for n := range s.load.last.Load() + 1 {
		want[fmt.Sprint(n%accounts)] += n
	}
	assert.Equal(f, want, s.balances)
}
