// This experiment commits and aborts transactions through a failover. It checks that the leader and the observer have
// the same log, and that a read_committed consumer gets the committed records from the observer once it leads.

package experiment

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/test/framework/history"
	"observer-patch/test/framework/localtest"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/traffic"
)

const (
	beforeFailover  = "before failover"
	afterFailover   = "after failover"
	lastFullReplica = "last full replica"
)

var exactlyOnce = Experiment{
	Name:      "exactly-once",
	Title:     "Transactions on a leader and an observer",
	isMinimal: true,
	run:       runExactlyOnce,
	evaluate:  evaluateExactlyOnce,
	method: `The topic and the transaction log have two full replicas and two observers, with automatic promotion. A
producer commits two transactions and aborts the third, repeatedly. For the failover, both full replicas get kill -9 in
turn while it runs, so that one former observer leads and the other follows. The log digest covers all bytes of the
segment files, and hence each batch's CRC, producer ID and epoch, and each marker. The view is what a read_committed
consumer gets from the leader.`,
}

func runExactlyOnce(s *session) {
	c := s.start(localtest.Spec{
		Brokers:     4,
		Controllers: 1,
		Properties:  map[string]string{"transaction.state.log.replication.factor": "4"},
	}, "observer.broker.ids=3,4", "observer.promotion=under-min-isr")
	check(c.CreateTopic(s.ctx, ledger, [][]int32{{1, 2, 3, 4}}))
	check(os.MkdirAll(s.env.Histories, 0o755))
	rec := must(history.NewRecorder(filepath.Join(s.env.Histories, "exactly-once.jsonl.zst")))
	defer rec.Close()
	transact := func(name string, victims ...int32) {
		producer := must(traffic.StartTransactions(s.ctx, c.Addrs(), traffic.Options{
			Name:       name,
			ID:         ledger,
			Topic:      ledger,
			Partitions: 1,
			Rate:       50,
			Size:       100,
			Timeout:    time.Minute, // the default of transaction.timeout.ms
		}, rec))
		progress := func() {
			goal := len(rec.History()) + 200
			s.await(c, "transactions complete", func() bool { return len(rec.History()) >= goal })
		}
		progress()
		for _, id := range victims {
			check(c.Node(id).Kill())
			progress()
		}
		check(producer.Stop())
	}

	transact("first")
	leader := s.awaitISR(c, ledger, 1, 2)
	s.compareReplicas(c, rec, beforeFailover, leader, 4)
	original := readLog(c, 1, ledger)
	transact("second", 1, 2)
	leader = s.awaitISR(c, ledger, 3, 4)
	follower := int32(3)
	if leader == 3 {
		follower = 4
	}
	s.compareReplicas(c, rec, afterFailover, leader, follower)
	s.describeLog(readLog(c, 2, ledger), lastFullReplica)
	log := readLog(c, leader, ledger)
	s.Texts["prefix"] = digest(log[:min(len(log), len(original))])
}

// compareReplicas records the logs of two brokers and the leader's read_committed view, once the last marker has
// reached both.
func (s *session) compareReplicas(c *localtest.Cluster, rec *history.Recorder, phase string, leader, observer int32) {
	admin := must(c.Admin())
	end := int64(0)
	s.await(c, "the last transaction has ended", func() bool {
		stable, stableErr := admin.ListCommittedOffsets(s.ctx, ledger)
		latest, latestErr := admin.ListEndOffsets(s.ctx, ledger)
		if cmp.Or(stableErr, latestErr, latest.Error()) != nil {
			return false
		}
		end = latest[ledger][0].Offset
		noOpenTransaction := stable[ledger][0].Offset == end
		return noOpenTransaction && logSize(c, observer, ledger) >= logSize(c, leader, ledger)
	})
	s.describeLog(readLog(c, leader, ledger), key(phase, "leader"))
	s.describeLog(readLog(c, observer, ledger), key(phase, "observer"))

	options := traffic.ReadOptions{End: end, Committed: true, Timeout: waitTimeout}
	check(traffic.Read(s.ctx, []string{c.Node(leader).Addr()}, ledger, 0, options, rec))
	reads := rec.History().Reads(true)
	s.describeView(reads[len(reads)-1], rec.History().Ops(), key(phase, "leader"))
}

func (d Data) describeLog(log []byte, label string) {
	counts := map[string]float64{"batches": 0, "commit markers": 0, "abort markers": 0}
	for reader := recordbatch.NewReader(bytes.NewReader(log)); reader.Position() < int64(len(log)); {
		switch batch := must(reader.Next()); {
		case !batch.Is(recordbatch.Control):
			counts["batches"]++
		case bytes.HasSuffix(must(batch.Records())[0].Key, []byte{0, 1}): // the marker's type (KIP-98)
			counts["commit markers"]++
		default:
			counts["abort markers"]++
		}
	}
	for name, n := range counts {
		d.add(n, label, name)
	}
	d.Texts[key(label, "log")] = digest(log)
}

func (d Data) describeView(view history.Read, ops []history.Op, label string) {
	var visible []string
	for _, run := range view.Runs {
		for i := range run.N {
			visible = append(visible, fmt.Sprint(run.Producer, run.Seq+i))
		}
	}
	byOutcome := map[string][]string{}
	for _, op := range ops {
		byOutcome[op.Outcome] = append(byOutcome[op.Outcome], fmt.Sprint(op.Producer, op.Seq))
	}
	d.tally(byOutcome[history.Acked], visible, label)
	d.tally(byOutcome[history.Aborted], visible, key(label, "aborted"))
}

func digest(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

func evaluateExactlyOnce(d Data) Report {
	r := Report{Table: report.NewTable("replica", "batches", "commits", "aborts", "log digest")}
	r.chart = chart{
		unit:   "count",
		series: []string{"batches", "commit markers", "abort markers"},
		value:  func(label, count string) float64 { return d.value(label, count) },
	}
	same := func(a, b string) bool { return d.Texts[a] != "" && d.Texts[a] == d.Texts[b] }
	short := func(labels ...string) string { return fmt.Sprintf("`%.12s`", d.Texts[key(labels...)]) }
	for _, phase := range []string{beforeFailover, afterFailover} {
		leader := key(phase, "leader")
		observer := key(phase, "observer")
		for _, label := range []string{leader, observer} {
			r.chart.groups = append(r.chart.groups, label)
			r.Table.Row(label, d.value(label, "batches"), d.value(label, "commit markers"), d.value(label, "abort markers"),
				short(label, "log"))
		}
		aborted := d.value(leader, "aborted", "expected")
		r.invariant(same(key(leader, "log"), key(observer, "log")), "%s, both logs are identical", phase)
		r.invariant(d.exact(leader), "%s, the view has each of the %v committed records exactly once",
			phase, d.value(leader, "expected"))
		r.invariant(aborted > 0 && d.value(leader, "aborted", "missing") == aborted,
			"%s, the view has none of the %v aborted records", phase, aborted)
	}
	r.invariant(same("prefix", key(beforeFailover, "leader", "log")), "the new leader's log begins with the old one's")
	commits := func(labels ...string) float64 { return d.value(key(labels...), "commit markers") }
	r.invariant(0 < commits(lastFullReplica) && commits(lastFullReplica) < commits(afterFailover, "leader"),
		"transactions have committed both before and after an observer took over")
	return r
}
