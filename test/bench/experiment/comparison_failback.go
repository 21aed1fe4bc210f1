// This part of the comparison with MirrorMaker 2 measures the time and the traffic that it takes to move back to the
// original site, east, after a failover to west.

package experiment

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/errkind"
	"observer-patch/test/framework/link"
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
	c.measureFailback(viaSameTopic, len(mirrored), func() failback { return c.mirrorBack(topicOf[viaMirror]) })

	second := c.createSecondTopic(mirrored)
	c.measureFailback(viaSecondTopic, len(mirrored), func() failback { return c.mirrorBack(second) })
}

// failback holds the durations of one failback.
type failback struct{ total, writesPause time.Duration }

// onlyInWest returns the numbers of the records that were written after the failover.
func (c *twoCopies) onlyInWest(replicator string) []int64 {
	cluster, broker := c.remote(replicator)
	inEast, _ := c.readEast(topicOf[replicator])
	return lo.Without(readCopy(cluster, broker, topicOf[replicator]), inEast...)
}

func (c *twoCopies) measureFailback(way string, newRecords int, failBack func() failback) {
	bytesBefore := must(link.Of(c.source).Bytes())
	took := failBack()

	c.record(float64(must(link.Of(c.source).Bytes())-bytesBefore)/1e6, way, "failback MB")
	c.record(float64(newRecords)*recordBytes/1e6, way, "new MB")
	c.record(took.total.Seconds(), way, "failback")
	c.record(took.writesPause.Seconds(), way, "pause of writes")
}

// startLightApplication starts an application in west, with tiny records that add little to the traffic.
func (c *twoCopies) startLightApplication(topic string, settings map[string]string) *application {
	tuning := lo.Assign(prefixed("producer.", producerTuning), c.profile.clients())
	a := c.startApplication(topic+"-light", remoteObserver, lo.Assign(tuning, settings, map[string]string{
		"topic":        topic,
		"rate":         fmt.Sprint(lossRate),
		"burst":        "1",
		"record.bytes": "16",
	}))
	c.awaitAllPartitions(a, acknowledged, time.Now())
	return a
}

func (c *twoCopies) switchBack() failback {
	a := c.startLightApplication(topicOf[viaObserver], map[string]string{
		"bootstrap.servers": c.source.Node(remoteObserver).Addr(),
		"consumer.group.id": "light",
	})
	defer a.stop()
	c.awaitAllPartitions(a, received, time.Now())

	check(link.Of(c.source).SetCut(link.CutNothing))
	for _, id := range c.crashing() {
		check(c.source.Restart(c.ctx, id))
	}
	check(c.source.AwaitConvergence(c.ctx))

	began := time.Now()
	check(c.command("salvage", "--export-dir", c.exportDir()))
	check(c.source.Await(c.ctx, waitTimeout, "east has caught up, and leads", func(context.Context) error {
		err := c.command("switchover", "--failback")
		if errkind.Of(err) != errkind.Refused { // it refuses while a replica is behind
			check(err)
		}
		return err
	}))
	moved := time.Now()
	total := moved.Sub(began) + c.awaitAllPartitions(a, acknowledged, moved)

	c.awaitAllPartitions(a, received, moved)
	c.record(longestPause(a.events(received), began).Seconds(), viaObserver, "pause of reads")
	return failback{total: total, writesPause: longestPause(a.events(acknowledged), began)}
}

// longestPause returns the longest time between two events of a partition, of which the second is after start.
func longestPause(events []event, start time.Time) (longest time.Duration) {
	previous := map[int]int64{}
	for _, e := range events {
		if at, found := previous[e.partition]; found && e.at > start.UnixMilli() {
			longest = max(longest, time.Duration(e.at-at)*time.Millisecond)
		}
		previous[e.partition] = e.at
	}
	return longest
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

// mirrorBack runs a MirrorMaker in east until it has copied a topic from west, and then moves a producer to east.
func (c *twoCopies) mirrorBack(topic string) failback {
	a := c.startLightApplication(topic, map[string]string{"bootstrap.servers": c.targetAddr})
	defer a.stop()
	inWest := func() int64 { return lo.Sum(c.logEnds(c.target, 1, topic)) }
	inEast := func() int64 { return lo.Sum(c.logEnds(c.source, 1, topic)) }
	backlog := inWest()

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

	c.await(c.source, topic+" is copied back", func() bool { return inEast() >= backlog })

	a.configure(map[string]string{"rate": "0"})
	c.await(c.source, "the rest of "+topic+" is copied back", func() bool { return inEast() >= inWest() })

	moved := time.Now()
	a.configure(map[string]string{"rate": fmt.Sprint(lossRate), "bootstrap.servers": c.source.Node(east[0]).Addr()})
	total := moved.Sub(began) + c.awaitAllPartitions(a, acknowledged, moved)
	return failback{total: total, writesPause: longestPause(a.events(acknowledged), began)}
}
