package scenario

import (
	"slices"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/history"
)

// twoSitesScenario switches over between two sites, and then crashes each site in turn. Brokers 1 and 2 are in the
// east, and 3 and 4 in the west. Each site has one controller, and a third controller runs elsewhere.
func twoSitesScenario() Scenario {
	east := []int32{1, 2}
	west := []int32{3, 4}
	return Scenario{
		ID: "S23",
		Title: "two sites and a tiebreaker controller: switch over under load, lose the standby site, " +
			"then lose the active site while the observers are caught up",
		Expect: "no record is lost; losing the standby site does not affect producers; " +
			"after losing the active site there is no leader until an operator elects one",
		Setup: func(p *Plan) {
			p.Controllers = 3
			p.Observers = west
			p.Assignment = [][]int32{{1, 2, 3, 4}, {1, 2, 4, 3}}
		},
		SkipReason: func(p Plan) string {
			if p.Mode == versions.ZK {
				return "the lab has only one ZooKeeper server"
			}
			return ""
		},
		Run: func(l *Lab) {
			load := l.StartLoad()
			l.Rec.Mark("switchover", 0, "")
			l.Switchover(west...)
			l.AwaitWrites()

			standby := l.Inject(fault.Kill(1, 2, localkafka.FirstController))
			l.must(l.Cluster.AwaitConvergence(l.ctx)) // both brokers are fenced
			l.Heal(standby)
			load.Stop()
			for _, id := range east {
				l.AwaitCaughtUp(id)
			}

			active := l.Inject(fault.Kill(3, 4, localkafka.FirstController+1))
			l.AwaitOffline()
			l.Rec.Mark("leaderless", 0, "")
			l.Hold(3 * time.Second)
			l.Rec.Mark(recovery, 0, "")
			l.Failover(east...)
			l.Write("after")
			l.Heal(active)
			l.Salvage()
		},
		Check: func(e *Evaluation) {
			activeIn := func(site []int32) func(history.Sample) bool {
				return func(s history.Sample) bool { return s.Leader >= 0 && slices.Equal(sorted(s.ISR), site) }
			}
			began, _ := e.History.Mark("switchover")
			e.measureUntil("from the switchover until the ISR is the other site", began.At, activeIn(west))
			lost := e.History.Faults("", history.Inject)
			healed := e.History.Faults("", history.Heal)
			ok := len(lost) == 2 && len(healed) == 2
			e.require("each site was lost and restored", ok, "")
			if ok {
				e.measure("longest pause of writes after: loss of the standby site",
					longestOutage(e.History, e.Plan.Topic, lost[0].Fault.Began, healed[0].At), noImpactLimit)
			}
			decided, _ := e.History.Mark(recovery)
			e.checkLeaderless(decided.At)
			e.measureUntil("from the operator's decision until the ISR is the surviving site", decided.At, activeIn(east))
		},
	}
}
