package pipeline

import (
	"cmp"
	"fmt"
	"sync"
	"time"
)

// progressInterval is the longest time between two reports of a running Compile stage. A single task can take many
// minutes, and CI systems stop jobs that print nothing.
const progressInterval = 20 * time.Second

// progress reports the latest task of Gradle, and the time since the Compile stage began. It is safe for concurrent
// use.
type progress struct {
	began time.Time

	mu     sync.Mutex
	report func(status string) // nil if there is nobody to report to, and after stop
	task   string
	timer  *time.Timer
}

func (b *Build) startProgress() *progress {
	p := &progress{began: time.Now()}
	if b.crossCheck != nil {
		p.report = b.crossCheck.Progress
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer = time.AfterFunc(progressInterval, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.reportLocked()
	})
	return p
}

// show reports a task at once. An empty task means that a new build is starting.
func (p *progress) show(task string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.task = task
	p.reportLocked()
}

func (p *progress) reportLocked() {
	if p.report == nil {
		return
	}
	p.report(fmt.Sprintf("for %s, Gradle: %s", time.Since(p.began).Round(time.Second), cmp.Or(p.task, "no task yet")))
	p.timer.Reset(progressInterval)
}

func (p *progress) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.report = nil
	p.timer.Stop()
}
