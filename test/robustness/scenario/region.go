package scenario

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
	"observer-patch/test/framework/traffic"
	"observer-patch/test/robustness/check"
)

// regionScenarios covers cross-region latency and disaster recovery.
func regionScenarios() []Scenario {
	const (
		id         = "payments"
		oneWay     = 50 * time.Millisecond
		observer   = "observer"
		fullMember = "full-member"
	)
	return []Scenario{{
		ID:     "S22",
		Title:  "a broker 100 ms away, first as an observer, then as a full member of the ISR",
		Expect: "acks=all waits for the distant broker only while it is a full member",
		Setup:  func(p *Plan) { p.Linked = Observer },
		Run: func(l *Lab) {
			l.Produce("before", 200, 1000).Wait() // warm up
			l.Produce("seldom", 5, 0)             // a low rate avoids queueing
			l.AwaitISRWithout(Observer)
			distant := l.Inject(fault.AddLatency(Observer, oneWay))
			for _, phase := range []string{observer, fullMember} {
				l.Hold(time.Second) // drain in-flight requests
				l.Rec.Mark(phase, 0, "")
				l.Hold(5 * time.Second)
				l.Rec.Mark(phase, 0, "")
				l.SetObservers()
				l.AwaitFullISR()
			}
			l.Heal(distant)
		},
		Check: func(e *Evaluation) {
			near := medianAck(e.History, observer)
			far := medianAck(e.History, fullMember)
			roundTrip := 2 * float64(oneWay.Milliseconds())
			e.require("acks=all waits for a distant full member", far >= roundTrip && !math.IsInf(far, 1),
				"p50 latency: %.0f ms", far)
			e.assert("acks=all does not wait for a distant observer", near < roundTrip/2,
				"p50 latency: %.0f ms, and %.0f ms with the same broker in the ISR", near, far)
		},
	}, {
		ID: "S20",
		Title: "lose a region permanently, with a consumer group and an open transaction; " +
			"continue in the region of the observers",
		Expect: "the group resumes where it had committed, the open transaction is aborted, new ones are committed",
		Setup: func(p *Plan) {
			p.Brokers = 5
			p.Observers = []int32{Observer, secondObserver}
			p.Assignment = [][]int32{{1, 2, 3, 4, 5}, {2, 3, 1, 5, 4}}
			maps.Copy(p.Settings, map[string]string{
				"offsets.topic.replication.factor":         "5",
				"transaction.state.log.replication.factor": "5",
			})
		},
		Run: func(l *Lab) {
			l.Write("before")
			_, consumed := l.consume(50)
			l.Rec.Mark("before-failover", consumed, "")
			opt := traffic.Options{Name: "open", ID: id, Topic: l.Plan.Topic, Partitions: 2, Size: 300, Timeout: waitTimeout}
			l.must(traffic.LeaveOpen(l.ctx, l.Cluster.Addrs(), opt, l.Rec))
			l.AwaitCaughtUp(Observer)
			l.AwaitCaughtUp(secondObserver)
			l.Hold(2 * time.Second) // for the internal topics, which are not sampled
			lost := l.Inject(fault.Kill(1, 2, 3))
			l.AwaitOffline()
			l.Failover(Observer, secondObserver)
			resumed, _ := l.consume(50)
			l.Rec.Mark("after-failover", resumed, "")
			opt.Name = "goes-on"
			next, err := traffic.StartTransactions(l.ctx, l.Cluster.Addrs(), opt, l.Rec)
			l.must(err)
			l.AwaitWrites()
			l.must(next.Stop())
			l.Write("after")
			l.Heal(lost)
			l.Salvage()
			l.Switchover(1, 2, 3)
			l.AwaitHealthy()
		},
		Check: func(e *Evaluation) {
			nothingAborted := slices.ContainsFunc(e.Findings, func(f check.Finding) bool {
				return f.Rule == check.Isolation && f.Status == check.NotExercised
			})
			e.require("the logs contain an aborted transaction", !nothingAborted, "")
			first, began := e.History.Mark("before-failover")
			second, ok := e.History.Mark("after-failover")
			ok = ok && began && first.Mark.Value > 0
			e.require("the group consumed before and after the failover", ok, "")
			if !ok {
				return
			}
			e.assert("the group resumes where it had committed", second.Mark.Value == first.Mark.Value,
				"had consumed %d records, resumed after %d", first.Mark.Value, second.Mark.Value)
			committed := lo.CountBy(acked(e.History), func(op history.Op) bool { return op.Producer == "goes-on" })
			e.assert("transactions with the same id are committed in the other region", committed > 0, "%d records", committed)
		},
	}}
}

// medianAck returns the p50 latency, in milliseconds, of records sent between the two marks with the given name.
func medianAck(h history.History, mark string) float64 {
	var times []float64
	if marks := h.Marks(mark); len(marks) == 2 {
		for _, op := range acked(h) {
			if op.Start > marks[0].At && op.Start < marks[1].At {
				times = append(times, op.End-op.Start)
			}
		}
	}
	if len(times) == 0 {
		return math.Inf(1)
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// consume reads and commits at least n records in a consumer group. It returns the sum of the group's committed
// offsets before and after.
func (l *Lab) consume(n int) (before, after int64) {
	const group = "readers"
	client, err := kgo.NewClient(
		kgo.SeedBrokers(l.Cluster.Addrs()...),
		kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(l.Plan.Topic),
		kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DialTimeout(2*time.Second),
	)
	l.must(err)
	defer client.Close()
	before = l.committed(client, group)
	ctx, cancel := context.WithTimeout(l.ctx, waitTimeout)
	defer cancel()
	for read := 0; read < n; {
		fetches := client.PollRecords(ctx, n)
		l.must(ctx.Err())
		read += fetches.NumRecords()
		l.must(client.CommitUncommittedOffsets(ctx))
	}
	return before, l.committed(client, group)
}

// committed returns the sum of a group's committed offsets. client must be new, because franz-go keeps a cached
// coordinator even if it is permanently offline.
func (l *Lab) committed(client *kgo.Client, group string) int64 {
	sum := int64(0)
	l.must(l.Cluster.Await(l.ctx, waitTimeout, "the group's coordinator answers", func(ctx context.Context) error {
		offsets, err := kadm.NewClient(client).FetchOffsets(ctx, group)
		sum = 0
		offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
		return err
	}))
	return sum
}
