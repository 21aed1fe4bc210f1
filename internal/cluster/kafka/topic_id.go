package kafka

import (
	"encoding/base64"
	"strings"
)

// noTopicID is the placeholder for a missing topic ID. Brokers use it in the names of [SavedRecords] files.
const noTopicID = "none"

// EncodedID returns the topic ID in Kafka's base64 form, or "none".
func (t *Topic) EncodedID() string {
	if t.ID == [16]byte{} {
		return noTopicID
	}
	return base64.RawURLEncoding.EncodeToString(t.ID[:])
}

// TopicOfFile returns the topic that a [SavedRecords] file belongs to, or nil if it was deleted. File names shorten
// long topic names, so name may be a prefix, provided that the topic has an ID.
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
