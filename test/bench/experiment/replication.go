// This experiment measures how fast an observer that is 100 ms away catches up, with different broker settings.

package experiment

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework/link"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
)

const (
	backlogMB         = 600
	backlogPartitions = 4
	catchUpLimit      = 20 * time.Second
)

var replication = Experiment{
	Name:     "replication",
	Title:    "Replication to an observer 100 ms away",
	settings: tuningTexts(),
	run:      runReplication,
	evaluate: evaluateReplication,
	method: fmt.Sprintf(`An observer catches up on %d MB in %d partitions of one leader, over a lossless link with a
round-trip time of 100 ms. The rate is the growth of its log from the first append to the last, within %s. Each row is
one run on a new cluster, and adds its settings to those above it, on all brokers. The link is simulated in user space,
so the highest rates may be bound by CPU.`, backlogMB, backlogPartitions, catchUpLimit),
}

var tunings = []struct {
	name     string
	settings map[string]string
}{
	{name: defaults},
	{
		name:     "TCP autotuning",
		settings: map[string]string{"socket.send.buffer.bytes": "-1", "replica.socket.receive.buffer.bytes": "-1"},
	},
	{name: "larger fetches", settings: map[string]string{"replica.fetch.max.bytes": "8388608"}},
	{name: "four fetchers", settings: map[string]string{"num.replica.fetchers": "4"}},
}

func tuningTexts() map[string]string {
	texts := map[string]string{}
	for _, t := range tunings {
		texts[t.name] = strings.Join(properties(t.settings), " ")
	}
	return texts
}

// ReplicationProperties returns the broker settings for a distant observer, as key=value.
func ReplicationProperties() []string {
	var all []string
	for _, t := range tunings {
		all = append(all, properties(t.settings)...)
	}
	return all
}

// runReplication records MB per second by tuning.
func runReplication(s *session) {
	const observer = 2
	for _, name := range []string{"tcp_rmem", "tcp_wmem"} {
		limits := string(must(os.ReadFile("/proc/sys/net/ipv4/" + name)))
		s.Texts[name] = strings.Join(strings.Fields(limits), " ")
	}
	settings := map[string]string{"min.insync.replicas": "1"}
	for _, t := range tunings {
		maps.Copy(settings, t.settings)
		spec := localtest.Spec{Brokers: 2, Voters: 1, Network: link.To(observer), Properties: settings}
		c := s.start(spec, "observer.broker.ids=2")
		check(c.CreateTopic(s.ctx, ledger, slices.Repeat([][]int32{{1, observer}}, backlogPartitions)))
		check(c.Node(observer).Stop(s.ctx))
		s.writeBacklog(c)
		check(link.Of(c).SetLatency(50 * time.Millisecond))
		check(c.Node(observer).Start())

		size := func() int64 { return logSize(c, observer, ledger) }
		s.await(c, "the observer fetches", func() bool { return size() > 0 })
		firstSize := size()
		first := time.Now()
		lastSize := firstSize
		last := first
		s.await(c, "the observer catches up", func() bool {
			if now := size(); now > lastSize {
				lastSize = now
				last = time.Now()
			}
			return lastSize >= backlogMB*1e6 || time.Since(first) > catchUpLimit
		})
		megabytes := float64(lastSize-firstSize) / 1e6
		elapsed := max(last.Sub(first), time.Millisecond)
		s.add(megabytes/elapsed.Seconds(), t.name)
		check(errors.Join(c.Close(), c.Remove()))
	}
}

func (s *session) writeBacklog(c *localtest.Cluster) {
	client := newClient(c)
	defer client.Close()
	var records []*kgo.Record
	value := make([]byte, 100_000)
	for i := range backlogMB * 1_000_000 / len(value) {
		records = append(records, &kgo.Record{Topic: ledger, Partition: int32(i % backlogPartitions), Value: value})
	}
	check(client.ProduceSync(s.ctx, records...).FirstErr())
}

func evaluateReplication(d Data) Report {
	r := Report{Table: report.NewTable("tuning", "added settings", "MB/s")}
	r.chart = chart{unit: "MB/s", series: []string{""}, value: func(name, _ string) float64 { return d.value(name) }}
	progressed := true
	for _, t := range tunings {
		r.chart.groups = append(r.chart.groups, t.name)
		r.Table.Row(t.name, d.Texts[t.name], decimals(1, d.value(t.name)))
		progressed = progressed && d.value(t.name) > 0
	}
	r.invariant(progressed, "the observer replicates with each tuning")
	r.notes = []string{fmt.Sprintf("The host's limits for autotuning: `net.ipv4.tcp_rmem=%s`, `net.ipv4.tcp_wmem=%s`",
		d.Texts["tcp_rmem"], d.Texts["tcp_wmem"])}
	return r
}
