// This experiment fails entire zones in several cluster topologies. It measures the time until writes resume (RTO) and
// the number of lost records (RPO).

package experiment

import (
	"slices"
	"time"

	"observer-patch/internal/localkafka"
	"observer-patch/test/framework"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
)

var zoneOutage = Experiment{
	Name:     "topologies",
	Title:    "RTO and RPO of a zone outage",
	settings: profileTexts(),
	run:      runZoneOutage,
	evaluate: evaluateZoneOutage,
	method: `Each topology loses as many zones as it tolerates, including those of the partition leader and the active
controller. Their brokers and controllers get SIGSTOP, so that, as in a power outage, no connection is reset. Unlike in
a power outage, the kernel still accepts new connections. If writes have not resumed after a minute, the zones are
restored. Each trial has a new producer. The last column is the total over all trials.
There is one partition, with min.insync.replicas=2 and observer.promotion=under-min-isr, and no network delay.` +
		probeMethod,
}

// topology is a layout of docs/start/concepts.md that survives the loss of the leader's zone.
type topology struct {
	name        string
	brokers     int
	controllers int
	observers   string
	// zones lists the brokers of each zone that contains a full replica. The full replica comes first.
	zones [][]int32
}

var topologies = []topology{
	{name: "3+1, five controllers", brokers: 4, controllers: 5, observers: "4", zones: [][]int32{{1}, {2}, {3}}},
	{name: "3+1, three controllers", brokers: 4, controllers: 3, observers: "4", zones: [][]int32{{1}, {2}, {3}}},
	{name: "2+1", brokers: 3, controllers: 3, observers: "3", zones: [][]int32{{1}, {2}}},
	{name: "2+2, stretched", brokers: 4, controllers: 3, observers: "3,4", zones: [][]int32{{1, 3}, {2, 4}}},
}

// tolerated returns how many zones the quorum can lose, with one controller in each.
func (t topology) tolerated() int { return t.controllers / 2 }

// outage returns the nodes that fail together with the leader and the active controller.
func (t topology) outage(leader, activeController int32) (nodes []int32) {
	zone := slices.IndexFunc(t.zones, func(brokers []int32) bool { return slices.Contains(brokers, leader) })
	voter := int(activeController - localkafka.FirstController)
	for i := range t.tolerated() {
		nodes = append(nodes, t.zones[(zone+i)%len(t.zones)]...)
		nodes = append(nodes, localkafka.FirstController+int32((voter+i)%t.controllers))
	}
	return nodes
}

// runZoneOutage records RTOs in seconds, fenced brokers and record counts, by profile and topology.
func runZoneOutage(s *session) {
	for _, p := range slices.Backward(profiles) {
		for _, t := range topologies {
			t.measure(s, p)
		}
	}
}

func (t topology) measure(s *session, p profile) {
	c := s.start(localtest.Spec{Brokers: t.brokers, Controllers: t.controllers, Properties: p.serverProperties()},
		"observer.broker.ids="+t.observers, "observer.promotion=under-min-isr")
	defer c.Close()
	check(c.CreateTopic(s.ctx, ledger, [][]int32{c.BrokerIDs()}))
	var producer probe
	for range failoverTrials {
		producer = s.startProbe(c, p, c.BrokerIDs()[:len(t.zones)]...)
		t.runTrial(producer, key(p.name, t.name))
	}
	producer.measureRPO(key(p.name, t.name))
}

// runTrial measures one outage. It stops the producer, whose metadata then lists only the surviving brokers.
func (t topology) runTrial(p probe, label string) {
	defer p.stop()
	began := time.Now()
	var lost []int32
	p.measureRTO(label, func(leader int32) {
		lost = t.outage(leader, must(p.c.ActiveController(p.ctx)))
		p.freeze(lost...)
	})
	for _, f := range must(framework.Fencings(p.c, began)) {
		if !slices.Contains(lost, f.Controller) {
			p.add(float64(f.Broker), label, fencedKey(slices.Contains(lost, f.Broker)))
		}
	}
}

func fencedKey(lost bool) string {
	if lost {
		return "lost and fenced"
	}
	return "healthy but fenced"
}

func evaluateZoneOutage(d Data) Report {
	columns := append([]string{"settings", "topology", "zones lost"}, rtoColumns...)
	columns = append(columns, "healthy brokers fenced")
	r := Report{Table: report.NewTable(columns...), chart: rtoChart(d), notes: profileNotes(d)}
	for _, t := range topologies {
		r.chart.groups = append(r.chart.groups, t.name)
	}
	var labels []string
	for _, p := range profiles {
		for _, t := range topologies {
			var fenced any = "unknown" // unless the logs show at least the expected fencings
			if len(d.samples(p.name, t.name, fencedKey(true))) > 0 {
				fenced = len(d.samples(p.name, t.name, fencedKey(false)))
			}
			rto := rtoCells(d.samples(p.name, t.name))
			r.Table.Row(slices.Concat([]any{p.name, t.name, t.tolerated()}, rto, []any{fenced})...)
			r.requireZeroRPO(d, p.name, t.name)
			labels = append(labels, key(p.name, t.name))
		}
	}
	r.Conclusion = d.describeRPO(labels...)
	return r
}
