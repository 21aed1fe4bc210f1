package salvage

import (
	"context"
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
)

// Plan is what [Run] is going to do.
type Plan struct {
	Records  RecordsPlan
	Replicas ReplicasPlan
	Settings SettingsPlan
	Groups   GroupsPlan
}

// RecordsPlan describes the lost records that a salvage has found.
type RecordsPlan struct {
	Outstanding *state.Outstanding
	// Topics lists the topics whose lost records this run can read from replicas, saved files or an earlier export.
	Topics   []string
	Diverged []Divergence
	// Files counts the saved files on this host.
	Files int
	// Elsewhere lists the brokers with unexported saved files, if this run can read no lost records at all.
	Elsewhere []int32
	// Dir is the export directory, or empty with [recovery.Options.SkipExport].
	Dir string
	// ReusesDir is set if the export directory already contains records of an earlier recovery.
	ReusesDir bool
	// WriteOff is set if the records that cannot be exported are discarded.
	WriteOff bool
}

// ReplicasPlan describes how the diverged replicas return to service.
type ReplicasPlan struct {
	// InPlace counts the replicas that only need to truncate their diverged records. The replicas in Copies are instead
	// deleted and copied again, at CopyRate bytes per second.
	InPlace  int
	Copies   []FullCopy
	CopyRate int64
	// Unblocking lists the topics whose min.insync.replicas is lowered, so that Kafka allows the replicas in Copies to be
	// deleted.
	Unblocking []operate.MinISR
}

// SettingsPlan holds the min.insync.replicas and observer.max.lag.ms settings that a failover relaxed. The salvage
// restores them for the topics that have enough replicas again.
type SettingsPlan struct {
	MinISR []operate.MinISR
	MaxLag kafka.ConfigUpdates
}

// GroupsPlan describes the rewinds of consumer groups.
type GroupsPlan struct {
	// Changes holds the planned offsets, and Late holds the rewinds that need the operator's consent.
	Changes []group.Change
	Late    []LateRewind
	// NotRewound lists the groups of [Options.RewindGroups] that need no rewind.
	NotRewound []string

	names []string
}

// plan describes and checks the run. It changes the state only in memory.
func (s *salvageRun) plan(ctx context.Context) (plan *Plan, err error) {
	s.State.Phase = state.Waiting
	s.State.Running = nil
	s.Admission.Abandon()
	s.requireRewinds(ctx)
	s.unblocking = s.planUnblocking()

	open := s.State.Outstanding(s.Snapshot, s.Store.Settled)
	plan = &Plan{
		Records: RecordsPlan{
			Outstanding: open,
			Topics:      s.sources.topics(),
			Diverged:    s.result.Diverged,
			Files:       len(s.sources.files),
			Elsewhere:   s.savedElsewhere(open),
			Dir:         s.DirIfExporting(),
			ReusesDir:   s.reusesDir(),
			WriteOff:    s.options.WriteOff,
		},
		Replicas: ReplicasPlan{
			InPlace:    len(s.sources.inPlace),
			Copies:     s.result.Copies,
			CopyRate:   s.options.CopyRate,
			Unblocking: s.unblocking,
		},
		Settings: SettingsPlan{
			MinISR: s.State.MinISR,
			MaxLag: store.Undo(state.TemporaryOverrides{Config: s.State.MaxLag}, s.Snapshot).Config,
		},
	}
	if len(open.Awaited) == 0 {
		for _, tail := range slices.Concat(s.sources.tails, s.tailsOf(sources{unreported: s.sources.reported})) {
			s.lostUntil.Raise(tail.PartitionID, tail.Until)
		}
	}
	if s.lostCommits, err = s.readLostCommits(ctx); err != nil {
		return nil, err
	}
	_, groups, err := s.planRewinds(ctx)
	if err != nil {
		return nil, err
	}
	groups = lo.Filter(groups, func(g group.Group, _ int) bool { return g.NeedsRepair() })
	plan.Groups.names = group.Names(groups)
	plan.Groups.Changes = lo.FlatMap(groups, func(g group.Group, _ int) []group.Change { return g.Changes })
	plan.Groups.Late = s.result.LateRewinds
	plan.Groups.NotRewound = lo.Without(s.options.RewindGroups, plan.Groups.names...)
	return plan, s.checkCapacity()
}

// checkCapacity refuses a salvage whose state is estimated to be too large for the cluster's dynamic configuration.
func (s *salvageRun) checkCapacity() error {
	partitions := lo.UniqBy(s.sources.tails, func(tail state.Loss) kafka.PartitionID { return tail.PartitionID })
	bytes := len(partitions)*store.TailBytes + min(len(s.sources.inPlace), s.Store.MaxApprovals())*store.ApprovalBytes

	err := s.Store.Check(s.Snapshot, func(*state.State) {}, nil, bytes)
	if _, full := errors.AsType[*kafka.CapacityError](err); !full {
		return err
	}
	return advice.Refusef("the cluster cannot store the state of this salvage: %w. Select fewer topics. If that is not "+
		"enough, save the output of %s, and make room with %s",
		err, advice.Step{Kind: advice.Report}, advice.ForgetStep("report"))
}

// savedElsewhere implements [RecordsPlan.Elsewhere].
func (s *salvageRun) savedElsewhere(open *state.Outstanding) []int32 {
	if !s.sources.isEmpty() || s.options.WriteOff {
		return nil
	}
	return lo.Filter(open.SavingBrokers(), func(broker int32, _ int) bool {
		return slices.ContainsFunc(open.Saved[broker], func(f kafka.SavedRecords) bool {
			return s.selectsOrigin(export.OriginOf(f))
		})
	})
}
