package scenario

import (
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
)

// promotionScenarios covers manual and automatic promotion.
func promotionScenarios() []Scenario {
	const other = "s21-other"
	return []Scenario{{
		ID:     "S21",
		Title:  "promote the observer of one topic only",
		Expect: "it joins the ISR of this topic and of no other",
		SkipReason: func(p Plan) string {
			if p.Mode == versions.ZK {
				return "overrides per topic require KRaft"
			}
			return ""
		},
		Setup: func(p *Plan) { p.Assignment = [][]int32{{1, 4, 2, 3}, {2, 3, 1, 4}} }, // broker 4 comes after leader 1
		Run: func(l *Lab) {
			l.StartLoad()
			l.must(l.CreateTopic(other, l.Plan.Assignment))
			l.SampleTopic(other)
			l.sampler.Watch(other)
			l.Rec.Mark("promote", 0, "")
			l.ExemptTopic(true)
			l.AwaitFullISR()
			leader := l.Inject(fault.Stop(1))
			l.AwaitLeader(2, 3, Observer)
			l.Heal(leader)
			l.AwaitFullISR()
			l.ExemptTopic(false)
			l.AwaitISRWithout(Observer)
		},
		Check: func(e *Evaluation) {
			from, _ := e.History.Mark("promote")
			e.measureUntil("from the change until the observer is in the ISR", from.At, observerInISR)
			led, _ := e.count(ledByObserver)
			e.assert("the controller elects the promoted replica like any other", led > 0, "%d samples", led)
			otherTopic := Evaluation{History: e.History, Plan: Plan{Topic: other}}
			in, all := otherTopic.count(observerInISR)
			e.assert("it stays out of the ISR of the other topic", in == 0 && all > 0, "in %d of %d samples", in, all)
		},
	}, {
		ID:     "S17",
		Title:  "automatic promotion: kill the in-sync replicas in turn, then restart them",
		Expect: "writes resume within 2 s after the ISR shrank; the observer becomes leader and hands leadership back",
		Setup:  func(p *Plan) { p.Promote = true },
		Run: func(l *Lab) {
			l.StartLoad()
			third := l.Inject(fault.Kill(3))
			l.AwaitISRWithout(3, Observer)
			l.AwaitWrites()
			second := l.Inject(fault.Kill(2))
			l.AwaitISRWithout(2, 3) // the observer has joined
			l.AwaitWrites()
			l.Heal(second)
			l.AwaitISRWithout(3, Observer) // the observer has left the ISR again
			first := l.Inject(fault.Kill(1))
			l.AwaitISRWithout(1, 3)
			l.AwaitWrites()
			l.Inject(second)
			l.AwaitLeader(Observer) // below min ISR, so writes block
			l.Heal(second)
			l.AwaitISRWithout(1, 3)
			l.Heal(first)
			l.AwaitISRWithout(3, Observer)
			l.Heal(third)
			l.AwaitISRWithout(Observer)
		},
		Check: func(e *Evaluation) {
			led, _ := e.count(ledByObserver)
			e.require("the observer led for a while", led > 0, "%d samples", led)
			e.measureFailover(failoverLimit)
			e.checkHealthyWrites()
			heals := e.History.Faults("", history.Heal)
			e.require("every broker was restarted", len(heals) == 4, "%d restarts", len(heals))
			if len(heals) == 4 {
				handedOver := func(s history.Sample) bool { return s.Leader >= 0 && !ledByObserver(s) && !observerInISR(s) }
				e.measureUntil("from the return of the second broker until the observer has handed over and left the ISR",
					heals[2].At, handedOver)
			}
		},
	}}
}
