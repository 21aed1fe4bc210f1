package status

import (
	"reflect"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
)

// Report is the health of a cluster. Its JSON encoding is the output of 'status -o json'.
type Report struct {
	// Verdict is the severity of the worst finding, and is one of [Verdicts].
	Verdict  Severity `json:"verdict"`
	Headline string   `json:"headline"`
	Findings Findings `json:"findings"`
	// Advice says what to do now. While writes fail or the quorum is lost, its procedures are alternatives, the safest
	// first. Otherwise one procedure contains all repairs. A write-off or a replacement, which assumes that brokers are
	// permanently lost, is a separate alternative.
	Advice []advice.Procedure `json:"advice"`
	DoNot  []string           `json:"doNot"`
	// SurvivesRackLoss reports that the cluster is healthy, and that all writes continue after any one rack is lost.
	SurvivesRackLoss bool `json:"survivesRackLoss"`
	Summary
}

// NewReport evaluates a snapshot from [kafka.Client.InspectHealth].
func NewReport(s *kafka.Snapshot, o Options) *Report {
	f := newFacts(s, o, operate.CheckPatch(s))
	r := &Report{Summary: f.Summary, Findings: runChecks(f), Advice: []advice.Procedure{}, DoNot: []string{}}
	r.Verdict, r.Headline = verdict(f, r.Findings)
	if r.Findings.has(topicsExcluded) {
		r.Headline += " (visible topics only)"
	}
	r.Findings = withoutDistractions(f, r.Findings)

	// A throttle harms no healthy cluster, and watch removes its own. Advice to cancel would look like a fault.
	for i, finding := range r.Findings {
		if finding.ID == OwnThrottle && r.Verdict == OK {
			r.Findings[i].Advice = nil
			r.Findings[i].Explain("A replication throttle from observerctl is still set. A running watch removes its own, "+
				"and %s removes the others.", advice.Step{Kind: advice.CancelReassignment})
		}
	}

	var advised []advice.Step
	// Give advice only if all brokers have the patch. Without it, the observers are unknown, and a healthy
	// observer would be mistaken for a replica that has fallen out of the ISR.
	if f.patchErr == nil {
		r.Advice = chooseAdvice(f, r.Findings)
		advised = lo.FlatMap(r.Advice, func(p advice.Procedure, _ int) []advice.Step { return p.Steps })
		r.Advice = triage.Complete(s, f.Extension.History, r.Advice)
		r.DoNot = warnings(f, advised)
	} else if repair := r.Findings.adviceOf(RolesAmbiguous); len(repair) > 0 {
		advised = repair
		r.Advice = []advice.Procedure{{Goal: advice.Repair, Steps: advised}}
	}
	for i, finding := range r.Findings {
		chosen := lo.Filter(finding.Advice, func(s advice.Step, _ int) bool { return containsStep(advised, s) })
		r.Findings[i].Advice = triage.CompleteSteps(s, f.Extension.History, chosen)
		copyLogsFirst(f, r.Findings, r.Findings[i].Advice)
	}
	for _, procedure := range r.Advice {
		copyLogsFirst(f, r.Findings, procedure.Steps)
	}

	harmless := func(r RackImpact) bool { return r.Stops == 0 && r.LosesQuorum == kafka.Known(false) }
	allHaveRacks := lo.EveryBy(r.Brokers, func(b Broker) bool { return b.Rack != "" })
	r.SurvivesRackLoss = r.Verdict == OK && len(r.Racks) > 1 && allHaveRacks && lo.EveryBy(r.Racks, harmless)
	return r
}

// Availability summarizes in one line which partitions accept writes.
func (r *Report) Availability() string {
	text := fraction(r.Writable, r.Partitions) + plural(r.Partitions, " accepts writes", " accept writes")
	switch uncertain := r.Uncertain(); {
	case uncertain > 0 && uncertain == r.Partitions:
		text = "unknown for " + fraction(uncertain, r.Partitions)
	case uncertain > 0 && r.Writable == 0:
		text = "writes fail on " + fraction(r.Partitions-uncertain, r.Partitions) + "; unknown for " + number(uncertain)
	case uncertain > 0:
		text += "; unknown for " + number(uncertain)
	}
	if r.Partial {
		text += "; unknown for the hidden ones"
	}
	if r.AtMinISR > 0 {
		text += "; " + number(r.AtMinISR) + " would stop if one more broker failed"
	}
	if r.SurvivesRackLoss {
		text += ", also after the loss of any one rack"
	}
	return text
}

// A title begins a headline.
type title string

// The titles. An [Extension] can use the exported ones.
const (
	writesFailing     title = "WRITES ARE FAILING"
	writesHanging     title = "WRITES ARE HANGING"
	cannotReach       title = "CANNOT REACH"
	noController      title = "NO CONTROLLER"
	logsLost          title = "LEADERS LOST THEIR LOGS"
	recordsLost       title = "RECORDS WERE LOST"
	writesMayFail     title = "WRITES MAY FAIL"
	TitleRecoveryOpen title = "RECOVERY IS OPEN"
	TitleDegraded     title = "DEGRADED"
	protectionUnknown title = "PROTECTION IS UNKNOWN"
	viewPartial       title = "STATE IS UNKNOWN"
	noPartitions      title = "NO PARTITIONS"
)

// titles ranks the titles, the most important first. It selects the headline among findings of the same severity.
var titles = []title{
	writesFailing, writesHanging, cannotReach, noController, logsLost, recordsLost,
	writesMayFail, TitleRecoveryOpen, TitleDegraded, viewPartial, protectionUnknown, noPartitions,
}

// verdict returns the worst severity, and a headline for the most important finding with that severity.
func verdict(f *Facts, findings Findings) (Severity, string) {
	for _, severity := range slices.Backward(Verdicts) {
		if worst := findings.With(severity); len(worst) > 0 {
			return severity, headline(f, worst)
		}
	}
	if f.Protection.Protected == 0 {
		return OK, "HEALTHY   writes work; all topics are intentionally unprotected"
	}
	return OK, "HEALTHY   writes work, and all observers are caught up"
}

func headline(f *Facts, worst Findings) string {
	for _, t := range titles {
		summaries := lo.FilterMap(worst, func(w Finding, _ int) (string, bool) { return w.Summary, w.Title == t })
		if len(summaries) > 0 {
			return string(t) + "   " + strings.Join(summaries, ", ")
		}
	}
	if worst[0].Severity == Unknown {
		return "NO FAILURE FOUND   but not everything could be read"
	}
	return strings.ToUpper(string(worst[0].Severity)) + "   " + WhileWritesWork(f, worst[0].Summary)
}

// WhileWritesWork puts "writes work, but" before a problem, if they do.
func WhileWritesWork(f *Facts, problem string) string {
	if f.Writable < f.Partitions {
		return problem
	}
	return "writes work, but " + problem
}

// withoutDistractions removes the findings of severity [Risk] during an incident. It also removes the findings about
// placement if an observer seems to have lost its broker.rack, because they would count it as a full replica.
func withoutDistractions(f *Facts, findings Findings) Findings {
	rolesAreChanging := f.Extension.IsSwitching || findings.has(ElectionDue)
	inIncident := len(findings.With(Failing)) > 0 || f.HasDiverged() || rolesAreChanging
	return lo.Reject(findings, func(finding Finding, _ int) bool {
		return finding.Severity == Risk && inIncident || finding.stage == PlacementStage && findings.has(BrokerWithoutRack)
	})
}

// chooseAdvice selects and orders the advice of the findings, so that the most urgent problem is solved first.
func chooseAdvice(f *Facts, findings Findings) []advice.Procedure {
	if election := findings.adviceOf(ElectionDue); len(election) > 0 {
		return []advice.Procedure{{Goal: advice.Repair, Steps: election}}
	}
	if f.CanRescue() {
		return []advice.Procedure{f.advisor.Rescue}
	}
	if len(f.advisor.Restore) > 0 && !f.Snapshot.NoController {
		return f.advisor.Restore
	}

	// During an outage, the steps are alternative ways to end it, so each becomes its own procedure. Otherwise, all steps
	// are needed, and they form one procedure.
	steps, writeOff := advice.SplitWriteOff(withoutRepetitions(chooseSteps(f, findings)))
	replacement, steps := lo.FilterReject(steps, func(step advice.Step, _ int) bool {
		return step.Forecast.Condition == advice.IfGoneForGood
	})
	stepsPerProcedure := max(1, len(steps))
	if f.rejecting() > 0 || f.Snapshot.NoController {
		stepsPerProcedure = 1
	}

	procedures := []advice.Procedure{}
	for chunk := range slices.Chunk(steps, stepsPerProcedure) {
		procedures = append(procedures, advice.Procedure{Goal: advice.Repair, Steps: chunk})
	}
	if len(replacement) > 0 {
		procedures = append(procedures, advice.Procedure{Goal: advice.Repair, Steps: replacement})
	}
	procedures = append(procedures, writeOff...)
	// Add the steps that preserve the logs of which only observers have a copy.
	if len(f.advisor.Rescue.Steps) > 0 {
		procedures = append(procedures, f.advisor.Rescue)
	}
	return procedures
}

func chooseSteps(f *Facts, findings Findings) []advice.Step {
	repairs := findings.in(NodeStage, ReplicaStage, RecoveryStage).advice()
	cleanup := findings.in(ConfigStage).advice()
	switch {
	case f.Snapshot.Observers.Unknown && findings.has(permissionMissing): // other advice would be a guess
		return findings.adviceOf(permissionMissing)
	case f.Snapshot.NoController: // nothing else can be done without a controller
		return findings.adviceOf(ControllerUnresponsive, NoQuorum)
	case f.rejecting() > 0:
		return outageSteps(f, findings)
	case f.HasDiverged() && !f.Extension.IsBlocked:
		return slices.Concat(findings.in(NodeStage).advice(), findings.adviceOf(ReplicaDiverged))
	case f.Hanging > 0:
		return findings.in(NodeStage, ReplicaStage).advice()
	case len(findings.adviceOf(SwitchoverOpen)) > 0:
		return findings.adviceOf(LeaderNotFetched, LeaderIsolated, SwitchoverOpen)
	case f.Extension.IsSwitching || f.election != nil || findings.has(BrokerWithoutRack):
		// The brokers' current roles are temporary or wrong, so advice on replica placement would be wrong too.
		return repairs
	case len(findings.adviceOf(DrainOpen)) > 0: // a drain also waits for the copies, and removes their throttle
		return slices.Concat(findings.adviceOf(DrainOpen), repairs, cleanup)
	case needsRepair(f), f.Extension.NeedsFailback && (f.Extension.IsOpen || len(f.faults)+len(f.Quorum.offline()) > 0):
		return slices.Concat(repairs, cleanup)
	}

	// Give only the first piece of advice on placement. Following it usually solves several findings, and changes the
	// advice for the remaining ones. If a command would be refused, its finding explains why.
	var refused []advice.Step
	for i, finding := range findings {
		if finding.stage != PlacementStage || len(finding.Advice) == 0 || containsStep(refused, finding.Advice[0]) {
			continue
		}
		refusal := f.refusalOf(finding.Advice[0])
		if refusal == nil && f.Extension.NeedsFailback { // the failback replaces the lists that the cleanup would edit
			return slices.Concat(repairs, finding.Advice)
		}
		if refusal == nil {
			return slices.Concat(repairs, finding.Advice, cleanup)
		}
		findings[i].ExplainRefusal(finding.Advice[0], refusal)
		refused = append(refused, finding.Advice[0])
	}
	return slices.Concat(repairs, cleanup)
}

// needsRepair reports whether advice on placement must wait until the replicas are healthy. Offline and stalled
// replicas would block a reassignment. The advice could also demote a promoted observer that an ISR still needs.
func needsRepair(f *Facts) bool {
	return f.UnderReplicated > 0 || slices.ContainsFunc(f.Brokers, func(b Broker) bool {
		return b.Conditions[health.Offline]+b.Conditions[health.Stalled] > 0 || b.InSync > 0 && !f.responds(b.ID)
	})
}

// outageSteps lists the ways to make partitions accept writes again. Those that can lose records or drop a guarantee
// come last.
func outageSteps(f *Facts, findings Findings) []advice.Step {
	// Automatic promotion is the quickest way, unless it has to wait for an observer, or records are at stake.
	atOnce, later := lo.FilterReject(findings.adviceOf(BelowMinISR), func(step advice.Step, _ int) bool {
		return step.Kind == advice.SetPolicy && step.Forecast.WritesResume > 0 && f.Leaderless == 0 && !f.HasDiverged()
	})
	steps := slices.Concat(findings.adviceOf(LeaderNotFetched, LeaderIsolated), atOnce, f.outage().StartSteps(), later,
		findings.adviceOf(BrokerWrittenOff))
	if len(steps) == 0 || findings.has(LogDirectoryFailed) || f.Refused.MaxLag+f.Hanging > 0 {
		steps = append(steps, findings.in(ReplicaStage).advice()...)
	}

	switch {
	case f.Leaderless > 0:
		steps = append(steps, findings.adviceOf(NoLeader)...)
	case f.HasDiverged() && len(steps) == 0: // an offline replica may have the best log
		steps = slices.Concat(findings.in(NodeStage).advice(), findings.adviceOf(ReplicaDiverged))
	case f.HasDiverged():
		steps = append(steps, findings.adviceOf(ReplicaDiverged)...)
	case len(steps) == 0:
		steps = findings.in(NodeStage).advice()
	}
	return append(steps, findings.adviceOf(MaxLagExceeded, LeaseExpired)...)
}

// withoutRepetitions keeps the last occurrence of each step.
func withoutRepetitions(steps []advice.Step) []advice.Step {
	return lo.Reject(steps, func(step advice.Step, i int) bool { return containsStep(steps[i+1:], step) })
}

func containsStep(steps []advice.Step, step advice.Step) bool {
	return slices.ContainsFunc(steps, func(other advice.Step) bool { return reflect.DeepEqual(other, step) })
}
