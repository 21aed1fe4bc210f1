// This file contains the procedures that an operator carries out without observerctl.

package scenario

import (
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/test/framework"
	"observer-patch/test/framework/history"
)

// writeObserverIDs writes the observer list to every node's file, and waits until the nodes have read it. The history
// records an empty list in the meantime, so that the checks allow any broker to join an ISR.
func (l *Lab) writeObserverIDs(observers []int32) {
	l.Log.Info("observer.ids", "observers", observers)
	began := l.Rec.Now()
	l.Rec.Record(history.Event{Config: &history.Config{Observers: []int32{}, Began: began}})

	l.must(framework.SetObserverIDs(l.ctx, l.Cluster, l.Cluster.Nodes, observers...))
	l.Rec.Record(history.Event{Config: &history.Config{Observers: append([]int32{}, observers...), Began: began}})
}

// electObserverManually makes the observer the leader, as docs/operate/runbook.md describes. It clears the
// observer list and runs an unclean election.
func (l *Lab) electObserverManually() {
	l.SetObservers()
	l.elect(kadm.ElectLiveReplica, Observer)
}

// restoreObserversManually restores the observer list once the lost brokers are in sync. If it were restored earlier,
// the truncation guard would stop them, because they have records that the elected observer lacks.
func (l *Lab) restoreObserversManually() {
	l.AwaitFullISR()
	l.SetObservers(l.Plan.Observers...)
	l.AwaitISRWithout(Observer)
}
