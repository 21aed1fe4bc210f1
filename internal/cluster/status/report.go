// Package status derives operator reports from a cluster snapshot: availability, protection, lag and quorum, with the
// causes of failures and the steps that repair them.
package status

import (
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
)

// Verdict is the overall health of a cluster.
type Verdict string

// The verdicts, in order of severity.
const (
	OK       Verdict = "ok"       // every partition accepts writes and is protected or exempt; every replica is healthy
	Unknown  Verdict = "unknown"  // no failure was found, but the snapshot is incomplete
	Degraded Verdict = "degraded" // writes work, but redundancy is missing
	Failing  Verdict = "failing"  // writes fail, or records are about to be lost
)

// Report is the health of a cluster. Its JSON encoding is the output of 'status -o json'.
type Report struct {
	Verdict  Verdict `json:"verdict"`
	Headline string  `json:"headline"`
	Cluster  string  `json:"cluster"`
	// Partitions counts all partitions.
	Partitions int `json:"partitions"`
	// BelowMinISR counts the partitions that have a leader, but fewer in-sync replicas than min.insync.replicas.
	BelowMinISR int `json:"belowMinIsr"`
	// Leaderless counts the partitions without a leader.
	Leaderless int `json:"leaderless"`
	// Refused counts the partitions that have enough in-sync replicas, but refuse acks=all because of an observer
	// setting.
	Refused Refusals `json:"refused"`
	// Hanging counts the partitions that accept writes, but wait for an in-sync replica that has stopped fetching.
	Hanging int `json:"hanging"`
	// Writable counts the partitions that are known to accept writes with acks=all.
	Writable int `json:"writable"`
	// SurvivesRackLoss reports that the cluster is healthy, and that all writes continue after any one rack is lost.
	SurvivesRackLoss bool `json:"survivesRackLoss"`
	// UnderReplicated counts the partitions with a full replica outside the ISR.
	UnderReplicated int         `json:"underReplicated"`
	Protection      Protection  `json:"protection"`
	ObserverLag     ObserverLag `json:"observerLag"`
	Quorum          Quorum      `json:"quorum"`
	// Drift is the difference from the layout that protect has stored, or null if there is no layout.
	Drift *layout.Drift `json:"drift"`
	// Recovery is what a failover, an election or a loss of records has left to do, or null.
	Recovery *state.Outstanding `json:"recovery"`
	Cause    []string           `json:"cause"`
	// Advice says what to do. While writes fail or the quorum is lost, its procedures are alternatives, the safest
	// first. Otherwise one procedure has all repairs. A write-off is always a separate alternative.
	Advice []advice.Procedure `json:"advice"`
	DoNot  []string           `json:"doNot"`
	// Risks are weaknesses of the topology or configuration. They do not affect the verdict, and 'status' prints them
	// only with -v.
	Risks []string `json:"risks"`
	// Unknown describes what could not be read, and why.
	Unknown   []string         `json:"unknown"`
	Brokers   []Broker         `json:"brokers"`
	Racks     []RackImpact     `json:"racks"`
	Observers ObserverSettings `json:"observers"`
	// Overrides has the effective settings of each topic that overrides any.
	Overrides []ObserverSettings `json:"overrides"`
	// Trouble lists the partitions that reject writes or have diverged observers.
	Trouble []Partition `json:"trouble"`
}

// Broker is the state of a broker and the predicted impact of restarting it.
type Broker struct {
	ID    int32  `json:"id"`
	Rack  string `json:"rack"`
	Alive bool   `json:"alive"`
	// Observer reports whether the broker is listed for a topic that it hosts or, if it hosts none, for any.
	Observer bool `json:"observer"`
	// Replicas, InSync and Leads count the partitions that the broker hosts, is in the ISR of, and leads.
	Replicas int `json:"replicas"`
	InSync   int `json:"inSync"`
	Leads    int `json:"leads"`
	// Behind is an observer's total lag in records, and Lagging the number of partitions on which it lags.
	Behind  int64 `json:"behind"`
	Lagging int   `json:"lagging"`
	// Diverged counts the partitions on which it has records that the leader lost.
	Diverged int `json:"diverged"`
	// Stops and Leaderless count the partitions that would refuse writes, or have no leader, without the broker.
	Stops      int `json:"stops"`
	Leaderless int `json:"leaderless"`
	// AtMinISR counts the partitions whose ISR would fall below min.insync.replicas, at least until an observer joins.
	AtMinISR int `json:"atMinIsr"`
	// Conditions counts the broker's replicas by their health.
	Conditions map[health.Condition]int `json:"conditions"`
	// SavedRecords are those that the broker has saved before a truncation. They are unknown if it cannot report them.
	SavedRecords kafka.Value[[]kafka.SavedRecords] `json:"savedRecords"`
	// surplus counts the observer replicas that are still in an ISR which no longer needs them.
	surplus int
	// backfilling counts the observer replicas that an ISR needs in place of full replicas.
	backfilling int
	// listed counts the replicas of topics that list the broker.
	listed int
}

// RackImpact is the predicted impact of a rack outage. Stops counts the partitions that would stop accepting writes.
type RackImpact struct {
	Rack    string  `json:"rack"`
	Brokers []int32 `json:"brokers"`
	Stops   int     `json:"stops"`
	// Leaderless counts the partitions that would lose their leader.
	Leaderless int `json:"leaderless"`
	// LosesQuorum reports whether the controller quorum would be lost. It can be unknown.
	LosesQuorum kafka.Value[bool] `json:"losesControllers"`
}

// Partition is an unhealthy partition. Leader is -1 if it has none.
type Partition struct {
	Name     string  `json:"partition"`
	Problem  string  `json:"problem"`
	Leader   int32   `json:"leader"`
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
}

// Options hold the facts that the operator must supply, because Kafka does not report them.
type Options struct {
	// IgnoreTopics are intentionally unprotected. Their availability and their replicas still count.
	IgnoreTopics    []string
	ControllerRacks health.ControllerRacks
}

// NewReport evaluates a snapshot from [kafka.Client.Inspect].
func NewReport(s *kafka.Snapshot, o Options) *Report {
	rb := newBuilder(s, o)
	if err := operate.CheckFullPatch(s); err != nil {
		return rb.withoutRoles(err)
	}

	rb.addCauses()
	rb.checkLayout()
	fixes := rb.checkConfig()
	rb.Verdict, rb.Headline = rb.verdict()

	rb.Advice = rb.advise(fixes)
	rb.addWarnings()
	rb.SurvivesRackLoss = rb.survivesRackLoss()
	return rb.Report
}

// advise returns the advice for the most urgent situation. fixes repair the configuration.
func (rb *builder) advise(fixes []advice.Step) []advice.Procedure {
	rb.steps = rb.Recovery.DueElection(rb.s)
	if rb.steps == nil {
		rb.suggestElectingSoleCopies()
	}
	if rb.steps != nil {
		return []advice.Procedure{{Goal: advice.Repair, Steps: rb.steps}}
	}
	if rb.keep.Goal == advice.KeepSoleCopies {
		return []advice.Procedure{rb.keep}
	}

	rb.repairLeaders()
	switch {
	case rb.Hanging > 0 && rb.rejecting()+rb.diverged == 0 && !rb.s.NoController:
		rb.addRepairs()
	case rb.Verdict == Failing || rb.diverged > 0:
		rb.addRecovery()
	case rb.switchover != nil:
		rb.suggestFinishingSwitchover()
	default:
		rb.addRepairs()
		rb.suggestFinishingRecovery()
		rb.addProtection()
		rb.steps = append(rb.steps, fixes...)
		rb.addRisks()
	}

	if len(rb.keep.Steps) > 0 {
		return append(rb.procedures(), rb.keep)
	}
	return rb.procedures()
}

// suggest adds a step to the advice.
func (rb *builder) suggest(kind advice.Kind, targets advice.Targets, forecast advice.Forecast) {
	rb.steps = append(rb.steps, advice.Step{Kind: kind, Targets: targets, Forecast: forecast})
}

// procedures groups the suggested steps. During an outage, each step is an alternative way to end it, and becomes its
// own procedure. Otherwise all steps are needed, and form one procedure.
func (rb *builder) procedures() []advice.Procedure {
	all, giveUp := advice.SplitWriteOff(rb.steps)
	stepsPerProcedure := max(1, len(all))
	if rb.rejecting() > 0 || rb.s.NoController {
		stepsPerProcedure = 1
	}

	procedures := []advice.Procedure{}
	for steps := range slices.Chunk(all, stepsPerProcedure) {
		procedures = append(procedures, advice.Procedure{Goal: advice.Repair, Steps: steps})
	}
	return append(procedures, giveUp...)
}
