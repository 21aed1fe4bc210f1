// This part of the comparison with MirrorMaker 2 cuts off the site east while applications are running. It measures how
// long they take to resume in west, and how many records are lost, skipped or duplicated.

package experiment

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
)

const (
	lossRoundTrip = 50 * time.Millisecond
	// lossRate is in records per second.
	lossRate = 500
	// historyRecords is the number of records in each topic before the applications start. They have negative numbers.
	historyRecords = 50_000
	batchBytes     = 65536
	// commitInterval is the Java consumer's default auto.commit.interval.ms.
	commitInterval = 5 * time.Second
)

var (
	crashProfile = recommendedProfile.withCrash()
	lossProfiles = []profile{recommendedProfile, crashProfile, defaultProfile}
)

func (p profile) withCrash() profile {
	p.name += ", crashed site"
	p.crashes = true
	return p
}

var lossMethod = fmt.Sprintf(`**Losing the site.** Each trial has new clusters, a round trip of %s, and %d MB of
earlier records in each topic. For each topic, an application on west's side writes %d records per second to east,
and reads them in a group that commits every %s. MirrorMaker also has %s, and groups form without an initial delay.
Then the link drops all packets, and east keeps running. As soon as the controller has fenced east, a script runs
"failover", which waits for the lease. At the same moment it gives MirrorMaker's application the address of the
second cluster, without fencing east. That application replaces its clients, and sends its unacknowledged records
again. No process is restarted, and no person's reaction is included. The times run from the cut until a record that
was sent after it has been acknowledged, or read, in *every* partition. For a crashed site,
east's brokers are also killed at the cut, and "failover --fenced" does not wait for the lease.

*Lost* records were acknowledged, and are not in west's log. They are few, because the producers are cut off too. A
producer in east would go on writing until the lease expires (see scenario S28), or without limit under MirrorMaker.
*Duplicated* ones reach the group twice. *Skipped* ones are in west's log, and are never read. The reader with its
own offsets has read all that east has, and is started in west at those offsets. This is MirrorMaker's best case,
because it has copied from offset 0, so that the offsets of both clusters agree until the cut.

**Failback.** The link is healed, and each application is replaced by one that writes %d tiny records per second. The
bytes are all that cross the link from then on, including that application's. The times run from the operator's first
command until east accepts its writes. They include the start of MirrorMaker, but not the return of east's brokers,
whose replicas begin to catch up at once unless they have lost records. A *pause* is the longest time between two
acknowledgments, or two reads, in a partition. For the observer, "salvage" exports the lost records, and
"switchover --failback" makes east lead the topic and the groups, while the clients keep running. When MirrorMaker has
copied the backlog, a script stops its producer until the rest has arrived, and then gives it east's address. Moving
its groups is left out. Two things count against the observer: only its application also reads across the link, and
its time includes all of "switchover", although east accepts writes before that command exits.

MirrorMaker cannot truncate east's diverged topic, which leaves two ways. With IdentityReplicationPolicy, applications
know one topic, which is created anew and copied back as a whole. With the default policy, they read two topics, and
only the one that was written in west is copied back. A topic with just the new records stands for that one.`,
	lossRoundTrip, historyRecords*recordBytes/1_000_000, lossRate, commitInterval, preciseTranslation, lossRate)

// measureSiteLoss records one trial by profile and replicator: times in seconds, counts of records, and megabytes.
func (c *twoCopies) measureSiteLoss() {
	stopMirror := c.startMirror("east", "west", remoteObserver, preciseTranslation)
	applications := c.startApplications()
	c.keepLoad(commitInterval + rand.N(commitInterval)) // the duplicates depend on the time since the last commit

	cutAt := c.cutEastOff(c.crashing()...)
	applications[viaMirror].configure(map[string]string{"bootstrap.servers": c.targetAddr})
	c.failOver()
	c.env.Log.Info("failed over", "after", time.Since(cutAt))

	for replicator, a := range applications {
		c.record(c.awaitAllPartitions(a, acknowledged, cutAt).Seconds(), replicator, "producer")
		c.record(c.awaitAllPartitions(a, received, cutAt).Seconds(), replicator, "group")
	}
	for replicator, a := range applications {
		c.countRecords(replicator, a)
		a.stop()
	}

	stopMirror()
	c.measureFailbacks()
}

func (c *twoCopies) failOver() {
	args := []string{"failover", "--to", "west", "--export-dir", c.exportDir(), topicOf[viaObserver]}
	if c.profile.crashes {
		args = append(args, "--fenced")
	}
	check(c.command(args...))
}

// crashing returns the brokers that the loss of east kills.
func (c *twoCopies) crashing() []int32 {
	if c.profile.crashes {
		return east
	}
	return nil
}

func (c *twoCopies) record(value float64, replicator, name string) {
	c.env.Log.Info("trial", "of", key(c.profile.name, replicator, name), "value", value)
	c.add(value, c.profile.name, replicator, name)
}

// startApplications returns an application for each replicator, once both work and MirrorMaker copies its group.
func (c *twoCopies) startApplications() map[string]*application {
	applications := map[string]*application{}
	for _, replicator := range replicators {
		c.writeHistory(topicOf[replicator])
		c.awaitCopy(replicator)
	}
	for _, replicator := range replicators {
		topic := topicOf[replicator]
		settings := lo.Assign(lossSettings(c.profile), map[string]string{
			"bootstrap.servers": strings.Join(c.source.Addrs(), ","),
			"topic":             topic,
			"consumer.group.id": topic,
		})
		applications[replicator] = c.startApplication(topic, remoteObserver, settings)
	}
	for _, a := range applications {
		c.awaitAllPartitions(a, received, time.Now())
	}

	check(link.Of(c.source).SetLatency(lossRoundTrip / 2))
	admin := must(c.target.Admin())
	c.await(c.target, "MirrorMaker has synchronized the group", func() bool {
		offsets, err := admin.FetchOffsets(c.ctx, topicOf[viaMirror])
		isRecent := func(offset kadm.OffsetResponse) bool { return offset.At > historyRecords/partitions }
		return err == nil && lo.CountBy(offsets.Sorted(), isRecent) == partitions
	})
	return applications
}

// writeHistory writes the initial records, and commits their end offsets for the group that is named after the topic.
func (c *twoCopies) writeHistory(topic string) {
	client := newClient(c.source, kgo.Dialer(link.Of(c.source).DialLocally), kgo.ProducerBatchMaxBytes(batchBytes))
	defer client.Close()
	c.writeEvenly(client, topic, lo.RangeFrom[int64](-historyRecords, historyRecords))

	admin := kadm.NewClient(client)
	check(admin.CommitAllOffsets(c.ctx, topic, must(admin.ListEndOffsets(c.ctx, topic)).Offsets()))
}

// writeEvenly writes a record for each number, to each partition in turn.
func (c *twoCopies) writeEvenly(client *kgo.Client, topic string, numbers []int64) {
	records := lo.Map(numbers, func(number int64, i int) *kgo.Record {
		record := numbered(topic, number)
		record.Partition = int32(i % partitions)
		return record
	})
	check(client.ProduceSync(c.ctx, records...).FirstErr())
}

// countRecords compares both sites' logs with what the clients have seen. The application must be working in west.
func (c *twoCopies) countRecords(replicator string, a *application) {
	topic := topicOf[replicator]
	cluster, broker := c.remote(replicator)
	inEast, eastEnds := c.readEast(topic)

	// The application is still writing, so the order matters: each read must include all records of the previous read.
	written := a.numbers(acknowledged)
	inWest := lo.Filter(readCopy(cluster, broker, topic), func(number int64, _ int) bool { return number > 0 })
	reader := c.startApplication(topic+"-reader", remoteObserver, map[string]string{
		"bootstrap.servers": cluster.Node(broker).Addr(),
		"topic":             topic,
		"offsets":           strings.Join(eastEnds, ","),
	})
	defer reader.stop()
	now := time.Now()
	c.awaitAllPartitions(reader, received, now)
	c.awaitAllPartitions(a, received, now)

	byGroup := a.numbers(received)
	byReader := slices.Concat(inEast, reader.numbers(received))
	for name, count := range map[string]int{
		"lost":                  len(lo.Without(written, inWest...)),
		"duplicated":            len(byGroup) - len(lo.Uniq(byGroup)),
		"skipped by the group":  len(lo.Without(inWest, byGroup...)),
		"skipped by the reader": len(lo.Without(inWest, byReader...)),
	} {
		c.record(float64(count), replicator, name)
	}
}

// readEast returns the numbers in the logs of east's leaders, and the end offset of each partition.
func (c *twoCopies) readEast(topic string) (numbers []int64, ends []string) {
	for partition, replicas := range ledByEast() {
		log := tail(c.source.Node(replicas[0]), topic, partition)
		own := lo.Keys(readNumbers(must(os.ReadFile(log.path))))
		numbers = append(numbers, own...)
		ends = append(ends, fmt.Sprint(len(own))) // east's logs have neither markers nor duplicates
	}
	return numbers, ends
}

// readCopy returns the record numbers in a broker's logs. It parses each segment separately, because the last batch of
// any segment may be incomplete.
func readCopy(cluster *localtest.Cluster, broker int32, topic string) (numbers []int64) {
	for _, path := range segments(cluster, broker, topic) {
		numbers = append(numbers, lo.Keys(readNumbers(must(os.ReadFile(path))))...)
	}
	return numbers
}
