package operate

import (
	"observer-patch/internal/cluster/coordinator"
	"observer-patch/internal/cluster/kafka"
)

// LostCommitsNote is the name of the note in which accept-loss lists the partitions whose only commit a group has lost.
// The stopped replicas of a coordinator know them only until they resume, which can be before the groups are rewound.
const LostCommitsNote = "lost-commits"

// LoadLostCommits returns the content of that note, or nil if there is none.
func LoadLostCommits(s *kafka.Snapshot) (keys []coordinator.Key, err error) {
	_, err = s.Observers.ReadNote(LostCommitsNote, &keys)
	return keys, err
}
