package scenario

import (
	"observer-patch/internal/lab/fault"
	"observer-patch/internal/lab/history"
)

// promotions are the scenarios in which observers join the ISR.
func promotions() []Scenario {
	const other = "s21-other"
	return []Scenario{{
		ID: "S21", Title: "promote the observer of one topic: leave the topic out of observer.topics",
		Expect: "it joins the ISR of this topic and of no other; it does not lead while others can",
		Setup:  func(p *Plan) { p.Assignment = [][]int32{{1, 4, 2, 3}, {2, 3, 1, 4}} }, // broker 4 comes after leader 1
		Run: func(l *Lab) {
			l.Load()
			l.must(l.CreateTopic(other, l.Plan.Assignment))
			l.Look(other)
			l.sampler.Watch(other)
			l.Rec.Mark("promote", 0, "")
			l.ListIn(other)
			l.UntilISR()
			leader := l.Inject(fault.Stop(1))
			l.UntilLed(2, 3)
			l.Heal(leader)
			l.UntilISR()
			l.ListIn(".*", Observer)
			l.UntilISR(Observer)
		},
		Judge: func(h history.History, p Plan, o *Outcome) {
			from, _ := h.Mark("promote")
			o.took("from the change until the observer is in the ISR", h, p, from.At, func(s history.Sample) bool { return s.InISR(Observer) })
			led, _ := count(h, p, 0, 0, ledByObserver)
			o.find("the promoted replica does not lead while others can", led == 0, "%d samples", led)
			p.Topic = other
			in, all := count(h, p, 0, 0, func(s history.Sample) bool { return s.InISR(Observer) })
			o.find("it stays out of the ISR of the other topic", in == 0 && all > 0, "in %d of %d samples", in, all)
		},
	}, {
		ID: "S17", Title: "automatic promotion: kill the in-sync replicas one after the other, bring them back",
		Expect: "writes resume within 2 s after the ISR shrank; the observer takes over and hands back",
		Setup:  func(p *Plan) { p.Promote = true },
		Run: func(l *Lab) {
			l.Load()
			third := l.Inject(fault.Kill(3))
			l.UntilISR(3, Observer)
			l.UntilWritten()
			second := l.Inject(fault.Kill(2))
			l.UntilISR(2, 3) // the observer has joined
			l.UntilWritten()
			l.Heal(second)
			l.UntilISR(3, Observer) // and has left
			first := l.Inject(fault.Kill(1))
			l.UntilISR(1, 3)
			l.UntilWritten()
			l.Inject(second)
			l.UntilLed(Observer) // alone, so writes wait
			l.Heal(second)
			l.UntilISR(1, 3)
			l.Heal(first)
			l.UntilISR(3, Observer)
			l.Heal(third)
			l.UntilISR(Observer)
		},
		Judge: func(h history.History, p Plan, o *Outcome) {
			led, _ := count(h, p, 0, 0, func(s history.Sample) bool { return s.Leader == Observer })
			o.require("the observer led for a while", led > 0, "%d samples", led)
			o.resumed(h, p, 2000)
			if heals := h.Faults("", history.Heal); len(heals) == 4 {
				o.took("from the return of the second broker until the observer has handed over and left the ISR", h, p, heals[2].At,
					func(s history.Sample) bool { return s.Leader >= 0 && s.Leader != Observer && !s.InISR(Observer) })
			}
		},
	}}
}
