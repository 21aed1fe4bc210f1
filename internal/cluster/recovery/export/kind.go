package export

import (
	"regexp"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Kind is the purpose of a topic, inferred from its name and settings. It determines whether exported records can
// safely be appended after the topic's newer records.
type Kind string

// The kinds of topic.
const (
	Plain     Kind = "plain"
	Compacted Kind = "compacted"
	Streams   Kind = "streams"  // a changelog, repartition or join topic of Kafka Streams
	Connect   Kind = "connect"  // the configuration, offsets or status of Kafka Connect or MirrorMaker 2
	Schemas   Kind = "schemas"  // the log of a schema registry
	Internal  Kind = "internal" // the brokers' own state
)

var (
	streamsName = regexp.MustCompile(`.-.*(changelog|repartition|subscription-(registration|response).*-topic)$`)
	// Connect's topics can have any name. If this pattern misses such a topic, the topic is classified as Compacted, which
	// also prevents copying records to it.
	connectName = regexp.MustCompile(`(?i)(connect|mm2).*(config|offset|status)|\.checkpoints\.internal$`)
	schemasName = regexp.MustCompile(`^_.*schemas|^kafkasql-journal$`)
)

// KindOf classifies a topic.
func KindOf(t *kafka.Topic) Kind {
	switch {
	case textutil.IsInternal(t.Name):
		return Internal
	case streamsName.MatchString(t.Name):
		return Streams
	case t.Compacted && connectName.MatchString(t.Name):
		return Connect
	case schemasName.MatchString(t.Name):
		return Schemas
	case t.Compacted:
		return Compacted
	}
	return Plain
}

// copyHazards explains why exported records may only be copied to a [Plain] topic. Each text completes the sentence
// "TOPIC cannot be the destination: ...".
var copyHazards = map[Kind]string{
	Compacted: "it is compacted, so old records would replace newer values and bring back deleted keys",
	Streams:   "it is an internal topic of Kafka Streams, and old records would corrupt the application's state",
	Connect:   "it is an internal topic of Kafka Connect, and old records would make connectors skip or repeat data",
	Schemas:   "it belongs to a schema registry, which may have given the lost IDs to other schemas",
	Internal:  "it is an internal topic of the brokers",
}
