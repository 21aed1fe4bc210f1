package status

import (
	"fmt"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/textutil"
)

// Availability summarizes in one line which partitions accept writes.
func (r *Report) Availability() string {
	text := fraction(r.Writable, r.Partitions) + plural(r.Partitions, " accepts writes", " accept writes")
	if uncertain := r.Uncertain(); uncertain > 0 {
		text += "; " + number(uncertain) + " may not"
	}
	if r.SurvivesRackLoss {
		text += ", also after the loss of any one rack"
	}
	return text
}

// Uncertain counts the partitions that are known neither to accept writes nor to reject them.
func (r *Report) Uncertain() int { return r.Partitions - r.Writable - r.rejecting() - r.Hanging }

func (rb *builder) survivesRackLoss() bool {
	harmless := func(r RackImpact) bool { return r.Stops == 0 && r.LosesQuorum == kafka.Known(false) }
	hasRack := func(b Broker) bool { return b.Rack != "" }
	return rb.Verdict == OK && len(rb.Racks) > 1 && lo.EveryBy(rb.Racks, harmless) && lo.EveryBy(rb.Brokers, hasRack)
}

// verdict returns the verdict, and a headline that names the most severe finding.
func (rb *builder) verdict() (verdict Verdict, headline string) {
	failure := rb.failure()
	degradation := rb.degradation()
	switch {
	case failure != "":
		return Failing, failure
	case rb.unresponsive > 0:
		return Degraded, fmt.Sprintf("WRITES MAY FAIL   %s %s for an unresponsive broker",
			partitions(rb.unresponsive), plural(rb.unresponsive, "waits", "wait"))
	case rb.Recovery != nil:
		return Degraded, "RECOVERY IS OPEN   " + rb.recoveryHeadline()
	case rb.switchover != nil:
		return Degraded, "DEGRADED   the switchover to " + textutil.JoinAnd(rb.switchover.Racks) + " is not finished"
	case degradation != "" && rb.Writable == rb.Partitions:
		return Degraded, "DEGRADED   writes work, but " + degradation
	case degradation != "":
		return Degraded, "DEGRADED   " + degradation
	case len(rb.Unknown) > 0 || rb.Protection.Impaired > 0:
		return Unknown, "NO FAILURE FOUND   but not everything could be read"
	case rb.Partitions == 0:
		return Unknown, "NO PARTITIONS   there are no topics, or this user may not describe them"
	case rb.Protection.Protected == 0:
		return OK, "HEALTHY   writes work; all topics are intentionally unprotected"
	}
	return OK, "HEALTHY   writes work, and all observers are caught up"
}

func (rb *builder) recoveryHeadline() string {
	left := "the recovery is not finished"
	switch open := rb.Recovery; {
	case open.Phase == state.Electing:
		left = "a failover is not finished"
	case open.Phase == state.Salvaging:
		left = "a salvage is not finished"
	case rb.returned:
		return "lost records are back, and wait for a salvage"
	case open.Groups || open.Transactions:
		left = "consumers may skip records, or hang"
	case open.MissesRecords():
		left = "acknowledged records may be missing"
	case len(open.WrittenOff) > 0:
		left = "lost brokers are not replaced yet"
	case open.Relaxed():
		left = "durability is lowered"
	}

	if rb.Writable < rb.Partitions {
		return left
	}
	return "writes work, but " + left
}

// failure returns the headline of an outage or a loss of records, or "".
func (rb *builder) failure() string {
	const failing = "WRITES ARE FAILING   "
	var outages []string
	add := func(n int, one, more, problem string) {
		count := number(n)
		if len(outages) == 0 {
			count = fraction(n, rb.Partitions)
		}
		if n > 0 {
			outages = append(outages, count+" "+plural(n, one, more)+" "+problem)
		}
	}

	add(rb.BelowMinISR, "is", "are", "below min.insync.replicas")
	add(rb.Leaderless, "has", "have", "no leader")
	add(rb.Refused.MaxLag, "has", "have", "no remote copy within observer.max.lag.ms")
	add(rb.Refused.Lease, "has", "have", "a leader whose observer.lease.ms has expired")
	switch {
	case len(outages) > 0:
		return failing + strings.Join(outages, ", ")
	case rb.Hanging > 0:
		return fmt.Sprintf("WRITES ARE HANGING   %s %s for in-sync replicas that do not fetch",
			fraction(rb.Hanging, rb.Partitions), plural(rb.Hanging, "waits", "wait"))
	case rb.s.NoController && len(rb.unreachable()) > 0:
		return fmt.Sprintf("CANNOT REACH   any controller, or %s", textutil.Brokers(rb.unreachable()))
	case rb.s.NoController:
		return "NO CONTROLLER   writes work until the next broker fails"
	case len(rb.soleCopies) > 0:
		return "LEADERS LOST THEIR LOGS   only observers have the records of " + partitions(len(rb.soleCopies))
	case rb.diverged > 0 && !rb.returned:
		return fmt.Sprintf("RECORDS WERE LOST   the %s of %s %s lost records that another replica still has",
			plural(rb.diverged, "leader", "leaders"), partitions(rb.diverged), plural(rb.diverged, "has", "have"))
	}
	return ""
}

// degradation describes the most severe loss of redundancy, or returns "".
func (rb *builder) degradation() string {
	unhealthy := rb.faulty(func(f *fault) bool { return f.observer && f.condition != health.Unknown })
	down := rb.s.BrokersWhere(unavailable)
	stale := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Outdated })
	unprotected := rb.Protection.Unprotected
	switch {
	case rb.UnderReplicated > 0:
		return partitions(rb.UnderReplicated) + plural(rb.UnderReplicated, " is", " are") + " under-replicated"
	case len(down) > 0:
		return subject("broker", down, "is", "are") + " unavailable"
	case len(rb.faulty(failedDirectory)) > 0:
		return "a log directory has failed"
	case len(rb.unsaved) > 0:
		return "a replica has stopped, because it could not save records"
	case len(unhealthy) > 0:
		return subject("observer", unhealthy, "is", "are") + " not caught up"
	case len(rb.Quorum.offline()) > 0:
		return subject("controller", rb.Quorum.offline(), "is", "are") + " offline"
	case state.LacksVoters(rb.s):
		return "the recovered quorum has only " + textutil.Count(len(rb.Quorum.Controllers), "controller")
	case len(stale) > 0:
		return subject("broker", stale, "does", "do") + " not apply the observer configuration"
	case len(rb.gates.nearMaxLag) > 0:
		return "no remote copy keeps up with observer.max.lag.ms"
	case rb.misconfigured:
		return "part of the observer configuration has no effect"
	case len(rb.oneFull) > 0:
		return partitions(len(rb.oneFull)) + plural(len(rb.oneFull), " has", " have") + " only one full replica"
	case unprotected > 0:
		return fraction(unprotected, rb.Partitions) + plural(unprotected, " has", " have") + " no observer"
	case rb.Drift != nil && rb.Drift.Short > 0:
		return partitions(rb.Drift.Short) + plural(rb.Drift.Short, " has", " have") + " fewer replicas than the layout"
	}
	return ""
}
