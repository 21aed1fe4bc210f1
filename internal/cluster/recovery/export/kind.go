package export

import (
	"regexp"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Kind says what the records of a topic mean, as far as its name and settings tell. It decides whether an old record
// may follow newer ones.
type Kind string

// The kinds of topic.
const (
	Plain     Kind = "plain"
	Compacted Kind = "compacted"
	Streams   Kind = "streams"  // a changelog, repartition or join topic of Kafka Streams
	Connect   Kind = "connect"  // the configuration, offsets or status of Kafka Connect or MirrorMaker 2
	Schemas   Kind = "schemas"  // the log of a schema registry
	Internal  Kind = "internal" // the brokers' own state, which is never replayed
)

var (
	streamsName = regexp.MustCompile(`.-.*(changelog|repartition|subscription-(registration|response).*-topic)$`)
	// Connect's topics can have any name. Those that this pattern misses are still compacted.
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

// IsManaged reports whether a framework keeps its state in such a topic. No replay can repair that state.
func (k Kind) IsManaged() bool { return k != Plain && k != Compacted }

// ReplayHazard explains why a replay into such a topic needs an explicit override. It is empty for a [Plain] topic.
func (k Kind) ReplayHazard() string {
	return map[Kind]string{
		Compacted: "it is compacted, and a replay can bring back values that their source has since changed or deleted",
		Streams:   "Kafka Streams derives it from other topics, and a replay corrupts the application's state",
		Connect:   "Kafka Connect keeps its state there, and a replay makes connectors skip or repeat data",
		Schemas:   "a schema registry may have given the lost IDs to other schemas",
		Internal:  "the brokers keep their own state there",
	}[k]
}
