package kafka

import (
	"encoding/base64"
	"strings"
)

// noTopicID stands for the ID of a topic that has none, as in the names of the files that brokers save.
const noTopicID = "none"

// EncodedID returns the topic ID in Kafka's base64 form, or "none".
func (t *Topic) EncodedID() string {
	if t.ID == [16]byte{} {
		return noTopicID
	}
	return base64.RawURLEncoding.EncodeToString(t.ID[:])
}

// TopicOfFile returns the topic that a saved file names, or nil if it was deleted. The file may have only the beginning
// of the name, which suffices together with an ID.
func (s *Snapshot) TopicOfFile(name, encodedID string) *Topic {
	for i, _ := s.topicIndex(name); i < len(s.Topics) && strings.HasPrefix(s.Topics[i].Name, name); i++ {
		t := &s.Topics[i]
		isUnambiguous := t.Name == name || encodedID != noTopicID
		if t.EncodedID() == encodedID && isUnambiguous {
			return t
		}
	}
	return nil
}
