package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/roles"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/internal/textutil"
)

// ErrNoSiteLost is wrapped by the error that [ToSite] returns on a healthy cluster.
var ErrNoSiteLost = errors.New("no site is lost")

// Check is one condition of a successful failover.
type Check string

// The checks of a rehearsal, which simulates a failover on a healthy cluster; see [Rehearse]. Each comment states when
// the check passes. A partition is "stranded" if none of its replicas survives.
const (
	CheckPlan        Check = "plan"        // every partition with a surviving replica would get a leader
	CheckQuorum      Check = "quorum"      // a majority of the controllers survives
	CheckFencing     Check = "fencing"     // leases prove that the old leaders have stopped
	CheckPermissions Check = "permissions" // this principal may run the failover
	CheckStranded    Check = "stranded"    // every partition keeps a replica
	CheckRPO         Check = "rpo"         // every new leader is caught up
)

// AcceptableChecks lists the checks whose failure the operator may accept. For example, with only two sites, at most
// one site has a majority of the controllers, so CheckQuorum always fails for a failover to the other site.
var AcceptableChecks = []Check{CheckQuorum, CheckFencing, CheckPermissions, CheckStranded, CheckRPO}

// RehearsalOptions control [Rehearse].
type RehearsalOptions struct {
	// Options are the options of the failover. Setting Fenced is like adding [CheckFencing] to Accept.
	Options
	// Racks lists the racks that are assumed to survive.
	Racks           []string
	ControllerRacks health.ControllerRacks
	// IgnoreTopics lists topics that may stay offline without failing [CheckStranded].
	IgnoreTopics []string
	// Accept lists the checks whose failure is reported, but does not affect the verdict.
	Accept []Check
}

// Finding is the result of one check. A check fails if its result cannot be determined.
type Finding struct {
	Check    Check `json:"check"`
	Passed   bool  `json:"passed"`
	Accepted bool  `json:"accepted,omitempty"`
	// Text is a human-readable explanation.
	Text string `json:"text"`
}

// Rehearsal describes what would happen if all racks except [RehearsalOptions.Racks] were lost now.
type Rehearsal struct {
	// Ready is the verdict: each check has passed or is accepted.
	Ready    bool      `json:"ready"`
	Findings []Finding `json:"findings"`
	// Lost lists the brokers outside the surviving racks, and the brokers that do not respond.
	Lost               []int32            `json:"lostBrokers"`
	MissingPermissions []kafka.Permission `json:"missingPermissions,omitempty"`
	// Stranded lists the topics in which some partition would have no replica online.
	Stranded []string `json:"strandedTopics,omitempty"`
	RPO      RPO      `json:"rpo"`
	// MinISR lists the topics whose min.insync.replicas would be lowered.
	MinISR []operate.MinISR `json:"minIsr,omitempty"`
	// ApplicationsAtRisk do not affect the verdict.
	ApplicationsAtRisk []store.Action `json:"applicationsAtRisk,omitempty"`
	// Tuning contains warnings about settings that increase the data loss or the downtime. They do not affect the verdict.
	Tuning []string `json:"tuning,omitempty"`
	// Plan is the result of the failover's dry run.
	Plan Result `json:"plan"`
}

// RPO (recovery point objective) is the data that a failover would lose now. It excludes stranded partitions.
type RPO struct {
	// Records is the total number of lost records. MaxMs is the largest replication delay of any partition. If Behind is
	// not empty, the real loss can exceed Records, and MaxMs is unknown.
	Records int64              `json:"records"`
	MaxMs   kafka.Value[int64] `json:"maxMs"`
	// Behind lists the partitions whose planned leader is not known to be caught up with the current leader.
	Behind []string `json:"behind,omitempty"`
}

// Blockers returns the checks that have failed and are not accepted.
func (r *Rehearsal) Blockers() []Check {
	return lo.FilterMap(r.Findings, func(f Finding, _ int) (Check, bool) { return f.Check, !f.Passed && !f.Accepted })
}

// rehearsalRun holds the state of [Rehearse]. It also implements [recovery.Operator] for the dry run.
type rehearsalRun struct {
	Rehearsal
	options       RehearsalOptions
	before, after *kafka.Snapshot
	runner        operate.Runner
}

func (r *rehearsalRun) Runner() *operate.Runner { return &r.runner }

func (r *rehearsalRun) Notify(event recovery.Event) {
	if proposal, ok := event.(Proposal); ok {
		r.MinISR = proposal.Site.MinISR
	}
}

// Rehearse makes a dry run of [ToSite] on a copy of the snapshot in which the other racks are lost. It changes
// nothing. The snapshot must come from [kafka.Client.Inspect]. An error means that there is no verdict.
func Rehearse(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, o RehearsalOptions) (*Rehearsal, error) {
	if err := roles.CheckSite(s, o.Racks, o.Selection); err != nil {
		return nil, err
	}
	missing, err := client.MissingPermissions(ctx, recovery.Permissions(ctx, client, s, o.Options.Options))
	if err != nil {
		return nil, err
	}

	r := &rehearsalRun{options: o, before: s}
	r.MissingPermissions = missing
	r.Lost = s.BrokersWhere(func(b kafka.Broker) bool { return !slices.Contains(o.Racks, b.Rack) || b.Unresponsive })
	r.after = health.AfterLoss(s, r.Lost)
	client.ReadLeaderless(ctx, r.after)

	r.add(CheckPlan, r.checkPlan(ctx, client))
	r.add(CheckQuorum, r.checkQuorum())
	r.add(CheckFencing, r.checkFencing())
	r.add(CheckPermissions, r.checkPermissions())
	r.add(CheckStranded, r.checkStranded())
	r.add(CheckRPO, r.checkRPO())

	electable, _ := r.leaderless()
	topics := lo.Uniq(lo.Map(electable, func(p health.Partition, _ int) string { return p.Topic.Name }))
	r.ApplicationsAtRisk = store.ApplicationsAtRisk(s, topics, client.ListGroups(ctx, s))

	r.Tuning = slices.Concat(health.BufferWarnings(s), timeoutWarnings(s), health.BrokerClockWarnings(s))
	r.Ready = len(r.Blockers()) == 0
	return &r.Rehearsal, ctx.Err()
}

func (r *rehearsalRun) add(check Check, f Finding) {
	accepted := slices.Contains(r.options.Accept, check) || check == CheckFencing && r.options.Fenced
	f.Check = check
	f.Accepted = accepted && !f.Passed
	r.Findings = append(r.Findings, f)
}

func passed(format string, args ...any) Finding {
	return Finding{Passed: true, Text: fmt.Sprintf(format, args...)}
}

func failed(format string, args ...any) Finding { return Finding{Text: fmt.Sprintf(format, args...)} }

func (r *rehearsalRun) checkPlan(ctx context.Context, client *kafka.Client) Finding {
	// Missing fencing and missing permissions are reported by other checks. Ignore them here, so that they do not hide
	// other problems with the plan.
	options := r.options.Options
	options.Fenced = true
	options.DryRun = true

	var err error
	r.Plan, err = ToSite(ctx, client, r.after, r.options.Racks, options, r)
	onlyLacksPermissions := len(r.runner.MissingPermissions) > 0 // permissions are checked last, so the plan is valid
	if err != nil && !onlyLacksPermissions {
		return failed("the failover would refuse: %v", err)
	}

	elections := 0
	for _, candidate := range r.Plan.Elections {
		p, _ := health.Find(r.after, candidate.PartitionID)
		if isStranded(p) {
			continue
		}
		if candidate.Leader == kafka.None {
			return failed("%s would get no leader: %s", p.Name(), candidate.Problem)
		}
		elections++
	}

	finding := passed("elects %s", textutil.Count(elections, "leader"))
	if len(r.MinISR) > 0 {
		finding.Text += ", and lowers min.insync.replicas of " + textutil.Count(len(r.MinISR), "topic")
	}
	return finding
}

// endangeredVoters returns the controllers in the lost racks, and the controllers whose rack is unknown.
func (r *rehearsalRun) endangeredVoters() (outside, unplaced []int32) {
	for _, voter := range lo.FromPtr(r.before.Quorum).Voters {
		rack := r.options.ControllerRacks.Of(r.before, voter.ID)
		if rack == "" {
			unplaced = append(unplaced, voter.ID)
			continue
		}

		// A controller in a rack without brokers is a tiebreaker in a third site, and is assumed to survive.
		if slices.Contains(r.before.Racks(), rack) && !slices.Contains(r.options.Racks, rack) {
			outside = append(outside, voter.ID)
		}
	}
	return outside, unplaced
}

func (r *rehearsalRun) losesQuorum() bool {
	outside, _ := r.endangeredVoters()
	return r.before.Quorum != nil && !health.QuorumSurvives(r.before, outside)
}

func (r *rehearsalRun) checkQuorum() Finding {
	outside, unplaced := r.endangeredVoters()
	switch {
	case r.before.Observers.ZooKeeper:
		return failed("unknown, because Kafka does not describe the ZooKeeper ensemble; check that a majority survives")
	case r.before.Quorum == nil:
		return failed("the quorum cannot be read; see %s", advice.Step{Kind: advice.Status})
	case r.losesQuorum():
		return failed("the majority is lost, so %s would have to run first", advice.Step{Kind: advice.RecoverQuorum})
	case !health.QuorumSurvives(r.before, slices.Concat(outside, unplaced)):
		return failed("unknown; specify each controller's rack: --controller-rack %d=RACK", unplaced[0])
	}
	return passed("a majority of the controllers survives")
}

// leaderless returns the selected partitions that have no leader after the loss.
func (r *rehearsalRun) leaderless() (electable, stranded []health.Partition) {
	for p := range health.Partitions(r.after) {
		switch {
		case p.HasLeader() || !movesWith(r.options.Selection, p.Topic.Name):
		case isStranded(p):
			stranded = append(stranded, p)
		default:
			electable = append(electable, p)
		}
	}
	return electable, stranded
}

func isStranded(p health.Partition) bool { return lo.EveryBy(p.Replicas, p.IsOffline) }

func (r *rehearsalRun) checkFencing() Finding {
	const manually = "you would have to stop the old leaders yourself, and confirm that with --fenced"
	electable, _ := r.leaderless()
	wait, unproven := remainingLease(electable, r.after.States)

	switch {
	case len(electable) == 0:
		return passed("not needed, because no election is unclean")
	case r.losesQuorum() || lo.HasKey(r.before.Observers.Configs, state.QuorumRecoveredKey):
		return failed("%s: leases prove nothing after a quorum recovery", manually)
	case len(unproven) > 0:
		return failed("%s: %s", manually, whyUnproven(r.after, unproven, r.after.States))
	}
	return passed("leases prove after %s that the old leaders have stopped", wait)
}

func (r *rehearsalRun) checkPermissions() Finding {
	if len(r.MissingPermissions) > 0 {
		return failed("you need %s", kafka.DescribePermissions(r.MissingPermissions))
	}
	return passed("this principal may run the failover")
}

func (r *rehearsalRun) checkStranded() Finding {
	_, stranded := r.leaderless()
	r.Stranded = lo.Uniq(lo.Map(stranded, func(p health.Partition, _ int) string { return p.Topic.Name }))
	unintended := slices.DeleteFunc(lo.Without(r.Stranded, r.options.IgnoreTopics...), r.before.Observers.Exempt)

	switch {
	case len(unintended) > 0:
		return failed("%s would stay offline; see %s", textutil.JoinFirst(unintended), advice.Step{Kind: advice.Protect})
	case len(r.Stranded) > 0:
		return passed("only intentionally unprotected topics: %s", textutil.JoinFirst(r.Stranded))
	}
	return passed("no topic would stay offline")
}

func (r *rehearsalRun) checkRPO() Finding {
	winners := leadersOf(r.Plan.Elections)
	electable, _ := r.leaderless()
	for _, lost := range electable {
		p, _ := health.Find(r.before, lost.PartitionID())
		broker, found := winners[p.PartitionID()]
		if !found {
			broker = kafka.None
		}
		winner := p.Replica(broker)

		r.RPO.Records += winner.Lag.Value
		r.RPO.MaxMs.Value = max(r.RPO.MaxMs.Value, winner.Delay.Max.Value.Milliseconds())
		if !winner.Condition.Healthy() {
			r.RPO.Behind = append(r.RPO.Behind, p.Name())
		}
	}

	if len(r.RPO.Behind) > 0 {
		return failed("unknown: the surviving replicas of %s may be lagging", textutil.JoinFirst(r.RPO.Behind))
	}
	r.RPO.MaxMs.Known = true
	return passed("at most %s (%s) would be lost at this moment",
		textutil.Count(r.RPO.Records, "record"), time.Duration(r.RPO.MaxMs.Value)*time.Millisecond)
}

// timeoutWarnings returns a warning if broker.session.timeout.ms is at least Kafka's default. The setting cannot be
// read from dedicated controllers, so this function assumes that they have the same value as the brokers.
func timeoutWarnings(s *kafka.Snapshot) []string {
	const defaultSession = 9 * time.Second
	var longest time.Duration
	for _, state := range s.States {
		longest = max(longest, state.SessionTimeout)
	}
	if longest < defaultSession || s.Observers.ZooKeeper {
		return nil
	}

	return []string{fmt.Sprintf("%s=%d and the producers' default timeouts prolong an outage; "+
		"see 'observerctl help tuning'.", kafka.SessionTimeoutKey, longest.Milliseconds())}
}
