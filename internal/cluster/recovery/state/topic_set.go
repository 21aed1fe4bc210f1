package state

import (
	"crypto/sha256"
	"slices"

	"observer-patch/internal/cluster/kafka"
)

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
