// This experiment makes observers send fewer, larger fetches. It measures how much that reduces the producers' latency,
// and how much it increases the observers' lag.

package experiment

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kgo"
	"gonum.org/v1/gonum/stat"

	"observer-patch/test/bench/paired"
	"observer-patch/test/framework"
	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
)

const (
	nearbyRoundTrip = 5 * time.Millisecond
	fetchRounds     = 150
	// largeFetchBytes is a replica.fetch.min.bytes that the load never reaches, so every fetch waits for its full time.
	largeFetchBytes = 1 << 20
	// addedLagLimit is the target for the growth of the p99 lag, in milliseconds.
	addedLagLimit = 20
	lagDuration   = 5 * time.Second
	noObserver    = "none"
)

// fetchSetting is the fetch configuration of one observer. Each observer replicates a separate topic.
type fetchSetting struct {
	broker int32
	// wait is replica.fetch.wait.max.ms with a large replica.fetch.min.bytes, or 0 for Kafka's defaults.
	wait time.Duration
}

func (f fetchSetting) name() string {
	if f.wait == 0 {
		return "default"
	}
	return f.wait.String()
}

// pace describes a load that sends one write at a time.
type pace struct {
	name  string
	pause time.Duration
	// writes is the number of writes per round and observer.
	writes int
}

var (
	defaultFetches = fetchSetting{broker: 3}
	// aimedFetches has the longest wait that can meet addedLagLimit.
	aimedFetches  = fetchSetting{broker: 5, wait: 15 * time.Millisecond}
	fetchSettings = []fetchSetting{
		defaultFetches,
		{broker: 4, wait: 5 * time.Millisecond},
		aimedFetches,
		{broker: 6, wait: 50 * time.Millisecond},
	}

	paces = []pace{
		{name: "back to back", writes: 200},
		{name: "10 ms apart", pause: 10 * time.Millisecond, writes: 15},
	}
)

var fetches = Experiment{
	Name:     "fetches",
	Title:    "Fewer, larger fetches: latency against lag",
	run:      runFetches,
	evaluate: evaluateFetches,
	method: fmt.Sprintf(`Brokers 1 and 2 are the ISR. Four observers are behind a link with a round trip of %s, and
each copies a topic of one partition. One has Kafka's defaults. The others have replica.fetch.min.bytes=%d, and the
given replica.fetch.wait.max.ms. One idempotent producer writes 1 kB records with acks=all, one at a time.

Each of %d rounds visits these topics, and one without an observer, in random order. Only the observer of the current
topic runs; the others are frozen, so that their idle fetches do not slow the baseline down. The observers are pinned
to one CPU, and the other nodes to the rest. Ratios are geometric means of the rounds' mean latencies, with 95 %%
confidence intervals. The lag, from the leader's segment file to the observer's, is measured afterwards, because
polling the files takes CPU time. At the end, each observer joins the ISR.`,
		nearbyRoundTrip, largeFetchBytes, fetchRounds),
}

// fetchLab has one observer for each of fetchSettings.
type fetchLab struct {
	*session
	cluster *localtest.Cluster
	client  *kgo.Client
	written int64
}

// runFetches records milliseconds by pace and setting: the mean latency of each round, and the lags.
func runFetches(s *session) {
	l := startFetchLab(s)
	defer l.client.Close()

	topics := []string{noObserver}
	for _, f := range fetchSettings {
		topics = append(topics, f.name())
	}
	for i := range 20_000 { // warms up the JVMs
		l.write(topics[i%len(topics)], 0)
	}

	for range fetchRounds {
		for _, i := range rand.Perm(len(topics)) {
			l.measureRound(topics[i])
		}
	}
	for _, f := range fetchSettings {
		l.runOnly(f.name())
		l.writeFor(lagDuration, f.name(), 0) // after its long freeze, the observer reconnects and catches up on metadata
		for _, p := range paces {
			l.measureLag(f, p)
		}
	}
	l.measurePromoted()
}

func startFetchLab(s *session) *fetchLab {
	spec := localtest.Spec{
		Brokers:        2 + len(fetchSettings),
		Controllers:    1,
		Properties:     map[string]string{"broker.session.timeout.ms": "120000"}, // a frozen observer must not be fenced
		NodeProperties: map[int32]map[string]string{},
		Racks:          map[int32]string{},
	}
	maps.Copy(spec.Properties, distantProperties(defaultProfile))
	delete(spec.Properties, "num.replica.fetchers") // all topics must share broker 2's fetcher to be comparable

	var distant []int32
	for _, f := range fetchSettings {
		distant = append(distant, f.broker)
		spec.Racks[f.broker] = "west"
		if f.wait > 0 {
			spec.NodeProperties[f.broker] = map[string]string{
				"replica.fetch.min.bytes":   fmt.Sprint(largeFetchBytes),
				"replica.fetch.wait.max.ms": fmt.Sprint(f.wait.Milliseconds()),
			}
		}
	}

	spec.Network = link.To(distant...)
	c := s.start(spec, "observer.racks=west")
	check(c.CreateTopic(s.ctx, noObserver, [][]int32{east}))
	for _, f := range fetchSettings {
		check(c.CreateTopic(s.ctx, f.name(), [][]int32{{1, 2, f.broker}}))
		s.awaitISR(c, f.name(), east...)
	}

	check(framework.IsolateCPU(c, distant...))
	check(link.Of(c).SetLatency(nearbyRoundTrip / 2))
	return &fetchLab{session: s, cluster: c, client: newClient(c, kgo.MetadataMaxAge(time.Hour))}
}

// write returns the latency of one write after a pause, in milliseconds.
func (l *fetchLab) write(topic string, pause time.Duration) float64 {
	l.written++
	record := numbered(topic, l.written)
	l.keepLoad(pause)

	began := time.Now()
	check(l.client.ProduceSync(l.ctx, record).FirstErr())
	return float64(time.Since(began).Microseconds()) / 1000
}

func (l *fetchLab) writeFor(d time.Duration, topic string, pause time.Duration) {
	for began := time.Now(); time.Since(began) < d; {
		l.write(topic, pause)
	}
}

// runOnly freezes the observers of all other topics, and writes until their last fetches have been answered.
func (l *fetchLab) runOnly(topic string) {
	for _, f := range fetchSettings {
		node := l.cluster.Node(f.broker)
		if f.name() == topic {
			check(node.Resume())
		} else {
			check(node.Pause())
		}
	}

	longestWait := fetchSettings[len(fetchSettings)-1].wait
	l.writeFor(longestWait+4*nearbyRoundTrip, topic, 0)
}

func (l *fetchLab) measureRound(topic string) {
	l.runOnly(topic)
	for _, p := range paces {
		latencies := lo.Times(p.writes, func(int) float64 { return l.write(topic, p.pause) })
		l.add(stat.Mean(latencies, nil), p.name, topic, "latency")
	}
}

func (l *fetchLab) measureLag(f fetchSetting, p pace) {
	var meter lagMeter
	meter.add(l.cluster.Node(1), l.cluster.Node(f.broker), f.name(), 0)

	var watching sync.WaitGroup
	watching.Go(func() { meter.watch(lagDuration) })
	l.writeFor(lagDuration, f.name(), p.pause)
	watching.Wait()

	l.Samples[key(p.name, f.name(), "lag")] = meter.lags()
}

func (l *fetchLab) measurePromoted() {
	for _, f := range fetchSettings {
		check(l.cluster.Node(f.broker).Resume())
	}
	check(l.cluster.Configure(l.ctx, map[string]*string{"observer.racks": new("")}))

	for _, f := range fetchSettings {
		l.awaitISR(l.cluster, f.name(), 1, 2, f.broker)
		for _, p := range paces {
			for range 30 {
				l.add(l.write(f.name(), p.pause), p.name, f.name(), "promoted")
			}
		}
	}
}

func evaluateFetches(d Data) Report {
	r := Report{
		Table: report.NewTable("writes", "fetch wait", "mean latency (ms)", "relative to no observer",
			"lag p50 (ms)", "lag p99 (ms)", "mean latency once promoted (ms)"),
		curves: &curves{
			xUnit:  "p99 lag (ms)",
			yUnit:  "added latency (%)",
			points: map[string][]point{},
			limit:  percentAbove(latencyMargin),
		},
	}

	conclusions := []string{fmt.Sprintf("The target is at most %.0f %% more latency, for at most %d ms more lag.",
		percentAbove(latencyMargin), addedLagLimit)}
	for _, p := range paces {
		conclusions = append(conclusions, evaluatePace(&r, d, p))
	}
	r.Conclusion = strings.Join(conclusions, "\n\n")
	return r
}

// ratio compares the latency under this load with that of the topic without an observer.
func (p pace) ratio(d Data, f fetchSetting) paired.Ratio {
	return compare(d.samples(p.name, f.name(), "latency"), d.samples(p.name, noObserver, "latency"))
}

// evaluatePace adds the rows, the curve and the claims of one load, and returns its conclusion.
func evaluatePace(r *Report, d Data, p pace) string {
	mean := func(topic, name string) string { return decimals(2, stat.Mean(d.samples(p.name, topic, name), nil)) }
	lag := func(q float64, f fetchSetting) float64 { return quantile(q, d.samples(p.name, f.name(), "lag")) }

	r.Table.Row(p.name, "no observer", mean(noObserver, "latency"), "", "", "", "")
	r.curves.names = append(r.curves.names, p.name)
	for _, f := range fetchSettings {
		ratio := p.ratio(d, f)
		r.Table.Row(p.name, f.name(), mean(f.name(), "latency"), ratio,
			decimals(1, lag(0.5, f)), decimals(1, lag(0.99, f)), mean(f.name(), "promoted"))
		r.curves.points[p.name] = append(r.curves.points[p.name], point{
			label: f.name(),
			x:     lag(0.99, f),
			y:     percentAbove(ratio.Mean),
			low:   percentAbove(ratio.Low),
			high:  percentAbove(ratio.High),
		})
	}

	ratio := p.ratio(d, aimedFetches)
	addedLag := lag(0.99, aimedFetches) - lag(0.99, defaultFetches)
	r.invariant(lag(0.5, aimedFetches) > lag(0.5, defaultFetches), "%s: the wait has delayed the fetches", p.name)
	r.target(addedLag <= addedLagLimit, "%s: a wait of %s adds at most %d ms to the p99 lag; measured: %.1f ms",
		p.name, aimedFetches.wait, addedLagLimit, addedLag)
	r.targetWithin(ratio.Low, ratio.High, latencyMargin,
		"%s: with that wait, at most %v times the mean latency without an observer; measured: %s",
		p.name, latencyMargin, ratio)

	var waits []string
	for _, f := range fetchSettings[1:] {
		growth := lag(0.99, f) - lag(0.99, defaultFetches)
		waits = append(waits, fmt.Sprintf("%s makes that %.1f %%, for %.1f ms more p99 lag (**%s**)",
			f.wait, percentAbove(p.ratio(d, f).Mean), growth, bothTargets(p.ratio(d, f), growth).verdict()))
	}
	return fmt.Sprintf("With writes %s, the observer adds %.1f %% to the latency. A wait of %s.",
		p.name, percentAbove(p.ratio(d, defaultFetches).Mean), strings.Join(waits, "; "))
}

// bothTargets returns the claim that both the latency and the added lag, in milliseconds, meet their targets.
func bothTargets(latency paired.Ratio, addedLag float64) Claim {
	if addedLag > addedLagLimit {
		return Claim{}
	}
	return atMost(latency.Low, latency.High, latencyMargin)
}

func percentAbove(ratio float64) float64 { return 100 * (ratio - 1) }
