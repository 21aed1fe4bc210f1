// This part of the comparison with MirrorMaker 2 measures replication lag and CPU time under a steady load.

package experiment

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/samber/lo"

	"observer-patch/test/framework/link"
)

const (
	// copyingRate is in records per second.
	copyingRate = 4000
	// burst is the number of consecutive records per partition, which the producer sends as one batch.
	burst           = 10
	copyingDuration = 8 * time.Second
	warmUpDuration  = 35 * time.Second
	// The lag is measured on every sampleStride-th partition. The number is odd, so that both leaders are sampled.
	sampleStride = 11
)

var copyingMethod = fmt.Sprintf(`**Copying.** A producer in east writes %d records per second in batches of %d, for
%s at a time, to the observer's topic, to MirrorMaker's, or to one that neither copies. The order is random. The
trials share their clusters, whose JVMs use the optimizing compiler after a warm-up. *Lag* is the time from a
record's arrival in the leader's segment file to its arrival in west's; the files of every %dth partition are polled
each millisecond. *CPU* is the time of a site's brokers and of MirrorMaker, without their JIT compilers, less that
for the topic that neither copies. That leaves out the idle cost of MirrorMaker and its cluster. It is a difference
of two measurements, and so can be negative.`, copyingRate, burst, copyingDuration, sampleStride)

// measureCopying records, by round trip and replicator, the lags in milliseconds and each site's CPU milliseconds per
// MB.
func (c *twoCopies) measureCopying() {
	c.startMirror("east", "west", remoteObserver, "")
	c.createInEast(topicOf[unreplicated])
	producer := c.startApplication("load", east[0], lo.Assign(prefixed("producer.", producerTuning), map[string]string{
		"bootstrap.servers": c.source.Node(east[0]).Addr(),
		"rate":              fmt.Sprint(copyingRate),
		"burst":             fmt.Sprint(burst),
		"topic":             topicOf[unreplicated],
	}))
	writeTo := func(replicator string, unmeasured time.Duration) {
		producer.configure(map[string]string{"topic": topicOf[replicator]})
		c.keepLoad(unmeasured)
		for _, each := range replicators {
			c.awaitCopy(each)
		}
	}
	for _, replicator := range replicators {
		writeTo(replicator, warmUpDuration)
	}

	kinds := append([]string{unreplicated}, replicators...)
	for range comparisonTrials {
		for _, rtt := range roundTrips {
			check(link.Of(c.source).SetLatency(rtt / 2))
			for _, i := range rand.Perm(len(kinds)) {
				writeTo(kinds[i], time.Second+10*rtt) // TCP's slow start takes some round trips
				c.measureWindow(rtt.String(), kinds[i])
			}
		}
	}

	// This comes last, because its topic makes the observer's fetches more expensive.
	c.measureAgainstFollower(producer)
}

func (c *twoCopies) measureWindow(link, replicator string) {
	topic := topicOf[replicator]
	sites := map[string][]string{
		"east": {c.source.Node(1).Dir, c.source.Node(2).Dir},
		"west": {c.source.Node(remoteObserver).Dir, c.target.Dir},
	}
	meter := c.lagMeter(replicator)

	recordsBefore := lo.Sum(c.logEnds(c.source, 1, topic))
	cpuBefore := lo.MapValues(sites, func(dirs []string, _ string) cpuTimes { return threadTimes(dirs...) })
	meter.watch(copyingDuration)
	records := lo.Sum(c.logEnds(c.source, 1, topic)) - recordsBefore

	megabytes := float64(records) * recordBytes / 1e6
	for site, dirs := range sites {
		used := threadTimes(dirs...).since(cpuBefore[site])
		c.add(1000*used.Seconds()/megabytes, link, replicator, "cpu", site)
	}
	if replicator != unreplicated {
		for _, lag := range meter.lags() {
			c.add(lag, link, replicator, "lag")
		}
	}
	c.env.Log.Info("copied", "link", link, "via", replicator, "MB", megabytes,
		"east", c.samples(link, replicator, "cpu", "east"), "west", c.samples(link, replicator, "cpu", "west"))
}

func (c *twoCopies) lagMeter(replicator string) *lagMeter {
	cluster, broker := c.remote(replicator)
	if replicator == unreplicated {
		broker = east[0] // polling affects the brokers, so poll just as much for the baseline
	}

	meter := new(lagMeter)
	for partition := 0; partition < partitions; partition += sampleStride {
		leader := ledByEast()[partition][0]
		meter.add(c.source.Node(leader), cluster.Node(broker), topicOf[replicator], partition)
	}
	return meter
}
