// This file compares the records that were written to a topic with the records that can be read from it.

package experiment

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework/localtest"
)

// endMark is the value of a topic's last record. Once a reader has seen it, any missing record is lost and not just
// late.
const endMark = "end"

func (s *session) markEnd(c *localtest.Cluster, topic string) { s.produce(c, topic, endMark) }

func (s *session) produce(c *localtest.Cluster, topic string, values ...string) {
	client := newClient(c, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchMaxBytes(1024))
	defer client.Close()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, kgo.StringRecord(value))
	}
	check(client.ProduceSync(s.ctx, records...).FirstErr())
}

// readToEnd returns the values before the end mark.
func (s *session) readToEnd(c *localtest.Cluster, topic string, level kgo.IsolationLevel) (values []string) {
	s.consume(c, topic, level, func(value string) bool {
		values = append(values, value)
		return value != endMark
	})
	return values[:len(values)-1]
}

// tally records how many values were expected, found, missing and duplicates.
func (d Data) tally(expected, found []string, label string) {
	distinct := map[string]bool{}
	missing := 0
	for _, value := range found {
		distinct[value] = true
	}
	for _, value := range expected {
		if !distinct[value] {
			missing++
		}
	}
	d.add(float64(len(expected)), label, "expected")
	d.add(float64(len(found)), label, "found")
	d.add(float64(missing), label, "missing")
	d.add(float64(len(found)-len(distinct)), label, "duplicates")
}

// exact reports whether a tally expected some values, and found each once.
func (d Data) exact(label string) bool {
	return d.value(label, "expected") > 0 && d.value(label, "missing") == 0 && d.value(label, "duplicates") == 0
}
