// This experiment compares two replicators, an observer and MirrorMaker 2, that copy topics from the site east to the
// site west. This file sets up the clusters. The comparison_*.go files contain the measurements and the report.

package experiment

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
)

const (
	partitions       = 100
	comparisonTrials = 3
	recordBytes      = 1000

	remoteObserver = 3
	offsetsTopic   = "__consumer_offsets"
	// unreplicated labels the topic that is not copied to west. It is the baseline for CPU time.
	unreplicated = "local"
	// viaFollower labels the topic whose replica in west is an ordinary follower. It is the baseline for the lag.
	viaFollower = "follower"
)

var (
	east        = []int32{1, 2}
	replicators = []string{viaObserver, viaMirror}
	// topicOf maps each replicator to the topic that it copies.
	topicOf = map[string]string{
		unreplicated: "local",
		viaFollower:  "followed",
		viaObserver:  "observed",
		viaMirror:    "mirrored",
	}
)

var comparison = Experiment{
	Name:  "comparison",
	Title: "An observer against MirrorMaker 2",
	settings: map[string]string{
		"brokers":                   strings.Join(properties(distantProperties(profile{})), " "),
		"producers":                 strings.Join(properties(producerTuning), " "),
		viaMirror:                   strings.Join(strings.Fields(mirrorTuning), " "),
		key(recommended, "broker"):  strings.Join(properties(recommendedProfile.broker), " "),
		key(recommended, "clients"): strings.Join(properties(recommendedProfile.clients()), " "),
		key(recommended, "lease"):   recommendedProfile.lease.String(),
		key(defaults, "lease"):      defaultProfile.lease.String(),
	},
	run:      runComparison,
	evaluate: evaluateComparison,
	method: fmt.Sprintf(`East has two full replicas of each partition. Behind a link, west has one copy of each kind:
an observer, and a second cluster of one broker beside a MirrorMaker 2 in dedicated mode. Each copies a topic of %d
partitions. The first cluster's controller is on west's side, as a tiebreaker would survive. The applications use
Kafka's Java clients, and write records of %d bytes that do not compress, to each partition in turn. A figure with a
range is the median of %d trials, with the lowest and the highest. If none of them lost a record, further trials are
added. No trial is discarded.

%s

%s

%s`, partitions, recordBytes, comparisonTrials, copyingMethod, followerMethod, lossMethod),
}

// distantProperties adds to a profile the broker settings that docs/operate/tuning.md recommends for a distant site.
func distantProperties(p profile) map[string]string {
	settings := p.serverProperties()
	for _, t := range tunings {
		maps.Copy(settings, t.settings)
	}
	return settings
}

// producerTuning enables batching, and lets a producer buffer all records that it sends during an outage.
var producerTuning = map[string]string{
	"linger.ms":         "20",
	"batch.size":        "65536",
	"buffer.memory":     "134217728",
	"send.buffer.bytes": "-1",
}

// mirrorTuning follows "Geo-Replication" and "Datacenters" in Kafka's documentation: consume from remote and produce to
// local, with several tasks, large batches and large socket buffers. To cause fewer duplicates, it translates group
// offsets more often than by default.
const mirrorTuning = `tasks.max=2
SOURCE.consumer.receive.buffer.bytes=-1
SOURCE.consumer.max.partition.fetch.bytes=8388608
SOURCE.consumer.max.poll.records=5000
TARGET.producer.batch.size=65536
TARGET.producer.linger.ms=5
TARGET.producer.max.in.flight.requests.per.connection=5
TARGET.producer.enable.idempotence=true
SOURCE->TARGET.sync.group.offsets.enabled=true
SOURCE->TARGET.sync.group.offsets.interval.seconds=1
SOURCE->TARGET.emit.checkpoints.interval.seconds=1
SOURCE->TARGET.refresh.groups.interval.seconds=5
SOURCE->TARGET.offset-syncs.topic.location=target
`

// preciseTranslation makes MirrorMaker translate offsets more precisely, so that a group reads fewer duplicates after a
// failover. It costs CPU time, so it is disabled while CPU time is measured.
const preciseTranslation = "SOURCE->TARGET.offset.lag.max=10"

const mirrorSites = `clusters=east,west
east.bootstrap.servers=%s
west.bootstrap.servers=%s
SOURCE->TARGET.enabled=true
SOURCE->TARGET.topics=mirrored
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
plugin.discovery=service_load
TARGET.plugin.discovery=service_load
emit.heartbeats.enabled=false
sync.topic.configs.enabled=false
sync.topic.acls.enabled=false
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
offset.storage.partitions=1
status.storage.replication.factor=1
`

func runComparison(s *session) {
	for range comparisonTrials {
		for _, p := range lossProfiles {
			s.withTwoCopies(p, nil, (*twoCopies).measureSiteLoss)
		}
	}

	// Records can be skipped only after a loss, and that depends on the moment of the cut.
	for range comparisonTrials {
		if !(comparisonData{s.Data}).someTrialHadLoss(recommendedProfile).Holds {
			s.withTwoCopies(recommendedProfile, nil, (*twoCopies).measureSiteLoss)
		}
	}

	// Test clusters normally use only the C1 compiler, which would be unfair to MirrorMaker, as it processes each record.
	optimizing := []string{"-XX:TieredStopAtLevel=4", "-XX:CompileThresholdScaling=1"}
	s.withTwoCopies(defaultProfile, optimizing, (*twoCopies).measureCopying)
}

// twoCopies is a cluster whose topics are copied to west by both an observer and MirrorMaker.
type twoCopies struct {
	linkedSites
	profile  profile
	jvmFlags []string
	// target is MirrorMaker's cluster in west.
	target *localtest.Cluster
	// targetAddr is a listener of target that both sides of the link can reach.
	targetAddr string
}

// withTwoCopies calls measure on new clusters with empty topics.
func (s *session) withTwoCopies(p profile, jvmFlags []string, measure func(*twoCopies)) {
	c := &twoCopies{linkedSites: linkedSites{session: s}, profile: p, jvmFlags: jvmFlags}
	defer c.killClients()
	port, releasePort, err := localkafka.ReservePort()
	check(err)
	defer releasePort()

	c.startSource()
	c.startTarget(port)
	measure(c)

	c.killClients()
	for _, cluster := range []*localtest.Cluster{c.source, c.target} {
		check(errors.Join(cluster.Close(), cluster.Remove()))
	}
}

func (c *twoCopies) startSource() {
	spec := linkedSpec()
	spec.Properties = distantProperties(c.profile)
	spec.JVMFlags = c.jvmFlags
	c.source = c.start(spec, observingFromWest(c.profile)...)

	coordinators := ledByEast(remoteObserver)[:localkafka.OffsetsPartitions]
	check(c.source.CreateTopic(c.ctx, offsetsTopic, coordinators, "cleanup.policy=compact"))
	c.createInEast(topicOf[viaObserver], remoteObserver)
	c.createInEast(topicOf[viaMirror])
}

func (c *twoCopies) startTarget(port int) {
	host, _, err := net.SplitHostPort(c.source.Node(remoteObserver).Addr())
	check(err)
	c.targetAddr = net.JoinHostPort(host, fmt.Sprint(port))

	c.target = c.start(localtest.Spec{
		Brokers:   1,
		Listeners: []string{"LINK://" + c.targetAddr},
		Properties: lo.Assign(distantProperties(defaultProfile), map[string]string{
			"min.insync.replicas":            "1",
			"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LINK:PLAINTEXT",
		}),
		JVMFlags: c.jvmFlags,
	})
	check(c.target.CreateTopic(c.ctx, topicOf[viaMirror], slices.Repeat([][]int32{{1}}, partitions)))
}

// ledByEast returns an assignment in which east's brokers lead the partitions in turn.
func ledByEast(observers ...int32) [][]int32 {
	pair := [][]int32{append([]int32{1, 2}, observers...), append([]int32{2, 1}, observers...)}
	return slices.Repeat(pair, partitions/len(pair))
}

func (c *twoCopies) createInEast(topic string, observers ...int32) {
	check(c.source.CreateTopic(c.ctx, topic, ledByEast(observers...)))
	check(c.source.AwaitISR(c.ctx, topic, east...))
}

// startMirror starts MirrorMaker in the same site as broker beside of c.source.
func (c *twoCopies) startMirror(from, to string, beside int32, overrides string) (stop func()) {
	config := fmt.Sprintf(mirrorSites, c.source.Node(1).Addr(), c.targetAddr) + mirrorTuning + overrides
	config = strings.NewReplacer("SOURCE", from, "TARGET", to).Replace(config)

	// Put the file in target's directory, so that threadTimes attributes the process to that cluster.
	path := filepath.Join(c.target.Dir, "mirror-from-"+from)
	check(os.WriteFile(path+".properties", []byte(config), 0o644))

	args := []string{"org.apache.kafka.connect.mirror.MirrorMaker", path + ".properties", "--clusters", to}
	return c.startJava(beside, path+".log", slices.Concat(c.jvmFlags, args)...)
}

// remote returns the cluster and the broker that hold a replicator's copy.
func (c *twoCopies) remote(replicator string) (*localtest.Cluster, int32) {
	if replicator == viaMirror {
		return c.target, 1
	}
	return c.source, remoteObserver
}

// logEnds returns the log end offsets of a broker's replicas of a topic, by partition.
func (c *twoCopies) logEnds(cluster *localtest.Cluster, broker int32, topic string) []int64 {
	return must(framework.LogEnds(c.ctx, cluster, broker, topic, partitions))
}

// awaitCopy waits until a replicator has copied as many records as east has now.
func (c *twoCopies) awaitCopy(replicator string) {
	topic := topicOf[replicator]
	written := lo.Sum(c.logEnds(c.source, 1, topic))

	cluster, broker := c.remote(replicator)
	c.await(cluster, topic+" is copied", func() bool { return lo.Sum(c.logEnds(cluster, broker, topic)) >= written })
}

// keepLoad lets the applications run for a time.
func (s *session) keepLoad(d time.Duration) {
	select {
	case <-s.ctx.Done():
		check(s.ctx.Err())
	case <-time.After(d):
	}
}
