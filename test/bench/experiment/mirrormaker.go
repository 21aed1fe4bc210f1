// This experiment kills and restarts an observer and MirrorMaker 2 while they copy a topic, and counts the missing and
// duplicate records in each copy.

package experiment

import (
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/segment"
)

const (
	mirroredRecords = 20_000

	viaObserver    = "observer"
	viaMirror      = "MirrorMaker 2"
	viaCommitted   = "exactly-once, read_committed"
	viaUncommitted = "exactly-once, read_uncommitted"
)

var mirrorMaker = Experiment{
	Name:      "mirrormaker",
	Title:     "An observer and MirrorMaker 2 after kill -9",
	isMinimal: true,
	run:       runMirrorMaker,
	evaluate:  evaluateMirrorMaker,
	method: `An idempotent producer writes distinct records to one partition with two full replicas and an observer. Each
replicator gets kill -9 once, and is restarted. The observer is killed between the two halves of the writes, and its
segment files are counted.
MirrorMaker 2 runs in dedicated mode, and is killed once it has replicated everything, which is before its first offset
flush (offset.flush.interval.ms is 60 s by default). This is its worst case. With exactly.once.source.support=enabled it
commits offsets together with each batch of records, so it is killed while it is still replicating.`,
}

const mirrorConfig = `clusters=%[1]s,target
%[1]s.bootstrap.servers=%[2]s
target.bootstrap.servers=%[3]s
%[1]s->target.enabled=true
%[1]s->target.topics=%[1]s
target.exactly.once.source.support=%[1]s
dedicated.mode.enable.internal.rest=true
listeners=http://127.0.0.1:0
plugin.discovery=service_load
scheduled.rebalance.max.delay.ms=0
emit.heartbeats.enabled=false
sync.topic.configs.enabled=false
sync.topic.acls.enabled=false
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
`

func runMirrorMaker(s *session) {
	const observer = 3
	source := s.start(localtest.Spec{Brokers: 3, Voters: 1}, "observer.broker.ids=3")
	target := s.start(localtest.Spec{Brokers: 1, Properties: map[string]string{"min.insync.replicas": "1"}})
	var values []string
	for i := range mirroredRecords {
		values = append(values, strconv.Itoa(i))
	}
	onDisk := func(c *localtest.Cluster, broker int32, topic string) (values []string) {
		for _, r := range must(segment.Decode(readLog(c, broker, topic))) {
			values = append(values, r.Value)
		}
		return values
	}

	check(source.CreateTopic(s.ctx, ledger, [][]int32{{1, 2, observer}}))
	s.awaitISR(source, ledger, 1, 2)
	s.produce(source, ledger, values[:len(values)/2]...)
	check(source.Node(observer).Kill())
	s.add(float64(len(onDisk(source, observer, ledger))), viaObserver, "killed")
	s.produce(source, ledger, values[len(values)/2:]...)
	check(source.Restart(s.ctx, observer))
	s.await(source, "the observer has caught up", func() bool {
		return logSize(source, observer, ledger) >= logSize(source, 1, ledger)
	})
	s.tally(values, onDisk(source, observer, ledger), viaObserver)

	// The value of exactly.once.source.support is also used as the topic name and the source alias, so that the runs share
	// no state.
	mirror := func(support string, killAfter int, readers map[string]kgo.IsolationLevel) {
		topic := support
		remote := support + "." + support
		check(source.CreateTopic(s.ctx, topic, [][]int32{{1, 2, observer}}))
		check(target.CreateTopic(s.ctx, remote, [][]int32{{1}}))
		s.produce(source, topic, values...)
		config := s.writeFile("mm2.properties", fmt.Sprintf(mirrorConfig, support, source.Addrs()[0], target.Addrs()[0]))
		start := func(log string) (kill func()) {
			return must(target.StartClient(filepath.Join(s.dir, support+log), s.env.ToolClasspath,
				"org.apache.kafka.connect.mirror.MirrorMaker", config, "--clusters", "target"))
		}
		kill := start("-first.log")
		defer kill()
		s.consume(target, remote, kgo.ReadUncommitted(), func(string) bool {
			killAfter--
			if killAfter == 0 {
				kill()
			}
			return killAfter > 0
		})
		replicated := len(onDisk(target, 1, remote))
		s.markEnd(source, topic)
		defer start("-second.log")()
		for name, level := range readers {
			s.add(float64(replicated), name, "killed")
			s.tally(values, s.readToEnd(target, remote, level), name)
		}
	}
	mirror("disabled", len(values), map[string]kgo.IsolationLevel{viaMirror: kgo.ReadCommitted()})
	mirror("enabled", len(values)/2+1, map[string]kgo.IsolationLevel{
		viaCommitted:   kgo.ReadCommitted(),
		viaUncommitted: kgo.ReadUncommitted(),
	})
}

func evaluateMirrorMaker(d Data) Report {
	r := Report{
		Table: report.NewTable("replicator", "produced", "replicated when killed", "found", "duplicates", "missing"),
	}
	r.chart = chart{
		unit:   "records",
		groups: []string{viaObserver, viaMirror, viaCommitted, viaUncommitted},
		series: []string{"expected", "found"},
		value:  func(via, count string) float64 { return d.value(via, count) },
	}
	killed := true
	for _, via := range r.chart.groups {
		r.Table.Row(via, d.value(via, "expected"), d.value(via, "killed"), d.value(via, "found"), d.value(via, "duplicates"),
			d.value(via, "missing"))
		killed = killed && d.value(via, "killed") > 0
	}
	r.invariant(killed, "each replicator had replicated some records when it was killed")
	r.invariant(d.exact(viaObserver), "the observer has each record exactly once")
	r.invariant(d.exact(viaCommitted), "so does the read_committed view of MirrorMaker's exactly-once mode")
	return r
}
