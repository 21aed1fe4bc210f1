// This part of the comparison with MirrorMaker 2 measures the time and the traffic that it takes to move back to the
// original site, east, after a failover to west.

package experiment

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/localkafka"
)

// MirrorMaker's two ways to fail back.
const (
	viaSameTopic   = viaMirror + ", the whole topic under its name"
	viaSecondTopic = viaMirror + ", the new records as a second topic"
)

var failbacks = []string{viaObserver, viaSameTopic, viaSecondTopic}

// measureFailbacks heals the link, and records the megabytes and seconds of each way to fail back.
func (c *twoCopies) measureFailbacks() {
	observed := c.onlyInWest(viaObserver)
	mirrored := c.onlyInWest(viaMirror)

	c.measureFailback(viaObserver, len(observed), c.switchBack)
	check(c.source.AwaitISR(c.ctx, topicOf[viaObserver], east...))

	c.recreateMirroredTopic()
	c.measureFailback(viaSameTopic, len(mirrored), func() time.Duration { return c.mirrorBack(topicOf[viaMirror]) })

	second := c.createSecondTopic(mirrored)
	c.measureFailback(viaSecondTopic, len(mirrored), func() time.Duration { return c.mirrorBack(second) })
}

// onlyInWest returns the numbers of the records that were written after the failover.
func (c *twoCopies) onlyInWest(replicator string) []int64 {
	cluster, broker := c.remote(replicator)
	inEast, _ := c.readEast(topicOf[replicator])
	return lo.Without(readCopy(cluster, broker, topicOf[replicator]), inEast...)
}

func (c *twoCopies) measureFailback(way string, newRecords int, failBack func() time.Duration) {
	bytesBefore := must(c.source.LinkBytes())
	took := failBack()

	c.record(float64(must(c.source.LinkBytes())-bytesBefore)/1e6, way, "failback MB")
	c.record(float64(newRecords)*recordBytes/1e6, way, "new MB")
	c.record(took.Seconds(), way, "failback")
}

func (c *twoCopies) switchBack() time.Duration {
	check(c.source.SetCut(localkafka.CutNothing))
	check(c.source.AwaitConvergence(c.ctx))
	began := time.Now()

	topic := topicOf[viaObserver]
	check(c.command("salvage", "--export-dir", c.exportDir()))
	check(c.source.Await(c.ctx, waitTimeout, "east has caught up, and leads", func(context.Context) error {
		return c.command("switchover", "--to", "east", topic, offsetsTopic) // it refuses while a replica is behind
	}))
	return time.Since(began)
}

func (c *twoCopies) recreateMirroredTopic() {
	must(must(c.source.Admin()).DeleteTopic(c.ctx, topicOf[viaMirror]))
	check(c.source.AwaitConvergence(c.ctx))
	c.createInEast(topicOf[viaMirror])
}

// createSecondTopic creates a topic in both clusters, writes the numbers to it in west, and returns its name.
func (c *twoCopies) createSecondTopic(numbers []int64) string {
	const topic = "second"
	c.createInEast(topic)
	check(c.target.CreateTopic(c.ctx, topic, slices.Repeat([][]int32{{1}}, partitions)))

	client := newClient(c.target, kgo.ProducerBatchMaxBytes(batchBytes))
	defer client.Close()
	c.writeEvenly(client, topic, numbers)
	return topic
}

// mirrorBack runs a MirrorMaker in east until it has copied a topic from west.
func (c *twoCopies) mirrorBack(topic string) time.Duration {
	inWest := lo.Sum(c.logEnds(c.target, 1, topic))

	// With an alias of its own for west, this MirrorMaker shares no group and no internal topic with an earlier one.
	alias := "west-" + topic
	overrides := []string{
		"clusters=SOURCE,TARGET",
		"SOURCE.bootstrap.servers=" + c.targetAddr,
		"SOURCE->TARGET.topics=" + topic,
	}

	began := time.Now()
	stop := c.startMirror(alias, "east", east[0], strings.Join(overrides, "\n"))
	defer stop()

	c.await(c.source, topic+" is copied back", func() bool { return lo.Sum(c.logEnds(c.source, 1, topic)) >= inWest })
	return time.Since(began)
}
