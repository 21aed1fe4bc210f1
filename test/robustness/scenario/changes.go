package scenario

import (
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/check"
)

// secondObserver is the second observer in five-broker scenarios.
const secondObserver = int32(5)

// changeScenarios covers configuration changes and reassignments.
func changeScenarios() []Scenario {
	return []Scenario{
		{
			ID:     "S5",
			Title:  "promote an observer that is 30,000 records behind",
			Expect: "it joins the ISR after it has caught up; the high watermark never goes back",
			Run: func(l *Lab) {
				l.StartLoad()
				l.StarveObserver()
				l.Produce("bulk", 0, 12000).Wait()
				l.SetObservers()
				l.Hold(4 * time.Second)
				l.Rec.Mark("catch-up", 0, "")
				l.Throttle(0)
				l.AwaitFullISR()
				l.SetObservers(Observer)
				l.AwaitISRWithout(Observer)
			},
			Check: func(e *Evaluation) {
				begins, _ := e.History.Mark("catch-up")
				lag := map[int32]int64{}
				for _, s := range e.History.Samples(e.Plan.Topic) {
					if _, known := s.LEO[Observer]; known && s.At < begins.At && s.HW >= 0 {
						lag[s.ID] = s.HW - s.LEO[Observer]
					}
				}
				sum := lo.Sum(lo.Values(lag))
				e.require("it was far behind when it was promoted", sum >= 30000, "%d records", sum)
				early, _ := e.count(func(s history.Sample) bool {
					return s.HW >= 0 && s.InISR(Observer) && s.LEO[Observer] < s.HW
				})
				in, _ := e.count(func(s history.Sample) bool { return s.HW >= 0 && s.InISR(Observer) })
				e.expect(check.NewFinding("it is in the ISR only with everything that is committed", early == 0,
					"in the ISR in %d samples, lagging in %d", in, early).Exercised(in > 0))
				e.measureUntil("until it had caught up and joined", begins.At, observerInISR)
			},
		},
		{
			ID:     "S34",
			Title:  "brokers that miss configuration changes, one frozen and one offline",
			Expect: "they follow the list as soon as they are back; no proposal is rejected after that",
			Run: func(l *Lab) {
				l.StartLoad()
				frozen := l.Inject(fault.Pause(2))
				l.SetObservers()
				l.Hold(4 * time.Second)
				l.Heal(frozen)
				l.AwaitFullISR()
				killed := l.Inject(fault.Kill(3))
				l.SetObservers(Observer)
				l.AwaitISRWithout(3, Observer)
				l.Heal(killed)
				l.AwaitISRWithout(Observer)
				l.AwaitWrites()
				before := l.countRejections()
				l.Hold(5 * time.Second)
				l.Rec.Mark("rejected", l.countRejections()-before, "")
			},
			Check: func(e *Evaluation) {
				n, ok := e.History.Mark("rejected")
				e.require("the logs were read", ok, "")
				if ok {
					e.assert("no proposal is rejected once all have the list", n.Mark.Value == 0, "%d rejected", n.Mark.Value)
				}
			},
		},
		{
			ID:     "S7",
			Title:  "corrupt the observer ids file on every node",
			Expect: "the last ids stay, and writes continue",
			Setup:  func(p *Plan) { p.TextFile = true },
			Run: func(l *Lab) {
				text := "# observers\n4\n"
				nodes := l.Plan.nodes()
				l.restoreFile(text, nodes...)
				l.StartLoad()
				l.AwaitISRWithout(Observer)
				l.Rec.Record(history.Event{Config: &history.Config{Observers: []int32{Observer}}})
				for _, kind := range fault.Corruptions {
					f := l.Inject(fault.CorruptFile(kind, text, nodes...))
					l.Hold(5 * time.Second) // the file is polled every 2 s and applied after two identical reads
					l.Heal(f)
				}
				l.AwaitWrites()
			},
			Check: func(e *Evaluation) {
				sent := len(e.History.Ops())
				lost := sent - len(acked(e.History))
				e.expect(check.NewFinding("all writes are acknowledged", lost == 0, "%d are not", lost).Exercised(sent > 0))
				e.checkNoPause()
				damaged := e.History.Faults("", history.Inject)
				e.require("the file was damaged", len(damaged) == len(fault.Corruptions), "in %d ways", len(damaged))
				if len(damaged) > 0 {
					in, all := e.countBetween(damaged[0].Fault.Began, 0, observerInISR)
					e.assert("the observer stays an observer", in == 0 && all > 0, "in the ISR in %d of %d samples", in, all)
				}
			},
		},
		{
			ID:     "S9",
			Title:  "reassign: add, move, replace, remove, cancel",
			Expect: "every reassignment completes, and the ISR always has a full member",
			Setup: func(p *Plan) {
				p.Brokers = 5
				p.Observers = []int32{Observer, secondObserver}
				p.Assignment = [][]int32{{1, 2, 3, 4}, {1, 2, 4, 5}, {1, 2, 3, 4}, {1, 2, 3, 4}, {1, 2, 3, 4}, {1, 2, 4, 5}}
			},
			Run: func(l *Lab) {
				l.StartLoad()
				l.Reassign(reassignments)
				l.Throttle(5000) // keep the reassignment running until it is canceled
				l.Rec.Mark("cancel", 0, "")
				l.startReassign(map[int32][]int32{5: {3, 2, 4, 5}})
				l.Reassign(map[int32][]int32{5: nil})
				l.Throttle(0)
				l.AwaitISRWithout(Observer, secondObserver)
			},
			Check: func(e *Evaluation) {
				last := map[int32]history.Sample{}
				for _, s := range e.History.Samples(e.Plan.Topic) {
					last[s.ID] = s
				}
				for i, name := range []string{
					"add an observer", "move a replica", "replace an observer", "remove an observer", "remove a replica",
					"cancel a move",
				} {
					want := e.Plan.Assignment[i]
					if to, ok := reassignments[int32(i)]; ok {
						want = to
					}
					got := last[int32(i)].Replicas
					e.assert(name+" completes", slices.Equal(sorted(got), sorted(want)), "replicas %v, wanted %v", got, want)
				}
				none, all := e.count(func(s history.Sample) bool { return len(lo.Without(s.ISR, e.Plan.Observers...)) == 0 })
				e.assert("the ISR always has a full member", none == 0 && all > 0, "%d samples, %d without one", all, none)
			},
		},
		{
			ID:     "S10",
			Title:  "demote the leader, with and without other in-sync replicas",
			Expect: "the partition never goes offline; the leadership moves when somebody else can lead",
			Setup:  func(p *Plan) { p.Assignment = [][]int32{{1, 2, 3, 4}, {1, 3, 2, 4}} },
			Run: func(l *Lab) {
				l.StartLoad()
				l.SetObservers(1, Observer)
				l.AwaitLeader(2, 3)
				l.AwaitISRWithout(1, Observer)
				l.SetObservers(Observer)
				l.AwaitISRWithout(Observer)
				l.ElectPreferred(1)
				killed := l.Inject(fault.Kill(2, 3))
				l.AwaitISRWithout(2, 3, Observer)
				l.SetObservers(1, Observer)
				l.Hold(8 * time.Second) // leaders shrink the ISR every 5 s
				l.Heal(killed)
				l.AwaitLeader(2, 3)
				l.AwaitISRWithout(1, Observer)
				l.SetObservers(Observer)
				l.AwaitISRWithout(Observer)
			},
			Check: func(e *Evaluation) {
				none, all := e.count(func(s history.Sample) bool { return s.Leader < 0 })
				e.assert("there is always a leader", none == 0 && all > 0, "%d of %d samples have none", none, all)
			},
		},
		demotionScenario("S11", "demote an ISR member, restart the other one twice, promote it again; "+
			"min.insync.replicas=1", 1, []int32{1, 4}),
		demotionScenario("S11-min2", "the same with min.insync.replicas=2", 2, []int32{1, 2, 4}),
		{
			ID:     "S12",
			Title:  "two observers, one behind a slow link",
			Expect: "the one that has everything joins; the other one stays out",
			Setup: func(p *Plan) {
				p.Brokers = 5
				p.Observers = []int32{Observer, secondObserver}
				p.Linked = secondObserver
				p.Promote = true
				p.Assignment = [][]int32{{1, 2, 4, 5}, {2, 1, 5, 4}}
			},
			Run: func(l *Lab) {
				l.StartLoad()
				slow := l.Inject(fault.LimitBandwidth(secondObserver, 50_000))
				l.Await("one observer is behind", func(p history.Partition) bool { return p.HW-p.LEO[secondObserver] > 100 })
				killed := l.Inject(fault.Kill(2))
				l.AwaitISRWithout(2, secondObserver)
				l.AwaitWrites()
				l.Heal(killed)
				l.AwaitISRWithout(Observer, secondObserver)
				l.Heal(slow)
			},
			Check: func(e *Evaluation) {
				in, all := e.count(func(s history.Sample) bool { return s.InISR(secondObserver) })
				e.assert("the one that is behind never joins", in == 0 && all > 0, "in %d of %d samples", in, all)
				e.measureFailover(0) // no limit, because the slow link also delays clients and samples
			},
		},
	}
}

// reassignments holds the target replicas of S9 by partition.
var reassignments = map[int32][]int32{0: {1, 2, 3, 4, 5}, 1: {3, 2, 4, 5}, 2: {1, 2, 3, 5}, 3: {1, 2, 3}, 4: {1, 2, 4}}

// demotionScenario demotes a member of a small ISR while another restarts.
func demotionScenario(id, title string, minISR int, replicas []int32) Scenario {
	return Scenario{
		ID:     id,
		Title:  title,
		Expect: "only members of the ISR are elected, so nothing is lost that a broker has committed alone",
		Setup: func(p *Plan) {
			p.MinISR = minISR
			p.Assignment = [][]int32{replicas, replicas}
			p.Observers = nil
		},
		Run: func(l *Lab) {
			l.StartLoad()
			l.AwaitFullISR()
			first := l.Inject(fault.Kill(1)) // a live leader would remove 4 from the ISR at its next fetch
			l.SetObservers(Observer)         // before the session of broker 1 expires
			l.Await("broker 1 is no longer the leader", func(p history.Partition) bool { return p.Leader != 1 })
			l.Heal(first)
			l.AwaitISRWithout(Observer)
			l.AwaitWrites()
			l.Inject(first)
			l.Await("broker 1 is no longer the leader", func(p history.Partition) bool { return p.Leader != 1 })
			l.SetObservers()
			l.Hold(3 * time.Second)
			l.Heal(first)
			l.AwaitFullISR()
			l.AwaitWrites()
		},
		Check: func(e *Evaluation) {
			in := 0
			if heals := e.History.Faults("", history.Heal); len(heals) > 0 { // during the second fault, the broker is promoted
				in, _ = e.countBetween(0, heals[0].At, func(s history.Sample) bool { return s.InISR(Observer) && !s.InISR(1) })
			}
			e.require("the listed broker was still in the ISR when broker 1 died", in > 0, "%d samples", in)
		},
	}
}

func sorted(ids []int32) []int32 { return slices.Sorted(slices.Values(ids)) }

// restoreFile writes a valid observer.ids file, and records that as the end of a corruption.
func (l *Lab) restoreFile(text string, nodes ...int32) { l.Heal(fault.CorruptFile("", text, nodes...)) }
