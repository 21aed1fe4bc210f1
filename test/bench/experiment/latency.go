// This experiment measures the latency of acks=all writes with a distant broker as an observer, with that broker in the
// ISR, and without it.

package experiment

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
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
	farObserver    = 4
	farMember      = 5
	latencyRounds  = 100
	blockWrites    = 100
	latencyMargin  = 1.03
	observerKilled = "observer killed"
)

// Names of the layouts that are compared.
const (
	twoNear         = "2 near"
	threeNear       = "3 near"
	twoNearObserver = "2 near + observer"
	stretched       = "2 near + far broker in the ISR"
)

var latency = Experiment{
	Name:      "latency",
	Title:     "Latency of acks=all",
	isMinimal: true,
	run:       runLatency,
	evaluate:  evaluateLatency,
	method: fmt.Sprintf(`Brokers 1 to 3 have no delay between them. Brokers 4 and 5 are behind a link with the given
round-trip time, and broker 4 is an observer. Each layout is a topic of one partition, led by broker 1. One idempotent
producer writes 1 kB records, one at a time. Each of %d rounds visits every round-trip time and, in random order,
every layout, for %d writes (one with the far broker in the ISR) after two round trips of unmeasured ones. The rounds
with a killed observer come last. Ratios are geometric means of the rounds' mean latencies, with 95 %% confidence
intervals. The far brokers are pinned to one CPU and the other nodes to the rest, to approximate a separate host. The
producer and the simulated link may use any CPU.`, latencyRounds, blockWrites),
}

type layout struct {
	name     string
	topic    string
	replicas []int32
	isr      []int32
	// baseline names the layout with the same ISR and no observer.
	baseline string
}

func (l layout) waitsForFarBroker() bool { return slices.Contains(l.isr, farMember) }

var (
	layouts = []layout{
		{name: twoNear, topic: "two", replicas: []int32{1, 2}, isr: []int32{1, 2}},
		{name: twoNearObserver, topic: "two.one", replicas: []int32{1, 2, 4}, isr: []int32{1, 2}, baseline: twoNear},
		{name: threeNear, topic: "three", replicas: []int32{1, 2, 3}, isr: []int32{1, 2, 3}},
		{
			name:     "3 near + observer",
			topic:    "three.one",
			replicas: []int32{1, 2, 3, 4},
			isr:      []int32{1, 2, 3},
			baseline: threeNear,
		},
		{name: stretched, topic: "stretched", replicas: []int32{1, 2, 5}, isr: []int32{1, 2, 5}},
	}
	roundTrips = []time.Duration{5 * time.Millisecond, 50 * time.Millisecond, 150 * time.Millisecond}
)

// runLatency records milliseconds by link and layout.
func runLatency(s *session) {
	c := s.start(localtest.Spec{Brokers: 5, Controllers: 1, Network: link.To(farObserver, farMember)},
		fmt.Sprint("observer.broker.ids=", farObserver))
	for _, l := range layouts {
		check(c.CreateTopic(s.ctx, l.topic, [][]int32{l.replicas}))
		s.awaitISR(c, l.topic, l.isr...)
	}
	client := newClient(c)
	defer client.Close()
	write := func(l layout) float64 {
		start := time.Now()
		check(client.ProduceSync(s.ctx, &kgo.Record{Topic: l.topic, Value: make([]byte, 1000)}).FirstErr())
		return float64(time.Since(start).Microseconds()) / 1000
	}
	round := func(link string, rtt time.Duration, layouts []layout) {
		for _, i := range rand.Perm(len(layouts)) {
			l := layouts[i]
			writes := blockWrites
			if l.waitsForFarBroker() {
				writes = 1
			}
			// The far broker needs two round trips to finish with the previous topic.
			for start := time.Now(); time.Since(start) < max(2*rtt, 10*time.Millisecond); {
				write(l)
			}
			for range writes {
				s.add(write(l), link, l.name)
			}
		}
	}
	for i := range 10000 { // warms up the JVMs
		write(layouts[i%len(layouts)])
	}
	check(framework.IsolateCPU(c, farObserver, farMember))
	for range latencyRounds {
		for _, rtt := range roundTrips {
			check(link.Of(c).SetLatency(rtt / 2))
			round(rtt.String(), rtt, layouts)
		}
	}
	for _, l := range layouts {
		s.awaitISR(c, l.topic, l.isr...)
		s.await(c, "the observer has replicated "+l.topic, func() bool {
			return l.baseline == "" || logSize(c, farObserver, l.topic) == logSize(c, 1, l.topic)
		})
	}
	check(c.Node(farObserver).Kill())
	for range latencyRounds {
		round(observerKilled, 0, slices.DeleteFunc(slices.Clone(layouts), layout.waitsForFarBroker))
	}
}

func evaluateLatency(d Data) Report {
	median := func(link, name string) float64 { return quantile(0.5, d.samples(link, name)) }
	r := Report{
		Table: report.NewTable("link", "layout", "writes", "mean (ms)", "p50", "p99", "relative to no observer"),
		chart: chart{unit: "p50 (ms)", value: median, label: func(ms float64) string { return fmt.Sprintf("%.3g", ms) }},
	}
	for _, l := range layouts {
		r.chart.series = append(r.chart.series, l.name)
	}
	for _, rtt := range roundTrips {
		r.chart.groups = append(r.chart.groups, rtt.String())
		asExpected := lo.EveryBy(layouts, func(l layout) bool {
			p50 := median(rtt.String(), l.name)
			waits := p50 >= float64(rtt.Milliseconds())
			return !math.IsNaN(p50) && waits == l.waitsForFarBroker()
		})
		r.invariant(asExpected, "at %s, the median write waits for a round trip only if the far broker is in the ISR", rtt)
	}
	r.chart.groups = append(r.chart.groups, observerKilled)

	var ratios []paired.Ratio
	for _, link := range r.chart.groups {
		for _, l := range layouts {
			ms := d.samples(link, l.name)
			relative := ""
			if l.baseline != "" {
				ratio := compare(blockMeans(ms), blockMeans(d.samples(link, l.baseline)))
				ratios = append(ratios, ratio)
				relative = ratio.String()
				r.targetWithin(ratio.Low, ratio.High, latencyMargin,
					"%s, %s: at most %v times the mean latency without an observer; measured: %s",
					link, l.name, latencyMargin, ratio)
			}
			if len(ms) > 0 {
				mean := decimals(2, stat.Mean(ms, nil))
				p50 := decimals(2, quantile(0.5, ms))
				p99 := decimals(2, quantile(0.99, ms))
				r.Table.Row(link, l.name, len(ms), mean, p50, p99, relative)
			}
		}
	}
	worst := slices.MaxFunc(ratios, func(a, b paired.Ratio) int { return cmp.Compare(a.Mean, b.Mean) })
	r.Conclusion = latencyConclusion(ratios, worst)

	near, far := roundTrips[0], roundTrips[1]
	medians := func(rtt time.Duration) string {
		link := rtt.String()
		return fmt.Sprintf("%.0f ms if that replica was in the ISR, %.2f ms if it was an observer, and %.2f ms without it",
			median(link, stretched), median(link, twoNearObserver), median(link, twoNear))
	}
	r.Headline = fmt.Sprintf("With a replica %d ms away, the median `acks=all` write took %s. At %d ms, it took %s. "+
		"In the worst of %d comparisons, the mean latency with an observer was %s times that without one. The target is %v.",
		far.Milliseconds(), medians(far), near.Milliseconds(), medians(near), len(ratios), worst, latencyMargin)
	return r
}

// compare is like [paired.Compare], but returns NaN for unusable samples, so that they meet no target.
func compare(samples, baseline []float64) paired.Ratio {
	ratio, err := paired.Compare(samples, baseline)
	if err != nil {
		return paired.Ratio{Mean: math.NaN(), Low: math.NaN(), High: math.NaN()}
	}
	return ratio
}

func latencyConclusion(ratios []paired.Ratio, worst paired.Ratio) string {
	met := lo.CountBy(ratios, func(r paired.Ratio) bool { return r.High <= latencyMargin })
	missed := lo.CountBy(ratios, func(r paired.Ratio) bool { return r.Low > latencyMargin })
	return fmt.Sprintf("**The target of at most %.0f %% overhead is met in %d of %d comparisons**, by the whole "+
		"confidence interval. It is clearly missed in %d, and %d are inconclusive. "+
		"The largest overhead in this table is %.0f %%.",
		100*(latencyMargin-1), met, len(ratios), missed, len(ratios)-met-missed, 100*(worst.Mean-1))
}

func blockMeans(samples []float64) (means []float64) {
	for block := range slices.Chunk(samples, blockWrites) {
		means = append(means, stat.Mean(block, nil))
	}
	return means
}
