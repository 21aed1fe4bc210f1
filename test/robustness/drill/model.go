package drill

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// Model implements [Cluster] on the simulated cluster of package fakekafka.
type Model struct {
	*fakekafka.Cluster
	layout Layout
	// Delay is the time that passes between two steps. It costs nothing under testing/synctest.
	Delay time.Duration
}

// NewModel returns the cluster for a seed.
func NewModel(seed uint64) Model {
	layout := NewLayout(seed)
	return Model{Cluster: fakekafka.New(layout.Spec), layout: layout}
}

// applicationHost is the broker next to which clients run by default. A [Cut] never isolates it.
const applicationHost = 4

// ProduceAll implements [Cluster].
func (m Model) ProduceAll(records map[Partition]segment.Record) []Partition {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(records), comparePartitions), func(p Partition) bool {
		return m.ProduceNear(applicationHost, p.Topic, p.Index, records[p]) != nil
	})
}

// ProduceAllAt implements [Cluster].
func (m Model) ProduceAllAt(broker int32, records map[Partition]segment.Record) []Partition {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(records), comparePartitions), func(p Partition) bool {
		return !m.Leads(p.Topic, p.Index, broker) || m.ProduceNear(broker, p.Topic, p.Index, records[p]) != nil
	})
}

// Consumer implements [Cluster].
func (m Model) Consumer(spec fakekafka.ConsumerSpec) Consumer {
	spec.Near = cmp.Or(spec.Near, applicationHost)
	return m.NewConsumer(spec)
}

// Producer implements [Cluster].
func (m Model) Producer(spec fakekafka.ProducerSpec) Producer {
	spec.Near = cmp.Or(spec.Near, applicationHost)
	return m.NewProducer(spec)
}

// SetCut implements [Cluster]. It cannot isolate the broker and the controller of a combined node separately.
func (m Model) SetCut(cut Cut) {
	linked := m.layout.Linked
	linkedBrokers := lo.Intersect(brokers, linked)
	otherBrokers := lo.Without(brokers, linked...)
	if cut == CutNothing {
		m.Heal()
	}
	if cut&CutControllers != 0 {
		others := lo.Without(slices.Concat(brokers, m.layout.Controllers), linked...)
		m.Cut(linked, lo.Without(m.layout.Controllers, linked...))
		m.Cut(others, lo.Intersect(m.layout.Controllers, linked))
	}
	if cut&CutInbound != 0 {
		m.Cut(append(otherBrokers, fakekafka.Tool), linkedBrokers)
	}
	if cut&CutOutbound != 0 {
		m.Cut(linkedBrokers, otherBrokers)
	}
}

// moveBehindLink moves observerctl to the isolated side of a network partition, where it bootstraps from the first
// isolated broker.
func (m Model) moveBehindLink(cut Cut) (back func()) {
	tool := []int32{fakekafka.Tool}
	linked := m.layout.Linked
	m.SetBootstrap(linked[0])
	m.Connect(tool, linked)
	if cut&CutOutbound != 0 {
		m.Cut(tool, lo.Without(brokers, linked...))
	}
	return func() {
		m.SetBootstrap(fakekafka.AnyBroker)
		m.Connect(tool, brokers)
		m.SetCut(cut)
	}
}

// Suspend implements [Cluster].
func (m Model) Suspend(broker int32) (resume func()) {
	m.Pause(broker)
	return func() { m.Resume(broker) }
}

// HoldBack implements [Cluster].
func (m Model) HoldBack(broker int32, topics ...string) (resume func()) {
	m.PauseTopics(broker, topics...)
	return func() { m.Resume(broker) }
}

// Visit implements [Cluster].
func (m Model) Visit(broker int32) (leave func()) {
	root := lo.Must(os.MkdirTemp("", "observer-patch-host-"))
	m.Mount(broker, root)
	return func() {
		m.Unmount(broker)
		lo.Must0(os.Remove(root))
	}
}

// Settle implements [Cluster].
func (m Model) Settle() { time.Sleep(m.Delay) }

// Interrupt implements [Cluster]. An even point interrupts the command just before a mutating request, and an odd point
// just after it. All later requests fail, as if the process had been killed.
func (m Model) Interrupt(point int, cancel func()) (disarm func()) {
	var mu sync.Mutex
	m.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		mu.Lock()
		defer mu.Unlock()
		if point < 0 || point == 0 && fakekafka.Mutates(req) {
			point = -1
			cancel()
			return syscall.ECONNRESET
		}
		if fakekafka.Mutates(req) {
			point -= 2
		}
		return nil
	})
	return func() { m.Intercept(nil) }
}

// beforeRequest calls f once. That happens when a command has made the given number of changes, and has then sent the
// given number of other requests, or is about to make its next change.
func (m Model) beforeRequest(changes, requests int, f func()) (disarm func()) {
	var mu sync.Mutex
	f = sync.OnceFunc(f)
	m.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		mu.Lock()
		defer mu.Unlock()
		if fakekafka.Mutates(req) {
			changes--
		} else if changes == 0 {
			requests--
		}
		if changes < 0 || requests < 0 {
			f()
		}
		return nil
	})
	return func() { m.Intercept(nil) }
}

// breakExports makes the export of each topic's first partition fail once its file is open. The returned function
// removes the fault, and reports whether an export has failed.
func (m Model) breakExports() (repair func() bool) {
	var hasFailed atomic.Bool
	m.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		fetch, isFetch := req.(*kmsg.FetchRequest)
		if !isFetch || len(fetch.Topics) == 0 || fetch.Topics[0].Partitions[0].Partition != 0 {
			return nil
		}
		if len(lo.Must(filepath.Glob("*/.segment-*.tmp"))) == 0 {
			return nil
		}

		hasFailed.Store(true)
		return syscall.EIO
	})

	return func() bool {
		m.Intercept(nil)
		return hasFailed.Load()
	}
}
