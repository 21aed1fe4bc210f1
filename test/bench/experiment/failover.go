// This experiment injects broker faults while a Java producer is writing. It measures the time until writes resume
// (RTO) and the number of lost records (RPO).

package experiment

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery/roles"
	"observer-patch/test/framework/report"
)

const (
	ledger         = "ledger"
	failoverTrials = 3
	rtoTarget      = 5.0 // seconds
	defaults       = "Kafka's defaults"
	recommended    = "recommended profile"
)

var failover = Experiment{
	Name:     "failover",
	Title:    "RTO and RPO as a producer sees them",
	settings: profileTexts(),
	run:      runFailover,
	evaluate: evaluateFailover,
	method: `One partition has two full replicas at one site and two observers at the other, with min.insync.replicas=2
and observer.promotion=under-min-isr, so the loss of either full replica needs a promotion. There is no network delay,
and the controller stays up. A frozen leader gets SIGSTOP. A rolling restart covers all four brokers, and a switchover
goes to the other site and back.` + probeMethod,
}

// faults lists the faults to measure. Each entry injects its fault and then repairs it.
var faults = []struct {
	name string
	play func(p probe, leader int32)
}{
	{
		name: "kill -9",
		play: func(p probe, leader int32) {
			check(p.c.Node(leader).Kill())
			p.awaitWrites()
			check(p.c.Restart(p.ctx, leader))
		},
	},
	{name: "frozen leader", play: func(p probe, leader int32) { p.freeze(leader) }},
	{
		name: "rolling restart",
		play: func(p probe, _ int32) {
			for _, id := range p.c.BrokerIDs() {
				check(p.c.Node(id).Stop(p.ctx))
				check(p.c.Restart(p.ctx, id))
				p.awaitISR(p.c, ledger, 1, 2)
			}
		},
	},
	{
		name: "switchover",
		play: func(p probe, _ int32) {
			client := must(kafka.Connect(kafka.Settings{Bootstrap: p.c.Addrs()}, func(string) {}))
			defer client.Close()
			for _, site := range []string{"west", "east"} {
				check(p.c.AwaitConvergence(p.ctx))
				topics := operate.TopicSelection{Named: []string{ledger}}
				sw := must(roles.PlanSwitchover(must(client.Inspect(p.ctx)), []string{site}, topics))
				check(sw.Run(p.ctx, client, nil, func(string) {}))
				p.awaitWrites()
			}
		},
	},
}

// runFailover records RTOs in seconds by profile and fault, and record counts by profile.
func runFailover(s *session) {
	for _, p := range profiles {
		runProfile(s, p)
	}
}

func runProfile(s *session, p profile) {
	c := s.startTwoSites(p.serverProperties(), ledger)
	defer c.Close()
	producer := s.startProbe(c, p, 1, 2)
	defer producer.stop()
	for range failoverTrials {
		for _, f := range faults {
			producer.measureRTO(key(p.name, f.name), func(leader int32) { f.play(producer, leader) })
		}
	}
	producer.measureRPO(p.name)
}

func evaluateFailover(d Data) Report {
	r := Report{
		Table: report.NewTable(slices.Concat([]string{"settings", "fault"}, rtoColumns)...),
		chart: rtoChart(d),
		notes: profileNotes(d),
	}
	for _, f := range faults {
		r.chart.groups = append(r.chart.groups, f.name)
		longest := r.chart.value(f.name, recommended)
		r.target(longest <= rtoTarget, "%s: at most %v s with the profile; measured: %s s",
			f.name, rtoTarget, formatRTO(longest))
	}
	var labels []string
	for _, p := range profiles {
		for _, f := range faults {
			r.Table.Row(slices.Concat([]any{p.name, f.name}, rtoCells(d.samples(p.name, f.name)))...)
		}
		r.requireZeroRPO(d, p.name)
		labels = append(labels, p.name)
	}
	met := lo.CountBy(r.Targets, func(c Claim) bool { return c.Holds })
	r.Conclusion = fmt.Sprintf("With the profile, every trial met the target of %v s for %d of the %d faults. %s",
		rtoTarget, met, len(faults), d.describeRPO(labels...))
	return r
}
