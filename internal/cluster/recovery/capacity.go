package recovery

import (
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
)

// checkCapacity refuses a failover whose state is too large to be stored in the cluster's dynamic configuration.
func (e *election) checkCapacity() error {
	record := func(stored *state.State) {
		e.record(stored)
		if limit := e.snapshot.Observers.MaxFailovers(); len(slices.Concat(lo.Values(stored.Failovers)...)) > limit {
			e.operator.Notify(TooManyElections{Limit: limit})
		}
	}

	err := e.store.Check(e.snapshot, record, e.changes.Config, 0)
	if _, full := errors.AsType[*kafka.CapacityError](err); !full {
		return err
	}
	return advice.Refusef("the cluster cannot store the state of this failover: %w. Select only the most important "+
		"topics, or list fewer in --offset-gap; with ZooKeeper, pass the topics to %s", err, advice.Step{Kind: advice.Elect})
}

// checkCapacity refuses a salvage whose state is estimated to be too large for the cluster's dynamic configuration.
func (s *salvageRun) checkCapacity() error {
	partitions := lo.UniqBy(s.sources.tails, func(tail state.Loss) kafka.PartitionID { return tail.PartitionID })
	bytes := len(partitions)*state.TailBytes + min(len(s.sources.inPlace), s.store.MaxApprovals())*state.ApprovalBytes

	err := s.store.Check(s.snapshot, func(*state.State) {}, nil, bytes)
	if _, full := errors.AsType[*kafka.CapacityError](err); !full {
		return err
	}
	return advice.Refusef("the cluster cannot store the state of this salvage: %w. Select fewer topics. If that is not "+
		"enough, save the output of %s, and make room with %s",
		err, advice.Step{Kind: advice.Report}, advice.ForgetStep("report"))
}
