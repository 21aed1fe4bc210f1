package kafka

import "slices"

// A WriteRule is a broker setting that decides which writes the broker accepts when it leads.
type WriteRule struct {
	Key string
	// topicKey overrides the setting.
	topicKey string
	// IsLimit is set if the value is a number, and a lower one rejects more.
	IsLimit bool
}

// WriteRules lists those settings.
var WriteRules = [...]WriteRule{
	{Key: "message.max.bytes", topicKey: "max.message.bytes", IsLimit: true},
	{Key: "log.message.timestamp.type", topicKey: "message.timestamp.type"},
	{Key: "log.message.timestamp.before.max.ms", topicKey: "message.timestamp.before.max.ms", IsLimit: true},
	{Key: "log.message.timestamp.after.max.ms", topicKey: "message.timestamp.after.max.ms", IsLimit: true},
	{Key: "log.message.timestamp.difference.max.ms", topicKey: "message.timestamp.difference.max.ms", IsLimit: true},
}

// RuleValue is one broker's value of a [WriteRule]. It is zero if the broker has not reported it.
type RuleValue struct {
	Value string
	// IsSet is false for Kafka's default, which can differ between versions.
	IsSet bool
}

// OverridesRule reports whether the topic has its own value of WriteRules[rule].
func (t *Topic) OverridesRule(rule int) bool { return t.ownRules[rule] }

// findRule returns the index of the rule with this key of a broker or a topic, or -1.
func findRule(key string) int {
	return slices.IndexFunc(WriteRules[:], func(r WriteRule) bool { return r.Key == key || r.topicKey == key })
}

func ruleKeys() (ofBroker, ofTopic []string) {
	for _, r := range WriteRules {
		ofBroker, ofTopic = append(ofBroker, r.Key), append(ofTopic, r.topicKey)
	}
	return ofBroker, ofTopic
}
