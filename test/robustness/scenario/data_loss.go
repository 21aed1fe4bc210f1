package scenario

import (
	"maps"
	"time"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/check"
)

// dataLossScenarios covers in-sync replicas losing records that the observer retains.
func dataLossScenarios() []Scenario {
	lost := func(id, title string, lose func(l *Lab)) Scenario {
		return Scenario{
			ID:    id,
			Title: title,
			Expect: "the observer keeps every record although the new leader has fewer; " +
				"stopping the others and electing the observer brings all records back to all brokers",
			Setup: func(p *Plan) {
				// A flush every 1,000 records, so that a part of each log survives a power loss.
				p.TopicConfig = []string{"flush.messages=1000"}
				maps.Copy(p.Settings, map[string]string{
					"log.flush.offset.checkpoint.interval.ms": "1000",
					"log.initial.task.delay.ms":               "0",
				})
			},
			ExpectedViolations: []string{check.HighWatermark},
			Run:                func(l *Lab) { l.loseRecords(lose) },
			Check:              (*Evaluation).checkRecovery,
		}
	}
	return []Scenario{
		lost("S18", "power loss in all in-sync zones", func(l *Lab) {
			power := l.Inject(fault.PowerLoss(1, 2, 3))
			l.AwaitOffline()
			l.Heal(power)
		}),
		lost("S18-disk", "the disk of the last in-sync broker is replaced", func(l *Lab) {
			others := l.Inject(fault.Kill(2, 3))
			l.AwaitISRWithout(2, 3, Observer)
			emptied := l.Inject(fault.ReplaceDisk(1))
			l.Heal(emptied)
			l.Heal(others) // with ELR (KIP-966), the election waits for them
		}),
	}
}

const (
	shortLeader = "short-leader" // the new leader's log is shorter than the observer's
	recovery    = "recovery"     // the runbook starts
)

// loseRecords calls lose to destroy records on the in-sync replicas. It then follows the runbook and elects the
// observer, which restores the records at their original offsets.
func (l *Lab) loseRecords(lose func(l *Lab)) {
	l.Produce("before", 0, 3500).Wait()
	l.AwaitCaughtUp(Observer)
	l.Hold(2 * time.Second) // the observer learns the high watermark with a later fetch
	lose(l)
	l.AwaitLeader(1, 2, 3)
	l.Rec.Mark(shortLeader, 0, "")
	l.Hold(5 * time.Second)

	l.Rec.Mark(recovery, 0, "")
	l.must(l.tryCommand(exit.Done, "salvage", "export", "--both-sides"))
	others := l.Inject(fault.Stop(1, 2, 3))
	l.AwaitOffline()
	l.ElectObserver()
	l.Heal(others)
	l.FinishElection()
	l.Write("after")
}

func (e *Evaluation) checkRecovery() {
	e.expect(check.EpochWatermarks(e.History, e.Plan.Topic))
	from, _ := e.History.Mark(shortLeader)
	to, ok := e.History.Mark(recovery)
	e.require("another broker led before the recovery", ok, "from %.0f to %.0f ms", from.At, to.At)
	ends := map[int32]int64{}
	for _, op := range acked(e.History) {
		if op.Producer == "before" {
			ends[op.Partition] = max(ends[op.Partition], op.Offset+1)
		}
	}
	lost := int64(0)
	for _, s := range e.History.Samples(e.Plan.Topic) {
		if _, known := s.LEO[s.Leader]; known && s.From > from.At && s.At < to.At {
			lost = max(lost, ends[s.ID]-s.LEO[s.Leader])
		}
	}
	e.require("the new leader had lost acknowledged records", lost > 0, "%d records of one partition", lost)
	kept, all := e.countBetween(from.At, to.At, func(s history.Sample) bool { return s.LEO[Observer] >= ends[s.ID] })
	e.assert("the observer keeps every acknowledged record", all > 0 && kept == all, "in %d of %d samples", kept, all)
	e.measureUntil("from the first documented step until the observer leads", to.At, ledByObserver)
}
