// Package elect recovers partitions that have no leader, or whose leader has lost records. Each change follows one
// sequence: confirm, export the endangered records, save a rollback file, apply, wait, and roll back what was
// temporary. A run that is killed at any point is finished by the next one.
package elect

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/salvage"
	"observer-patch/internal/errkind"
)

// Options select what [Run] does.
type Options struct {
	// Partitions limits the run.
	Partitions operate.Selector
	// Exported is the directory of an export, which limits the run to its partitions. It is the default of ExportDir.
	Exported string
	// ExportDir receives the endangered records and the rollback file. By default the records go to a new directory
	// below the current one, and the rollback file to the current one.
	ExportDir string
	// SkipExport gives up the endangered records instead.
	SkipExport bool
	// WholeRack unlists the whole rack of an observer that wins, if the rack is listed.
	WholeRack bool
	// Discard are the brokers whose diverged replicas are rebuilt. Nothing is elected then.
	Discard []int32
	// Rate throttles that rebuild, in bytes per second per broker. Unless it is 0, the run waits for the rebuild.
	Rate int64
	// DryRun stops before the confirmation, and changes nothing.
	DryRun bool
}

// Operator is the person or program on whose behalf a run acts.
type Operator interface {
	// Notify reports what the run has found or done.
	Notify(Event)
	// Confirm precedes the export and the first change. An error ends the run, which returns it.
	Confirm(context.Context, Proposal) error
}

// Result is what a run has found, and what to do next.
type Result struct {
	// Elections has an entry for each selected partition that had no leader.
	Elections []Candidate `json:"elections,omitempty"`
	// Diverged lists the replicas that the run has compared, or rebuilt.
	Diverged []Divergence `json:"diverged,omitempty"`
	// Advice has alternative procedures.
	Advice []advice.Procedure `json:"-"`
}

// Candidate is the outcome of comparing the logs of a leaderless partition.
type Candidate struct {
	kafka.PartitionID
	// Leader is the broker with the best log, or -1 if none can be elected, for the reason in Problem.
	Leader  int32  `json:"leader"`
	Problem string `json:"problem,omitempty"`
	// Offline are the replicas that could not be compared.
	Offline []int32 `json:"offline,omitempty"`
	// LosslessIfDisksIntact promises that the leader has every record acknowledged with acks=all, unless a live replica
	// has lost some from its disk.
	LosslessIfDisksIntact bool `json:"losslessIfDisksIntact"`
}

// Divergence compares the log of a diverged observer with its leader's.
type Divergence struct {
	kafka.PartitionID
	Observer int32 `json:"observer"`
	Leader   int32 `json:"leader"`
	// OnlyObserver and OnlyLeader count the offsets that the other log lacks. They are unknown without READ on the
	// topic, for the reason in Problem.
	OnlyObserver kafka.Value[int64] `json:"onlyObserver"`
	OnlyLeader   kafka.Value[int64] `json:"onlyLeader"`
	Problem      string             `json:"problem,omitempty"`
}

// run is the state of one call of [Run].
type run struct {
	Options
	client   *kafka.Client
	operator Operator
	snapshot *kafka.Snapshot
	// dir receives exports.
	dir string
	// rollbackFile exists while the cluster has temporary changes.
	rollbackFile string
	result       Result
}

// Run first finishes an interrupted run. It then rebuilds the replicas that o.Discard names; or else elects the best
// log of each leaderless partition; or else, without changing anything, advises on diverged observers. The snapshot
// must come from [kafka.Client.Inspect].
//
// The result is valid even with an error. An [errkind.Refused] error means that no leader was elected, and no replica
// deleted.
func Run(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o Options, operator Operator) (Result, error) {
	named := cmp.Or(o.ExportDir, o.Exported)
	r := &run{
		Options:      o,
		client:       client,
		operator:     operator,
		snapshot:     s,
		dir:          cmp.Or(named, salvage.NewDirName()),
		rollbackFile: filepath.Join(named, "elect-"+url.PathEscape(s.ClusterID)+".rollback.json"),
	}
	err := r.recover(ctx)
	return r.result, err
}

func (r *run) recover(ctx context.Context) error {
	selected, err := r.selection()
	if err != nil {
		return err
	}
	resumed, err := r.resume(ctx)
	if err != nil {
		return err
	}
	diverged, incomplete := operate.DivergedReplicas(r.snapshot, selected)
	elections := slices.DeleteFunc(operate.PlanElections(r.snapshot), func(e operate.Election) bool {
		return !selected.Matches(e.Topic, e.String())
	})
	switch {
	case len(r.Discard) > 0:
		err := r.discard(ctx, operate.WithIncomplete(r.snapshot, selected, diverged))
		return cmp.Or(err, incomplete)
	case len(elections) > 0:
		return r.electUnclean(ctx, elections)
	case len(diverged) > 0:
		r.adviseOnDiverged(diverged)
		return incomplete
	}
	r.operator.Notify(NothingToElect{Narrowed: len(selected) > 0})
	if resumed {
		r.adviseToContinue()
	}
	return incomplete
}

// selection returns the partitions that the options name.
func (r *run) selection() (operate.Selector, error) {
	if err := r.Partitions.Validate(r.snapshot); err != nil {
		return nil, err
	}
	if r.Exported == "" {
		return r.Partitions, nil
	}
	export, err := operate.OpenExport(r.Exported, r.Partitions)
	if err != nil {
		return nil, err
	}
	var selected operate.Selector
	for _, segment := range export.Segments {
		t := segment.Find(r.snapshot)
		if t == nil {
			return nil, errkind.Refused.Errorf("%s in %s is from another cluster or a deleted topic", segment, r.Exported)
		}
		selected = append(selected, kafka.PartitionID{Topic: t.Name, Partition: segment.Partition}.String())
	}
	return slices.Compact(selected), nil
}
