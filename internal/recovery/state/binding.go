package state

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
)

// This file converts between the two ways in which a [State] refers to topics. In memory, it uses topic names. Its
// stored form is a note, a document in the cluster's dynamic configuration. The note contains a list of digests, each a
// hash of a topic's ID and name, and refers to a topic by its index in that list, such as "#00003". An entry for a
// deleted topic therefore never applies to a new topic of the same name, and long names do not enlarge the note.
const (
	digestBytes = 6
	// referencePrefix begins a reference, which is an index into the note's digests. It is illegal in topic names.
	referencePrefix = "#"
	// unseenPrefix, followed by a digest, is the placeholder name of a topic that the snapshot lacks. The topic's entries
	// are kept, because it may only be hidden from this principal.
	unseenPrefix = "deleted-or-hidden:"
)

type digest [digestBytes]byte

func (d digest) placeholder() string {
	return unseenPrefix + base64.RawURLEncoding.EncodeToString(d[:])
}

// Topics maps the topic names in a [State] to their digests. A run keeps them from [Topics.Load] until it stores the
// state.
type Topics map[string]digest

// Add computes the digests of the snapshot's topics. If a topic was re-created during the run, its name keeps the first
// digest, because the run's findings are about the first topic.
func (all Topics) Add(s *kafka.Snapshot) {
	for _, t := range s.Topics {
		if !lo.HasKey(all, t.Name) {
			sum := sha256.Sum256(append(t.ID[:], t.Name...))
			all[t.Name] = digest(sum[:digestBytes])
		}
	}
}

// boundState is the content of the note. Its State has references in place of topic names.
type boundState struct {
	State
	// Digests is the concatenation of the topics' digests, in the order of their indexes.
	Digests []byte `json:"topics,omitempty"`
}

// Note returns the content of [kafka.RecoveryNote] for the given state.
func (all Topics) Note(state *State) any { return all.bind(state) }

// IsUnseen reports whether a topic name in a [State] is the placeholder for a deleted or hidden topic.
func IsUnseen(topic string) bool { return strings.HasPrefix(topic, unseenPrefix) }

// bind returns the stored form of the given state, in which references replace the topic names.
func (all Topics) bind(state *State) *boundState {
	bound := &boundState{}
	references := map[string]string{}
	bound.State = state.renamed(func(topic string) string {
		if !lo.HasKey(references, topic) {
			d := all[topic] // an unknown topic gets a zero digest, which matches no topic
			references[topic] = fmt.Sprintf("%s%05d", referencePrefix, len(references))
			bound.Digests = append(bound.Digests, d[:]...)
		}
		return references[topic]
	})
	return bound
}

// resolve replaces the references in a validated note with topic names. If a digest matches no known topic, resolve
// uses a placeholder name, and adds that name to the map.
func (all Topics) resolve(bound *boundState) *State {
	names := map[digest]string{}
	for name, d := range all {
		names[d] = name
	}

	return new(bound.renamed(func(reference string) string {
		d, _ := bound.lookUp(reference)
		if name, seen := names[d]; seen {
			return name
		}

		all[d.placeholder()] = d
		return d.placeholder()
	}))
}

func (bound *boundState) lookUp(reference string) (d digest, valid bool) {
	digits, isReference := strings.CutPrefix(reference, referencePrefix)
	index, err := strconv.Atoi(digits)
	inRange := index >= 0 && index < len(bound.Digests)/digestBytes
	if !isReference || err != nil || !inRange {
		return digest{}, false
	}
	return digest(bound.Digests[index*digestBytes:]), true
}

// partitionOffsets returns pointers to all fields of type [Offsets].
func (state *State) partitionOffsets() []*Offsets {
	return []*Offsets{
		&state.TruncationOffsets, &state.Epochs, &state.Unelected, &state.Resume, &state.Transactions.Unsearched,
		&state.Rewinds.Planned, &state.Rewinds.Late,
	}
}

// renamed returns a copy of the state in which the given function has replaced each topic name. It skips the operator's
// arguments and the keys of observer settings, because those also apply to a recreated topic with the same name.
func (state *State) renamed(rename func(topic string) string) State {
	out := *state
	for _, field := range out.partitionOffsets() {
		original := *field
		*field = nil
		for _, topic := range slices.Sorted(maps.Keys(original)) {
			for partition, offset := range original[topic] {
				field.Set(kafka.PartitionID{Topic: rename(topic), Partition: partition}, offset)
			}
		}
	}

	ofReplica := func(r *Replica) *string { return &r.Topic }
	renameEach(&out.Copies.Done, rename, ofReplica)
	renameEach(&out.Copies.Running, rename, ofReplica)
	renameEach(&out.Copies.Incomplete, rename, ofReplica)
	renameEach(&out.Transactions.Unmarked, rename, func(t *Transaction) *string { return &t.Topic })
	renameEach(&out.Transactions.InDoubt, rename, func(t *Transaction) *string { return &t.Topic })
	renameEach(&out.MinISR, rename, func(m *operate.MinISR) *string { return &m.Topic })
	renameEach(&out.TemporaryOverrides.Assignments, rename, func(d *AssignmentOverride) *string {
		return &d.Key.Topic
	})
	return out
}

func renameEach[T any](list *[]T, rename func(string) string, topicOf func(*T) *string) {
	*list = slices.Clone(*list)
	for i := range *list {
		topic := topicOf(&(*list)[i])
		*topic = rename(*topic)
	}
}

// TopicSet is a compact list of topics. For each one, it has the beginnings of the hashes of its name and of its ID.
type TopicSet []byte

const hashBytes = 4

func shortHash(data []byte) string {
	sum := sha256.Sum256(data)
	return string(sum[:hashBytes])
}

// NewTopicSet returns the set of the given topics.
func NewTopicSet(topics []kafka.Topic) (set TopicSet) {
	for _, t := range topics {
		set = append(set, shortHash([]byte(t.Name))+shortHash(t.ID[:])...)
	}
	return set
}

// Recreated returns the names of the given topics that are in the set with another ID.
func (set TopicSet) Recreated(topics []kafka.Topic) map[string]bool {
	ids := map[string][]string{}
	for ; len(set) >= 2*hashBytes; set = set[2*hashBytes:] {
		name := string(set[:hashBytes])
		ids[name] = append(ids[name], string(set[hashBytes:2*hashBytes]))
	}

	recreated := map[string]bool{}
	for _, t := range topics {
		if earlier, found := ids[shortHash([]byte(t.Name))]; found && !slices.Contains(earlier, shortHash(t.ID[:])) {
			recreated[t.Name] = true
		}
	}
	return recreated
}
