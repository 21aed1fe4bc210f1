// This file checks 'salvage report', 'salvage show' and 'salvage copy'. An export is the directory to which salvage
// writes the records that the leaders have lost.

package drill

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
)

// shownRecord is a line of 'salvage show'. Value is not a string for Kafka's internal topics.
type shownRecord struct {
	Topic       string
	Partition   int32
	Offset      int64
	Transaction string
	Value       any
}

func (r shownRecord) partition() Partition { return Partition{Topic: r.Topic, Index: r.Partition} }

func (r shownRecord) value() string { return fmt.Sprint(r.Value) }

func (r shownRecord) isCommitted() bool { return r.Transaction == "" || r.Transaction == "committed" }

// checkReport reads the report as an operator would, and verifies its resume offsets.
func (d *drill) checkReport(ctx context.Context) error {
	output := d.run(ctx, []string{"salvage", "report", "-o", "json"})
	if output.Stdout == "" && output.Code != exit.Done {
		return d.checkEmptyOutput("salvage report")
	}

	var latest store.Report
	if err := json.Unmarshal([]byte(output.Stdout), &latest); err != nil {
		return fmt.Errorf("%w: it prints no report: %w", ErrBadAdvice, err)
	}

	// A broker that returns late can start another recovery, so keep the final report of the previous recovery.
	hasEnded := d.reported.Phase == state.Finished || !d.reported.Began.Equal(latest.Began)
	if hasEnded && !reflect.DeepEqual(d.reported, latest) {
		d.earlierReports = append(d.earlierReports, d.reported)
	}
	d.reported = latest
	for _, t := range latest.Published {
		d.acceptPublished(t)
	}

	err := d.checkReportedOffsets()
	if err != nil {
		d.logf("# the report: %s", lo.Must(json.Marshal(latest)))
	}
	return err
}

func (d *drill) reports() []store.Report { return append(slices.Clone(d.earlierReports), d.reported) }

// checkExports verifies the exports of a finished recovery. All commands of a drill run on one machine, so there must
// be at most one.
func (d *drill) checkExports(ctx context.Context) error {
	if len(d.reported.Exports) > 1 {
		return fmt.Errorf("%w: the records are spread over %d directories", ErrWrongExport, len(d.reported.Exports))
	}

	latest := map[string]store.ExportSummary{}
	for _, r := range d.reports() {
		for _, e := range r.Exports {
			latest[e.Dir] = e
		}
	}

	var all []shownRecord
	for _, dir := range slices.Sorted(maps.Keys(latest)) {
		shown, err := d.show(ctx, dir)
		if err != nil {
			return err
		}
		d.countCheck(CheckCounts)
		if err := cmp.Or(checkCounts(latest[dir], shown), d.checkShown(dir, shown)); err != nil {
			return err
		}
		all = append(all, shown...)
	}
	return d.checkReadable(all...)
}

func (d *drill) show(ctx context.Context, dir string) (shown []shownRecord, err error) {
	output := d.run(ctx, []string{"salvage", "show", dir})
	if output.Code != exit.Done {
		return nil, fmt.Errorf("%w: %s", ErrWrongExport, output.Stderr)
	}

	for line := range strings.Lines(output.Stdout) {
		var r shownRecord
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrWrongExport, err)
		}
		shown = append(shown, r)
	}
	return shown, nil
}

// checkCounts verifies that the counts and offsets in the report match the records that 'salvage show' printed.
func checkCounts(reported store.ExportSummary, shown []shownRecord) error {
	var printed []export.Summary
	for _, records := range lo.PartitionBy(shown, shownRecord.partition) {
		offsets := lo.Map(records, func(r shownRecord, _ int) int64 { return r.Offset })
		states := map[string]int{}
		for _, r := range records {
			states[r.Transaction]++
		}

		var s export.Summary
		s.Topic, s.Partition = records[0].Topic, records[0].Partition
		s.From, s.Until = slices.Min(offsets), slices.Max(offsets)+1
		s.Records, s.Aborted, s.Open = int64(len(records)), int64(states["aborted"]), int64(states["open"])
		printed = append(printed, s)
	}

	if !slices.Equal(printed, reported.Partitions) {
		return fmt.Errorf("%w: %s instead of %s",
			ErrWrongCount, lo.Must(json.Marshal(reported.Partitions)), lo.Must(json.Marshal(printed)))
	}
	return nil
}

// checkShown compares the printed records with the files, and with what the producers have done.
func (d *drill) checkShown(dir string, shown []shownRecord) error {
	inFiles, err := readExports(dir)
	if err != nil {
		return err
	}

	seen := map[string]bool{}
	for _, r := range shown {
		value := r.value()
		identity := value
		if slices.Contains(d.copiedEarlier, value) { // the original and its copy are two records
			identity = fmt.Sprint(value, "@", r.Offset)
		}
		_, wasCommitted := d.decisions[value]
		problem := ""
		switch {
		case slices.Contains(d.internal, r.partition()):
		case seen[identity]:
			problem = "is printed twice"
		case !inFiles[value]:
			problem = "is in no file"
		case r.isCommitted() && d.uncommitted[value]:
			problem = "was never committed"
		case r.Transaction == "aborted" && wasCommitted && !d.mayBeAborted[value]:
			problem = "was not aborted"
		}
		if problem != "" {
			return fmt.Errorf("%w: %.20q of %s %s", ErrWrongExport, value, r.partition(), problem)
		}
		seen[identity] = true
	}
	return nil
}

// checkReadable verifies that each acknowledged record that survived the incident is either readable in its topic or
// exported. If the record's commit marker also survived, the export must show the record as committed.
func (d *drill) checkReadable(exported ...shownRecord) error {
	usable := recordSets{}
	for _, r := range exported {
		if r.isCommitted() || !d.hasMarker[r.value()] {
			usable[r.partition()] = append(usable[r.partition()], r.value())
		}
	}

	for _, p := range d.partitions {
		values, err := d.readAll(p)
		if err != nil {
			return err
		}

		lost := lo.Without(d.survivors[p], values...)
		if len(lost) > 0 {
			d.countCheck(CheckShown)
		}
		if absent := lo.Without(lost, usable[p]...); len(absent) > 0 {
			return fmt.Errorf("%w: %d of %s, such as %.20q", ErrUnreadable, len(absent), p, absent[0])
		}
	}
	return nil
}

// copyBack copies the exported records to their original topics, unless those are compacted or expire records early.
func (d *drill) copyBack(ctx context.Context) error {
	if d.copiedBack {
		return nil
	}
	for _, e := range d.reported.Exports {
		shown, err := d.show(ctx, e.Dir)
		if err != nil {
			return err
		}

		for _, records := range lo.PartitionBy(shown, func(r shownRecord) string { return r.Topic }) {
			p := records[0].partition()
			if !d.acceptsCopies(p.Topic) || !slices.Contains(slices.Concat(d.active, d.ledger), p) {
				continue
			}
			if err := d.checkCopy(ctx, e.Dir, records); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkCopy requires that a copy appends exactly the committed records of one topic, in their order.
func (d *drill) checkCopy(ctx context.Context, dir string, records []shownRecord) error {
	d.countCheck(CheckCopied)
	topic := records[0].Topic
	want := recordSets{}
	for _, p := range d.partitionsOf(topic) {
		values, err := d.readAll(p)
		if err != nil {
			return err
		}
		want[p] = values
	}
	for _, r := range records {
		if r.isCommitted() && !slices.Contains(want[r.partition()], r.value()) {
			want[r.partition()] = append(want[r.partition()], r.value())
		}
	}

	d.traffic = false
	if output := d.command(ctx, "salvage", "copy", dir, topic, "--to", topic); output.Code != exit.Done {
		return fmt.Errorf("%w: it exits with %d", ErrWrongCopy, output.Code)
	}
	d.settle()
	for _, p := range d.partitionsOf(topic) {
		if got := d.readable(p); !slices.Equal(got, want[p]) {
			return fmt.Errorf("%w: %s has %.20q instead of %.20q", ErrWrongCopy, p, got, want[p])
		}
	}
	return nil
}

// acceptsCopies reports whether the topic is neither compacted nor expires records early.
func (d *drill) acceptsCopies(topic string) bool {
	configs := d.cluster.TopicConfigs(topic)
	return !strings.Contains(configs["cleanup.policy"], "compact") && configs["retention.ms"] == ""
}

// recordFormerLeaders remembers what consumers can read before diverged observers are elected.
func (d *drill) recordFormerLeaders() {
	d.formerLeaders = recordSets{}
	for _, p := range d.partitions {
		if d.acceptsCopies(p.Topic) {
			d.formerLeaders[p] = d.readable(p)
		}
	}
}

// leadersValues returns the values in the logs of all leaders.
func (d *drill) leadersValues() []string {
	return lo.FlatMap(d.partitions, func(p Partition, _ int) []string {
		leader := d.cluster.Partition(p.Topic, p.Index).Leader
		if leader < 0 {
			return nil
		}
		return valuesOf(d.cluster.Records(p.Topic, p.Index, leader))
	})
}

// checkEachOnce requires that the steps which elect diverged observers have neither lost nor duplicated a record.
// If an earlier copy is reverted and copied again, its records can appear twice, as 'salvage copy' documents.
func (d *drill) checkEachOnce() error {
	d.countCheck(CheckEachOnce)
	d.copiedBack = true
	d.settle()
	for p, former := range d.formerLeaders {
		values := valuesOf(d.cluster.Records(p.Topic, p.Index, d.cluster.Partition(p.Topic, p.Index).Leader))
		once := lo.Without(d.readable(p), d.copiedEarlier...)
		if !lo.Every(values, former) || len(lo.Uniq(once)) < len(once) {
			return fmt.Errorf("%w: %s has %.20q, and its former leader had %.20q", ErrWrongCopy, p, values, former)
		}
	}
	return nil
}
