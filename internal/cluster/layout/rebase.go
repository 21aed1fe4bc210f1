package layout

import (
	"errors"
	"reflect"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// Rebase performs a three-way merge of the stored [Layout]. The given updates ("ours") were planned from the first
// snapshot. Another client may have stored topic shapes since then ("theirs"), as the watch command does for every new
// topic. Rebase reads those changes from the second snapshot, which must contain all topics, and returns updates that
// combine both sides.
//
// It returns nil if only one side has changed the layout, or if the changes conflict.
func Rebase(before, latest *kafka.Snapshot, plan kafka.ConfigUpdates) kafka.ConfigUpdates {
	planned := *before
	planned.Observers = before.Observers.With(plan)
	base, baseErr := Load(before)
	ours, ourErr := Load(&planned)
	theirs, theirErr := Load(latest)
	if errors.Join(baseErr, ourErr, theirErr) != nil {
		return nil
	}

	bothChanged := !reflect.DeepEqual(base, ours) && !reflect.DeepEqual(base, theirs)
	theyChangedOnlyShapes := reflect.DeepEqual(base.withoutShapes(), theirs.withoutShapes())
	if !bothChanged || !theyChangedOnlyShapes {
		return nil
	}

	newDefault := lo.FromPtr(ours.Default) != lo.FromPtr(base.Default)
	for i := range latest.Topics {
		t := &latest.Topics[i]
		key := keyOf(t)
		agree := func(a, b *Layout) bool { return reflect.DeepEqual(a.Shapes[key], b.Shapes[key]) }
		earlier := before.Topic(t.Name)
		isNewTopic := earlier == nil || earlier.ID != t.ID
		switch {
		case agree(base, theirs):
		case lo.HasKey(lo.FromPtr(ours.Drain).Topics, key):
			// The other client changed a topic that our plan drains, so the replica counts in our plan are outdated.
			return nil
		case !agree(ours, base) && !agree(ours, theirs):
			return nil
		case newDefault && isNewTopic:
			// Drop the shape that the other client stored, so that our plan's new default applies to the topic.
		case theirs.Has(t):
			ours.Shapes[key] = theirs.Shapes[key]
		default:
			ours.Forget(t)
		}
	}

	updates, err := ours.Updates(latest)
	if err != nil {
		return nil
	}

	// The layout is stored in chunks, under several keys. Delete any planned chunks that the merged layout does not use.
	for key := range plan {
		if isChunk(key) && !lo.HasKey(updates, key) && updates != nil {
			updates[key] = nil
		}
	}
	return updates
}

func isChunk(key string) bool { return strings.HasPrefix(key, kafka.NotePrefix+note+".") }

func (l *Layout) withoutShapes() Layout {
	rest := *l
	rest.Shapes = nil
	return rest
}

// Split separates the updates of the stored layout from all other updates.
func Split(updates kafka.ConfigUpdates) (own, others kafka.ConfigUpdates) {
	own = lo.PickBy(updates, func(key string, _ *string) bool { return isChunk(key) })
	others = lo.PickBy(updates, func(key string, _ *string) bool { return !isChunk(key) })
	return own, others
}
