package observerctl

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/textutil"
)

// addOffsetGapFlag registers --offset-gap. An offset gap is a range of offsets that a new leader skips after an unclean
// election, so that new records do not reuse the offsets of lost records.
func addOffsetGapFlag(cmd *cobra.Command, request *recovery.ElectionOptions) {
	const usage = "offsets for new leaders to skip, as `[TOPIC=]SIZE`; SIZE is a number, auto or off; repeatable " +
		"(default: the topic's setting)"

	request.Gaps = state.GapRequest{}
	cli.RepeatableFunc(cmd.Flags(), "offset-gap", usage, func(value string) error {
		topic, size, named := strings.Cut(value, "=")
		if !named || topic == "" {
			topic = kafka.ClusterDefault
			size = value
		}

		gap, err := parseGapSize(size)
		if earlier, repeated := request.Gaps[topic]; err == nil && repeated && earlier != gap {
			return errors.New("takes only one value for each topic, and one for all others")
		}
		request.Gaps[topic] = gap
		return err
	})
}

func parseGapSize(text string) (int64, error) {
	switch text {
	case "auto":
		return state.EstimatedGap, nil
	case "off":
		return kafka.NoGap, nil
	}

	size, err := strconv.ParseInt(text, 10, 64)
	if err != nil || size < kafka.MinGap || size > kafka.MaxGap {
		return 0, fmt.Errorf("expected auto, off, or a number of offsets from %d to %d", kafka.MinGap, kafka.MaxGap)
	}
	return size, nil
}

// setOffsetGap parses the --offset-gap flag of the policy command. The stored size is a minimum, which a failover
// increases if the topic's traffic requires it. "auto" is therefore stored as [recovery.MinEstimatedGap].
func (o *policyOptions) setOffsetGap(text string) error {
	size, err := parseGapSize(text)
	if err != nil {
		return err
	}

	if size == state.EstimatedGap {
		size = recovery.MinEstimatedGap
	}
	o.request.OffsetGap = kafka.Known(size)
	return nil
}

func describeGap(settings kafka.ObserverSettings) string {
	size := settings.OffsetGap.Value
	if size <= 0 {
		return "off"
	}
	return "on: an uncleanly elected leader skips at least " + textutil.Count(size, "offset")
}

// warnOfGapMarkers warns about topics that keep a gap indefinitely. A gap is written as two abort markers. Consumers
// never receive markers, so an application that waits for the record at the end of the log can wait forever.
func warnOfGapMarkers(w io.Writer, topics string) {
	if topics == "" {
		return
	}

	fmt.Fprintf(w, "Warning: an offset gap stays in compacted or never-expiring topics: %s. Debezium, a schema registry "+
		"or another reader of a whole topic may not start until each partition has a new record. "+
		"See 'observerctl help offset-gap'.\n", topics)
}

var gapSources = map[recovery.GapSource]string{
	recovery.GapRequested: "--offset-gap",
	recovery.GapStored:    "stored policy",
	recovery.GapEstimated: "--offset-gap auto",
}

// printGapPlan prints the planned gaps, grouped by where their size comes from (a flag, the stored policy or an
// estimate). If verbose is set, it lists every topic with its size.
func printGapPlan(w io.Writer, plan recovery.GapPlan, verbose bool) {
	var withGap []recovery.TopicGap
	var keepingMarkers []string
	for _, gap := range plan.Topics {
		if gap.Size != kafka.NoGap {
			withGap = append(withGap, gap)
		}
		if gap.KeepsMarkers {
			keepingMarkers = append(keepingMarkers, gap.Topic)
		}
	}
	if len(withGap) == 0 {
		return
	}

	alike := lo.PartitionBy(withGap, func(gap recovery.TopicGap) recovery.TopicGap {
		kind := recovery.TopicGap{Source: gap.Source, Capped: gap.Capped}
		if verbose {
			kind.Size = gap.Size
		}
		return kind
	})
	for _, gaps := range alike {
		gap := gaps[0]
		topics := lo.Map(gaps, func(gap recovery.TopicGap, _ int) string { return gap.Topic })
		fmt.Fprintf(w, "Offset gap: the new leaders of %s skip %s (%s).\n",
			joinNames(topics, verbose), formatGapSizes(gaps), gapSources[gap.Source])
		if gap.Capped {
			fmt.Fprintln(w, "Brokers cannot skip more, so some lost offsets may still be reused.")
		}
	}

	if plan.OneSize && len(withGap) > 1 {
		fmt.Fprintln(w, "With ZooKeeper, all topics get the largest gap that any of them needs.")
	}
	if len(withGap) < len(plan.Topics) {
		fmt.Fprintln(w, "No other topic gets a gap: new records reuse lost offsets (see --offset-gap).")
	}
	warnOfGapMarkers(w, joinNames(keepingMarkers, verbose))
}

func formatGapSizes(gaps []recovery.TopicGap) string {
	sizes := lo.Uniq(lo.Map(gaps, func(gap recovery.TopicGap, _ int) int64 { return gap.Size }))
	largest := textutil.Count(slices.Max(sizes), "offset")
	if len(sizes) == 1 {
		return largest
	}
	return humanize.Comma(slices.Min(sizes)) + " to " + largest
}

func (s *recoveryScreen) printGapOutcome(outcome recovery.GapOutcome) {
	if outcome.Written > 0 {
		s.printStep(true, "offsets", "skipped ahead on %s", textutil.Count(outcome.Written, "partition"))
	}
	if len(outcome.Unchecked) > 0 {
		s.printStep(false, "offsets", "the gap of %s could not be read", textutil.Count(len(outcome.Unchecked), "partition"))
	}

	var offsets []string
	for _, r := range slices.Concat(outcome.Reusing, outcome.Unchecked) {
		offsets = append(offsets, fmt.Sprintf("%s to %d", r.PartitionID, r.ResumeFrom))
	}
	if len(offsets) == 0 {
		return
	}

	shown := s.join(offsets)
	if shown != joinNames(offsets, true) {
		shown += "; 'observerctl salvage report -v' lists all"
	}
	s.printStep(false, "offsets", "if records were lost, rewind offsets stored outside Kafka: %s", shown)
}

func (s *recoveryScreen) join(names []string) string { return joinNames(names, s.verbose) }
