// Package recovery recovers from the loss of a site or of an ISR. [Failover] and [Elect] restore writes, and open a
// recovery. [Salvage] exports the lost records, lets the replicas rejoin, and closes the recovery.
// Begin with failover.go and salvage.go; docs/maintain/recovery.md explains the design.
//
// A run is one execution of a command. Each run stores its plan in the cluster's dynamic configuration before it acts,
// so the next run can finish one that was killed at any point.
//
// The "winner" of an election is the replica that becomes the leader. "Lost records" are records that a partition's
// leader lacks. A replica that contains lost records has "diverged", and these records are its "tail". Before a broker
// truncates a tail, it copies the records to a "saved file" in its log directory. An "export" is a directory to which
// this package copies lost records. A "write-off" is the operator's decision to continue without records or brokers
// that cannot be recovered. The "truncation offset" of a partition is its first lost offset. A "marker" is the control
// record that commits or aborts a transaction in a partition.
package recovery

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/triage"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// PrecautionDir is the subdirectory of an export for safety copies of records that are not lost. It receives records
// that a replica could truncate during an election. It also receives exported records that are back in a leader's log
// after an election.
const PrecautionDir = "precaution"

// Options are common to [Elect], [Failover] and [Salvage].
type Options struct {
	// Selection limits the run to some topics or partitions. [Failover] accepts only topics.
	Selection operate.Selector
	// ExportDir receives the records that are lost, or that the run could destroy. The default is a new directory in the
	// working directory.
	ExportDir string
	// SkipExport discards such records instead of exporting them. [Salvage] accepts it only with a write-off.
	SkipExport bool
	// SkipGroups lists consumer groups whose members and offsets are left alone.
	SkipGroups []string
	// DryRun stops before the confirmation, and changes nothing.
	DryRun bool
}

// Operator is the person or program on whose behalf a run acts.
type Operator interface {
	// Notify reports what the run has found or done.
	Notify(Event)
	// Runner returns the runner that checks the plan, asks for confirmation, and runs the steps.
	Runner() *operate.Runner
}

// Result is what a run has found and done.
type Result struct {
	// Elections has an entry for each selected partition that had no leader.
	Elections []triage.Election `json:"elections,omitempty"`
	// Staleness describes how far the new leaders may be behind the old ones.
	Staleness triage.Staleness `json:"staleness,omitzero"`
	// Resume maps each elected partition to the offset from which new records may replace lost ones. A consumer that
	// stores its own offsets must seek back to it if it has read further. Kafka's internal topics are omitted.
	Resume state.Offsets `json:"resumeOffsets,omitempty"`
	// Diverged lists the diverged replicas that the run has found.
	Diverged []Divergence `json:"diverged,omitempty"`
	// Copies lists the replicas that cannot be truncated in place.
	Copies []FullCopy `json:"fullCopies,omitempty"`
	// Report describes the recovery after [Salvage], and Problems lists what that run has left unfinished.
	Report   *state.Report `json:"report,omitempty"`
	Problems []Problem     `json:"problems,omitempty"`
	// ApplicationsAtRisk are the applications whose topics an election may have left inconsistent with each other.
	ApplicationsAtRisk []state.Action `json:"applicationsAtRisk,omitempty"`
	// FailedGroups maps each group that could not be rewound to the reason.
	FailedGroups map[string]string `json:"failedGroups,omitempty"`
	// Groups lists the offsets to which consumer groups were rewound. After a dry run, it lists the planned offsets.
	Groups []group.Change `json:"groups,omitempty"`
	// LateRewinds lists the rewinds that [Salvage] makes only on request.
	LateRewinds []LateRewind `json:"lateRewinds,omitempty"`
	// AbsentGroups lists the groups whose members have not all rejoined after a failover has removed them.
	AbsentGroups []string `json:"absentGroups,omitempty"`
	// WithoutHold lists the brokers that cannot hold clients. HoldExpired is set if the hold ended before the repairs.
	WithoutHold []int32 `json:"brokersWithoutHold,omitempty"`
	HoldExpired bool    `json:"holdExpired,omitempty"`
	TransactionsEnded
	// Recovery describes the work that remains after the run. It is nil after an error or a dry run, and if no work
	// remains.
	Recovery *state.Outstanding `json:"recovery,omitempty"`
}

// run is one execution of a command, with the latest snapshot of the cluster that it has taken.
type run struct {
	Options
	client   *kafka.Client
	operator Operator
	snapshot *kafka.Snapshot
	result   *Result
	store    *state.Store
	// state is a shortcut for store.State.
	state *state.State
	// dir is the export directory.
	dir string
}

func newRun(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o Options, operator Operator, result *Result,
) (*run, error) {
	if err := o.Selection.Validate(s); err != nil {
		return nil, err
	}
	// The recovery state is stored in the observer configuration. If that cannot be read, the run could overwrite an
	// open recovery.
	if err := operate.CheckTopics(s, nil); err != nil {
		return nil, err
	}

	store, err := state.Open(client, s)
	if err != nil {
		return nil, err
	}

	if returned := store.State.ReturnedEarly(s); len(returned) > 0 {
		return nil, advice.Refusef("%s returned during the failover, without records that the new site has; "+
			"%s shows how to keep them", textutil.Brokers(returned), advice.Step{Kind: advice.Status})
	}

	r := &run{
		result:   result,
		Options:  o,
		client:   client,
		operator: operator,
		snapshot: s,
		store:    store,
		state:    store.State,
		dir:      cmp.Or(o.ExportDir, export.NewDirName()),
	}
	r.SkipGroups = lo.Union(o.SkipGroups, lo.FromPtr(r.state.Running).SkipGroups)
	r.forgetUnelected(ctx)
	r.checkHold()
	return r, nil
}

// use replaces the run's snapshot with a later one.
func (r *run) use(s *kafka.Snapshot) {
	r.snapshot = s
	r.store.AddTopics(s)
}

// approve shows the proposal, asks the operator for confirmation, and runs the plan's steps. It first adds the
// permissions that every run needs to the plan.
func (r *run) approve(ctx context.Context, p Proposal, plan operate.Plan) error {
	if !r.SkipExport {
		p.ExportDir = r.dir
	}
	plan.Needs = append(Permissions(ctx, r.client, r.snapshot, r.Options), plan.Needs...)
	plan.Show = func() error {
		r.operator.Notify(p)
		return nil
	}

	runner := r.operator.Runner()
	runner.DryRun = r.DryRun
	defer r.store.KeepHold(ctx)()
	_, err := runner.Run(ctx, r.client, r.snapshot, &plan)
	if err != nil && runner.Confirmed && r.store.Hold.BlocksClients() {
		r.operator.Notify(StillHeld{})
	}
	return err
}

// leaderLog returns the log of a partition's leader. Its values are unknown if the partition has no leader.
func leaderLog(s *kafka.Snapshot, id kafka.PartitionID) kafka.Log {
	p := s.Partition(id.Topic, id.Partition)
	if p == nil {
		return kafka.Log{}
	}
	return p.Log(p.Leader)
}

// conclude saves the state and returns the remaining work. If no work remains, it closes the recovery and returns nil.
// The snapshot must be current.
func (r *run) conclude(ctx context.Context) (*state.Outstanding, error) {
	if r.state.Running == nil {
		r.state.Phase = state.Waiting
	}

	outstanding := r.state.Outstanding(r.snapshot, r.store.Settled)
	if outstanding.Finished() {
		return nil, r.store.Close(ctx)
	}
	if err := r.store.Save(ctx); err != nil {
		return nil, err
	}

	r.operator.Notify(LeftOpen{Outstanding: outstanding})
	return outstanding, nil
}

// awaitWritable waits until the selected partitions have min.insync.replicas in sync, and returns a snapshot of all
// topics. It does not wait for partitions that have too few live replicas to get there; see [follows].
func (r *run) awaitWritable(
	ctx context.Context, inspected *kafka.Snapshot, selected func(health.Partition) bool,
) (s *kafka.Snapshot, err error) {
	err = safety.Await(ctx, func() (_ string, err error) {
		if s, err = r.client.Snapshot(ctx); err != nil {
			return "", err
		}

		waiting := 0
		for p := range health.Partitions(s) {
			if selected(p) && p.State() == health.BelowMinISR && joining(inspected, p) >= p.MinISR() {
				waiting++
			}
		}

		if waiting == 0 {
			return "", nil
		}

		r.operator.Notify(AwaitingISRs{Partitions: waiting})
		return "the remaining replicas to join the ISRs", nil
	})
	return s, err
}

// joining counts the replicas that can be expected in the ISR once they have caught up.
func joining(inspected *kafka.Snapshot, p health.Partition) int {
	return lo.CountBy(p.Replicas, func(broker int32) bool {
		return follows(inspected, p, broker) && (p.InISR(broker) || !p.TreatsAsObserver(broker) || p.AutoPromotes())
	})
}

// follows reports whether a replica can be expected to fetch from its leader: its broker is online and responds, and
// its log had not diverged in the given snapshot from [kafka.Client.Inspect].
func follows(inspected *kafka.Snapshot, p health.Partition, broker int32) bool {
	before := inspected.Partition(p.Topic.Name, p.ID)
	diverged := before != nil && before.Log(broker).Diverged
	return !p.IsOffline(broker) && !p.Snapshot.Broker(broker).Unresponsive && !diverged
}

func sortedSet(ids []int32) []int32 { return slices.Compact(slices.Sorted(slices.Values(ids))) }

// sortedValues returns the values in the order of their keys.
func sortedValues[V any](m map[string]V) []V {
	return lo.Map(slices.Sorted(maps.Keys(m)), func(key string, _ int) V { return m[key] })
}
