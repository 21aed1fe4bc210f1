// This drill elects the minimal profile's observer while transactions and a consumer group are at work.

package drill_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
)

func TestMinimalProfileWithApplications(t *testing.T) {
	tier.CI(t)
	for seed := *firstSeed; seed < *firstSeed+*count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newApplicationDrill(t, seed)
				d.work()
				d.elect()
				d.check()
			})
		})
	}
}

var transferTopics = []string{"debits", "credits"}

type applicationDrill struct {
	ctltest.Console
	random    *rand.Rand
	producers []*transferProducer
	consumer  *fakekafka.Consumer
	spec      fakekafka.ConsumerSpec
	lags      bool
	// committed and aborted list the transfers, each of which has one record in each topic.
	committed, aborted []string
	transfers          int
}

type transferProducer struct {
	*fakekafka.Producer
	// value is the present transfer, of which sent records are written.
	value string
	sent  int
}

func newApplicationDrill(t *testing.T, seed uint64) *applicationDrill {
	d := &applicationDrill{random: rand.New(rand.NewPCG(seed, 5))}
	spec := fakekafka.Spec{Racks: strings.Fields("a b c d e"), Minimal: []int32{1, 2, 3, 4, 5}}
	spec.Version = []string{"3.6", "3.9", "4.1"}[d.random.IntN(3)]
	spec.ELR = spec.Version == "4.1"
	d.Console = ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
	d.SetDefault("observer.broker.ids", "4,5")
	replicas := spec.Minimal[:4+d.random.IntN(2)]
	for _, topic := range append(slices.Clone(transferTopics), fakekafka.OffsetsTopic, fakekafka.TransactionsTopic) {
		d.CreateTopic(topic, 1, replicas)
	}

	for i := range 1 + d.random.IntN(3) {
		isV2 := spec.Version == "4.1" && d.oneIn(2)
		producer := d.NewProducer(fakekafka.ProducerSpec{TransactionalID: fmt.Sprint("producer-", i), V2: isV2})
		d.producers = append(d.producers, &transferProducer{Producer: producer})
	}
	d.spec = fakekafka.ConsumerSpec{
		Group: "billing", Topics: transferTopics[:1+d.random.IntN(2)], Earliest: true, ReadCommitted: true,
		NoEpochs: d.oneIn(2),
	}
	d.consumer = d.NewConsumer(d.spec)
	d.consumer.Poll()
	return d
}

func (d *applicationDrill) oneIn(n int) bool { return d.random.IntN(n) == 0 }

// work runs the applications until the full replicas fail. Each topic may stop replicating at some point.
func (d *applicationDrill) work() {
	d.lags = !d.oneIn(4)
	var paused []string
	for range 5 + d.random.IntN(40) {
		time.Sleep(time.Duration(1+d.random.IntN(200)) * time.Millisecond)
		if d.lags && d.oneIn(6) {
			all := append(slices.Clone(transferTopics), fakekafka.OffsetsTopic, fakekafka.TransactionsTopic)
			paused = append(paused, all[d.random.IntN(len(all))])
			d.PauseTopics(4, paused...)
			d.PauseTopics(5, paused...)
		}
		d.advance(d.producers[d.random.IntN(len(d.producers))])
		if d.oneIn(3) {
			d.consumer.Poll()
			require.NoError(d.T, d.consumer.Commit())
		}
	}
	if d.oneIn(2) { // the markers of the next decisions cannot be written
		d.SetTopicConfig(transferTopics[d.random.IntN(2)], "min.insync.replicas", "3")
		d.Stop(3)
		for _, p := range d.producers {
			d.advance(p)
		}
		d.Kill(1, 2)
	} else {
		d.Kill(1, 2, 3)
	}
	d.Resume(4, 5)
	time.Sleep(15 * time.Second)
}

// advance sends a producer's next request.
func (d *applicationDrill) advance(p *transferProducer) {
	if p.sent == 0 {
		d.transfers++
		p.value = fmt.Sprint("transfer-", d.transfers)
	}
	switch {
	case p.sent < len(transferTopics):
		p.sent++
		if p.Send(transferTopics[p.sent-1], 0, segment.Record{Value: p.value}) == nil {
			return
		}
	case d.oneIn(3):
		d.aborted = append(d.aborted, p.value)
		_ = p.Abort() // the application gives the transfer up in any case
	case p.Commit() == nil:
		d.committed = append(d.committed, p.value)
	}
	p.sent = 0
}

// elect may kill the first run. It stops the consumer only once the command has named its group.
func (d *applicationDrill) elect() {
	if d.oneIn(2) {
		ctx, kill := context.WithCancel(d.T.Context())
		defer kill()
		allowed := make(chan struct{}, d.random.IntN(400))
		d.Intercept(func(int, int32, kmsg.Request) error {
			select {
			case allowed <- struct{}{}:
			default:
				kill()
			}
			return ctx.Err()
		})
		d.Try(ctx, "elect", "--fenced", "--yes")
		d.Intercept(nil)
	}

	for range 2 {
		result := d.Try(d.T.Context(), "elect", "--fenced", "--yes", "-o", "json")
		var outcome struct{ RunningGroups, StuckProducers []string }
		require.NoError(d.T, json.Unmarshal([]byte(result.Stdout), &outcome))
		require.True(d.T, d.lags || len(outcome.StuckProducers) == 0)
		if len(outcome.RunningGroups) == 0 {
			require.Equal(d.T, len(outcome.StuckProducers) == 0, result.Code == exit.Done, result.Stderr)
			return
		}
		d.consumer.Close()
		d.consumer = d.NewConsumer(d.spec)
	}
	d.T.Fatal("the group keeps its topics from being elected")
}

func (d *applicationDrill) check() {
	for _, p := range d.producers {
		for range 8 {
			d.advance(p)
		}
		for p.sent > 0 {
			d.advance(p)
		}
	}
	time.Sleep(2 * time.Minute) // transactions time out

	for _, topic := range transferTopics {
		written := d.Write(topic, 3)
		records, isBlocked, err := d.ReadCommitted(topic, 0)
		require.NoError(d.T, err)
		require.False(d.T, isBlocked, topic)
		visible := lo.Map(records, func(r fakekafka.Consumed, _ int) string { return r.Value })
		require.Empty(d.T, lo.Intersect(visible, d.aborted), "aborted records in %s", topic)
		if !d.lags {
			require.Subset(d.T, visible, d.committed, topic)
		}
		if slices.Contains(d.spec.Topics, topic) {
			read := lo.Map(d.consumer.Poll(), func(r fakekafka.Consumed, _ int) segment.Record { return r.Record })
			require.Subset(d.T, read, written, "the group has skipped records of %s", topic)
		}
	}
}
