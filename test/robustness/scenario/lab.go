package scenario

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/traffic"
	"observer-patch/test/robustness/probe"
)

// Lab drives a cluster on behalf of a scenario and records each action. Like testing.T.Fatal, its methods abort the
// run on error, so they must be called from the scenario's goroutine.
type Lab struct {
	Plan    Plan
	Cluster *localtest.Cluster
	Rec     *history.Recorder
	Log     *slog.Logger

	ctx       context.Context // spans the run
	sampler   *probe.Sampler
	producers []*traffic.Producer
	// load is the current producer of the soak of watch.
	load *traffic.Producer
}

// abort is the panic value that Execute recovers.
type abort struct{ err error }

func (l *Lab) must(err error) {
	if err != nil {
		panic(abort{err})
	}
}

// waitTimeout bounds every wait. It is generous, because latencies are checked separately.
const waitTimeout = 2 * time.Minute

// Rate is the default load in records per second per partition.
const Rate = 50

// StartLoad starts the default producer and waits until every replica has records.
func (l *Lab) StartLoad() *traffic.Producer {
	p := l.Produce("load", Rate, 0)
	l.awaitRecords()
	return p
}

func (l *Lab) awaitRecords() {
	l.Await("every replica has some records", func(p history.Partition) bool {
		return lo.EveryBy(p.Replicas, func(id int32) bool { return p.LEO[id] >= Rate })
	})
}

// Produce starts a producer that sends count records to each partition, at rate per second. Zero means unlimited for
// either.
func (l *Lab) Produce(name string, rate int, count int64) *traffic.Producer {
	return l.startProducer(l.Cluster.Addrs(), l.trafficOptions(name, rate, count))
}

func (l *Lab) trafficOptions(name string, rate int, count int64) traffic.Options {
	return traffic.Options{
		Name:       name,
		Topic:      l.Plan.Topic,
		Partitions: int32(len(l.Plan.Assignment)),
		Rate:       rate,
		Count:      count,
		Size:       300,
		Timeout:    waitTimeout,
	}
}

func (l *Lab) startProducer(addrs []string, options traffic.Options) *traffic.Producer {
	p, err := traffic.Start(l.ctx, addrs, options, l.Rec)
	l.must(err)
	l.producers = append(l.producers, p)
	return p
}

// Write produces 100 records per partition and waits for their outcomes.
func (l *Lab) Write(name string) { l.Produce(name, Rate, 100).Wait() }

// Inject applies f and returns it for a later Heal.
func (l *Lab) Inject(f fault.Fault) fault.Fault {
	l.phase(history.Inject, f, f.Inject)
	return f
}

// Heal reverts f.
func (l *Lab) Heal(f fault.Fault) { l.phase(history.Heal, f, f.Heal) }

// Start starts nodes that were killed, and waits until they are ready. The history records the end of that fault.
func (l *Lab) Start(nodes ...int32) { l.Heal(fault.Kill(nodes...)) }

func (l *Lab) phase(phase string, f fault.Fault, do func(context.Context, *localtest.Cluster) error) {
	l.Log.Info(phase, "fault", f.Name, "nodes", f.Nodes)
	began := l.Rec.Now()
	l.must(do(l.ctx, l.Cluster))
	l.Rec.Record(history.Event{Fault: &history.Fault{Name: f.Name, Phase: phase, Targets: f.Nodes, Began: began}})
}

// SetObservers sets observer.broker.ids, and sets observer.promotion according to the plan.
func (l *Lab) SetObservers(observers ...int32) {
	mayPromote := l.Plan.Promote || l.Plan.Watch
	c := history.Config{Observers: append([]int32{}, observers...), Promote: mayPromote, Began: l.Rec.Now()}
	l.Log.Info("list", "observers", observers, "promote", l.Plan.Promote)
	ids := lo.Map(observers, func(id int32, _ int) string { return fmt.Sprint(id) })
	list := strings.Join(ids, ",")
	promotion := "none"
	if l.Plan.Promote {
		promotion = "under-min-isr"
	}
	l.must(l.Cluster.Configure(l.ctx, map[string]*string{"observer.broker.ids": &list, "observer.promotion": &promotion}))
	l.Rec.Record(history.Event{Config: &c})
}

// ExemptTopic overrides the observer list of the plan's topic with an empty one, or removes that override.
func (l *Lab) ExemptTopic(exempt bool) {
	c := history.Config{Observers: l.Plan.Observers, Promote: l.Plan.Promote, Began: l.Rec.Now()}
	var list *string
	if exempt {
		c.Observers = []int32{}
		list = new(string)
	}
	l.Log.Info("override", "topic", l.Plan.Topic, "observers", c.Observers)
	l.must(l.Cluster.Configure(l.ctx, map[string]*string{"observer.topic." + l.Plan.Topic + ".broker.ids": list}))
	l.Rec.Record(history.Event{Config: &c})
}

// Await waits for a fresh view in which every partition of the plan's topic satisfies cond.
func (l *Lab) Await(what string, cond func(history.Partition) bool) {
	called := l.Rec.Now()
	l.must(l.Cluster.Await(l.ctx, waitTimeout, what, func(context.Context) error {
		v := l.sampler.Last()
		if v.From < called {
			return errors.New("no view of the cluster since then")
		}
		for _, p := range v.Partitions {
			if p.Topic == l.Plan.Topic && !cond(p) {
				return fmt.Errorf("%s-%d: leader %d, ISR %v, high watermark %d, log ends %v, as broker %d says",
					p.Topic, p.ID, p.Leader, p.ISR, p.HW, p.LEO, v.Via)
			}
		}
		return nil
	}))
}

// AwaitFullISR waits until every partition has a leader and all its replicas are in sync.
func (l *Lab) AwaitFullISR() { l.AwaitISRWithout() }

// AwaitISRWithout waits until every partition has a leader and an ISR of exactly its replicas minus without.
func (l *Lab) AwaitISRWithout(without ...int32) {
	l.Await(fmt.Sprintf("the ISRs are all replicas but %v", without), func(p history.Partition) bool {
		return p.Leader >= 0 && lo.EveryBy(p.Replicas, func(id int32) bool {
			wanted := !slices.Contains(without, id)
			return slices.Contains(p.ISR, id) == wanted
		})
	})
}

// AwaitLeader waits until every partition is led by one of brokers.
func (l *Lab) AwaitLeader(brokers ...int32) {
	l.Await(fmt.Sprintf("the leader is one of %v", brokers), func(p history.Partition) bool {
		return slices.Contains(brokers, p.Leader)
	})
}

// AwaitOffline waits until no partition has a leader.
func (l *Lab) AwaitOffline() {
	l.Await("the partition is offline", func(p history.Partition) bool { return p.Leader == -1 })
}

// AwaitCaughtUp waits until broker has reached the leaders' log end offsets.
func (l *Lab) AwaitCaughtUp(broker int32) {
	l.Await(fmt.Sprintf("broker %d has caught up", broker), func(p history.Partition) bool {
		return p.HW >= 0 && p.LEO[broker] >= p.LEO[p.Leader]
	})
}

// AwaitWrites waits for a new acknowledgement in every partition.
func (l *Lab) AwaitWrites() {
	since := len(l.Rec.History())
	l.must(l.Cluster.Await(l.ctx, waitTimeout, "writes are acknowledged", func(context.Context) error {
		done := map[int32]bool{}
		for _, op := range acked(l.Rec.History()[since:]) {
			if op.Topic == l.Plan.Topic {
				done[op.Partition] = true
			}
		}
		if len(done) < len(l.Plan.Assignment) {
			return fmt.Errorf("only in partitions %v", done)
		}
		return nil
	}))
}

// Hold keeps sampling for d, to show that something does not happen.
func (l *Lab) Hold(d time.Duration) {
	select {
	case <-l.ctx.Done():
		l.must(l.ctx.Err())
	case <-time.After(d):
	}
}

// View returns a fresh view of the partitions of the plan's topic.
func (l *Lab) View() []history.Partition {
	var out []history.Partition
	l.Await("a view is taken", func(p history.Partition) bool {
		if p.ID == 0 { // Await has started to check a newer view
			out = nil
		}
		out = append(out, p)
		return true
	})
	return out
}
