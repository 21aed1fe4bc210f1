package probe

import (
	"context"
	"slices"
	"sync"
	"time"

	"observer-patch/test/framework/history"
	"observer-patch/test/framework/localtest"
)

// Sampler periodically records the leaders, ISRs and offsets of some topics as a [history.View].
type Sampler struct {
	mu     sync.Mutex
	topics []string
	last   history.View
	stop   context.CancelFunc
	done   chan struct{}
}

// Interval is the sampling period.
const Interval = 200 * time.Millisecond

// Start samples the topics into rec until Stop is called. Failed samples are dropped.
func Start(ctx context.Context, c *localtest.Cluster, rec *history.Recorder, topics ...string) *Sampler {
	ctx, cancel := context.WithCancel(ctx)
	s := &Sampler{topics: topics, stop: cancel, done: make(chan struct{})}
	go func() {
		defer close(s.done)
		tick := time.NewTicker(Interval)
		defer tick.Stop()
		var last history.View
		for {
			v, err := Sample(ctx, c, rec.Now, last, s.watched()...)
			if err == nil && ctx.Err() == nil {
				last = v
				rec.Record(history.Event{View: &v})
				s.mu.Lock()
				s.last = v
				s.mu.Unlock()
			}
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}()
	return s
}

// Watch adds an existing topic to subsequent samples.
func (s *Sampler) Watch(topic string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.topics = append(slices.Clone(s.topics), topic)
}

func (s *Sampler) watched() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.topics
}

// Last returns the latest view, or the zero View if there is none yet.
func (s *Sampler) Last() history.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// Stop stops sampling and waits for the sample in flight.
func (s *Sampler) Stop() {
	s.stop()
	<-s.done
}
