package routine

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// longLag is more than a command can measure by watching a replica while it runs.
const longLag = 8 * time.Second

// The names of the counts that show whether the reports were put to the test.
const (
	reportsOfLongLag = "reports during a long lag"
	boundsOnAge      = "bounds on the age compared"
	boundsOnRecords  = "bounds on the records compared"
)

// checkStatus compares the RPO that 'status' reports with the real one.
func (c cluster) checkStatus() {
	asked := time.Now()
	var status statusReport
	output, ok := c.report(&status, "status")
	if !ok {
		return
	}
	c.counts.add("status: verdict " + status.Verdict)
	if status.Verdict == "failing" {
		c.Logf("status reports a failure during routine work: %s", output)
	}

	// The leader's site lacks nothing, so the greater lag is that of the observers, wherever they are now.
	var rpo lag
	for topic := range c.writers {
		for _, site := range [][]int32{east, west} {
			best := c.realLag(asked, topic, site...)
			rpo = lag{records: max(rpo.records, best.records), age: max(rpo.age, best.age)}
		}
	}
	c.checkBound("status", status.rpo(), rpo, output)
}

// checkReplicas compares the lag that 'lag' reports for each replica with the real one.
func (c cluster) checkReplicas() {
	asked := time.Now()
	var replicas []replicaReport
	output, _ := c.report(&replicas, "lag", present, future, past)
	for _, r := range replicas {
		actual := c.realLag(asked, strings.TrimSuffix(r.Partition, "-0"), r.Broker)
		where := fmt.Sprintf("%s on broker %d in %s", r.Partition, r.Broker, output)
		c.checkBound("lag", bound{records: r.Behind, ms: r.BehindMs}, actual, where)
	}
}

// checkBound requires that a command has reported at least the real lag, or that it does not know.
func (c cluster) checkBound(command string, reported bound, actual lag, output string) {
	if reported.ms != nil {
		assert.LessOrEqual(c, actual.age.Milliseconds(), *reported.ms, "%s understates the age: %s", command, output)
		c.counts.add(command + ": " + boundsOnAge)
	}
	if reported.records != nil {
		assert.LessOrEqual(c, actual.records, *reported.records, "%s understates the records: %s", command, output)
		c.counts.add(command + ": " + boundsOnRecords)
	}
	if actual.age >= longLag {
		c.counts.add(command + ": " + reportsOfLongLag)
	}
}

// realLag returns the lag of the best of these replicas. It counts the records that were acknowledged before a command
// was started and are still missing after it, so it holds at whichever moment the command has measured.
func (c cluster) realLag(asked time.Time, topic string, brokers ...int32) lag {
	var end int64
	for _, broker := range brokers {
		end = max(end, c.logEnd(topic, broker))
	}
	return c.writers[topic].lagAt(asked, end)
}

// logEnd reads the log end offset of a topic under load from a broker's disk, which also works while it is stopped.
func (c cluster) logEnd(topic string, broker int32) (end int64) {
	for _, file := range c.Glob(broker, topic+"-0/*.log") {
		data, err := os.ReadFile(file)
		assert.NoError(c, err)

		// Each batch has one record. The broker may still be writing the last one.
		reader := recordbatch.NewReader(bytes.NewReader(data))
		for batch, err := reader.Next(); err == nil; batch, err = reader.Next() {
			end = batch.BaseOffset + 1
		}
	}
	return end
}
