package elect

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// electUnclean elects the best log of each partition for which that is possible.
func (r *run) electUnclean(ctx context.Context, elections []operate.Election) error {
	blocked, possible := lo.FilterReject(elections, func(e operate.Election, _ int) bool { return e.Leader == kafka.None })
	r.reportCandidates(slices.Concat(blocked, possible))
	if len(possible) == 0 {
		r.adviseOnBlocked(blocked)
		return errkind.Refused.Errorf("no replica is electable: see the last column")
	}
	p, err := operate.PlanUnclean(r.snapshot, possible, r.WholeRack)
	if err != nil {
		return err
	}
	offline := sortedSet(lo.FlatMap(possible, func(e operate.Election, _ int) []int32 { return e.Offline }))
	r.operator.Notify(ElectionsPlanned{Offline: offline})
	awaitLeaders := func() error { return operate.AwaitLeaders(ctx, r.client, p) }
	if done, err := r.execute(ctx, p, Proposal{Elections: len(possible)}, awaitLeaders); !done {
		return err
	}
	r.operator.Notify(Elected{Leaders: len(possible)})

	availability, err := operate.AvailabilityAfterChange(ctx, r.client)
	if err != nil {
		return err
	}
	r.operator.Notify(WritesChecked{Availability: availability})
	r.adviseToContinue(r.startStopped(offline, advice.ReplicatesNewLeaders)...)
	if len(blocked) > 0 {
		return fmt.Errorf("no leader was elected for %s; run the command again for details",
			textutil.Count(len(blocked), "partition"))
	}
	return nil
}

func (r *run) reportCandidates(elections []operate.Election) {
	for _, e := range elections {
		r.result.Elections = append(r.result.Elections, Candidate{
			PartitionID:           e.PartitionID,
			Leader:                e.Leader,
			Problem:               e.Problem,
			Offline:               e.Offline,
			LosslessIfDisksIntact: e.Safe,
		})
	}
	r.operator.Notify(LogsCompared{Elections: elections})
}

func sortedSet(ids []int32) []int32 { return slices.Compact(slices.Sorted(slices.Values(ids))) }
