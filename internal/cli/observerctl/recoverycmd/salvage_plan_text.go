package recoverycmd

import (
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/samber/lo"

	"observer-patch/internal/cli/observerctl/cmdutil"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/internal/textutil"
)

// printSalvagePlan prints the four parts of a plan. dir is the export directory, or empty with --skip-export.
func (s *recoveryScreen) printSalvagePlan(p *salvage.Plan, dir string) {
	s.printRecordsPlan(p.Records, dir)
	s.printReplicasPlan(p.Replicas)
	s.printSettingsPlan(p.Settings)
	s.printGroupsPlan(p.Groups)
}

// printRecordsPlan prints where the lost records are, and what happens to them.
func (s *recoveryScreen) printRecordsPlan(p salvage.RecordsPlan, dir string) {
	s.printSources(p)

	// The remaining work explains why a run without new records is needed, and what a write-off discards.
	hasNewRecords := len(p.Diverged)+p.Files > 0
	if p.WriteOff || !hasNewRecords {
		cmdutil.PrintLines(s.env, p.Outstanding.Findings())
	}

	if hasNewRecords && dir != "" {
		s.printf("The lost records will be exported to %s.", dir)
	}
	if p.ReusesDir && dir != "" {
		s.printf("%s also contains records of an earlier recovery, which the report and 'salvage copy' will include. "+
			"Choose another --export-dir to keep them apart.", dir)
	}
	if p.WriteOff {
		s.printf("The lost records that are not exported will be written off permanently.")
	}
}

// printReplicasPlan prints which replicas are truncated, and which are copied again.
func (s *recoveryScreen) printReplicasPlan(p salvage.ReplicasPlan) {
	if p.InPlace > 0 {
		s.printf("Then %s will truncate only those records, and follow the leaders again.",
			textutil.Count(p.InPlace, "replica"))
	}
	s.printFullCopies(p.Copies, p.CopyRate)
	for _, alike := range lo.PartitionBy(p.Unblocking, func(m operate.MinISR) int32 { return m.Lowered }) {
		topics := lo.Map(alike, func(m operate.MinISR, _ int) string { return m.Topic })
		s.printf("min.insync.replicas of %s is lowered to %d during the copies, which would otherwise block each other.",
			s.join(topics), alike[0].Lowered)
	}
}

// printGroupsPlan prints the groups that are rewound without asking, and then those that need the operator's decision.
func (s *recoveryScreen) printGroupsPlan(p salvage.GroupsPlan) {
	late := lo.KeyBy(p.Late, func(r salvage.LateRewind) string { return r.Group })
	idle := lo.Reject(p.Changes, func(c group.Change, _ int) bool { return lo.HasKey(late, c.Group) })
	s.printOffsets("These idle groups would skip records, and are rewound to", idle)
	if len(p.NotRewound) > 0 {
		s.printf("--rewind-group has no effect on %s, which is not waiting for a rewind.", textutil.JoinAnd(p.NotRewound))
	}

	for _, alike := range lo.PartitionBy(p.Late, func(r salvage.LateRewind) bool { return r.Requested }) {
		groups := lo.Uniq(lo.Map(alike, func(r salvage.LateRewind, _ int) string { return textutil.Sanitize(r.Group) }))
		decision := "They are left alone until you choose --rewind-group or --skip-group for each"
		if alike[0].Requested {
			decision = "They rejoin and are rewound, as you have asked"
		}
		s.printf("These groups may have skipped records, but are running or have consumed since the loss: %s. %s.",
			textutil.JoinAnd(groups), decision)
		printTable(s, alike, table.Row{"group", "partition", "may have skipped", "a rewind repeats"}, lateRewindRow)
	}
}

func lateRewindRow(r salvage.LateRewind) table.Row {
	skipped := fmt.Sprintf("offsets from %d", r.SkippedFrom)
	if r.SkippedUntil.Known {
		skipped = fmt.Sprintf("offsets %d to %d", r.SkippedFrom, r.SkippedUntil.Value-1)
	}
	return table.Row{textutil.Sanitize(r.Group), r.PartitionID, skipped, textutil.Count(r.Repeated, "record")}
}

// printSources prints where lost records were found. It prints no record counts, because replicas and saved files can
// contain the same records, and their offset ranges include transaction markers.
func (s *recoveryScreen) printSources(p salvage.RecordsPlan) {
	internal, topics := lo.FilterReject(p.Topics, func(topic string, _ int) bool { return textutil.IsInternal(topic) })
	switch {
	case len(p.Elsewhere) > 0:
		s.printf("This host cannot read the lost records in the saved files of %s.", textutil.Brokers(p.Elsewhere))
	case len(p.Topics) == 0 && p.Outstanding.MissesRecords():
		s.printf("This run has no new records to export.")
	case len(p.Topics) == 0:
		s.printf("No lost records are left to export.")
	}
	if len(topics) > 0 {
		s.printf("Found lost records of %s.", s.join(topics))
	}
	if len(internal) > 0 {
		s.printf("Found lost records of Kafka's internal topics.")
	}
	if s.verbose && len(p.Diverged) > 0 {
		printTable(s, p.Diverged, divergenceHeader, divergenceRow)
		s.printf("")
	}

	if d, found := lo.Find(p.Diverged, func(d salvage.Divergence) bool { return !d.OnlyObserver.Known }); found {
		s.printf("The lost offsets of %s are not known: %s", d, d.Problem)
	}

	// Every diverged replica also saves its records to a file, so by default, files are mentioned only if there are no
	// diverged replicas.
	mentionsFiles := s.verbose || len(p.Diverged) == 0
	if p.Files > 0 && mentionsFiles {
		s.printf("This host has records in %s; some may never have been acknowledged.",
			textutil.Count(p.Files, "saved file"))
	}
}

func (s *recoveryScreen) printSettingsPlan(p salvage.SettingsPlan) {
	if len(p.MinISR)+len(p.MaxLag) == 0 {
		return
	}

	s.printf("Where enough replicas are back, these settings are restored:")
	original := func(m operate.MinISR) string {
		if m.Inherited {
			return "the default"
		}
		return fmt.Sprint(m.Original)
	}
	for _, alike := range lo.PartitionBy(p.MinISR, original) {
		topics := lo.Map(alike, func(m operate.MinISR, _ int) string { return m.Topic })
		s.printf("  min.insync.replicas of %s: %s", textutil.JoinFirst(topics), original(alike[0]))
	}
	s.printUpdates(p.MaxLag)
}

var copyReasons = map[salvage.CopyReason]string{
	salvage.CopyIncomplete: "the replica lacks the leader's first records",
	salvage.CopyNoTopicID:  "the topic has no ID",
	salvage.CopyUnsaved: "the broker could not save the records; to avoid the copy, free disk space or raise " +
		kafka.SavedMaxBytesKey,
	salvage.CopyCompacted:        "compaction may have dropped older values in favor of the lost records",
	salvage.CopyMissedTombstones: "deleted keys could return after an absence of more than delete.retention.ms",
	salvage.CopyOffloaded:        "its first lost records are only in tiered storage",
	salvage.CopyOtherOffset:      "the broker would not truncate exactly where the export begins",
}

func (s *recoveryScreen) printFullCopies(copies []salvage.FullCopy, rate int64) {
	if len(copies) == 0 {
		return
	}

	s.printf("%s cannot be truncated in place, and will be deleted and copied from the leaders in full:",
		textutil.Count(len(copies), "replica"))
	for _, alike := range lo.PartitionBy(copies, func(c salvage.FullCopy) salvage.CopyReason { return c.Reason }) {
		names := lo.Map(alike, func(c salvage.FullCopy, _ int) string { return fmt.Sprintf("%s on broker %d", c, c.Broker) })
		s.printf("  %s: %s.", textutil.JoinFirst(names), copyReasons[alike[0].Reason])
	}

	speed := "at " + humanize.Bytes(uint64(rate)) + "/s per broker"
	if rate == 0 {
		speed = "without a throttle"
	}
	s.printf("One replica per partition is copied at a time, %s. The command waits for the copies.", speed)
}

var divergenceHeader = table.Row{"partition", "observer", "only the observer has", "leader", "only the leader has"}

func divergenceRow(d salvage.Divergence) table.Row {
	offsets := func(n kafka.Value[int64]) string {
		if !n.Known {
			return "unknown"
		}
		return textutil.Count(n.Value, "offset")
	}
	return table.Row{d, d.Observer, offsets(d.OnlyObserver), d.Leader, offsets(d.OnlyLeader)}
}
