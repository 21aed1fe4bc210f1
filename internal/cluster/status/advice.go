package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// addCauses reports failed nodes and the state of the observers.
func (rb *builder) addCauses() {
	var offline []string
	for _, b := range rb.Brokers {
		if !b.Alive {
			name := fmt.Sprintf("%s %d", roleName[b.Observer && b.listed == b.Replicas], b.ID)
			if b.Zone != "" {
				name += fmt.Sprintf(" (zone %s)", b.Zone)
			}
			offline = append(offline, name)
		}
	}
	for _, id := range rb.offlineControllers() {
		offline = append(offline, fmt.Sprintf("controller %d", id))
	}
	if len(offline) > 0 {
		text := "offline: " + joinTruncated(offline) + "."
		if q := rb.s.Quorum; q != nil && len(q.Alive()) < len(q.Voters) && 2*len(q.Alive()) > len(q.Voters) {
			text += " The controller quorum is intact."
		}
		rb.addCause("%s", text)
	}
	if rb.s.NoController {
		rb.addCause("No controller responds: the quorum is lost. Until it is restored, no leader can be elected,")
		rb.addCause("no broker can start, and no configuration can change.")
	}
	for _, b := range rb.Brokers {
		if b.Alive && b.outOfSync > 0 {
			rb.addCause("Broker %d is running, but is not in sync on %s.", b.ID, partitions(b.outOfSync))
		}
	}
	if len(rb.notElected) > 0 {
		rb.addCause("%s running, but Kafka elects no leader there: records may have been lost in a crash.",
			subject("Broker", rb.notElected, "is", "are"))
	}
	var unpatched, outdated, unresponsive []int32
	for _, b := range rb.s.Brokers {
		if b.Unpatched {
			unpatched = append(unpatched, b.ID)
		}
		if b.Outdated {
			outdated = append(outdated, b.ID)
		}
		if b.Unresponsive {
			unresponsive = append(unresponsive, b.ID)
		}
	}
	if len(unresponsive) > 0 {
		text := subject("Broker", unresponsive, "does", "do") + " not respond."
		if !rb.s.NoController {
			text += " Kafka detects broker failures within seconds: run this command again."
		}
		rb.addCause("%s", text)
	}
	if len(unpatched) > 0 {
		rb.addCause("%s without the patch: %s not know which brokers are observers.",
			subject("Broker", unpatched, "runs", "run"), plural(len(unpatched), "it does", "they do"))
	}
	if len(outdated) > 0 {
		rb.addCause("%s not applied the latest observer configuration.", subject("Broker", outdated, "has", "have"))
	}
	if throttled := slices.IndexFunc(rb.s.Topics, func(t kafka.Topic) bool { return t.Throttled != "" }); throttled >= 0 {
		rb.addCause("A reassignment of %s is not complete, and throttles replication: "+
			"finish it, or run 'observer-patch reassign --cancel'.", rb.s.Topics[throttled].Name)
	}
	rb.addObserverCauses()
}

// offlineControllers returns the dedicated controllers that are offline.
func (rb *builder) offlineControllers() []int32 {
	var out []int32
	if q := rb.s.Quorum; q != nil {
		for _, v := range q.Voters {
			if rb.s.Broker(v.ID).Host == "" && !slices.Contains(q.Alive(), v.ID) {
				out = append(out, v.ID)
			}
		}
	}
	return out
}

// addObserverCauses reports which observers are caught up, lagging or diverged.
func (rb *builder) addObserverCauses() {
	var caughtUp, helping []int32
	helped := 0
	for _, b := range rb.Brokers {
		switch {
		case !b.Observer || !b.Alive || b.Replicas == 0:
		case b.Diverged > 0:
			rb.addDivergedCause(b)
		case b.Lagging > 0:
			rb.addCause("Observer %d lags by %s on %s.", b.ID, textutil.Count(b.Behind, "record"), partitions(b.Lagging))
		case b.backfilling > 0:
			helping = append(helping, b.ID)
			helped += b.backfilling
		case b.unread == 0 && b.outOfSync == 0:
			caughtUp = append(caughtUp, b.ID)
		}
	}
	if len(helping) > 0 {
		rb.addCause("%s missing in-sync replicas of %s.", subject("Observer", helping, "replaces", "replace"),
			partitions(helped))
	}
	if len(rb.alwaysJoin) > 0 {
		rb.addCause("acks=all waits for the observers of %s: there are fewer full replicas than min.insync.replicas.",
			textutil.JoinFirst(rb.alwaysJoin))
	}
	if led := rb.Partitions - rb.Leaderless; len(caughtUp) > 0 && led > 0 {
		of := ""
		if rb.Leaderless > 0 {
			of = fmt.Sprintf(" of the %s that %s a leader", partitions(led), plural(led, "has", "have"))
		}
		rb.addCause("%s every record%s.", subject("Observer", caughtUp, "has", "have"), of)
	}
}

func (rb *builder) addDivergedCause(b Broker) {
	records, known := int64(0), true
	for _, l := range operate.DivergedReplicas(rb.s) {
		if l.Observer == b.ID {
			records += l.OnlyObserver.V
			known = known && l.OnlyObserver.Known
		}
	}
	keeps := "records"
	if known {
		keeps = textutil.Count(records, "record")
	}
	rb.addCause("Observer %d has stopped replicating %s: it keeps %s that %s lost.",
		b.ID, textutil.JoinFirst(operate.Diverged(rb.s, b.ID)), keeps,
		plural(b.Diverged, "the leader has", "their leaders have"))
}

// maxUnits is the number of brokers above which advice groups them by zone.
const maxUnits = 8

// minimalSet returns a minimal subset of brokers whose event recovers as many partitions as that of all of them.
func minimalSet(s *kafka.Snapshot, brokers []int32, event func([]int32) health.Event) ([]int32, health.Impact) {
	var units [][]int32
	zones := map[string]int{}
	for _, b := range brokers {
		zone := s.Broker(b).Rack
		if i, known := zones[zone]; known && len(brokers) > maxUnits {
			units[i] = append(units[i], b)
			continue
		}
		zones[zone] = len(units)
		units = append(units, []int32{b})
	}
	gain := func(i health.Impact) int { return i.Resumes + i.Led }
	chosen, impact := slices.Clone(brokers), health.ImpactOf(s, event(brokers))
	if gain(impact) == 0 {
		return nil, impact
	}
	for _, unit := range slices.Backward(units) { // by elimination, because some help only in combination
		fewer := slices.DeleteFunc(slices.Clone(chosen), func(b int32) bool { return slices.Contains(unit, b) })
		if i := health.ImpactOf(s, event(fewer)); gain(i) == gain(impact) {
			chosen, impact = fewer, i
		}
	}
	slices.Sort(chosen)
	return chosen, impact
}

// addActions lists the recovery steps.
func (rb *builder) addActions() {
	if rb.diverged > 0 {
		rb.addAction("observer-patch elect", "compares the diverged logs, and shows how to keep either one")
	}
	var offline, observers []int32
	for _, b := range rb.Brokers {
		if !b.Alive {
			offline = append(offline, b.ID)
		}
		if b.Alive && b.Observer && b.Diverged == 0 {
			observers = append(observers, b.ID)
		}
	}
	if rb.s.NoController {
		rb.addAction("start the offline controllers", "no data loss; a quorum needs a majority")
		rb.addAction("observer-patch help controllers", "explains recovery if their disks are lost")
		return
	}
	if rb.BelowMinISR+rb.Leaderless == 0 {
		if len(offline) > 0 {
			effect := "no data loss"
			if !slices.ContainsFunc(rb.Brokers, func(b Broker) bool { return !b.Alive && b.Replicas > 0 }) {
				effect = "or remove it with kafka-cluster.sh unregister: it has no replicas"
			}
			rb.addAction("start "+rb.formatBrokers(offline), effect)
		}
		if controllers := rb.offlineControllers(); len(controllers) > 0 {
			rb.addAction("start controller "+textutil.JoinIDs(controllers), "no data loss")
		}
		if rb.diverged == 0 && slices.ContainsFunc(rb.Brokers, func(b Broker) bool { return b.Alive && b.outOfSync > 0 }) {
			rb.addAction("observer-patch lag", "shows the lag of each replica")
		}
		return
	}
	if start, impact := minimalSet(rb.s, offline, func(b []int32) health.Event {
		return health.Event{Started: b}
	}); len(start) > 0 {
		effect := "writes resume on " + partitions(impact.Resumes)
		if impact.Led > 0 {
			effect = plural(impact.Resumes-impact.Led+1, "brings back ", "also brings back ") + plural(impact.Led,
				rb.firstLeaderless, partitions(impact.Led))
		}
		rb.addAction("start "+rb.formatBrokers(start), "no data loss; "+effect)
	} else if unknown := rb.s.BrokersWhere(kafka.Broker.RackUnknown); len(unknown) > 0 &&
		len(rb.s.Observers.Union().Racks) > 0 {
		rb.addAction("start "+rb.formatBrokers(unknown), "no data loss; full replicas among them rejoin the ISRs")
	}
	rb.suggestPromotion(observers)
	if rb.Leaderless > 0 {
		effect := "compares the remaining logs, and asks for confirmation"
		if len(rb.lastInSync) > 0 {
			effect = fmt.Sprintf("if %s %s: may lose records of %s", rb.formatBrokers(rb.lastInSync),
				plural(len(rb.lastInSync), "has lost its disk", "have lost their disks"),
				plural(rb.Leaderless, rb.firstLeaderless, partitions(rb.Leaderless)))
		}
		rb.addAction("observer-patch elect", effect)
	}
}

// suggestPromotion picks the observers to promote. While a partition is leaderless it suggests automatic promotion
// instead, which keeps the truncation guard in force.
func (rb *builder) suggestPromotion(observers []int32) {
	if promote, effect := rb.bestPromotion(rb.belowMinISR(true), observers); len(promote) > 0 {
		rb.addCause("Observers join automatically: %s.", effect)
	}
	manual := rb.belowMinISR(false)
	promote, effect := rb.bestPromotion(manual, observers)
	if len(promote) == 0 {
		return
	}
	var r operate.Request
	if len(rb.s.Observers.Overrides()) > 0 { // topics differ, so leave the healthy ones alone
		for _, t := range manual.Topics {
			if slices.ContainsFunc(promote, func(b int32) bool { return rb.s.Listed(t.Name, b) }) {
				r.Topics = append(r.Topics, t.Name)
			}
		}
	}
	if rb.Leaderless > 0 {
		rb.addAction(r.Command("auto on"), "no data loss; "+effect)
		return
	}
	// A listed rack cannot be split while any broker's rack is unknown.
	indivisible := slices.ContainsFunc(rb.s.Brokers, kafka.Broker.RackUnknown)
	for _, b := range promote {
		if rack := rb.s.Broker(b).Rack; !indivisible || !slices.Contains(rb.s.Observers.Union().Racks, rack) {
			r.Brokers = append(r.Brokers, b)
		} else if !slices.Contains(r.Racks, rack) {
			r.Racks = append(r.Racks, rack)
		}
	}
	rb.addAction(r.Command("promote"), "no data loss; "+effect)
}

// belowMinISR narrows the snapshot to the partitions below min.insync.replicas whose observers join automatically, or
// to those whose observers do not.
func (rb *builder) belowMinISR(automatic bool) *kafka.Snapshot {
	s := *rb.s
	s.Topics = nil
	for _, t := range rb.s.Topics {
		t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(p kafka.Partition) bool {
			return health.StateNow(&t, &p) != health.BelowMinISR || health.PromotesItself(rb.s, &t, &p) != automatic
		})
		if len(t.Partitions) > 0 {
			s.Topics = append(s.Topics, t)
		}
	}
	return &s
}

// bestPromotion returns the fewest observers that recover the most partitions of s, and describes the effect.
func (rb *builder) bestPromotion(s *kafka.Snapshot, observers []int32) (promote []int32, effect string) {
	promote, impact := minimalSet(s, observers, func(b []int32) health.Event { return health.Event{Promoted: b} })
	behind := int64(0)
	for _, b := range rb.Brokers {
		if slices.Contains(promote, b.ID) {
			behind += b.Behind
		}
	}
	effect = "writes resume on " + partitions(impact.Resumes)
	if behind > 0 {
		effect += fmt.Sprintf(" after it has replicated %s", textutil.Count(behind, "record"))
	}
	return promote, effect
}

// addWarnings lists the operations that would make the outage worse.
func (rb *builder) addWarnings() {
	if rb.s.NoController {
		rb.addWarning("Do not restart any broker: it could not register again.")
		return
	}
	led := rb.Partitions - rb.Leaderless
	var fragile []Broker
	for _, b := range rb.Brokers {
		if b.Alive && b.Leaderless > 0 {
			fragile = append(fragile, b)
		}
	}
	slices.SortStableFunc(fragile, func(a, b Broker) int { return cmp.Compare(b.Leaderless, a.Leaderless) })
	for i, b := range fragile {
		switch {
		case b.Leaderless == led && led > 1:
			rb.addWarning("Do not restart broker %d: it is the only leader left.", b.ID)
		case i < 3:
			rb.addWarning("Do not restart broker %d: it is the only in-sync replica of %s.", b.ID, partitions(b.Leaderless))
		}
	}
	if rb.BelowMinISR+rb.Leaderless+rb.diverged == 0 && rb.underReplicated > 0 {
		var stopping []int32
		stops := 0
		for _, b := range rb.Brokers {
			if b.Stops > 0 && b.Leaderless == 0 {
				stopping = append(stopping, b.ID)
				stops = max(stops, b.Stops)
			}
		}
		if len(stopping) > 0 {
			rb.addWarning("Do not restart broker %s: writes would stop on %s.", strings.Replace(textutil.JoinIDs(stopping),
				" and ", " or ", 1), plural(len(stopping), partitions(stops), "up to "+partitions(stops)))
		}
	}
	if len(rb.lastInSync) > 0 {
		rb.addWarning("Do not start %s with %s: %s would lose all records.",
			rb.formatBrokers(rb.lastInSync), plural(len(rb.lastInSync), "an empty disk", "empty disks"),
			plural(rb.Leaderless, rb.firstLeaderless, partitions(rb.Leaderless)))
	}
	for _, b := range rb.Brokers {
		if b.Diverged > 0 {
			rb.addWarning("Do not promote observer %d: it would truncate its log, and could no longer restore the records.",
				b.ID)
		}
	}
	if q := rb.s.Quorum; q != nil && len(q.Alive()) < len(q.Voters) && 2*(len(q.Alive())-1) <= len(q.Voters) {
		rb.addWarning("Do not lose another controller: the quorum would be lost.")
	}
}

// setVerdict sets the verdict and its headline.
func (rb *builder) setVerdict() {
	var counts []string
	if rb.BelowMinISR > 0 {
		counts = append(counts, fmt.Sprintf("%d of %s %s below min.insync.replicas",
			rb.BelowMinISR, partitions(rb.Partitions), plural(rb.BelowMinISR, "is", "are")))
	}
	if rb.Leaderless > 0 {
		of := ""
		if rb.BelowMinISR == 0 {
			of = " of " + partitions(rb.Partitions)
		}
		counts = append(counts, fmt.Sprintf("%d%s %s no leader", rb.Leaderless, of, plural(rb.Leaderless, "has", "have")))
	}
	controllers := rb.s.Quorum != nil && len(rb.s.Quorum.Alive()) < len(rb.s.Quorum.Voters)
	broken := slices.ContainsFunc(rb.s.Brokers, func(b kafka.Broker) bool {
		return !b.Alive || b.Unresponsive || b.Unpatched || b.Outdated
	})
	switch {
	case len(counts) > 0:
		rb.Verdict, rb.Headline = Failing, "WRITES ARE FAILING   "+strings.Join(counts, ", ")
	case rb.s.NoController:
		rb.Verdict, rb.Headline = Failing, "NO CONTROLLER   writes work until the next broker fails"
		if rb.unresponsive > 0 {
			rb.Headline = "NO CONTROLLER   writes fail on " + partitions(rb.unresponsive)
		}
	case rb.diverged > 0:
		rb.Verdict, rb.Headline = Failing, fmt.Sprintf("RECORDS WERE LOST   the %s of %s lost records that an observer "+
			"still has", plural(rb.diverged, "leader", "leaders"), partitions(rb.diverged)+plural(rb.diverged, " has", " have"))
	case rb.unresponsive > 0:
		rb.Verdict, rb.Headline = Degraded, fmt.Sprintf("WRITES MAY FAIL   %s %s for an unresponsive broker",
			partitions(rb.unresponsive), plural(rb.unresponsive, "waits", "wait"))
	case rb.underReplicated > 0:
		rb.Verdict, rb.Headline = Degraded, fmt.Sprintf("WRITES WORK   but %s %s under-replicated",
			partitions(rb.underReplicated), plural(rb.underReplicated, "is", "are"))
	case controllers || broken:
		rb.Verdict, rb.Headline = Degraded, "WRITES WORK   but something has failed"
	case rb.misconfigured:
		rb.Verdict, rb.Headline = Degraded, "WRITES WORK   but part of the observer configuration has no effect"
	case len(rb.Unknown) > 0:
		rb.Verdict, rb.Headline = Unknown, "NO FAILURE FOUND   but not everything could be read"
	case rb.Partitions == 0:
		rb.Verdict, rb.Headline = Unknown, "NO PARTITIONS   there are no topics, or this user may not describe them"
	default:
		rb.Verdict, rb.Headline = OK, fmt.Sprintf("ALL WRITES WORK   %s, no in-sync replica is missing",
			partitions(rb.Partitions))
	}
}

func (rb *builder) addCause(format string, args ...any) {
	rb.Cause = append(rb.Cause, fmt.Sprintf(format, args...))
}
func (rb *builder) addWarning(format string, args ...any) {
	rb.DoNot = append(rb.DoNot, fmt.Sprintf(format, args...))
}
func (rb *builder) addAction(command, effect string) { rb.Do = append(rb.Do, Action{command, effect}) }

// formatBrokers lists brokers, or names their zone if there are many.
func (rb *builder) formatBrokers(ids []int32) string {
	zone := rb.s.Broker(ids[0]).Rack
	if len(ids) > maxUnits && zone != "" && !slices.ContainsFunc(ids, func(b int32) bool {
		return rb.s.Broker(b).Rack != zone
	}) {
		return fmt.Sprintf("the %d brokers of zone %s", len(ids), zone)
	}
	return textutil.Brokers(ids)
}

// roleName is keyed by whether a broker only observes.
var roleName = map[bool]string{false: "broker", true: "observer"}

// joinTruncated joins up to maxUnits names, and counts the rest.
func joinTruncated(names []string) string {
	if len(names) > maxUnits {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxUnits], ", "), len(names)-maxUnits)
	}
	return strings.Join(names, ", ")
}

// subject begins a sentence: "Observers 4 and 5 have".
func subject(kind string, ids []int32, one, more string) string {
	return kind + plural(len(ids), " ", "s ") + textutil.JoinIDs(ids) + " " + plural(len(ids), one, more)
}

func plural(n int, one, more string) string {
	if n == 1 {
		return one
	}
	return more
}

func partitions(n int) string { return textutil.Count(n, "partition") }
