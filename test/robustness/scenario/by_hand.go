package scenario

import (
	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/test/framework"
	"observer-patch/test/framework/history"
)

// writeObserverIDs changes the list in every node's file. Until all nodes have read it, any broker may join an ISR.
func (l *Lab) writeObserverIDs(observers []int32) {
	l.Log.Info("observer.ids", "observers", observers)
	began := l.Rec.Now()
	l.Rec.Record(history.Event{Config: &history.Config{Observers: []int32{}, Began: began}})

	l.must(framework.WriteObserverIDs(l.Cluster, observers...))
	l.must(framework.AwaitObserverIDs(l.ctx, l.Cluster, observers...))
	l.Rec.Record(history.Event{Config: &history.Config{Observers: append([]int32{}, observers...), Began: began}})
}

// electObserverByHand takes the steps of docs/how-to/minimal-profile.md.
func (l *Lab) electObserverByHand() {
	l.SetObservers()
	l.elect(kadm.ElectLiveReplica, Observer)
	l.SetObservers(l.Plan.Observers...)
}
