// Package failover restores writes after the loss of a site or of an ISR. It elects the best surviving logs, and
// repairs the groups and transactions that depend on the lost records. Package recovery explains the terms.
//
// A [planner] decides what to do, and changes nothing. [executor.execute] then runs the steps in order. Only the
// executor changes the state of the recovery. A step takes what it reads as arguments, and returns what it has found.
package failover

import (
	"cmp"
	"context"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/roles"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
)

// Options control [Elect] and [ToSite].
type Options struct {
	recovery.Options
	// Fenced is the operator's assurance that the offline leaders have stopped. The run then does not wait for their
	// leases to expire.
	Fenced bool
	// Revert permits leaders that lack everything since an earlier failover; see [triage.Staleness.Reverted].
	Revert bool
}

// Result is what a run has found and done.
type Result struct {
	recovery.Result
	Elected
}

// Elected describes the elections and their consequences.
type Elected struct {
	// Elections has an entry for each selected partition that had no leader.
	Elections []triage.Election `json:"elections,omitempty"`
	// Staleness describes how far the new leaders may be behind the old ones.
	Staleness triage.Staleness `json:"staleness,omitzero"`
	// Resume maps each elected partition to the offset from which new records may replace lost ones. A consumer that
	// stores its own offsets must seek back to it if it has read further. Kafka's internal topics are omitted.
	Resume state.Offsets `json:"resumeOffsets,omitempty"`
	// AbsentGroups lists the groups that may read new records twice, because their members were not seen to rejoin.
	AbsentGroups []string `json:"absentGroups,omitempty"`
	// BackgroundGroups lists the groups whose members have rejoined, but whose applications may not have noticed that
	// (KIP-848). They can skip records if they send offsets in a transaction without a member ID. It is empty in a
	// cluster without transactions.
	BackgroundGroups []string `json:"backgroundGroups,omitempty"`
	// UnprotectedGroups lists the groups that may skip new records; see [group.Group.MaySkip].
	UnprotectedGroups []string `json:"unprotectedGroups,omitempty"`
	// ApplicationsAtRisk are the applications whose topics the elections may have left inconsistent with each other.
	ApplicationsAtRisk []store.Action `json:"applicationsAtRisk,omitempty"`
	// WithoutHold lists the brokers that cannot hold clients.
	WithoutHold []int32 `json:"brokersWithoutHold,omitempty"`
}

// ToSite makes the given racks the active site of the selected topics, after the other racks were lost. Like [Elect],
// it elects new leaders. It also makes all other brokers observers, so that they cannot regain leadership before a
// switchover. Where min.insync.replicas or observer.max.lag.ms would stop writes, it relaxes them until a salvage
// restores them.
func ToSite(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, racks []string, o Options, operator recovery.Operator,
) (Result, error) {
	if err := cmp.Or(o.Selection.Validate(s), roles.CheckSite(s, racks, o.Selection)); err != nil {
		return Result{}, err
	}

	s, err := awaitSessions(ctx, client, s, racks, o.Selection, operator)
	if err != nil {
		return Result{}, err
	}
	return run(ctx, client, s, racks, o, operator)
}

// Elect makes the replica with the best log the leader of each selected partition that has no leader. It leaves
// observer lists, assignments and min.insync.replicas as they were. The snapshot must come from
// [kafka.Client.Inspect].
//
// The result is valid even with an error. An [errkind.Refused] error means that no leader was elected. A run that could
// not protect all groups and transactions also returns an error.
func Elect(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o Options, operator recovery.Operator,
) (Result, error) {
	return run(ctx, client, s, nil, o, operator)
}

// run makes a plan, waits until the old leaders are fenced, and executes the plan. racks is empty for [Elect].
func run(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, racks []string, o Options, operator recovery.Operator,
) (result Result, err error) {
	if !o.DryRun {
		if s, err = awaitShrunkISRs(ctx, client, s, operator); err != nil {
			return result, err
		}
	}
	r, err := recovery.Open(ctx, client, s, o.Options, operator, &result.Result)
	if err != nil {
		return result, err
	}

	p := &planner{Run: r, plan: plan{options: o, before: store.AfterUndo(r.State.TemporaryOverrides, s)}}
	needed, err := p.chooseLeaders(racks)
	result.Elections = slices.Concat(p.blocked, p.possible)
	if !needed {
		return result, err
	}
	if err := p.establishFencing(ctx); err != nil {
		return result, err
	}
	if err := p.checkCapacity(); err != nil {
		return result, err
	}

	proposal := p.proposal()
	result.Staleness, result.WithoutHold = proposal.Staleness, proposal.WithoutHold
	if _, isRehearsal := operator.(*rehearsalRun); !isRehearsal && proposal.Elections > 0 {
		proposal.Groups = p.previewGroups(ctx)
	}
	if o.DryRun {
		result.Groups, result.UnprotectedGroups = proposal.Groups.Offsets, proposal.Groups.MaySkip
	}

	e := &executor{Run: r, plan: &p.plan, result: &result}
	risks := slices.Concat(p.warnings.Risks, health.BrokerClockWarnings(s))
	steps := operate.Plan{Question: proposal.question(), Risks: risks}
	steps.Script(stepNames, e.execute)
	err = r.Approve(ctx, proposal, steps)
	return result, err
}
