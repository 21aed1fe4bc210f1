package scenario

import (
	"context"
	"math"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
	"observer-patch/test/framework/traffic"
	"observer-patch/test/robustness/check"
)

// crashScenarios covers broker, controller and zone failures.
func crashScenarios() []Scenario {
	return []Scenario{
		crashScenario("S1", "kill -9 of a leader", 1),
		crashScenario("S2", "kill -9 of a follower", 3),
		crashScenario("S3", "kill -9 of the observer", Observer),
		{
			ID:    "S4",
			Title: "kill -9 of all but the observer, which is behind",
			Expect: "no automatic election; after a comparison and an explicit election the observer leads, " +
				"and at most its lag is lost",
			ExpectedViolations: []string{check.HighWatermark},
			Run: func(l *Lab) {
				load := l.StartLoad()
				l.StarveObserver()
				l.Await("the observer is 200 records behind", func(p history.Partition) bool { return p.HW-p.LEO[Observer] >= 200 })
				all := l.Inject(fault.Kill(1, 2, 3))
				load.Abandon()
				l.AwaitOffline()
				l.Rec.Mark("leaderless", 0, "")
				l.Hold(5 * time.Second)
				l.recordLossBound()
				l.ElectObserver()
				l.Heal(all)
				l.Throttle(0)
				if l.Plan.isMinimal() {
					l.acceptLossManually(all.Nodes...)
				}
				l.FinishElection()
				l.Write("after")
			},
			Check: func(e *Evaluation) {
				e.expect(check.EpochWatermarks(e.History, e.Plan.Topic))
				lag := total(e.History, check.LossBound)
				e.require("the observer was behind", lag >= 300, "%d records", lag)
				printed, _ := e.History.Mark(check.LossBound)
				e.checkLeaderless(printed.At)
				e.measureUntil("from the operator's decision until the observer leads", printed.At, ledByObserver)
			},
		},
		controllerFailoverScenario("S8", "kill -9 of the active controller", 3),
		controllerFailoverScenario("S8-combined", "the same when every node is a broker and a controller", 0),
		{
			ID:     "S14",
			Title:  "cut the observer's zone for 12 s, and slow its link down",
			Expect: "producers do not notice; the observer catches up, and serves the consumers of its zone",
			Setup:  func(p *Plan) { p.Linked = Observer },
			Run: func(l *Lab) {
				load := l.StartLoad()
				for _, f := range []fault.Fault{fault.Partition(Observer), fault.LimitBandwidth(Observer, 200_000)} {
					l.Inject(f)
					l.Hold(12 * time.Second) // exceeds replica.lag.time.max.ms and the session timeout
					l.Heal(f)
					l.AwaitCaughtUp(Observer)
				}
				load.Stop()
				l.AwaitCaughtUp(Observer)
				for _, p := range l.View() {
					l.must(traffic.Read(l.ctx, l.Cluster.Addrs(), p.Topic, p.ID, traffic.ReadOptions{
						End:       p.HW,
						Committed: true,
						Rack:      localkafka.Rack(Observer),
						Timeout:   waitTimeout,
					}, l.Rec))
				}
			},
			Check: func(e *Evaluation) {
				e.checkNoImpact()
				e.Findings = append(e.Findings, check.FollowerFetch(e.History, localkafka.Rack(Observer), Observer))
			},
		},
		{
			ID:    "S19",
			Title: "two zones lost, with and without the controller quorum",
			Expect: "with a quorum the observer joins the last in-sync replica, and writes continue; " +
				"without one nobody is elected and nothing is acknowledged until it is back",
			Setup: func(p *Plan) {
				p.Controllers = 3
				p.Promote = true
			},
			Run: func(l *Lab) {
				l.StartLoad()
				zones := l.Inject(fault.Kill(1, 2))
				l.AwaitISRWithout(1, 2)
				l.AwaitWrites()
				l.Heal(zones)
				l.AwaitISRWithout(Observer)
				majority := l.Plan.controllers()
				majority = majority[:(len(majority)+1)/2]
				l.Inject(fault.Kill(append(majority, 1, 2)...))
				l.Rec.Mark("without-majority", 0, "")
				l.Hold(15 * time.Second)
				l.Rec.Mark("majority-returns", 0, "")
				l.Start(majority...)
				l.AwaitISRWithout(1, 2)
				l.AwaitWrites()
				l.Heal(zones)
				l.AwaitISRWithout(Observer)
			},
			Check: func(e *Evaluation) {
				from, _ := e.History.Mark("without-majority")
				to, ok := e.History.Mark("majority-returns")
				e.require("the quorum was lost", ok, "from %.0f to %.0f ms", from.At, to.At)
				done := 0
				sent := 0
				for _, op := range e.History.Ops() {
					if op.Start > from.At && op.Start < to.At {
						sent++
						if op.Outcome == history.Acked && op.End < to.At {
							done++
						}
					}
				}
				e.expect(check.NewFinding("nothing is acknowledged without a quorum", done == 0, "%d of %d records", done, sent).
					Exercised(sent > 0))
				epochs := map[int32]int32{}
				elected, all := e.countBetween(from.At, to.At, func(s history.Sample) bool {
					last, seen := epochs[s.ID]
					epochs[s.ID] = s.Epoch
					return seen && s.Epoch != last
				})
				e.expect(check.NewFinding("nobody is elected without a quorum", elected == 0,
					"%d new epochs in %d samples", elected, all).Exercised(all > len(epochs)))
				e.measureUntil("from the return of the quorum until another broker leads", to.At,
					func(s history.Sample) bool { return s.Leader >= 3 })
			},
		},
	}
}

// crashScenario kills and restarts one broker.
func crashScenario(id, title string, broker int32) Scenario {
	expect := "as upstream: another in-sync replica leads, never the observer"
	if broker == Observer {
		expect = "nothing changes for producers"
	}
	return Scenario{
		ID:     id,
		Title:  title,
		Expect: expect,
		// Broker 1 leads everything.
		Setup: func(p *Plan) { p.Assignment = [][]int32{{1, 2, 3, 4}, {1, 3, 2, 4}} },
		Run: func(l *Lab) {
			l.StartLoad()
			killed := l.Inject(fault.Kill(broker))
			if broker == Observer {
				l.Hold(12 * time.Second) // exceeds the session timeout
			} else {
				l.AwaitISRWithout(broker, Observer)
			}
			l.AwaitWrites()
			l.Heal(killed)
			l.AwaitISRWithout(Observer)
		},
		Check: func(e *Evaluation) {
			led, all := e.count(ledByObserver)
			e.assert("the observer is never elected", led == 0 && all > 0, "%d of %d samples", led, all)
			if broker == Observer {
				e.checkNoImpact()
			}
		},
	}
}

// checkLeaderless checks that no leader is elected between the mark "leaderless" and the operator's decision.
func (e *Evaluation) checkLeaderless(decided float64) {
	none, _ := e.History.Mark("leaderless")
	led, all := e.countBetween(none.At, decided, func(s history.Sample) bool { return s.Leader >= 0 })
	e.assert("no leader until an operator decides", all > 0 && led == 0, "%d of %d samples have one", led, all)
}

// noImpactLimit is the longest pause of writes, in milliseconds, that is attributed to the machine and not to a fault.
const noImpactLimit = 3000

// checkNoPause checks that writes continue from each fault to the end of the run, which includes the repair.
func (e *Evaluation) checkNoPause() {
	for _, f := range e.History.Faults("", history.Inject) {
		pause := longestOutage(e.History, e.Plan.Topic, f.Fault.Began, math.Inf(1))
		e.measure("longest pause of writes after: "+f.Fault.Name, pause, noImpactLimit)
	}
}

// checkNoImpact checks that an observer fault affects neither the ISR nor producers.
func (e *Evaluation) checkNoImpact() {
	e.checkNoPause()
	same, all := e.count(func(s history.Sample) bool {
		return len(s.ISR) == len(s.Replicas)-1 && s.Leader == s.Replicas[0]
	})
	e.assert("ISR and leaders stay", all > 0 && same == all, "in %d of %d samples", same, all)
}

// recordLossBound records, per partition, the maximum loss from an unclean election of the observer.
func (l *Lab) recordLossBound() {
	committed := map[int32]int64{}
	for _, op := range acked(l.Rec.History()) {
		committed[op.Partition] = max(committed[op.Partition], op.Offset+1)
	}
	for _, p := range l.View() {
		l.Rec.Record(history.Event{
			Mark: &history.Mark{Name: check.LossBound, Partition: p.ID, Value: max(0, committed[p.ID]-p.LEO[Observer])},
		})
	}
}

// controllerFailoverScenario kills the active controller twice. Zero controllers selects combined nodes.
func controllerFailoverScenario(id, title string, controllers int) Scenario {
	return Scenario{
		ID:     id,
		Title:  title,
		Expect: "the next controller knows the observers at once: new topics start without them",
		Setup:  func(p *Plan) { p.Controllers = controllers },
		SkipReason: func(p Plan) string {
			if p.Mode == versions.ZK && controllers == 0 {
				return "every ZooKeeper broker can be the controller"
			}
			return ""
		},
		Run: func(l *Lab) {
			l.StartLoad()
			for _, topic := range []string{"s8-first", "s8-second"} {
				old := l.AwaitController(-1)
				killed := l.Inject(fault.Kill(old))
				l.AwaitController(old)
				l.must(l.Cluster.Await(l.ctx, waitTimeout, "a topic is created", func(context.Context) error {
					return l.CreateTopic(topic, [][]int32{{4, 1, 2, 3}, {1, 2, 3, 4}})
				}))
				l.SampleTopic(topic)
				l.Heal(killed)
				l.AwaitISRWithout(Observer)
			}
		},
		Check: func(e *Evaluation) {
			for _, topic := range []string{"s8-first", "s8-second"} {
				samples := e.History.Samples(topic)
				seen := len(samples)
				with := lo.CountBy(samples, func(s history.Sample) bool { return observerInISR(s) || ledByObserver(s) })
				e.assert("a topic starts without the observer right after the failover: "+topic, seen >= 2 && with == 0,
					"%d new partitions, %d with the observer in the ISR", seen, with)
			}
			for _, kill := range e.History.Faults("", history.Inject) {
				e.measureUntil("until another controller is active", kill.At, func(s history.Sample) bool {
					return s.Controller >= 0 && s.Controller != kill.Fault.Targets[0]
				})
			}
		},
	}
}
