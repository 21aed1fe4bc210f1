package experiment

import (
	_ "embed"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/lab/cluster"
)

const (
	ledger         = "ledger"
	failoverTrials = 3
	rtoTarget      = 5.0 // seconds
	recommended    = "recommended profile"
)

var failover = Experiment{
	Name: "failover", Title: "RTO and RPO as a producer sees them", run: runFailover, evaluate: evaluateFailover,
	method: `One partition has two full replicas at one site and two observers at the other, with min.insync.replicas=2
and observer.promotion=under-min-isr, so the loss of either full replica needs a promotion. There is no network delay,
and the controller stays up. Kafka's Java producer writes about 50 records per second. The RTO of a trial is the longest
time without an acknowledgment, from the fault until the cluster has its original ISR again. A frozen leader gets
SIGSTOP. A rolling restart covers all four brokers, and a switchover goes to the other site and back. The RPO is the
number of acknowledged records that a consumer does not find at the end.`,
}

//go:embed Probe.java
var probeSource string

type profile struct {
	name             string
	broker, producer map[string]string
}

var profiles = []profile{
	{name: "Kafka's defaults"},
	{recommended, cluster.FailoverProfile(), map[string]string{
		"request.timeout.ms": "1000", "retry.backoff.max.ms": "200", "reconnect.backoff.max.ms": "200",
	}},
}

// trial is a cluster with a running Probe.java.
type trial struct {
	*session
	c        *cluster.Cluster
	probeLog string
}

// faults inject a fault and repair it.
var faults = []struct {
	name string
	play func(t trial, leader *cluster.Node)
}{
	{"kill -9", func(t trial, leader *cluster.Node) {
		check(leader.Kill())
		t.awaitWrites()
		check(t.c.Restart(t.ctx, leader.ID))
	}},
	{"frozen leader", func(t trial, leader *cluster.Node) {
		check(leader.Pause())
		t.awaitWrites()
		check(leader.Resume())
	}},
	{"rolling restart", func(t trial, _ *cluster.Node) {
		for _, id := range t.c.BrokerIDs() {
			check(t.c.Node(id).Stop(t.ctx))
			check(t.c.Restart(t.ctx, id))
			t.awaitISR(t.c, ledger, 1, 2)
		}
	}},
	{"switchover", func(t trial, _ *cluster.Node) {
		client := must(kafka.Connect(kafka.Settings{Bootstrap: t.c.Addrs()}, func(string) {}))
		defer client.Close()
		for _, site := range []string{"west", "east"} {
			check(t.c.AwaitConvergence(t.ctx))
			topics := operate.TopicSelection{Named: []string{ledger}}
			sw := must(operate.PlanSwitchover(must(client.Inspect(t.ctx)), []string{site}, topics))
			check(sw.Run(t.ctx, client, nil, func(string) {}))
			t.awaitWrites()
		}
	}},
}

// runFailover records RTOs in seconds by profile and fault, and record counts by profile.
func runFailover(s *session) {
	for _, p := range profiles {
		runProfile(s, p)
	}
}

func runProfile(s *session, p profile) {
	settings := map[string]string{"replica.lag.time.max.ms": "30000"} // Kafka's default, unlike the lab's
	maps.Copy(settings, p.broker)
	t := trial{s, s.startTwoSites(settings, ledger), filepath.Join(s.dir, "probe.log")}
	defer t.c.Close()
	s.Texts[key(p.name, "broker")] = strings.Join(properties(p.broker), " ")
	s.Texts[key(p.name, "producer")] = strings.Join(properties(p.producer), " ")
	config := append(properties(p.producer), "bootstrap.servers="+strings.Join(t.c.Addrs(), ","))
	stop := must(t.c.StartClient(t.probeLog, s.env.Classpath, s.writeFile("Probe.java", probeSource),
		s.writeFile("probe.properties", strings.Join(config, "\n")), ledger))
	defer stop()
	t.awaitWrites()
	for range failoverTrials {
		for _, f := range faults {
			leader := t.c.Node(s.awaitISR(t.c, ledger, 1, 2))
			start := time.Now().UnixMilli()
			f.play(t, leader)
			s.awaitISR(t.c, ledger, 1, 2)
			t.awaitWrites()
			_, times := t.outcomes("ack")
			rto := float64(longestGap(times, start)) / 1000
			s.env.Log.Info("trial", "profile", p.name, "fault", f.name, "rto", rto)
			s.add(rto, p.name, f.name)
		}
	}
	stop()
	acknowledged, _ := t.outcomes("ack")
	failed, _ := t.outcomes("error")
	s.add(float64(len(failed)), p.name, "errors")
	s.markEnd(t.c, ledger)
	s.tally(acknowledged, s.readToEnd(t.c, ledger, kgo.ReadUncommitted()), p.name)
}

// outcomes returns the values that the probe has reported with an outcome, and when.
func (t trial) outcomes(outcome string) (values []string, times []int64) {
	for line := range strings.Lines(string(must(os.ReadFile(t.probeLog)))) {
		if rest, ok := strings.CutPrefix(line, outcome+" "); ok && strings.HasSuffix(line, "\n") {
			value, at, _ := strings.Cut(strings.TrimSpace(rest), " ")
			values, times = append(values, value), append(times, must(strconv.ParseInt(at, 10, 64)))
		}
	}
	return values, times
}

// awaitWrites waits for an acknowledgment that is too late to have been in flight.
func (t trial) awaitWrites() {
	after := time.Now().Add(time.Second).UnixMilli()
	t.await(t.c, "writes are acknowledged", func() bool {
		_, times := t.outcomes("ack")
		return len(times) > 0 && times[len(times)-1] > after
	})
}

// longestGap returns the longest interval from start on that contains none of the ascending times.
func longestGap(times []int64, start int64) (longest int64) {
	for _, at := range times {
		longest, start = max(longest, at-start), max(start, at)
	}
	return longest
}

func evaluateFailover(d Data) Report {
	r := Report{header: table.Row{"settings", "fault", "trials", "shortest RTO (s)", "median", "longest"}}
	r.chart = chart{unit: "longest RTO (s)", value: func(fault, name string) float64 {
		return quantile(1, d.samples(name, fault))
	}}
	for _, f := range faults {
		r.chart.groups = append(r.chart.groups, f.name)
		r.target(r.chart.value(f.name, recommended) <= rtoTarget, "%s: at most %v s with the profile", f.name, rtoTarget)
	}
	for _, p := range profiles {
		r.chart.series = append(r.chart.series, p.name)
		for _, f := range faults {
			rto := d.samples(p.name, f.name)
			r.row(p.name, f.name, len(rto),
				decimals(1, quantile(0, rto)), decimals(1, quantile(0.5, rto)), decimals(1, quantile(1, rto)))
		}
		r.invariant(d.exact(p.name), "%s: RPO 0; each of %v acknowledged records is in the log exactly once",
			p.name, d.value(p.name, "expected"))
		r.invariant(d.value(p.name, "errors") == 0, "%s: the producer reported no error", p.name)
	}
	r.notes = []string{
		"The profile for brokers and controllers: `" + d.Texts[key(recommended, "broker")] + "`",
		"The profile for producers: `" + d.Texts[key(recommended, "producer")] + "`",
	}
	return r
}
