package layout

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/framework/kafkatest"
)

// The layout is stored as a note: a JSON document in the cluster's dynamic configuration. It contains each topic's
// shape, which is the desired number and placement of its full replicas and observers.
//
// Clusters are described in the text format of kafkatest.Snapshot. [planFor] adds brokers 1 and 5 in rack a, 2 in b, 3
// in c, and observers 4 and 6 in r. The notation includes:
//
//	config KEY=VALUE  sets observer.KEY

func TestDamagedNotes(t *testing.T) {
	tests := []struct {
		name string
		note string
	}{
		{name: "half a document", note: `v1:{`},
		{name: "one number", note: `v1:{"default":"3"}`},
		{name: "a negative number", note: `v1:{"default":"-1+1"}`},
		{name: "no full replica", note: `v1:{"shapes":[{"topics":"x"}]}`},
		{name: "a field that would be lost", note: `v1:{"shapes":[{"replicas":[{"count":1}],"future":1}]}`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			_, err := Load(kafkatest.Snapshot(t, "config note.layout.0="+test.note))

			assert.ErrorAs(t, err, new(*kafka.NoteError))
		})
	}
}

// A client cannot distinguish a deleted topic from a topic that an ACL hides. Prune therefore keeps the shapes of
// topics that it cannot see, unless there are very many.
func TestUnseenTopicsKeepTheirShapesUntilThereAreMany(t *testing.T) {
	tests := []struct {
		name         string
		unseen, kept int
	}{
		{name: "a few", unseen: 3, kept: 3},
		{name: "thousands", unseen: 2000},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			pl := protect(t, protected)
			for n := range test.unseen {
				pl.Set(&kafka.Topic{Name: strconv.Itoa(n)}, Shape{Replicas: AnyRack(1)})
			}

			pl.Prune(pl.snapshot)

			assert.Len(t, pl.Shapes, 1+test.kept)
			assert.True(t, pl.Has(orders(pl)))
			assert.False(t, pl.Has(&kafka.Topic{Name: "orders", ID: [16]byte{1}}),
				"a recreated topic must not inherit the shape")
		})
	}
}

// Rebase merges our change of the layout (ours) with a change that another client has stored in the meantime (theirs).
func TestRebase(t *testing.T) {
	const topics = protected + "audit-0 replicas=1,2,3,4"
	shape := func(topic string, full int) func(*Planner) {
		return func(pl *Planner) { pl.Set(pl.snapshot.Topic(topic), Shape{Replicas: AnyRack(full)}) }
	}
	drain := func(pl *Planner) { pl.BeginDrain([]int32{4}, nil) }
	tests := []struct {
		name         string
		ours, theirs func(*Planner)
		conflict     bool
	}{
		{name: "different topics", ours: shape("orders", 4), theirs: shape("audit", 2)},
		{
			name:   "the other client removes the shape of a different topic",
			ours:   shape("audit", 2),
			theirs: func(pl *Planner) { pl.Forget(orders(pl)) },
		},
		{name: "the same topic", ours: shape("orders", 4), theirs: shape("orders", 2), conflict: true},
		{name: "the other client begins a drain", ours: shape("orders", 4), theirs: drain, conflict: true},
		{name: "the other client changes a topic that we drain", ours: drain, theirs: shape("audit", 2), conflict: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ours := planFor(t, protect(t, topics), topics)
			test.ours(ours)
			plan, err := ours.Updates(ours.snapshot)
			require.NoError(t, err)
			theirs := protect(t, topics)
			test.theirs(theirs)
			latest := planFor(t, theirs, topics)

			merged := Rebase(ours.snapshot, latest.snapshot, plan)

			if test.conflict {
				assert.Nil(t, merged)
				return
			}
			test.ours(latest)
			inSequence, err := latest.Updates(latest.snapshot)
			require.NoError(t, err)
			assert.Equal(t, inSequence, merged)
		})
	}
}
