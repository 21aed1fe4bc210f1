// Package recovery holds what the two commands of a recovery share. Package failover restores writes after the loss of
// a site or of an ISR, and opens a recovery. Package salvage exports the lost records, lets the replicas rejoin, and
// closes the recovery. docs/full/recovery.md explains the design.
//
// A run is one execution of a command. Each run stores its plan in the cluster's dynamic configuration before it acts,
// so the next run can finish one that was killed at any point. Both commands use a [Run] in the same way:
//
//  1. [Open] loads what earlier runs have stored, and drops the elections that they have planned but not made.
//  2. The command makes its plan, which changes nothing in the cluster.
//  3. [Run.Approve] asks the operator, and runs the steps while it renews the hold. The steps repair the applications
//     with [Run.Rewind], [Run.Examine] and [Run.ConcludeTransactions].
//  4. [Run.Conclude] stores the work that remains, or closes the recovery.
//
// The "winner" of an election is the replica that becomes the leader. "Lost records" are records that a partition's
// leader lacks. A replica that contains lost records has "diverged", and these records are its "tail". Before a broker
// truncates a tail, it copies the records to a "saved file" in its log directory. An "export" is a directory to which
// a run copies lost records. A "write-off" is the operator's decision to continue without records or brokers that
// cannot be recovered. The "truncation offset" of a partition is its first lost offset. A "marker" is the control
// record that commits or aborts a transaction in a partition.
package recovery

import (
	"cmp"
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/internal/textutil"
)

// Options are common to a failover and a salvage.
type Options struct {
	// Selection limits the run to some topics or partitions. A failover to another site accepts only topics.
	Selection operate.Selector
	// ExportDir receives the records that are lost, or that the run could destroy. The default is a new directory in the
	// working directory.
	ExportDir string
	// SkipExport discards such records instead of exporting them. A salvage accepts it only with a write-off.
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

// Result is what a run has done for the applications, and what it has left.
type Result struct {
	// Groups lists the offsets to which consumer groups were rewound. After a dry run, it lists the planned offsets.
	Groups []group.Change `json:"groups,omitempty"`
	// FailedGroups maps each group that could not be rewound to the reason.
	FailedGroups map[string]string `json:"failedGroups,omitempty"`
	TransactionsEnded
	// HoldExpired is set if clients were admitted before their repairs.
	HoldExpired bool `json:"holdExpired,omitempty"`
	// Recovery describes the work that remains after the run. It is nil after a dry run, and if no work remains.
	Recovery *state.Outstanding `json:"recovery,omitempty"`
}

// Run is one execution of a command. Its methods change or store the state of the recovery, so only the function that
// orders a command's steps calls them.
type Run struct {
	Options
	Client   *kafka.Client
	Operator Operator
	// Snapshot is the latest snapshot that the run has taken; see [Run.Use].
	Snapshot *kafka.Snapshot
	Store    *store.Store
	// State and Admission are shortcuts for the fields of Store.
	State     *state.State
	Admission *store.Admission
	// Dir is the export directory.
	Dir string

	result *Result
}

// Open loads the recovery, or begins one that is not stored yet. The run adds its repairs to result. The snapshot must
// come from [kafka.Client.Inspect].
func Open(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o Options, operator Operator, result *Result,
) (*Run, error) {
	// The state is stored in the observer configuration. If that cannot be read, the run could overwrite an open recovery.
	if err := cmp.Or(o.Selection.Validate(s), operate.CheckTopics(s, nil)); err != nil {
		return nil, err
	}
	st, err := store.Open(client, s)
	if err != nil {
		return nil, err
	}
	if returned := st.State.ReturnedEarly(s); len(returned) > 0 {
		return nil, advice.Refusef("brokers returned during the failover, and a shorter log can win unless you stop %s; "+
			"%s shows the steps", textutil.Brokers(returned), advice.Step{Kind: advice.Status})
	}

	r := &Run{Options: o, Client: client, Operator: operator, Snapshot: s, Store: st, State: st.State}
	r.Admission, r.result = st.Admission, result
	r.Dir = cmp.Or(o.ExportDir, export.NewDirName())
	r.SkipGroups = lo.Union(o.SkipGroups, lo.FromPtr(r.State.Running).SkipGroups)
	r.forgetUnelected(ctx)
	r.NoticeExpiry()
	return r, nil
}

// Use replaces the run's snapshot with a later one.
func (r *Run) Use(s *kafka.Snapshot) {
	r.Snapshot = s
	r.Store.AddTopics(s)
}

// NoticeExpiry records and reports if the hold has expired while repairs depended on it; see
// [store.Admission.NoticeExpiry].
func (r *Run) NoticeExpiry() {
	if r.Admission.NoticeExpiry() {
		r.Store.Findings.HoldExpired = true
		if r.State.Running != nil {
			r.State.Running.HoldExpired = true
		}
	}
	if lo.FromPtr(r.State.Running).HoldExpired && !r.result.HoldExpired {
		r.result.HoldExpired = true
		r.Operator.Notify(HoldExpired{})
	}
}

// Approve shows the proposal, asks the operator for confirmation, and runs the plan's steps. It first adds the
// permissions that every run needs to the plan.
func (r *Run) Approve(ctx context.Context, proposal Event, plan operate.Plan) error {
	plan.Needs = append(plan.Needs, Permissions(ctx, r.Client, r.Snapshot, r.Options)...)
	plan.Show = func() error {
		r.Operator.Notify(Undo{Changes: store.Undo(r.State.TemporaryOverrides, r.Snapshot)})
		r.Operator.Notify(proposal)
		return nil
	}

	runner := r.Operator.Runner()
	runner.DryRun = r.DryRun
	defer r.Store.KeepHold(ctx)()
	_, err := runner.Run(ctx, r.Client, r.Snapshot, &plan)
	if err != nil && runner.Confirmed && r.Admission.Hold().BlocksClients() {
		r.Operator.Notify(StillHeld{})
	}
	return err
}

// Conclude saves the state, and sets [Result.Recovery]. If no work remains, it closes the recovery. The snapshot must
// be current.
func (r *Run) Conclude(ctx context.Context) error {
	if r.State.Running == nil {
		r.State.Phase = state.Waiting
	}

	outstanding := r.State.Outstanding(r.Snapshot, r.Store.Settled)
	if outstanding.Finished() {
		return r.Store.Close(ctx)
	}
	if err := r.Store.Save(ctx); err != nil {
		return err
	}
	r.result.Recovery = outstanding
	r.Operator.Notify(LeftOpen{Outstanding: outstanding})
	return nil
}

// forgetUnelected cancels the rewinds for the elections that an interrupted run has planned, but has not made.
func (r *Run) forgetUnelected(ctx context.Context) {
	r.Admission.CancelElections(func(id kafka.PartitionID, offset int64) bool {
		truncatedAt, _ := r.State.TruncationOffsets.Get(id)
		if offset != truncatedAt || !r.isUnelected(ctx, id, truncatedAt) {
			return false
		}
		r.State.Unelected.Set(id, state.MaxOffset)
		return true
	})
}

// isUnelected reports whether the planned winner of a partition, whose log ended at the given offset, has never led it.
// Such a partition still has no leader, or an old broker was the first to lead it, or it has records that the winner
// lacked.
func (r *Run) isUnelected(ctx context.Context, id kafka.PartitionID, winnersEnd int64) bool {
	epoch, _ := r.State.Epochs.Get(id)
	p := r.Snapshot.Partition(id.Topic, id.Partition)
	switch {
	case p == nil:
		return false
	case !p.HadLeaderSince(int32(epoch)):
		return p.Leader == kafka.None || slices.Contains(r.State.Brokers, p.Leader)
	case r.Snapshot.LeaderOf(id) == kafka.None:
		return false
	}
	end, err := r.Client.LeaderEpochEnd(ctx, p.Leader, id, int32(epoch))
	return err == nil && end > winnersEnd
}

// Permissions returns the ACL permissions that a failover or a salvage with these options needs.
func Permissions(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o Options) []kafka.Permission {
	var selected []string
	for p := range health.Partitions(s) {
		if o.Selection.Selects(p) {
			selected = append(selected, p.Topic.Name)
		}
	}
	selected = slices.Compact(selected)

	var named []string
	if len(o.Selection) > 0 {
		named = selected
	}

	return slices.Concat(
		operate.NeedsToConfigure(named),
		kafka.OnCluster(kafka.OpAlter, kafka.OpClusterAction),
		kafka.OnTopics(selected, kafka.OpDescribeConfigs, kafka.OpRead, kafka.OpAlterConfigs),
		// Groups and transactions are repaired from their coordinators' logs, whichever topics are selected.
		kafka.OnTopics([]string{group.OffsetsTopic, txn.StateTopic}, kafka.OpDescribe, kafka.OpRead),
		kafka.ToReadGroups(kafka.Wildcard),
		kafka.ToReadGroups(lo.Without(client.ListGroups(ctx, s), o.SkipGroups...)...),
	)
}

// DirIfExporting returns the export directory, or "" if the operator has chosen to skip the export.
func (r *Run) DirIfExporting() string {
	if r.SkipExport {
		return ""
	}
	return r.Dir
}
