package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// causes describes what has failed, and how far the observers are.
func (m *maker) causes() {
	var dead []string
	for _, b := range m.Brokers {
		if !b.Alive {
			name := fmt.Sprintf("%s %d", kind[b.Observer], b.ID)
			if b.Zone != "" {
				name += fmt.Sprintf(" (zone %s)", b.Zone)
			}
			dead = append(dead, name)
		}
	}
	for _, id := range m.deadControllers() {
		dead = append(dead, fmt.Sprintf("controller %d", id))
	}
	if len(dead) > 0 {
		text := "offline: " + many(dead) + "."
		if q := m.s.Quorum; q != nil && len(q.Alive()) < len(q.Voters) && 2*len(q.Alive()) > len(q.Voters) {
			text += " The controller quorum is intact."
		}
		m.addCause("%s", text)
	}
	if m.s.NoController {
		m.addCause("No controller responds: the quorum is lost. Until it is restored, no leader can be elected,")
		m.addCause("no broker can start, and no configuration can change.")
	}
	for _, b := range m.Brokers {
		if b.Alive && b.slow > 0 {
			m.addCause("Broker %d is running, but is not in sync on %s.", b.ID, partitions(b.slow))
		}
	}
	if len(m.notElected) > 0 {
		m.addCause("%s running, but Kafka elects no leader there: records may have been lost in a crash.", subject("Broker", m.notElected, "is", "are"))
	}
	var unpatched, outdated, silent []int32
	for _, b := range m.s.Brokers {
		if b.Unpatched {
			unpatched = append(unpatched, b.ID)
		}
		if b.Outdated {
			outdated = append(outdated, b.ID)
		}
		if b.Silent {
			silent = append(silent, b.ID)
		}
	}
	if len(silent) > 0 {
		text := subject("Broker", silent, "does", "do") + " not respond."
		if !m.s.NoController {
			text += " Kafka detects broker failures within seconds: run this command again."
		}
		m.addCause("%s", text)
	}
	if len(unpatched) > 0 {
		m.addCause("%s without the patch: %s not know which brokers are observers.", subject("Broker", unpatched, "runs", "run"), plural(len(unpatched), "it does", "they do"))
	}
	if len(outdated) > 0 {
		m.addCause("%s not applied the latest observer configuration.", subject("Broker", outdated, "has", "have"))
	}
	if throttled := slices.IndexFunc(m.s.Topics, func(t kafka.Topic) bool { return t.Throttled != "" }); throttled >= 0 {
		m.addCause("A reassignment of %s is not complete, and throttles replication: finish it, or run 'observer-patch reassign --cancel'.", m.s.Topics[throttled].Name)
	}
	m.observerCauses()
}

// deadControllers returns the dead controllers that are not brokers, too.
func (m *maker) deadControllers() []int32 {
	var out []int32
	if q := m.s.Quorum; q != nil {
		for _, v := range q.Voters {
			if m.s.Broker(v.ID).Host == "" && !slices.Contains(q.Alive(), v.ID) {
				out = append(out, v.ID)
			}
		}
	}
	return out
}

// observerCauses describes which observers have everything, which do not, and which have stopped replicating.
func (m *maker) observerCauses() {
	var complete, helping []int32
	helped := 0
	for _, b := range m.Brokers {
		switch {
		case !b.Observer || !b.Alive || b.Replicas == 0:
		case b.Diverged > 0:
			m.stoppedCopying(b)
		case b.Lagging > 0:
			m.addCause("Observer %d lags by %s on %s.", b.ID, textutil.Count(b.Behind, "record"), partitions(b.Lagging))
		case b.helps > 0:
			helping = append(helping, b.ID)
			helped += b.helps
		case b.unread == 0:
			complete = append(complete, b.ID)
		}
	}
	if len(helping) > 0 {
		m.addCause("%s missing in-sync replicas of %s.", subject("Observer", helping, "replaces", "replace"), partitions(helped))
	}
	for _, id := range m.s.Observers.IDs {
		if !slices.ContainsFunc(m.Brokers, func(b Broker) bool { return b.ID == id }) {
			m.addCause("Broker %d is in observer.broker.ids, but not in the cluster: 'observer-patch promote %d' removes it from the list.", id, id)
		}
	}
	if led := m.Partitions - m.Leaderless; len(complete) > 0 && led > 0 {
		of := ""
		if m.Leaderless > 0 {
			of = fmt.Sprintf(" of the %s that %s a leader", partitions(led), plural(led, "has", "have"))
		}
		m.addCause("%s every record%s.", subject("Observer", complete, "has", "have"), of)
	}
}

func (m *maker) stoppedCopying(b Broker) {
	records, known := int64(0), true
	for _, l := range operate.DivergedReplicas(m.s) {
		if l.Observer == b.ID {
			records += l.OnlyObserver.V
			known = known && l.OnlyObserver.Known
		}
	}
	keeps := "records"
	if known {
		keeps = textutil.Count(records, "record")
	}
	m.addCause("Observer %d has stopped replicating %s: it keeps %s that %s lost.", b.ID, textutil.JoinFirst(operate.Diverged(m.s, b.ID)), keeps,
		plural(b.Diverged, "the leader has", "their leaders have"))
}

// maxUnits is up to how many brokers are considered one by one; more are considered by zone.
const maxUnits = 8

// best returns the fewest brokers whose event brings back the most partitions.
func (m *maker) best(brokers []int32, event func([]int32) operate.Event) ([]int32, operate.Impact) {
	var units [][]int32
	zones := map[string]int{}
	for _, b := range brokers {
		zone := m.s.Broker(b).Rack
		if i, known := zones[zone]; known && len(brokers) > maxUnits {
			units[i] = append(units[i], b)
			continue
		}
		zones[zone] = len(units)
		units = append(units, []int32{b})
	}
	gain := func(i operate.Impact) int { return i.Resumes + i.Led }
	chosen, impact := slices.Clone(brokers), operate.ImpactOf(m.s, event(brokers))
	if gain(impact) == 0 {
		return nil, impact
	}
	for _, unit := range slices.Backward(units) { // some only help together
		fewer := slices.DeleteFunc(slices.Clone(chosen), func(b int32) bool { return slices.Contains(unit, b) })
		if i := operate.ImpactOf(m.s, event(fewer)); gain(i) == gain(impact) {
			chosen, impact = fewer, i
		}
	}
	slices.Sort(chosen)
	return chosen, impact
}

// actions lists the commands that help.
func (m *maker) actions() {
	if m.diverged > 0 {
		m.addAction("observer-patch elect", "compares the diverged logs, and shows how to keep either one")
	}
	var dead, observers []int32
	for _, b := range m.Brokers {
		if !b.Alive {
			dead = append(dead, b.ID)
		}
		if b.Alive && b.Observer && b.Diverged == 0 {
			observers = append(observers, b.ID)
		}
	}
	if m.s.NoController {
		m.addAction("start the offline controllers", "no data loss; a quorum needs a majority")
		m.addAction("observer-patch help controllers", "explains recovery if their disks are lost")
		return
	}
	if m.BelowMinISR+m.Leaderless == 0 {
		if len(dead) > 0 {
			effect := "no data loss"
			if !slices.ContainsFunc(m.Brokers, func(b Broker) bool { return !b.Alive && b.Replicas > 0 }) {
				effect = "or remove it with kafka-cluster.sh unregister: it has no replicas"
			}
			m.addAction("start "+m.group(dead), effect)
		}
		if controllers := m.deadControllers(); len(controllers) > 0 {
			m.addAction("start controller "+textutil.JoinIDs(controllers), "no data loss")
		}
		if m.diverged == 0 && slices.ContainsFunc(m.Brokers, func(b Broker) bool { return b.Alive && b.slow > 0 }) {
			m.addAction("observer-patch lag", "shows the lag of each replica")
		}
		return
	}
	if start, impact := m.best(dead, func(b []int32) operate.Event { return operate.Event{Started: b} }); len(start) > 0 {
		effect := "writes resume on " + partitions(impact.Resumes)
		if impact.Led > 0 {
			effect = plural(impact.Resumes-impact.Led+1, "brings back ", "also brings back ") + plural(impact.Led, m.first, partitions(impact.Led))
		}
		m.addAction("start "+m.group(start), "no data loss; "+effect)
	}
	m.promotion(observers)
	if m.Leaderless > 0 {
		effect := "compares the remaining logs, and asks for confirmation"
		if len(m.lastInSync) > 0 {
			effect = fmt.Sprintf("if %s %s: may lose records of %s", m.group(m.lastInSync),
				plural(len(m.lastInSync), "has lost its disk", "have lost their disks"), plural(m.Leaderless, m.first, partitions(m.Leaderless)))
		}
		m.addAction("observer-patch elect", effect)
	}
}

// promotion suggests which observers to promote. While a partition has no leader, observers stay observers: only
// then do they keep what a leader may have lost when it comes back.
func (m *maker) promotion(observers []int32) {
	promote, impact := m.best(observers, func(b []int32) operate.Event { return operate.Event{Promoted: b} })
	if len(promote) == 0 {
		return
	}
	command, behind := "observer-patch promote", int64(0)
	for _, b := range m.Brokers {
		if slices.Contains(promote, b.ID) {
			command += fmt.Sprintf(" %d", b.ID)
			behind += b.Behind
		}
	}
	effect := "writes resume on " + partitions(impact.Resumes)
	if behind > 0 {
		effect += fmt.Sprintf(" after it has replicated %s", textutil.Count(behind, "record"))
	}
	switch {
	case m.s.Observers.AutoPromotion:
		m.addCause("Automatic promotion is on: %s.", effect)
		return
	case m.Leaderless > 0:
		command = "observer-patch auto on"
	}
	m.addAction(command, "no data loss; "+effect)
}

// warnings lists what would make it worse.
func (m *maker) warnings() {
	if m.s.NoController {
		m.addWarning("Do not restart any broker: it could not register again.")
		return
	}
	led := m.Partitions - m.Leaderless
	var fragile []Broker
	for _, b := range m.Brokers {
		if b.Alive && b.Leaderless > 0 {
			fragile = append(fragile, b)
		}
	}
	slices.SortStableFunc(fragile, func(a, b Broker) int { return cmp.Compare(b.Leaderless, a.Leaderless) })
	for i, b := range fragile {
		switch {
		case b.Leaderless == led && led > 1:
			m.addWarning("Do not restart broker %d: it is the only leader left.", b.ID)
		case i < 3:
			m.addWarning("Do not restart broker %d: it is the only in-sync replica of %s.", b.ID, partitions(b.Leaderless))
		}
	}
	if m.BelowMinISR+m.Leaderless+m.diverged == 0 && m.underReplicated > 0 {
		var stopping []int32
		stops := 0
		for _, b := range m.Brokers {
			if b.Stops > 0 && b.Leaderless == 0 {
				stopping = append(stopping, b.ID)
				stops = max(stops, b.Stops)
			}
		}
		if len(stopping) > 0 {
			m.addWarning("Do not restart broker %s: writes would stop on %s.", strings.Replace(textutil.JoinIDs(stopping), " and ", " or ", 1), plural(len(stopping), partitions(stops), "up to "+partitions(stops)))
		}
	}
	if len(m.lastInSync) > 0 {
		m.addWarning("Do not start %s with %s: %s would lose all records.", m.group(m.lastInSync), plural(len(m.lastInSync), "an empty disk", "empty disks"),
			plural(m.Leaderless, m.first, partitions(m.Leaderless)))
	}
	for _, b := range m.Brokers {
		if b.Diverged > 0 {
			m.addWarning("Do not change observer.broker.ids: observer %d would delete the records that it keeps.", b.ID)
		}
	}
	if q := m.s.Quorum; q != nil && len(q.Alive()) < len(q.Voters) && 2*(len(q.Alive())-1) <= len(q.Voters) {
		m.addWarning("Do not lose another controller: the quorum would be lost.")
	}
}

// verdict sets the verdict and its headline.
func (m *maker) verdict() {
	var counts []string
	if m.BelowMinISR > 0 {
		counts = append(counts, fmt.Sprintf("%d of %s %s below min.insync.replicas", m.BelowMinISR, partitions(m.Partitions), plural(m.BelowMinISR, "is", "are")))
	}
	if m.Leaderless > 0 {
		of := ""
		if m.BelowMinISR == 0 {
			of = " of " + partitions(m.Partitions)
		}
		counts = append(counts, fmt.Sprintf("%d%s %s no leader", m.Leaderless, of, plural(m.Leaderless, "has", "have")))
	}
	controllers := m.s.Quorum != nil && len(m.s.Quorum.Alive()) < len(m.s.Quorum.Voters)
	broken := slices.ContainsFunc(m.s.Brokers, func(b kafka.Broker) bool { return !b.Alive || b.Silent || b.Unpatched || b.Outdated })
	switch {
	case len(counts) > 0:
		m.Verdict, m.Headline = Failing, "WRITES ARE FAILING   "+strings.Join(counts, ", ")
	case m.s.NoController:
		m.Verdict, m.Headline = Failing, "NO CONTROLLER   writes work until the next broker fails"
		if m.silent > 0 {
			m.Headline = "NO CONTROLLER   writes fail on " + partitions(m.silent)
		}
	case m.diverged > 0:
		m.Verdict, m.Headline = Failing, fmt.Sprintf("RECORDS WERE LOST   the %s of %s lost records that an observer still has", plural(m.diverged, "leader", "leaders"), partitions(m.diverged)+plural(m.diverged, " has", " have"))
	case m.silent > 0:
		m.Verdict, m.Headline = Degraded, fmt.Sprintf("WRITES MAY FAIL   %s %s for an unresponsive broker", partitions(m.silent), plural(m.silent, "waits", "wait"))
	case m.underReplicated > 0:
		m.Verdict, m.Headline = Degraded, fmt.Sprintf("WRITES WORK   but %s %s under-replicated", partitions(m.underReplicated), plural(m.underReplicated, "is", "are"))
	case controllers || broken:
		m.Verdict, m.Headline = Degraded, "WRITES WORK   but something has failed"
	case len(m.Unknown) > 0:
		m.Verdict, m.Headline = Unknown, "NO FAILURE FOUND   but not everything could be read"
	case m.Partitions == 0:
		m.Verdict, m.Headline = Unknown, "NO PARTITIONS   there are no topics, or this user may not describe them"
	default:
		m.Verdict, m.Headline = OK, fmt.Sprintf("ALL WRITES WORK   %s, no in-sync replica is missing", partitions(m.Partitions))
	}
}

func (m *maker) addCause(format string, args ...any) {
	m.Cause = append(m.Cause, fmt.Sprintf(format, args...))
}
func (m *maker) addWarning(format string, args ...any) {
	m.DoNot = append(m.DoNot, fmt.Sprintf(format, args...))
}
func (m *maker) addAction(command, effect string) { m.Do = append(m.Do, Action{command, effect}) }

// group names brokers; many of one zone by the zone.
func (m *maker) group(ids []int32) string {
	zone := m.s.Broker(ids[0]).Rack
	if len(ids) > maxUnits && zone != "" && !slices.ContainsFunc(ids, func(b int32) bool { return m.s.Broker(b).Rack != zone }) {
		return fmt.Sprintf("the %d brokers of zone %s", len(ids), zone)
	}
	return textutil.Brokers(ids)
}

// kind names a broker by whether it is an observer.
var kind = map[bool]string{false: "broker", true: "observer"}

// many joins names, and counts what does not fit into a line.
func many(names []string) string {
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
