// This file defines the sets of timeouts (profiles) that the experiments compare, and a Java producer that measures the
// duration of write outages (RTO) and the number of lost records (RPO).

package experiment

import (
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
)

const probeMethod = `
Kafka's Java producer writes about 50 records per second. The RTO of a trial is the longest time without an
acknowledgment, from the fault until the cluster has its original ISR again. The RPO is the number of acknowledged
records that a consumer does not find at the end.`

//go:embed Probe.java
var probeSource string

type profile struct {
	name string
	// broker also applies to the controllers.
	broker   map[string]string
	producer map[string]string
	consumer map[string]string
	// lease is observer.lease.ms in the experiments that have one.
	lease time.Duration
	// crashes makes the lost site lose power, so that the failover need not wait for the lease.
	crashes bool
}

// defaultProfile has Kafka's default timeouts, and a lease as long as the default session of a broker.
var defaultProfile = profile{name: defaults, lease: 9 * time.Second}

// reconnecting makes a Java client stop waiting sooner for a broker that does not respond.
var reconnecting = map[string]string{
	"socket.connection.setup.timeout.ms":     "1000",
	"socket.connection.setup.timeout.max.ms": "1000",
	// The client opens a connection for metadata only while no other connection is pending. The pause between its attempts
	// to reach an unresponsive leader must therefore be longer than the retry backoff.
	"retry.backoff.max.ms":     "100",
	"reconnect.backoff.ms":     "200",
	"reconnect.backoff.max.ms": "200",
}

var recommendedProfile = profile{
	name:     recommended,
	broker:   framework.FailoverProfile(),
	producer: lo.Assign(reconnecting, map[string]string{"request.timeout.ms": "1000"}),
	// The broker holds a fetch for up to fetch.max.wait.ms, so a consumer needs a longer timeout.
	consumer: lo.Assign(reconnecting, map[string]string{"request.timeout.ms": "2000"}),
	lease:    5 * time.Second,
}

var profiles = []profile{defaultProfile, recommendedProfile}

// FailoverProperties returns the recommended failover profile, as key=value.
func FailoverProperties() (broker, producer, consumer []string) {
	p := recommendedProfile
	return properties(p.broker), properties(p.producer), properties(p.consumer)
}

// FailoverLease returns the lease of the recommended failover profile.
func FailoverLease() time.Duration { return recommendedProfile.lease }

// clients returns the settings for Application.java.
func (p profile) clients() map[string]string {
	return lo.Assign(prefixed("producer.", p.producer), prefixed("consumer.", p.consumer))
}

func profileTexts() map[string]string {
	texts := map[string]string{}
	for _, p := range profiles {
		texts[key(p.name, "broker")] = strings.Join(properties(p.broker), " ")
		texts[key(p.name, "producer")] = strings.Join(properties(p.producer), " ")
	}
	return texts
}

func (p profile) serverProperties() map[string]string {
	settings := map[string]string{"replica.lag.time.max.ms": "30000"} // Kafka's default, unlike the lab's
	maps.Copy(settings, p.broker)
	return settings
}

// probe is a running Probe.java that writes to the ledger topic.
type probe struct {
	*session
	c    *localtest.Cluster
	isr  []int32 // without a fault
	log  string
	stop func()
}

// startProbe starts the producer, which the caller must stop. A cluster's successive probes share one log.
func (s *session) startProbe(c *localtest.Cluster, p profile, isr ...int32) probe {
	config := append(properties(p.producer), "bootstrap.servers="+strings.Join(c.Addrs(), ","))
	configFile := s.writeFile("probe.properties", strings.Join(config, "\n"))
	sourceFile := s.writeFile("Probe.java", probeSource)
	log := filepath.Join(c.Dir, "probe.log")
	stop := must(c.StartClient(log, s.env.Kafka.Patched, sourceFile, configFile, ledger))
	return probe{session: s, c: c, isr: isr, log: log, stop: stop}
}

// measureRTO records the longest outage, in seconds, while play injects a fault and repairs it.
func (p probe) measureRTO(label string, play func(leader int32)) {
	p.awaitWrites()
	leader := p.awaitISR(p.c, ledger, p.isr...)
	start := time.Now().UnixMilli()
	play(leader)
	p.awaitISR(p.c, ledger, p.isr...)
	p.awaitWrites()
	_, times := p.outcomes("ack")
	rto := float64(longestGap(times, start)) / 1000
	p.env.Log.Info("trial", "of", label, "rto", rto)
	p.add(rto, label)
}

// measureRPO stops the producer, and compares the acknowledged records with the log.
func (p probe) measureRPO(label string) {
	p.stop()
	acknowledged, _ := p.outcomes("ack")
	failed, _ := p.outcomes("error")
	p.add(float64(len(failed)), label, "errors")
	p.markEnd(p.c, ledger)
	p.tally(acknowledged, p.readToEnd(p.c, ledger, kgo.ReadUncommitted()), label)
}

// freezeLimit is shorter than the producer's delivery timeout. An RTO that reaches it is only a lower bound.
const freezeLimit = time.Minute

// freeze pauses nodes until writes resume without them, or for freezeLimit.
func (p probe) freeze(nodes ...int32) {
	for _, id := range nodes {
		check(p.c.Node(id).Pause())
	}
	frozen := time.Now()
	p.await(p.c, "writes are acknowledged", func() bool {
		return p.wroteSince(frozen) || time.Since(frozen) > freezeLimit+time.Second
	})
	for _, id := range nodes {
		check(p.c.Node(id).Resume())
	}
	check(p.c.AwaitConvergence(p.ctx))
}

// outcomes returns the values that the probe has reported with an outcome, and when.
func (p probe) outcomes(outcome string) (values []string, times []int64) {
	log := string(must(os.ReadFile(p.log)))
	for line := range strings.Lines(log) {
		// The last line is incomplete while the probe is writing it.
		if rest, ok := strings.CutPrefix(line, outcome+" "); ok && strings.HasSuffix(line, "\n") {
			value, at, _ := strings.Cut(strings.TrimSpace(rest), " ")
			values = append(values, value)
			times = append(times, must(strconv.ParseInt(at, 10, 64)))
		}
	}
	return values, times
}

// wroteSince reports whether a write was acknowledged so long after t that it must also have been sent after t.
func (p probe) wroteSince(t time.Time) bool {
	_, times := p.outcomes("ack")
	return len(times) > 0 && times[len(times)-1] > t.Add(time.Second).UnixMilli()
}

func (p probe) awaitWrites() {
	now := time.Now()
	p.await(p.c, "writes are acknowledged", func() bool { return p.wroteSince(now) })
}

// longestGap returns the longest interval from start on that contains none of the ascending times.
func longestGap(times []int64, start int64) (longest int64) {
	for _, at := range times {
		longest = max(longest, at-start)
		start = max(start, at)
	}
	return longest
}

var rtoColumns = []string{"trials", "shortest RTO (s)", "median", "longest"}

func formatRTO(seconds float64) string {
	if seconds >= freezeLimit.Seconds() {
		return fmt.Sprint("over ", freezeLimit.Seconds())
	}
	return decimals(1, seconds)
}

func rtoCells(rto []float64) []any {
	return []any{len(rto), formatRTO(quantile(0, rto)), formatRTO(quantile(0.5, rto)), formatRTO(quantile(1, rto))}
}

// rtoChart has a series per profile. The caller adds the groups.
func rtoChart(d Data) chart {
	c := chart{
		unit:  "longest RTO (s)",
		label: formatRTO,
		value: func(group, profile string) float64 {
			return min(quantile(1, d.samples(profile, group)), freezeLimit.Seconds())
		},
	}
	for _, p := range profiles {
		c.series = append(c.series, p.name)
	}
	return c
}

func (r *Report) requireZeroRPO(d Data, labels ...string) {
	label := key(labels...)
	r.invariant(d.exact(label) && d.value(label, "errors") == 0,
		"%s: RPO 0; each of %v acknowledged records is in the log exactly once, and no write failed",
		strings.Join(labels, ", "), d.value(label, "expected"))
}

// describeRPO returns a sentence with the totals of the given tallies.
func (d Data) describeRPO(labels ...string) string {
	total := func(count string) float64 {
		return lo.SumBy(labels, func(label string) float64 { return d.value(label, count) })
	}
	return fmt.Sprintf("Of %.0f acknowledged records, %.0f were lost and %.0f duplicated.",
		total("expected"), total("missing"), total("duplicates"))
}

func profileNotes(d Data) []string {
	return []string{
		"The profile for brokers and controllers: `" + d.Texts[key(recommended, "broker")] + "`",
		"The profile for producers: `" + d.Texts[key(recommended, "producer")] + "`",
	}
}
