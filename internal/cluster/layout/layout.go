// Package layout describes the intended placement of replicas. The shape of a topic is its number of full replicas and
// observers. The layout of a cluster consists of the shapes of its topics and the brokers that should stay empty.
//
// The layout is stored in a note, which is state that this tool keeps in the cluster's dynamic configuration. The
// protect, drain, status and watch commands therefore see the same layout on any machine. The package also parses
// reassignment files, and chooses brokers that satisfy rack constraints.
package layout

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

const note = "layout"

// Layout is the stored layout of a cluster. Create one with [Load].
type Layout struct {
	// Default applies to topics without a shape of their own. It is nil before the first 'protect --all'. If one of its
	// counts is 0, that count is derived from each topic's existing replicas; see [Planner.ShapeOf].
	Default *Counts `json:"default,omitempty"`
	// Home lists the racks that held the full replicas when Default was stored; see [Shape.Home].
	Home   []string `json:"home,omitempty"`
	Shapes shapes   `json:"shapes,omitempty"`
	// Drained brokers get no replicas.
	Drained []int32 `json:"drained,omitempty"`
	// Drain describes the unfinished drains. It is nil if there are none.
	Drain *Drain `json:"drain,omitempty"`
}

// topicKey is a digest of a topic's ID and name, so a re-created topic gets a new key. It is short, because every scan
// reads the note from every broker.
type topicKey string

func keyOf(t *kafka.Topic) topicKey {
	sum := sha256.Sum256(append(t.ID[:], t.Name...))
	return topicKey(base64.RawURLEncoding.EncodeToString(sum[:6]))
}

// shapes is encoded as a list of [shapeGroup].
type shapes map[topicKey]Shape

type shapeGroup struct {
	Shape
	// Topics is a comma-separated list with the [topicKey] of each topic that has this shape.
	Topics string `json:"topics"`
}

func (s shapes) MarshalJSON() ([]byte, error) {
	byShape := lo.PartitionBy(slices.Sorted(maps.Keys(s)), func(key topicKey) string { return fmt.Sprint(s[key]) })
	return json.Marshal(lo.Map(byShape, func(keys []topicKey, _ int) shapeGroup {
		names := lo.Map(keys, func(key topicKey, _ int) string { return string(key) })
		return shapeGroup{Shape: s[keys[0]], Topics: strings.Join(names, ",")}
	}))
}

func (s shapes) UnmarshalJSON(text []byte) error {
	var groups []shapeGroup
	if err := kafka.DecodeStrictly(text, &groups); err != nil {
		return err
	}

	for _, group := range groups {
		if group.Counts().Full < 1 {
			return fmt.Errorf("the shape %s has no full replica", group.Counts())
		}
		for key := range strings.SplitSeq(group.Topics, ",") {
			s[topicKey(key)] = group.Shape
		}
	}
	return nil
}

// Load returns the stored layout, which is empty if there is none. It fails if the note is damaged.
func Load(s *kafka.Snapshot) (*Layout, error) {
	l := &Layout{Shapes: shapes{}}
	if _, err := s.Observers.ReadNote(note, l); err != nil {
		return nil, err
	}
	if l.Shapes == nil { // null in the note
		l.Shapes = shapes{}
	}
	return l, nil
}

// IsEmpty reports whether the layout says nothing about any topic or broker.
func (l *Layout) IsEmpty() bool {
	return l.Default == nil && l.Drain == nil && len(l.Shapes)+len(l.Drained) == 0
}

// Updates returns the configuration updates that store the layout, or nil if it is already stored.
func (l *Layout) Updates(s *kafka.Snapshot) (kafka.ConfigUpdates, error) {
	var content any
	if !l.IsEmpty() {
		content = l
	}

	updates, err := s.Observers.NoteUpdates(note, content)
	if err != nil || s.Observers.Reflects(updates) {
		return nil, err
	}
	if err := s.Observers.CheckCapacity(updates); err != nil {
		return nil, advice.Refusef("the cluster cannot store the layout of this many topics: %w; "+
			"specify fewer topics, or use %s", err, advice.Step{Kind: advice.Reassign})
	}
	return updates, nil
}

// Has reports whether the topic has a shape of its own. A topic that was deleted and created again has none.
func (l *Layout) Has(t *kafka.Topic) bool { return lo.HasKey(l.Shapes, keyOf(t)) }

// Governs reports whether the layout applies to the topic, through the topic's own shape or through the default.
func (l *Layout) Governs(s *kafka.Snapshot, t *kafka.Topic) bool {
	return (l.Default != nil || l.Has(t)) && !s.Observers.Exempt(t.Name)
}

// FirstObserver returns the index at which the observers normally begin in the topic's assignments.
func (l *Layout) FirstObserver(t *kafka.Topic) int {
	return cmp.Or(l.Shapes[keyOf(t)].Counts().Full, usualFull)
}

// Set gives a topic a shape of its own.
func (l *Layout) Set(t *kafka.Topic, shape Shape) {
	shape.Partitions = len(t.Partitions)
	l.Shapes[keyOf(t)] = shape
}

// Shaped returns the number of partitions to which the topic's shape has been applied. Partitions with higher numbers
// were added later.
func (l *Layout) Shaped(t *kafka.Topic) int {
	if !l.Has(t) {
		return 0
	}
	return min(l.Shapes[keyOf(t)].Partitions, len(t.Partitions))
}

// MarkShaped records that the topic's shape has been applied to all its partitions. The topic must have its own shape.
func (l *Layout) MarkShaped(t *kafka.Topic) { l.Set(t, l.Shapes[keyOf(t)]) }

// Forget removes the topic's own shape.
func (l *Layout) Forget(t *kafka.Topic) { delete(l.Shapes, keyOf(t)) }

// maxUnseen is the number of shapes that are kept for topics that are missing from the snapshot. Such topics may still
// exist, because Kafka hides a topic from a user who lacks DESCRIBE on it.
const maxUnseen = 1000

// Prune deletes the entries for removed brokers and for a finished drain. It deletes the shapes of missing topics once
// there are more than maxUnseen. The snapshot must contain all topics.
func (l *Layout) Prune(s *kafka.Snapshot) {
	existing := shapes{}
	for i := range s.Topics {
		key := keyOf(&s.Topics[i])
		if shape, stored := l.Shapes[key]; stored {
			existing[key] = shape
		}
	}

	if len(l.Shapes)-len(existing) > maxUnseen {
		l.Shapes = existing
	}

	l.Drained = s.BrokersWhere(func(b kafka.Broker) bool { return slices.Contains(l.Drained, b.ID) })
	for p := range health.Partitions(s) {
		if l.Drain.moves(p) {
			return
		}
	}
	l.Drain = nil
}
