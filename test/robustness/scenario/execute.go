package scenario

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/framework/history"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/traffic"
	"observer-patch/test/robustness/probe"
)

// failureMark records why a run was aborted.
const failureMark = "run-failed"

// Execute runs the scenario on the fresh cluster c. Errors are recorded in the history, where they fail the verdict.
func (s Scenario) Execute(ctx context.Context, p Plan, c *localtest.Cluster, rec *history.Recorder, log *slog.Logger) {
	timeout := cmp.Or(s.Timeout, 10*time.Minute) + time.Duration(p.Seconds)*time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l := &Lab{Plan: p, Cluster: c, Rec: rec, Log: log.With("scenario", s.ID), ctx: ctx}
	defer func() {
		r := recover()
		for _, producer := range l.producers {
			producer.Abandon()
		}
		if l.sampler != nil {
			l.sampler.Stop()
		}
		if r == nil {
			return
		}
		stop, ok := r.(abort)
		if !ok {
			panic(r)
		}
		log.Warn("run aborted", "scenario", s.ID, "cause", stop.err)
		rec.Mark(failureMark, 0, stop.err.Error())
	}()
	l.prepare()
	s.Run(l)
	l.recordFinalState()
}

// prepare configures observers, creates the topic and starts sampling.
func (l *Lab) prepare() {
	if !l.Plan.TextFile {
		l.SetObservers(l.Plan.Observers...)
	}
	if len(l.Plan.Defaults) > 0 {
		l.must(l.Cluster.Configure(l.ctx, lo.MapValues(l.Plan.Defaults, func(value, _ string) *string { return &value })))
	}
	configs := append([]string{fmt.Sprintf("min.insync.replicas=%d", l.Plan.MinISR)}, l.Plan.TopicConfig...)
	l.must(l.CreateTopic(l.Plan.Topic, l.Plan.Assignment, configs...))
	l.sampler = probe.Start(l.ctx, l.Cluster, l.Rec, l.Plan.Topic)
	l.Await("every partition has a leader", func(p history.Partition) bool { return p.Leader >= 0 })
}

// recordFinalState waits for the replicas to converge, then records the consumed log and each replica's segments.
func (l *Lab) recordFinalState() {
	for _, p := range l.producers {
		p.Stop()
	}
	l.Await("all replicas have the same log end", hasConverged)
	parts := l.View()
	l.sampler.Stop()
	l.recordLogs(parts)
}

// recordLogs records what consumers read from the partitions, and the segments of each replica.
func (l *Lab) recordLogs(parts []history.Partition) {
	for _, p := range parts {
		for _, committed := range []bool{false, true} {
			l.must(traffic.Read(l.ctx, l.Cluster.Addrs(), p.Topic, p.ID, traffic.ReadOptions{
				End:       p.HW,
				Committed: committed,
				Timeout:   waitTimeout,
			}, l.Rec))
		}
		for _, b := range p.Replicas {
			dir, err := l.Cluster.Node(b).PartitionDir(p.Topic, p.ID)
			l.must(err)
			sum, err := segment.Summarize(dir)
			log := history.ReplicaLog{
				Broker:    b,
				Topic:     p.Topic,
				Partition: p.ID,
				Leader:    b == p.Leader,
				Batches:   sum.Batches,
				Bytes:     sum.Bytes,
				SHA256:    sum.SHA256,
				End:       sum.End,
			}
			if err != nil { // a damaged log is a finding, not a failed step
				log.Err = err.Error()
			}
			l.Rec.Record(history.Event{Log: &log})
		}
	}
}

// hasConverged reports whether a partition has a leader, and every replica ends at the high watermark.
func hasConverged(p history.Partition) bool {
	for _, b := range p.Replicas {
		if end, ok := p.LEO[b]; !ok || end != p.HW {
			return false
		}
	}
	return p.Leader >= 0
}
