package scenario

import (
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/fault"
	"observer-patch/test/robustness/check"
)

const (
	// rejectionWindow is how long S6 counts rejected proposals, and maxRejections is their limit per partition. A leader
	// doubles its delay each time, from about 1 ms to 5 s, which takes 13 rejections.
	rejectionWindow = 10 * time.Second
	maxRejections   = 25
	// joinLimit bounds the time from the edit of the last file until the observer is in every ISR, in milliseconds. A
	// node applies the file within 4 s, and a leader repeats its proposal within 5 s.
	joinLimit = 15_000
)

func differentFilesScenario() Scenario {
	return Scenario{
		ID:    "S6",
		Title: "remove the observer from the brokers' observer.ids, but not from the controller's",
		Expect: "the controller rejects it with INELIGIBLE_REPLICA, and accepts other replicas; " +
			"it joins within seconds once the files agree",
		Setup: func(p *Plan) { p.TextFile = true },
		SkipReason: func(p Plan) string {
			if p.Mode == versions.ZK {
				return "only the KRaft controller checks proposals"
			}
			return ""
		},
		Run:   runDifferentFiles,
		Check: checkDifferentFiles,
	}
}

func runDifferentFiles(l *Lab) {
	l.writeObserverIDs(l.Plan.Observers)
	l.StartLoad()
	l.AwaitISRWithout(Observer)

	l.Rec.Mark("files-differ", 0, "")
	before := l.countRejections()
	brokers := lo.Filter(l.Cluster.Nodes, func(n *localkafka.Node, _ int) bool { return n.IsBroker() })
	l.must(framework.SetObserverIDs(l.ctx, l.Cluster, brokers))
	l.Hold(rejectionWindow)
	l.Rec.Mark("rejected", l.countRejections()-before, "")

	// The rejected proposals must not keep a full replica from returning to the ISR.
	killed := l.Inject(fault.Kill(3))
	l.AwaitISRWithout(3, Observer)
	l.Heal(killed)
	l.AwaitISRWithout(Observer)
	l.AwaitWrites()
	l.Hold(rejectionWindow) // the leaders reach their longest delay again

	l.Rec.Mark("files-agree", 0, "")
	l.writeObserverIDs(nil)
	l.AwaitFullISR()
	l.AwaitWrites()
}

// countRejections returns how many proposed ISRs the controller has rejected so far, according to the leaders' logs.
func (l *Lab) countRejections() int64 { return int64(l.CountLogLines("INELIGIBLE_REPLICA")) }

func checkDifferentFiles(e *Evaluation) {
	differ, _ := e.History.Mark("files-differ")
	agree, _ := e.History.Mark("files-agree")
	rejected, ok := e.History.Mark("rejected")
	e.require("the logs were read", ok, "")
	if !ok {
		return
	}

	count := int(rejected.Mark.Value)
	partitions := len(e.Plan.Assignment)
	e.assert("the controller rejects the observer", count >= partitions, "%d rejections", count)
	e.assert("the leaders back off", count <= maxRejections*partitions,
		"%d rejections for %d partitions in %s", count, partitions, rejectionWindow)

	in, all := e.countBetween(differ.At, agree.At, observerInISR)
	e.expect(check.NewFinding("while the files differ, the observer is in no ISR", in == 0,
		"in the ISR in %d of %d samples", in, all).Exercised(all > 0))

	joined, ok := e.History.WhenAllPartitions(e.Plan.Topic, agree.At, observerInISR)
	e.assert("it joins once the files agree", ok && joined-agree.At <= joinLimit, "bound %d ms", joinLimit)
	if ok {
		e.measure("from the edit of the controller's file until it had joined", joined-agree.At, 0)
	}
}
