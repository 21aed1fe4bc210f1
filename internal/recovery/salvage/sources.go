package salvage

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
)

// Divergence compares the log of a diverged observer with its leader's.
type Divergence struct {
	kafka.PartitionID
	Observer int32 `json:"observer"`
	Leader   int32 `json:"leader"`
	// OnlyObserver counts the records that only the observer's log contains, and OnlyLeader the records that only the
	// leader's log contains. If the logs cannot be compared, for example without READ on the topic, the counts are unknown
	// and Problem gives the reason.
	OnlyObserver kafka.Value[int64] `json:"onlyObserver"`
	OnlyLeader   kafka.Value[int64] `json:"onlyLeader"`
	Problem      string             `json:"problem,omitempty"`
}

// sources lists the places from which a salvage can read lost records: diverged replicas, the exports of earlier runs,
// and "saved files", to which brokers copy records before truncating them.
type sources struct {
	// diverged lists the replicas that contain records which their leaders lack. They are read over the network.
	diverged []triage.DivergedReplica
	// inPlace lists the replicas to truncate after the export. copied lists the replicas to delete and copy again from
	// their leaders, including replicas that lack the leader's first records.
	inPlace, copied []triage.DivergedReplica
	ranges          []export.Range
	files           []export.SavedFile
	// These fields hold the segments that earlier runs exported. A segment is "reported" if the output of 'salvage report'
	// already counts its records, and "unreported" if this run still has to count them.
	unreported, reported export.Export
	// tails lists the ranges of lost records in the diverged replicas, the saved files and the unreported segments.
	// Deleted topics are left out.
	tails []state.Loss
	// uncompared is set if some replicas could not be compared with their leaders.
	uncompared error
}

// topics returns the sorted names of the topics that have lost records.
func (src sources) topics() []string {
	topics := lo.Map(src.tails, func(tail state.Loss, _ int) string { return tail.Topic })
	return slices.Sorted(slices.Values(lo.Uniq(topics)))
}

func (src sources) isEmpty() bool {
	return len(src.diverged)+len(src.copied)+len(src.files)+len(src.unreported.Segments) == 0
}

func (s *salvageRun) findSources(ctx context.Context) (src sources, err error) {
	src.diverged, _ = triage.DivergedReplicas(s.Snapshot, s.Selection)
	src.ranges, src.uncompared = DivergedRanges(s.Snapshot, s.Selection, false)
	src.inPlace, src.copied = s.planRebuild(src.diverged)

	if src.files, err = s.findFiles(ctx); err != nil {
		return src, err
	}
	if src.unreported, src.reported, err = s.findExports(ctx); err != nil {
		return src, err
	}

	src.tails = s.tailsOf(src)
	return src, nil
}

func (s *salvageRun) tailsOf(src sources) []state.Loss {
	var tails []state.Loss
	for _, d := range src.diverged {
		if d.Observer.Common.Known {
			tails = append(tails, state.LossOn(d.PartitionID, d.Observer))
		}
	}

	add := func(o export.Origin, offsets kafka.OffsetRange, epoch int32) {
		if o.Find(s.Snapshot) != nil {
			tails = append(tails, state.Loss{PartitionID: s.partitionOf(o), OffsetRange: offsets, Epoch: epoch})
		}
	}
	for _, f := range src.files {
		add(f.Origin, kafka.OffsetRange{From: f.From, Until: f.Until}, f.Epoch)
	}
	for _, e := range src.unreported.Segments {
		if !e.OneTransaction {
			add(e.Origin, kafka.OffsetRange{From: e.From, Until: e.Until}, e.Epoch)
		}
	}
	return tails
}

func compare(d triage.DivergedReplica, _ int) Divergence {
	divergence := Divergence{PartitionID: d.PartitionID, Observer: d.Observer.Broker, Leader: d.Leader.Broker}
	unshared := func(log kafka.Log) kafka.Value[int64] {
		offsets := unshared(d, log)
		return kafka.Known(max(0, offsets.Until-offsets.From))
	}

	if d.Observer.Common.Known {
		divergence.OnlyObserver = unshared(d.Observer)
		divergence.OnlyLeader = unshared(d.Leader)
	} else {
		divergence.Problem = cmp.Or(d.Observer.Problem, d.Leader.Problem)
	}
	return divergence
}

// findFiles returns the saved files that have been neither exported nor discarded with --write-off. It searches the
// --log-dir directories, and the log directories of brokers on this host.
func (s *salvageRun) findFiles(ctx context.Context) ([]export.SavedFile, error) {
	dirs := slices.Clone(s.options.LogDirs)
	for _, broker := range s.State.Outstanding(s.Snapshot, s.Store.Settled).SavingBrokers() {
		theirs, err := s.Client.LogDirs(ctx, broker)
		if err != nil {
			return nil, err
		}

		for _, dir := range theirs {
			// A broker on another host often uses the same path, so check which broker owns the local directory.
			cluster, owner, err := export.OwnerOf(dir)
			if errors.Is(err, fs.ErrPermission) {
				s.Operator.Notify(Unreadable{Err: err})
			}
			if err == nil && cluster == s.Snapshot.ClusterID && owner == broker {
				dirs = append(dirs, dir)
			}
		}
	}

	for i, dir := range dirs {
		if absolute, err := filepath.Abs(dir); err == nil {
			dirs[i] = absolute
		}
	}

	files, err := export.FindSaved(ctx, lo.Uniq(dirs), s.selectsOrigin)
	for _, f := range files {
		if f.ClusterID != "" && f.ClusterID != s.Snapshot.ClusterID {
			return nil, errkind.Refused.Errorf("%s is from cluster %s, but this is cluster %s; check --log-dir",
				f.Path, f.ClusterID, s.Snapshot.ClusterID)
		}
	}

	return slices.DeleteFunc(files, func(f export.SavedFile) bool {
		return f.Leftover || s.Store.Settled.Has(f.Broker, f.Reported())
	}), err
}

// partitionOf returns the origin's partition with the full topic name, because the names of saved files contain only
// the start of a long topic name. If the topic was deleted, the name is returned as it is.
func (s *salvageRun) partitionOf(o export.Origin) kafka.PartitionID {
	if t := o.Find(s.Snapshot); t != nil {
		o.Topic = t.Name
	}
	return o.PartitionID()
}

func (s *salvageRun) selectsOrigin(o export.Origin) bool {
	return s.Selection.HasPartition(s.partitionOf(o))
}

// findExports returns the segments that earlier runs exported. It searches this run's export directory, and the
// directories that the recovery state lists. The listed paths are untrusted, so a segment from such a directory is used
// only if the state also lists its ID.
func (s *salvageRun) findExports(ctx context.Context) (unreported, reported export.Export, err error) {
	awaited := lo.Keyify(s.State.Exports.Segments())
	known := lo.Keyify(s.State.Salvaged.Segments())
	isRecorded := func(e export.Segment) bool { return lo.HasKey(awaited, e.ID()) || lo.HasKey(known, e.ID()) }

	found, err := export.OpenIfAny(s.Dir)
	if err != nil && !s.options.WriteOff {
		return unreported, reported, err
	}
	unprocessed := lo.Keyify(s.Store.Unprocessed(s.Snapshot, found).IDs())
	found = found.Where(func(e export.Segment) bool { return isRecorded(e) || lo.HasKey(unprocessed, e.ID()) })

	noted := lo.Map(slices.Concat(s.State.Exports, s.State.Salvaged), func(e state.Export, _ int) string {
		return e.Dir
	})
	for _, dir := range lo.Uniq(noted) {
		other, err := export.OpenIfAny(dir)
		if err != nil {
			s.Operator.Notify(ExportUnreadable{Err: err})
			continue
		}

		have := lo.Keyify(found.IDs())
		found = found.With(other.Where(func(e export.Segment) bool { return isRecorded(e) && !lo.HasKey(have, e.ID()) }))
	}

	for _, e := range found.Segments {
		isReported := lo.HasKey(known, e.ID()) && !lo.HasKey(awaited, e.ID())
		switch {
		case e.ClusterID != "" && e.ClusterID != s.Snapshot.ClusterID:
			return unreported, reported, errkind.Refused.Errorf("%s has records of cluster %s, but this is cluster %s; "+
				"choose another --export-dir", e.Dir(), e.ClusterID, s.Snapshot.ClusterID)
		case isReported && s.isIntact(ctx, e):
			reported.Segments = append(reported.Segments, e)
		case !isReported && s.selectsOrigin(e.Origin) && s.isIntact(ctx, e):
			unreported.Segments = append(unreported.Segments, e)
		}
	}
	return unreported, reported, ctx.Err()
}

// reusesDir reports whether the run's directory contains segments of an earlier recovery.
func (s *salvageRun) reusesDir() bool {
	found, _ := export.OpenIfAny(s.Dir) // findExports has already handled any error
	return len(lo.Without(found.Where(export.Segment.Salvaged).IDs(), s.State.Salvaged.Segments()...)) > 0
}

// isIntact verifies a segment that an earlier run exported, and notifies the operator if it is damaged.
func (s *salvageRun) isIntact(ctx context.Context, e export.Segment) bool {
	err := e.Verify(ctx)
	if err != nil && ctx.Err() == nil {
		s.Operator.Notify(ExportUnreadable{Err: err})
	}
	return err == nil
}
