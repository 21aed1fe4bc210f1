package scenario

import (
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
	"observer-patch/test/framework/traffic"
)

// logDirScenario fails one of two log directories (JBOD) while its broker keeps running.
func logDirScenario() Scenario {
	return Scenario{
		ID:    "S25",
		Title: "a log directory fails on the observer, then on the leader",
		Expect: "the observer's failure does not affect producers; after the leader's, the other in-sync replica leads " +
			"and the observer is promoted automatically",
		Setup: func(p *Plan) {
			p.LogDirs = 2
			p.Promote = true
			p.Assignment = [][]int32{{1, 2, Observer}}
		},
		SkipReason: func(p Plan) string {
			if p.Mode == versions.ZK || strings.HasPrefix(p.Release, "3.6.") {
				return "the lab configures several log directories only in KRaft mode, which supports them from 3.7 on"
			}
			return ""
		},
		Run: func(l *Lab) {
			fail := func(broker int32) fault.Fault {
				dir, err := l.Cluster.Node(broker).PartitionDir(l.Plan.Topic, 0)
				l.must(err)
				f := l.Inject(fault.FailLogDir(broker, filepath.Dir(dir)))
				l.awaitLogLine("Stopping serving logs in dir " + filepath.Dir(dir))
				l.Await("the replica is offline", func(p history.Partition) bool { return p.LEO[broker] == 0 })
				return f
			}
			l.StartLoad()
			l.Heal(fail(Observer))
			l.AwaitCaughtUp(Observer)
			leader := fail(1)
			l.AwaitISRWithout(1)
			l.AwaitWrites()
			l.Heal(leader)
			l.AwaitISRWithout(Observer)
		},
		Check: func(e *Evaluation) {
			healed := e.History.Faults("", history.Heal)
			offline := 0
			for i, f := range e.History.Faults("", history.Inject)[:len(healed)] {
				broker := f.Fault.Targets[0]
				n, _ := e.countBetween(f.At, healed[i].Fault.Began, func(s history.Sample) bool {
					return slices.Contains(s.Brokers, broker) && s.LEO[broker] == 0
				})
				offline += min(n, 1)
				if broker == Observer {
					e.measure("longest pause of writes after: failure of the observer's log directory",
						longestOutage(e.History, e.Plan.Topic, f.Fault.Began, healed[i].At), noImpactLimit)
				}
			}
			e.require("replicas were offline on live brokers", offline == 2, "on %d brokers", offline)
			// A write can be waiting for replication when the leader's directory fails. Kafka answers it only at its
			// timeout, and the producer sends nothing to the new leader until then. The promotion itself has no such delay.
			e.measureFailover(failoverLimit + float64(traffic.ReplicationTimeout.Milliseconds()))
			e.measure("longest time below min.insync.replicas", e.longestBelowMinISR(), failoverLimit)
			e.checkHealthyWrites()
		},
	}
}

// longestBelowMinISR returns the longest time, in milliseconds, for which the samples of a topic with one partition
// show too few in-sync replicas.
func (e *Evaluation) longestBelowMinISR() (longest float64) {
	sufficientAt := 0.0
	for _, s := range e.History.WithoutStaleSamples().Samples(e.Plan.Topic) {
		if len(s.ISR) >= e.Plan.MinISR {
			sufficientAt = s.At
		}
		longest = max(longest, s.At-sufficientAt)
	}
	return longest
}
