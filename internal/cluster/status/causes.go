package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/textutil"
)

// addCauses explains what has failed, from nodes down to replicas.
func (rb *builder) addCauses() {
	rb.addOfflineNodes()
	rb.addBrokerCauses()
	rb.addRefusalCauses()
	rb.addFaults()

	var standIns, surplus []int32
	replaced := 0
	for _, b := range rb.Brokers {
		if b.Alive && b.backfilling > 0 {
			standIns = append(standIns, b.ID)
			replaced += b.backfilling
		}
		if b.Alive && b.surplus > 0 {
			surplus = append(surplus, b.ID)
		}
	}

	if len(standIns) > 0 {
		rb.addCause("%s %s.", subject("Observer", standIns, "replaces", "replace"),
			textutil.Count(replaced, "missing in-sync replica"))
	}
	if len(surplus) > 0 && rb.diverged == 0 { // harmless, and a loss needs the screen
		rb.addCause("%s in ISRs that are complete again, for up to replica.lag.time.max.ms.",
			subject("Observer", surplus, "stays", "stay"))
	}
	if len(rb.maintenance) > 0 {
		rb.addCause("acks=all waits for the observers of %s: the promotion policy is always.",
			textutil.JoinFirst(rb.maintenance))
	}
	if len(rb.tooFewFull) > 0 {
		rb.addCause("acks=all waits for the observers of %s: there are fewer full replicas than min.insync.replicas.",
			textutil.JoinFirst(rb.tooFewFull))
	}
	if len(rb.onlyObservers) > 0 {
		rb.addCause("Observers are the whole ISR of %s, so nothing backs them up.", textutil.JoinFirst(rb.onlyObservers))
	}
	if len(rb.oneFull) > 0 {
		rb.addCause("One broker alone acknowledges the writes to %s: its failure takes an unclean election.",
			textutil.JoinFirst(rb.oneFull))
	}
	if len(rb.reassigning) > 0 {
		rb.addCause("A reassignment of %s is in progress.", textutil.JoinFirst(rb.reassigning))
	}
	if len(rb.copying) > 0 {
		rb.addCause("A throttled copy of %s is in progress.", textutil.JoinFirst(rb.copying))
	}
	if ids := rb.cordonedObservers(); len(ids) > 0 {
		rb.addCause("%s cordoned (%s), so new partitions get no observer.",
			subject("Observer", ids, "is", "are"), kafka.CordonedKey)
	}

	rb.addOpenRecovery()
	rb.addUnsaved()
	rb.addSilentBrokers()
	if len(rb.fromFile) > 0 {
		rb.Unknown = append(rb.Unknown, "the observers: the cluster stores no list, but "+
			subject("broker", rb.fromFile, "stays", "stay")+" outside the ISR as if listed in observer.ids")
	}
}

// addFaults describes each kind of fault once, however many brokers have it.
func (rb *builder) addFaults() {
	kindOf := func(f *fault) faultKind {
		return faultKind{observer: f.observer, condition: f.condition, cause: f.cause}
	}
	for _, alike := range lo.PartitionBy(rb.faults, kindOf) {
		f, brokers := mergeFaults(alike)
		if f.condition == health.Unknown {
			rb.Unknown = append(rb.Unknown, fmt.Sprintf("the log of %s for %s: %s",
				nodes(roleName[f.observer], brokers), textutil.JoinFirst(f.partitions), f.cause))
			continue
		}

		rb.addCause("%s", f.describe(brokers))
		if f.observer && f.condition == health.Lagging && f.cause == "" {
			rb.Cause = append(rb.Cause, health.BufferWarnings(rb.s)...)
		}
	}
}

// mergeFaults returns a fault with all partitions, and with the largest lag of a broker.
func mergeFaults(alike []*fault) (merged fault, brokers []int32) {
	merged.faultKind = alike[0].faultKind
	lags := map[int32]int64{}
	for _, f := range alike {
		brokers = insert(brokers, f.broker)
		lags[f.broker] += f.records
		merged.records = max(merged.records, lags[f.broker])
		merged.partitions = append(merged.partitions, f.partitions...)
	}

	merged.partitions = lo.Uniq(merged.partitions)
	return merged, brokers
}

// addSilentBrokers names the running brokers that cannot tell whether they hold saved records.
func (rb *builder) addSilentBrokers() {
	reason := func(id int32) string { return rb.s.States[id].Problem }
	silent := rb.s.BrokersWhere(func(b kafka.Broker) bool { return reason(b.ID) != "" })
	for _, alike := range lo.PartitionBy(silent, reason) {
		rb.Unknown = append(rb.Unknown,
			fmt.Sprintf("the saved records and refusals of %s: %s", textutil.Brokers(alike), reason(alike[0])))
	}
}

// bothSidesDir is the export that two steps of [operate.ElectDiverged] share. Its name is the same in each report.
const bothSidesDir = "both-sides"

// explainDivergence tells records that have come back after an election from a new loss, and from a whole lost log.
func (rb *builder) explainDivergence() {
	if rb.diverged == 0 {
		return
	}

	open, _ := state.Load(rb.s) // addOpenRecovery reports a damaged note
	diverged, _ := operate.DivergedReplicas(rb.s, nil)
	isNewLoss := func(d operate.DivergedReplica) bool { return !open.LeftBehind(d.PartitionID, d.Observer, d.Leader) }
	rb.returned = rb.Recovery != nil && !slices.ContainsFunc(diverged, isNewLoss)

	rb.soleCopies = operate.SoleCopies(diverged, open)
	if len(rb.soleCopies) > 0 && rb.Leaderless == 0 && !rb.s.NoController {
		rb.keep = operate.KeepSoleCopies(rb.s, diverged, advice.Targets{Path: bothSidesDir})
	}
}

// addOpenRecovery explains what an election or a loss of records has left to do.
func (rb *builder) addOpenRecovery() {
	var err error
	if rb.Recovery, err = state.Assess(rb.s); err != nil {
		rb.Unknown = append(rb.Unknown, "the open recovery: "+err.Error())
	}

	rb.explainDivergence()
	if rb.Recovery != nil && rb.keep.Goal != advice.KeepSoleCopies { // that procedure undoes the loss
		rb.Cause = append(rb.Cause, rb.Recovery.Findings()...)
		rb.Cause = append(rb.Cause, rb.Recovery.Offsets.Findings()...)
	}

	if rb.switchover, err = operate.LoadSwitchover(rb.s); err != nil {
		rb.Unknown = append(rb.Unknown, "the unfinished switchover: "+err.Error())
	}
	if rb.Recovery == nil && rb.switchover == nil {
		rb.addStandbySite()
	}
}

// addStandbySite points out that the site which was lost in the latest failover is back, but does not lead.
func (rb *builder) addStandbySite() {
	findings, _ := state.LoadFindings(rb.s) // the cluster's health does not depend on the report
	step, possible := operate.FailbackStep(rb.s, findings.Failback)
	isInTarget := func(broker int32) bool { return slices.Contains(step.Targets.Racks, rb.s.Broker(broker).Rack) }
	if possible && slices.ContainsFunc(findings.Failback.Brokers, isInTarget) {
		rb.addCause("The standby site leads. %s moves the leaders back to where they were before the last failover.", step)
	}
}

func (rb *builder) addOfflineNodes() {
	type place struct{ role, rack string }
	placeOf := func(id int32) place {
		b := rb.byID[id]
		return place{role: roleName[b.Observer && b.listed == b.Replicas], rack: b.Rack}
	}

	var offline []string
	for _, ids := range lo.PartitionBy(rb.s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive }), placeOf) {
		shared := placeOf(ids[0])
		name := nodes(shared.role, ids)
		if shared.rack != "" {
			name += fmt.Sprintf(" (rack %s)", shared.rack)
		}
		offline = append(offline, name)
	}
	if ids := rb.offlineControllers(); len(ids) > 0 {
		offline = append(offline, nodes("controller", ids))
	}

	if len(offline) > 0 {
		rb.addCause("offline: %s.", joinTruncated(offline))
	}
	if ids := rb.unreachable(); len(ids) > 0 && rb.s.NoController {
		rb.addCause("%s down, or this is a network partition, and writes may continue on its other side. "+
			"Run this command there too.", subject("Broker", ids, "is", "are"))
	}
	if rb.s.NoController {
		rb.addCause("Until the quorum is restored, no leader can be elected, no broker can start, " +
			"and no configuration can change.")
	}
}

func (rb *builder) addUnsaved() {
	if rb.isOvertaken() {
		rb.addCause("%s returned before the failover had elected its leaders.", nodes("Broker", rb.Recovery.Overtaking))
		return
	}

	if ids := slices.Sorted(maps.Keys(rb.unsaved)); len(ids) > 0 {
		names := lo.Uniq(lo.FlatMap(ids, func(id int32, _ int) []string { return rb.unsaved[id] }))
		rb.addCause("%s could not save records of %s, so only the logs have them. %s exports them, and then "+
			"copies each partition in full. To avoid that copy, first free disk space or raise %s. "+
			"Saving is retried, but after an interrupted failover you must also restart %s.",
			nodes("Broker", ids), textutil.JoinFirst(names), advice.Step{Kind: advice.Salvage}, kafka.SavedMaxBytesKey,
			plural(len(ids), "the broker", "the brokers"))
	}
}

func (rb *builder) addBrokerCauses() {
	if len(rb.notElected) > 0 {
		rb.addCause("%s running, but Kafka elects no leader there: records may have been lost in a crash.",
			subject("Broker", rb.notElected, "is", "are"))
	}

	if ids := rb.unreachable(); len(ids) > 0 && !rb.s.NoController {
		rb.addCause("%s not respond. Kafka detects broker failures within seconds: run this command again. "+
			"If this persists, it is a network partition that the controllers do not see.",
			subject("Broker", ids, "does", "do"))
	}

	if len(rb.unfetched) > 0 {
		rb.addCause("No replica is seen to fetch from %s, the %s of %s.", textutil.Brokers(rb.unfetched),
			plural(len(rb.unfetched), "leader", "leaders"), textutil.JoinFirst(rb.unfetchedPartitions))
	}
	if ids := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Outdated }); len(ids) > 0 {
		rb.addCause("%s not applied the latest observer configuration.", subject("Broker", ids, "has", "have"))
	}
}

// String describes the fault in one sentence.
func (f *fault) String() string { return f.describe([]int32{f.broker}) }

// describe is like String, for a fault that the brokers share.
func (f *fault) describe(brokers []int32) string {
	verb := func(one, more string) string { return plural(len(brokers), one, more) }
	lag := verb("", "up to ") + textutil.Count(f.records, "record")
	role := "Broker"
	names := textutil.JoinFirst(f.partitions)
	records := "records"
	cause := f.cause
	if f.observer {
		role = "Observer"
	}
	if f.records > 0 {
		records = lag
	}

	var text string
	switch f.condition {
	case health.Diverged:
		text = verb("has", "have") + " stopped replicating " + names
		cause = verb("it keeps", "they keep") + " records that " +
			plural(len(f.partitions), "the leader lacks", "the leaders lack")
	case health.Stalled:
		text = fmt.Sprintf("%s stalled on %s, %s behind", verb("is", "are"), names, lag)
		cause = cmp.Or(cause, verb("it", "they")+" fetched nothing within "+FormatDelay(kafka.CatchUpWindow.Milliseconds()))
	case health.Lagging:
		text = fmt.Sprintf("%s by %s on %s", verb("lags", "lag"), records, names)
	case health.Offline:
		text = verb("does", "do") + " not replicate " + names
	case health.Unknown:
		text = verb("is", "are") + " not known to replicate " + names
	default:
		text = fmt.Sprintf("%[1]s caught up, but %[1]s not joined the ISR of %[2]s", verb("has", "have"), names)
	}

	if cause != "" {
		text += ": " + cause
	}
	return fmt.Sprintf("%s %s.", nodes(role, brokers), text)
}

func (rb *builder) addCause(format string, args ...any) {
	rb.Cause = append(rb.Cause, fmt.Sprintf(format, args...))
}
