package scenario

import (
	"math"
	"slices"
	"time"

	"observer-patch/internal/lab/check"
	"observer-patch/internal/lab/fault"
	"observer-patch/internal/lab/history"
	"observer-patch/internal/upstream/release"
)

// upgrades are the scenarios in which not all nodes run the same jars.
func upgrades() []Scenario {
	return []Scenario{
		{
			ID: "S13", Title: "rolling upgrade from stock jars to the patched ones, and back, the list set from the start",
			Expect: "no record is lost, and writes continue; the observer leaves the ISR when the leaders are patched",
			Setup:  func(p *Plan) { p.Stock = p.nodes() },
			Breaks: []string{check.OutOfISR}, Limit: 15 * time.Minute,
			Run: func(l *Lab) {
				l.Load()
				l.Roll("", l.Plan.nodes()...)
				l.UntilISR(Observer)
				l.Rec.Mark("patched", 0, "")
				l.Roll(Stock, l.Plan.nodes()...)
			},
			Judge: restarted,
		},
		{
			ID: "S13-upgrade", Title: "rolling upgrade from 3.9.2 to 4.1.0, both patched, and back",
			Expect: "no record is lost, and the observer stays out of the ISR",
			Setup:  func(p *Plan) { p.Next = "4.1.0" },
			Applies: func(p Plan) string {
				if p.Release == "3.9.2" && p.Mode == release.KRaft {
					return ""
				}
				return "it begins with 3.9.2 in KRaft mode"
			},
			Limit: 15 * time.Minute,
			Run: func(l *Lab) {
				l.Load()
				l.Roll(Next, l.Plan.nodes()...)
				l.Roll("", l.Plan.nodes()...)
			},
			Judge: restarted,
		},
		mixed("S15", "stock brokers, patched controllers", func(p *Plan) {
			p.Stock = ids(1, p.Brokers)
		}),
		mixed("S15-controllers", "patched brokers, stock controllers", func(p *Plan) {
			p.Stock = p.controllers()
		}),
	}
}

func restarted(h history.History, p Plan, o *Outcome) {
	restarts := h.Marks("restarted")
	o.require("every node was restarted twice", len(restarts) == 2*len(p.nodes()), "%d restarts", len(restarts))
	if len(restarts) > 0 {
		o.measure("longest time without an acknowledged record", silence(h, p.Topic, restarts[0].At, math.Inf(1)), 0)
	}
}

// mixed runs a cluster of which one half is not patched. What does not hold becomes a note.
func mixed(id, title string, setup func(p *Plan)) Scenario {
	return Scenario{
		ID: id, Title: title, Setup: setup, Breaks: []string{check.OutOfISR},
		Expect: "no record is lost and writes continue; the rules of observers hold in part, as the notes say",
		Applies: func(p Plan) string {
			if p.Mode == release.KRaft {
				return ""
			}
			return "with ZooKeeper the brokers are the controllers"
		},
		Run: func(l *Lab) {
			l.Load()
			l.Watch(10 * time.Second)
			dead := l.Inject(fault.Kill(1))
			l.Until("broker 1 leads no more", func(p history.Partition) bool { return p.Leader != 1 && !slices.Contains(p.ISR, 1) })
			l.UntilWritten()
			l.Heal(dead)
			l.Until("broker 1 is back", func(p history.Partition) bool { return slices.Contains(p.ISR, 1) })
		},
		Judge: func(h history.History, p Plan, o *Outcome) {
			in, all := count(h, p, 10000, 0, func(s history.Sample) bool { return s.InISR(Observer) })
			led, _ := count(h, p, 10000, 0, ledByObserver)
			o.Notes = append(o.Notes, check.That("", true, "after 10 s the observer is in the ISR in %d and leads in %d of %d samples", in, led, all).Detail)
		},
	}
}
