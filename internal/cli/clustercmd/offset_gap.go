package clustercmd

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/samber/lo"
	"github.com/spf13/cobra"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/textutil"
)

func addOffsetGapFlag(cmd *cobra.Command, request *recovery.ElectionOptions) {
	const usage = "let new leaders skip `[TOPIC=]SIZE` offsets: a number, auto or off; repeatable " +
		"(default: observer.offset.gap, else auto)"

	request.Gaps = state.GapRequest{}
	cmd.Flags().Func("offset-gap", usage, func(value string) (err error) {
		topic, size, named := strings.Cut(value, "=")
		if !named || topic == "" {
			topic = kafka.ClusterDefault
			size = value
		}

		request.Gaps[topic], err = parseGapSize(size)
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

var gapSources = map[recovery.GapSource]string{
	recovery.GapRequested: "--offset-gap",
	recovery.GapStored:    "observer.offset.gap",
	recovery.GapEstimated: "estimated; see --offset-gap",
}

func (s *recoveryScreen) printGapPlan(plan recovery.GapPlan) {
	alike := lo.PartitionBy(plan.Topics, func(gap recovery.TopicGap) recovery.TopicGap {
		gap.Topic = ""
		return gap
	})

	for _, gaps := range alike {
		gap := gaps[0]
		topics := s.join(lo.Map(gaps, func(gap recovery.TopicGap, _ int) string { return gap.Topic }))
		if gap.Size == kafka.NoGap {
			s.printf("New records of %s will reuse the lost offsets (%s).", topics, gapSources[gap.Source])
			continue
		}

		s.printf("The new leaders of %s skip %s (%s).", topics, textutil.Count(gap.Size, "offset"), gapSources[gap.Source])
		if gap.Capped {
			s.printf("Brokers cannot skip more, so some lost offsets may still be reused.")
		}
		if plan.OneSize && len(gaps) > 1 {
			s.printf("With ZooKeeper, all topics get the largest gap that any of them needs.")
		}
	}
}

func (s *recoveryScreen) printGapOutcome(outcome recovery.GapOutcome) {
	names := func(ids []kafka.PartitionID) string {
		return s.join(lo.Map(ids, func(id kafka.PartitionID, _ int) string { return id.String() }))
	}

	if outcome.Written > 0 {
		s.printStep(true, "offsets", "skipped ahead on %s", textutil.Count(outcome.Written, "partition"))
	}
	if len(outcome.Reusing) > 0 {
		s.printStep(false, "offsets", "reused on %s: readers that store their own offsets may skip records",
			names(outcome.Reusing))
	}
	if len(outcome.Unchecked) > 0 {
		s.printStep(false, "offsets", "may be reused on %s: no leader's log could be read", names(outcome.Unchecked))
	}
}

// join abbreviates a long list of names, unless --verbose is set.
func (s *recoveryScreen) join(names []string) string {
	if s.verbose {
		return textutil.JoinAnd(names)
	}
	return textutil.JoinFirst(names)
}
