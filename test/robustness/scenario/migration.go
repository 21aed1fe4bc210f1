package scenario

import (
	"context"
	"errors"
	"fmt"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/fault"
	"observer-patch/test/framework/localtest"
)

// migrationScenario migrates a cluster from ZooKeeper to KRaft (KIP-866), and checks that observers keep working.
func migrationScenario() Scenario {
	const (
		dualWrite = "dual-write"
		finalized = "finalized"
	)
	return Scenario{
		ID:    "S24",
		Title: "migrate from ZooKeeper to KRaft under load",
		Expect: "no record is lost; the observer stays out of the ISR, and can be promoted and demoted " +
			"during dual-write and after ZooKeeper is shut down",
		Setup: func(p *Plan) { p.Migrate = true },
		SkipReason: func(p Plan) string {
			if p.Release == "3.9.2" && p.Mode == versions.ZK {
				return ""
			}
			return "it begins with 3.9.2 in ZooKeeper mode"
		},
		Timeout: 15 * time.Minute,
		Run: func(l *Lab) {
			roll := func(phase localtest.MigrationPhase, nodes ...int32) {
				for _, id := range nodes {
					l.must(l.Cluster.SetMigrationPhase(id, phase))
				}
				l.RollingRestart("", nodes...)
			}
			promoteAndDemote := func(mark string) {
				l.Rec.Mark(mark, 0, "")
				l.SetObservers()
				l.AwaitFullISR()
				l.SetObservers(Observer)
				l.AwaitISRWithout(Observer)
				l.AwaitWrites()
				l.Rec.Mark(mark, 0, "")
			}
			l.StartLoad()
			l.must(l.Cluster.StartMigration(l.ctx))
			roll(localtest.Migrating, l.Cluster.BrokerIDs()...)
			l.awaitLogLine("to DUAL_WRITE state")
			promoteAndDemote(dualWrite)
			roll(localtest.Migrated, append(l.Cluster.BrokerIDs(), localkafka.FirstController)...)
			l.Inject(fault.Kill(localkafka.ZooKeeperID))
			promoteAndDemote(finalized)
		},
		Check: func(e *Evaluation) {
			restarts := len(e.History.Marks("restarted"))
			e.require("every node was restarted in KRaft mode", restarts == 2*e.Plan.Brokers+1, "%d restarts", restarts)
			for _, phase := range []string{dualWrite, finalized} {
				in := 0
				if marks := e.History.Marks(phase); len(marks) == 2 {
					in, _ = e.countBetween(marks[0].At, marks[1].At, observerInISR)
				}
				e.assert("promotion works in migration phase: "+phase, in > 0, "in the ISR in %d samples", in)
			}
			e.measureLongestOutage()
		},
	}
}

// awaitLogLine waits until some node has logged text.
func (l *Lab) awaitLogLine(text string) {
	l.must(l.Cluster.Await(l.ctx, waitTimeout, fmt.Sprintf("a node logs %q", text), func(context.Context) error {
		if l.CountLogLines(text) == 0 {
			return errors.New("no such line")
		}
		return nil
	}))
}
