// This experiment cuts a site off, and measures how long Java clients with different settings take to resume in the
// other site.

package experiment

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"observer-patch/test/framework/link"
	"observer-patch/test/framework/report"
)

const (
	clientTrials = 5
	// clientRate is in records per second, for each application.
	clientRate = 50
	// clientTarget is the target for the time from the cut until an application works, in seconds.
	clientTarget = 30
	// clientLimit ends a trial. It leaves time for the rebootstrap that follows five minutes without metadata.
	clientLimit = 7 * time.Minute
	// defaultOffsetsPartitions is Kafka's default offsets.topic.num.partitions.
	defaultOffsetsPartitions = 50
)

// clientSettings apply to the producer and the consumer of one application.
type clientSettings struct {
	name       string
	properties map[string]string
}

var twoSettings = clientSettings{
	name:       "both settings",
	properties: map[string]string{"request.timeout.ms": "5000", "reconnect.backoff.ms": "2000"},
}

// clientVariants lists the settings to compare. Each of the two recommended settings is also tested alone, to show
// whether both are needed.
var clientVariants = []clientSettings{
	{name: defaults},
	twoSettings.only("request.timeout.ms"),
	twoSettings.only("reconnect.backoff.ms"),
	twoSettings,
}

func (s clientSettings) only(property string) clientSettings {
	return clientSettings{name: "only " + property, properties: map[string]string{property: s.properties[property]}}
}

// ClientProperties returns the fewest settings with which a Java client leaves a site that is cut off, as key=value.
func ClientProperties() []string { return properties(twoSettings.properties) }

// clientCluster describes a cluster in which east is cut off while the applications are running.
type clientCluster struct {
	name string
	// isStock selects unpatched jars, so the broker in west is in the ISR.
	isStock    bool
	assignment [][]int32
}

var (
	observerInWest = clientCluster{name: "an observer in west", assignment: ledByEast(remoteObserver)}
	stockLedByEast = clientCluster{name: "stock, led by east", isStock: true, assignment: ledByEast(remoteObserver)}
	stockLedByBoth = clientCluster{
		name:       "stock, led by both sites",
		isStock:    true,
		assignment: slices.Repeat([][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}, partitions)[:partitions],
	}
	clientClusters = []clientCluster{observerInWest, stockLedByEast, stockLedByBoth}
)

var clients = Experiment{
	Name:  "clients",
	Title: "Java clients after a site is cut off",
	settings: map[string]string{
		twoSettings.name: strings.Join(ClientProperties(), " "),
		"lease":          defaultProfile.lease.String(),
	},
	run:      runClients,
	evaluate: evaluateClients,
	method: fmt.Sprintf(`East has two brokers. West has one broker, the controller and the applications, at a round trip
of %s. All nodes have Kafka's default settings. A topic of %d partitions has a replica on each broker. On the patched
jars, the broker in west is an observer, and the lease is %s. The controls run the published jars, with an ISR that
spans both sites.

Each trial has a new cluster, and one application for each choice of client settings. An application bootstraps from
all three brokers, writes %d records per second, and reads the records of all applications in a group of its own.
The link then drops all packets. As soon as the controller has fenced east, a script runs "failover", which waits for
the lease; the controls elect their leaders by themselves.

The times run from the cut until a record that was sent after it has been acknowledged, or read, in *every* partition.
A trial ends after %.0f s at the latest. A figure is the median of %d trials, with the lowest and the highest.`,
		lossRoundTrip, partitions, defaultProfile.lease, clientRate, clientLimit.Seconds(), clientTrials),
}

// runClients records the clients' recovery times by cluster, client settings and kind of event. It also records the
// failover time of each cluster. All times are in seconds.
func runClients(s *session) {
	for range clientTrials {
		for _, cluster := range clientClusters {
			cluster.measure(s)
		}
	}
}

func (cluster clientCluster) measure(s *session) {
	c := cluster.start(s)
	defer c.killClients()
	applications := c.startClientVariants()
	check(link.Of(c.source).SetLatency(lossRoundTrip / 2))
	c.keepLoad(commitInterval)

	cutAt := c.cutEastOff()
	if !cluster.isStock {
		check(c.command("failover", "--to", "west", "--export-dir", c.exportDir()))
	}
	check(c.source.AwaitISR(c.ctx, ledger, remoteObserver))
	c.add(time.Since(cutAt).Seconds(), cluster.name, "failover")

	for name, a := range applications {
		for _, kind := range []eventKind{acknowledged, received} {
			took := c.awaitWithinLimit(a, kind, cutAt)
			c.env.Log.Info("trial", "of", key(cluster.name, name, string(kind)), "took", took)
			c.add(took.Seconds(), cluster.name, name, string(kind))
		}
	}

	c.killClients()
	check(errors.Join(c.source.Close(), c.source.Remove()))
}

func (cluster clientCluster) start(s *session) *linkedSites {
	spec := linkedSpec()
	spec.KafkaDefaults = true
	clusterDefaults := observingFromWest(defaultProfile)
	isr := east
	if cluster.isStock {
		spec.Classpath = s.env.Kafka.Stock
		clusterDefaults = nil
		isr = []int32{1, 2, remoteObserver}
	}

	c := s.start(spec, clusterDefaults...)
	check(c.CreateTopic(s.ctx, offsetsTopic, cluster.assignment[:defaultOffsetsPartitions], "cleanup.policy=compact"))
	check(c.CreateTopic(s.ctx, ledger, cluster.assignment))
	check(c.AwaitISR(s.ctx, ledger, isr...))
	return &linkedSites{session: s, source: c}
}

// startClientVariants returns an application for each of the clientVariants, by name, once all of them work.
func (c *linkedSites) startClientVariants() map[string]*application {
	applications := map[string]*application{}
	for i, variant := range clientVariants {
		group := fmt.Sprint("group", i)
		settings := map[string]string{
			"bootstrap.servers": strings.Join(c.source.Addrs(), ","),
			"topic":             ledger,
			"rate":              fmt.Sprint(clientRate),
			"burst":             "1",
			"consumer.group.id": group,
			"record.bytes":      "100", // a backlog of large records would measure the default socket buffers
		}
		maps.Copy(settings, profile{producer: variant.properties, consumer: variant.properties}.clients())
		applications[variant.name] = c.startApplication(group, remoteObserver, settings)
	}

	started := time.Now()
	for _, a := range applications {
		c.awaitAllPartitions(a, acknowledged, started)
		c.awaitAllPartitions(a, received, started)
	}
	return applications
}

// awaitWithinLimit waits for the result of [timeUntilAllPartitions], or returns clientLimit.
func (c *linkedSites) awaitWithinLimit(a *application, kind eventKind, cutAt time.Time) time.Duration {
	var took time.Duration
	var works bool
	c.await(c.source, "an application works, or the trial ends", func() bool {
		took, works = timeUntilAllPartitions(a.events(kind), partitions, cutAt)
		return works || time.Since(cutAt) > clientLimit
	})
	if !works {
		return clientLimit
	}
	return took
}

// clientData reads the samples of the experiment, in seconds.
type clientData struct{ Data }

// slowest returns the longest time that an application needed to write or to read.
func (d clientData) slowest(cluster, variant string) float64 {
	writing := d.samples(cluster, variant, string(acknowledged))
	reading := d.samples(cluster, variant, string(received))
	return quantile(1, slices.Concat(writing, reading))
}

// formatClientTime marks the time of a trial that reached clientLimit as a lower bound.
func formatClientTime(seconds float64) string {
	if seconds >= clientLimit.Seconds() {
		return fmt.Sprint("over ", clientLimit.Seconds())
	}
	return decimals(0, seconds)
}

func evaluateClients(data Data) Report {
	d := clientData{data}
	r := Report{
		Table: report.NewTable("cluster", "clients", "cut until writes work (s)", "until reads work (s)"),
		chart: d.chart(),
		notes: []string{"Both settings: `" + d.Texts[twoSettings.name] + "`"},
	}
	for _, cluster := range clientClusters {
		r.notes = append(r.notes, fmt.Sprintf("Time from the cut until the failover had ended (%s): %s s.",
			cluster.name, spread(0, d.samples(cluster.name, "failover"))))

		for _, variant := range clientVariants {
			cell := func(kind eventKind) string {
				return spreadAs(formatClientTime, d.samples(cluster.name, variant.name, string(kind)))
			}
			r.Table.Row(cluster.name, variant.name, cell(acknowledged), cell(received))
		}
	}

	slowest := d.slowest(observerInWest.name, twoSettings.name)
	r.target(slowest < clientTarget,
		"with an observer and both settings, applications work within %d s of the cut; slowest trial: %.1f s",
		clientTarget, slowest)
	return r
}

func (d clientData) chart() chart {
	c := chart{unit: "slowest trial (s)", value: d.slowest, label: formatClientTime}
	for _, cluster := range clientClusters {
		c.groups = append(c.groups, cluster.name)
	}
	for _, variant := range clientVariants {
		c.series = append(c.series, variant.name)
	}
	return c
}
