// This file contains the procedures that an operator carries out without observerctl.

package scenario

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/test/framework"
	"observer-patch/test/framework/fault"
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

// acceptLossManually waits until each broker has stopped all its replicas, to keep the records that the elected
// observer lacks. It then stops the broker, moves those replicas out of its log directories, and starts it again.
func (l *Lab) acceptLossManually(brokers ...int32) {
	for _, broker := range brokers {
		l.awaitDiverged(broker)
		stopped := l.Inject(fault.Stop(broker))
		aside := filepath.Join(l.Cluster.Dir, fmt.Sprint("given-up-", broker))
		l.must(os.Mkdir(aside, 0o755))
		for _, logDir := range l.Cluster.Node(broker).LogDirs() {
			refusals, err := filepath.Glob(filepath.Join(logDir, "*", framework.RefusalFile))
			l.must(err)
			for _, refusal := range refusals {
				replica := filepath.Dir(refusal)
				l.must(os.Rename(replica, filepath.Join(aside, filepath.Base(replica))))
			}
		}
		l.Heal(stopped)
	}
}

// restoreObserversManually restores the observer list once the lost brokers are in sync.
func (l *Lab) restoreObserversManually() {
	l.AwaitFullISR()
	l.SetObservers(l.Plan.Observers...)
	l.AwaitISRWithout(Observer)
}
