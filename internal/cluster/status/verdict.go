package status

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// Availability summarizes in one line which partitions accept writes.
func (r *Report) Availability() string {
	text := fraction(r.Writable, r.Partitions) + plural(r.Partitions, " accepts writes", " accept writes")
	if unknown := r.Partitions - r.Writable - r.BelowMinISR - r.Leaderless; unknown > 0 {
		text += "; " + number(unknown) + " may not"
	}
	unsafe := func(z RackImpact) bool { return z.Stops > 0 || z.LosesQuorum != kafka.Known(false) }
	if r.Verdict == OK && len(r.Racks) > 1 && !slices.ContainsFunc(r.Racks, unsafe) &&
		!slices.ContainsFunc(r.Brokers, func(b Broker) bool { return b.Rack == "" }) {
		text += ", also after the loss of any one rack"
	}
	return text
}

// setVerdict sets the verdict, and a headline that names the most severe finding.
func (rb *builder) setVerdict() {
	switch failure, degradation := rb.failure(), rb.degradation(); {
	case failure != "":
		rb.Verdict = Failing
		rb.Headline = failure
	case rb.unresponsive > 0:
		rb.Verdict = Degraded
		rb.Headline = fmt.Sprintf("WRITES MAY FAIL   %s %s for an unresponsive broker",
			partitions(rb.unresponsive), plural(rb.unresponsive, "waits", "wait"))
	case degradation != "" && rb.Writable == rb.Partitions:
		rb.Verdict = Degraded
		rb.Headline = "DEGRADED   writes work, but " + degradation
	case degradation != "":
		rb.Verdict = Degraded
		rb.Headline = "DEGRADED   " + degradation
	case len(rb.Unknown) > 0 || rb.Protection.Impaired > 0:
		rb.Verdict = Unknown
		rb.Headline = "NO FAILURE FOUND   but not everything could be read"
	case rb.Partitions == 0:
		rb.Verdict = Unknown
		rb.Headline = "NO PARTITIONS   there are no topics, or this user may not describe them"
	case rb.Protection.Protected == 0:
		rb.Verdict = OK
		rb.Headline = "HEALTHY   writes work; all topics are intentionally unprotected"
	default:
		rb.Verdict = OK
		rb.Headline = "HEALTHY   writes work, and all observers are caught up"
	}
}

// failure returns the headline of an outage or a loss of records, or "".
func (rb *builder) failure() string {
	const failing = "WRITES ARE FAILING   "
	below := fraction(rb.BelowMinISR, rb.Partitions) + plural(rb.BelowMinISR, " is", " are") + " below min.insync.replicas"
	noLeader := plural(rb.Leaderless, " has", " have") + " no leader"
	switch {
	case rb.BelowMinISR > 0 && rb.Leaderless > 0:
		return failing + below + ", " + number(rb.Leaderless) + noLeader
	case rb.BelowMinISR > 0:
		return failing + below
	case rb.Leaderless > 0:
		return failing + fraction(rb.Leaderless, rb.Partitions) + noLeader
	case rb.s.NoController && rb.unresponsive > 0:
		return "NO CONTROLLER   writes fail on " + partitions(rb.unresponsive)
	case rb.s.NoController:
		return "NO CONTROLLER   writes work until the next broker fails"
	case rb.diverged > 0:
		return fmt.Sprintf("RECORDS WERE LOST   the %s of %s %s lost records that an observer still has",
			plural(rb.diverged, "leader", "leaders"), partitions(rb.diverged), plural(rb.diverged, "has", "have"))
	}
	return ""
}

// degradation describes the most severe loss of redundancy, or returns "".
func (rb *builder) degradation() string {
	unhealthy := rb.faulty(func(f *fault) bool { return f.observer && f.condition != health.Unknown })
	down := rb.s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive || b.Unresponsive })
	stale := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Unpatched || b.Outdated })
	switch unprotected := rb.Protection.Unprotected; {
	case rb.UnderReplicated > 0:
		return partitions(rb.UnderReplicated) + plural(rb.UnderReplicated, " is", " are") + " under-replicated"
	case len(down) > 0:
		return subject("broker", down, "is", "are") + " unavailable"
	case len(rb.faulty(failedDirectory)) > 0:
		return "a log directory has failed"
	case len(unhealthy) > 0:
		return subject("observer", unhealthy, "is", "are") + " not caught up"
	case len(rb.Quorum.offline()) > 0:
		return subject("controller", rb.Quorum.offline(), "is", "are") + " offline"
	case len(stale) > 0:
		return subject("broker", stale, "does", "do") + " not apply the observer configuration"
	case rb.misconfigured:
		return "part of the observer configuration has no effect"
	case unprotected > 0:
		return fraction(unprotected, rb.Partitions) + plural(unprotected, " has", " have") + " no observer"
	}
	return ""
}
