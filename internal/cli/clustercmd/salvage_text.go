package clustercmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/textutil"
)

func (s *recoveryScreen) printSalvagePlan(p *recovery.SalvagePlan, dir string) {
	s.printSources(p)
	if p.WriteOff || len(p.Diverged)+len(p.Files) == 0 {
		printLines(s.env, p.Outstanding.Findings())
	}
	printLines(s.env, p.Outstanding.Offsets.Findings())

	if len(p.Diverged)+len(p.Files) > 0 && dir != "" {
		s.printf("The lost records are exported to %s, with those of Kafka's internal topics.", dir)
	}
	if p.WriteOff {
		s.printf("The lost records that are not exported are given up.")
	}
	if p.InPlace > 0 {
		s.printf("Then %s will truncate only those records, and follow the leaders again.",
			textutil.Count(p.InPlace, "replica"))
	}
	s.printFullCopies(p.Copies, p.CopyRate)
	for _, m := range p.Unblocking {
		s.printf("min.insync.replicas of %s is lowered to %d during the copies, which would otherwise block each other.",
			m.Topic, m.Lowered)
	}
	s.printRestores(p)

	if len(p.Groups.Changes) > 0 {
		s.printf("\nThese groups may have skipped records at reused offsets. They rebalance, and go back at most to:")
		s.err = cmp.Or(s.err, printFirstRows(s.env, true, p.Groups.Changes, groupHeader, groupRow))
	}
	s.printOrders(p.Orders)
}

// printSources shows offsets, and leaves counts to the report: sources overlap, and include markers and retried
// records.
func (s *recoveryScreen) printSources(p *recovery.SalvagePlan) {
	if len(p.Topics) > 0 {
		s.printf("The leaders have lost these offsets:")
		printTable(s, p.Topics, table.Row{"topic", "lost offsets"}, func(t recovery.TopicTails) table.Row {
			ranges := lo.Map(t.Ranges, func(r state.Range, _ int) string { return formatRange(r) })
			return table.Row{t.Topic, lo.Ternary(s.verbose, strings.Join(ranges, ", "), textutil.JoinFirst(ranges))}
		})
		s.printf("")
	}
	if s.verbose && len(p.Diverged) > 0 {
		printTable(s, p.Diverged, divergenceHeader, divergenceRow)
		s.printf("")
	}

	if d, found := lo.Find(p.Diverged, func(d recovery.Divergence) bool { return !d.OnlyObserver.Known }); found {
		s.printf("The lost offsets of %s are not known: %s", d, d.Problem)
	}
	if len(p.Files) > 0 {
		s.printf("Brokers on this host have truncated records into %s; some may never have been acknowledged.",
			textutil.Count(len(p.Files), "saved file"))
	}
	for _, dir := range p.Exports {
		s.printf("The export %s is read.", dir)
	}
}

func (s *recoveryScreen) printRestores(p *recovery.SalvagePlan) {
	if len(p.MinISR)+len(p.MaxLag) == 0 {
		return
	}

	s.printf("Where enough replicas are back, these settings are restored:")
	original := func(m state.MinISR) string { return lo.Ternary(m.Inherited, "the default", fmt.Sprint(m.Original)) }
	for _, alike := range lo.PartitionBy(p.MinISR, original) {
		topics := lo.Map(alike, func(m state.MinISR, _ int) string { return m.Topic })
		s.printf("  min.insync.replicas of %s: %s", textutil.JoinFirst(topics), original(alike[0]))
	}
	s.printUpdates(p.MaxLag)
}

func (s *recoveryScreen) printOrders(orders []recovery.Order) {
	if len(orders) == 0 {
		s.printf("No record is written to any topic.")
	}

	for _, o := range orders {
		switch {
		case o.Decision == state.Kept:
			s.printf("%s: the undecided records stay in the export; what was replayed or copied stays too.", o.Topic)
		case o.Decision == state.Copied:
			s.printf("%s: the lost records are copied to %s.", o.Topic, o.SideTopic)
		case o.Hazard != "":
			s.printf("%s: the lost records are appended, ALTHOUGH %s.", o.Topic, o.Hazard)
		default:
			s.printf("%s: the lost records are appended after all newer ones; consumers may see them twice.", o.Topic)
		}
	}
}

func (s *recoveryScreen) printIncident(e recovery.Reported) {
	for _, alike := range lo.PartitionBy(e.Problems, func(p recovery.Problem) string { return p.Topic }) {
		names := lo.Map(alike, func(p recovery.Problem, _ int) string { return p.String() })
		s.printStep(false, "unfinished", "%s: %s", textutil.JoinFirst(names), alike[0].Message)
	}

	if len(e.Topics) > 0 {
		s.printf("")
		printTable(s, e.Topics, lossHeader, lossRow)
	}
}

var copyReasons = map[operate.CopyReason]string{
	operate.CopyIncomplete: "the leader's first records are missing there",
	operate.CopyNoTopicID:  "the topic has no ID",
	operate.CopyUnsaved: "the broker could not save the records; to avoid the copy, free disk space or raise " +
		kafka.SavedMaxBytesKey + ", and restart the broker",
	operate.CopyCompacted:        "compaction may have dropped older values in favor of the lost records",
	operate.CopyMissedTombstones: "deleted keys could return after an absence of more than delete.retention.ms",
	operate.CopyOffloaded:        "its first lost records are only in tiered storage",
	operate.CopyOtherOffset:      "the broker would not truncate exactly where the export begins",
}

func (s *recoveryScreen) printFullCopies(copies []recovery.FullCopy, rate int64) {
	if len(copies) == 0 {
		return
	}

	s.printf("%s cannot be truncated in place, and will be deleted and copied from the leaders in full:",
		textutil.Count(len(copies), "replica"))
	for _, alike := range lo.PartitionBy(copies, func(c recovery.FullCopy) operate.CopyReason { return c.Reason }) {
		names := lo.Map(alike, func(c recovery.FullCopy, _ int) string { return fmt.Sprintf("%s on broker %d", c, c.Broker) })
		s.printf("  %s: %s.", textutil.JoinFirst(names), copyReasons[alike[0].Reason])
	}

	speed := lo.Ternary(rate == 0, "without a throttle", "at "+humanize.Bytes(uint64(rate))+"/s per broker")
	s.printf("Each partition lacks one replica at a time. The copies run %s, and the command waits for them.", speed)
}

var divergenceHeader = table.Row{"partition", "observer", "only the observer has", "leader", "only the leader has"}

func divergenceRow(d recovery.Divergence) table.Row {
	records := func(n kafka.Value[int64]) string {
		if !n.Known {
			return "some records"
		}
		return textutil.Count(n.Value, "record")
	}
	return table.Row{d, d.Observer, records(d.OnlyObserver), d.Leader, records(d.OnlyLeader)}
}

func (s *recoveryScreen) printReplays(e recovery.Replayed) {
	var parts []string
	add := func(count func(recovery.Replay) int64, text string) int64 {
		n := lo.SumBy(e.Partitions, count)
		if n > 0 || len(parts) == 0 {
			parts = append(parts, textutil.Count(n, "record")+" "+text)
		}
		return n
	}

	add(func(r recovery.Replay) int64 { return r.Replayed }, "written")
	add(func(r recovery.Replay) int64 { return r.Present }, "already present")
	add(func(r recovery.Replay) int64 { return r.Aborted }, "aborted")
	add(func(r recovery.Replay) int64 { return r.Open }, "never committed")
	add(func(r recovery.Replay) int64 { return r.Superseded }, "superseded by newer values")
	blocked := add(func(r recovery.Replay) int64 { return r.Blocked }, "blocked")
	s.printStep(blocked == 0, "records", "%s", strings.Join(parts, ", "))
	if s.verbose {
		header := table.Row{"partition", "replayed", "already present", "aborted", "open", "superseded", "blocked"}
		printTable(s, e.Partitions, header, func(r recovery.Replay) table.Row {
			return table.Row{r, r.Replayed, r.Present, r.Aborted, r.Open, r.Superseded, r.Blocked}
		})
	}
}

func (s *recoveryScreen) printSettings(e recovery.SettingsRestored) {
	var restored []string
	if e.Topics > 0 {
		restored = append(restored, "min.insync.replicas of "+textutil.Count(e.Topics, "topic"))
	}
	if e.MaxLag {
		restored = append(restored, "observer.max.lag.ms")
	}
	s.printStep(true, "settings", "restored %s", textutil.JoinAnd(restored))
}
