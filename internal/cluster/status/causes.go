package status

import (
	"cmp"
	"fmt"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/textutil"
)

// addCauses explains what has failed, from nodes down to replicas.
func (rb *builder) addCauses() {
	rb.addOfflineNodes()
	rb.addBrokerCauses()
	rb.addRefusalCauses()
	for _, f := range rb.faults {
		if f.condition == health.Unknown {
			rb.Unknown = append(rb.Unknown, fmt.Sprintf("the log of %s %d for %s: %s",
				roleName[f.observer], f.broker, textutil.JoinFirst(f.partitions), f.cause))
		} else {
			rb.addCause("%s", f)
		}
	}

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
	if len(surplus) > 0 {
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
	rb.addSilentBrokers()
	if len(rb.fromFile) > 0 {
		rb.Unknown = append(rb.Unknown, "the observers: the cluster stores no list, but "+
			subject("broker", rb.fromFile, "stays", "stay")+" outside the ISR as if listed in observer.ids")
	}
}

// addSilentBrokers names the running brokers that cannot tell whether they hold saved records.
func (rb *builder) addSilentBrokers() {
	for _, b := range rb.Brokers {
		if reason := rb.s.States[b.ID].Problem; reason != "" {
			rb.Unknown = append(rb.Unknown, fmt.Sprintf("the saved records and refusals of broker %d: %s", b.ID, reason))
		}
	}
}

// addOpenRecovery explains what an election or a loss of records has left to do.
func (rb *builder) addOpenRecovery() {
	var err error
	if rb.Recovery, err = state.Assess(rb.s); err != nil {
		rb.Unknown = append(rb.Unknown, "the open recovery: "+err.Error())
	}
	if rb.Recovery != nil {
		rb.Cause = append(rb.Cause, rb.Recovery.Findings()...)
		rb.Cause = append(rb.Cause, rb.Recovery.Offsets.Findings()...)
	}

	if rb.incident, err = state.LoadIncident(rb.s); err != nil {
		rb.Unknown = append(rb.Unknown, "the incident report: "+err.Error())
	}

	rb.Undecided = rb.incident.Undecided()
	if len(rb.Undecided) > 0 {
		rb.Cause = append(rb.Cause, "The owners have yet to decide about the loss in "+textutil.JoinFirst(rb.Undecided)+".")
	}
}

func (rb *builder) addOfflineNodes() {
	var offline []string
	for _, b := range rb.Brokers {
		if !b.Alive {
			name := fmt.Sprintf("%s %d", roleName[b.Observer && b.listed == b.Replicas], b.ID)
			if b.Rack != "" {
				name += fmt.Sprintf(" (rack %s)", b.Rack)
			}
			offline = append(offline, name)
		}
	}

	for _, id := range rb.offlineControllers() {
		offline = append(offline, fmt.Sprintf("controller %d", id))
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

	for _, b := range rb.Brokers {
		if names := rb.unsaved[b.ID]; len(names) > 0 {
			rb.addCause("Broker %d could not save its records of %s, so only its log has them. %s exports them, and then "+
				"copies each partition in full. To avoid that copy, first free disk space or raise %s, and restart the broker.",
				b.ID, textutil.JoinFirst(names), advice.Step{Kind: advice.Salvage}, kafka.SavedMaxBytesKey)
		}
	}

	if len(rb.unfetched) > 0 {
		rb.addCause("No replica fetches from %s, the %s of %s.", textutil.Brokers(rb.unfetched),
			plural(len(rb.unfetched), "leader", "leaders"), textutil.JoinFirst(rb.unfetchedPartitions))
	}
	if ids := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Outdated }); len(ids) > 0 {
		rb.addCause("%s not applied the latest observer configuration.", subject("Broker", ids, "has", "have"))
	}
}

// String describes the fault in one sentence.
func (f *fault) String() string {
	role := "Broker"
	names := textutil.JoinFirst(f.partitions)
	records := "records"
	cause := f.cause
	if f.observer {
		role = "Observer"
	}
	if f.records > 0 {
		records = textutil.Count(f.records, "record")
	}

	var text string
	switch f.condition {
	case health.Diverged:
		text = "has stopped replicating " + names
		cause = fmt.Sprintf("it keeps %s that %s lost", records,
			plural(len(f.partitions), "the leader has", "their leaders have"))
	case health.Stalled:
		text = fmt.Sprintf("is stalled on %s, %s behind", names, textutil.Count(f.records, "record"))
		cause = cmp.Or(cause, "it fetched nothing within "+FormatDelay(kafka.CatchUpWindow.Milliseconds()))
	case health.Lagging:
		text = fmt.Sprintf("lags by %s on %s", records, names)
	case health.Offline:
		text = "does not replicate " + names
	case health.Unknown:
		text = "is not known to replicate " + names
	default:
		text = "has caught up, but has not joined the ISR of " + names
	}

	if cause != "" {
		text += ": " + cause
	}
	return fmt.Sprintf("%s %d %s.", role, f.broker, text)
}

func (rb *builder) addCause(format string, args ...any) {
	rb.Cause = append(rb.Cause, fmt.Sprintf(format, args...))
}
