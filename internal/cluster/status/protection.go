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

// Protection counts the partitions by their [health.Protection]. The counts add up to all partitions.
type Protection struct {
	Protected   int `json:"protected"`
	Impaired    int `json:"impaired"`
	Unprotected int `json:"unprotected"`
	Exempt      int `json:"exempt"`
	// Unknown counts those whose observer list is unreadable, or appears to come from the brokers' observer.ids file.
	Unknown int `json:"unknown"`
	// UnprotectedTopics are the topics with an unprotected partition, sorted.
	UnprotectedTopics []string `json:"unprotectedTopics"`
}

// String summarizes the coverage in one line.
func (p Protection) String() string {
	text := fraction(p.Protected, p.Protected+p.Impaired+p.Unprotected+p.Exempt+p.Unknown)
	for _, part := range []struct {
		n    int
		what string
	}{{p.Impaired, "without a healthy observer"}, {p.Unknown, "unknown"}, {p.Exempt, "intentionally unprotected"}} {
		if part.n > 0 {
			text += fmt.Sprintf("; %s %s", number(part.n), part.what)
		}
	}
	if p.Unprotected > 0 {
		text += "; unprotected: " + textutil.JoinFirst(p.UnprotectedTopics)
	}
	return text
}

func (rb *builder) countProtection(t *kafka.Topic, p *kafka.Partition) {
	unknown := rb.s.Observers.Unknown
	for _, id := range p.Replicas {
		if !rb.s.Observers.Unknown && health.PresumedObserver(rb.s, t, p, id) {
			unknown = true
			rb.fromFile = insert(rb.fromFile, id)
		}
	}
	switch protection, total := health.ProtectionOf(rb.s, t, p), &rb.Protection; {
	case unknown:
		total.Unknown++
	case protection == health.Protected:
		total.Protected++
	case protection == health.Impaired:
		total.Impaired++
	case protection == health.Exempt || slices.Contains(rb.options.IgnoreTopics, t.Name):
		total.Exempt++
	default:
		total.Unprotected++
		total.UnprotectedTopics = insert(total.UnprotectedTopics, t.Name)
	}
	if health.NoSpareReplica(rb.s, t, p) {
		rb.noSpare = append(rb.noSpare, health.Name(t, p))
	}
	observer := func(id int32) bool { return rb.s.Observer(t, p, id) }
	if health.AlwaysJoin(rb.s, t, p) && slices.ContainsFunc(p.Replicas, observer) {
		rb.alwaysJoin = append(rb.alwaysJoin, health.Name(t, p))
	}
}

// addProtection lists the steps that give every partition an observer and a spare full replica.
func (rb *builder) addProtection() {
	if slices.ContainsFunc(rb.Brokers, func(b Broker) bool {
		return b.Conditions[health.Offline]+b.Conditions[health.Stalled] > 0
	}) {
		return // repairs come first: such brokers block reassignments, and their logs may turn out to have diverged
	}
	unlisted := slices.DeleteFunc(slices.Clone(rb.Protection.UnprotectedTopics), rb.listsBroker)
	protect := "observer-patch protect --all"
	deleted := func(topic string) bool { return rb.s.Topic(topic) == nil }
	if ignored := slices.DeleteFunc(slices.Clone(rb.options.IgnoreTopics), deleted); len(ignored) > 0 {
		protect += " --ignore-topic " + textutil.ShellQuote(strings.Join(ignored, ","))
	}
	switch {
	case rb.UnderReplicated+rb.unresponsive > 0: // repairs come first, and a promoted observer may still be needed
	case len(rb.fromFile) > 0:
		r := operate.Request{Brokers: rb.fromFile}
		_, err := operate.PlanDemotion(rb.s, r)
		r.IgnoreFile = err != nil // under automatic promotion, any member of an ISR may be in the file too
		rb.addAction(r.Command("demote"), "if observer.ids has that list: stores it in the cluster")
	case len(unlisted) > 0:
		rb.suggestObservers(unlisted, protect)
	case rb.Protection.Unprotected > 0:
		rb.addAction(protect, "adds an observer to "+partitions(rb.Protection.Unprotected))
	case len(rb.noSpare) > 0 && rb.canAddSpare():
		rb.addAction(protect, "adds full replicas, so that a broker can restart without failed writes")
	}
}

// listsBroker reports whether the topic's observer list may name a broker of the cluster.
func (rb *builder) listsBroker(topic string) bool {
	return slices.ContainsFunc(rb.s.Brokers, rb.s.Observers.Of(topic).List.Value.MayContain)
}

// canAddSpare reports whether a broker is available for a partition that has no spare full replica.
func (rb *builder) canAddSpare() bool {
	for t, p := range rb.s.Partitions() {
		free := func(b kafka.Broker) bool {
			return b.Alive && !rb.s.Listed(t.Name, b.ID) && !slices.Contains(p.Replicas, b.ID)
		}
		if health.NoSpareReplica(rb.s, t, p) && !slices.Contains(rb.options.IgnoreTopics, t.Name) &&
			!rb.s.Observers.Exempt(t.Name) && slices.ContainsFunc(rb.s.Brokers, free) {
			return true
		}
	}
	return false
}

// suggestObservers fills the empty observer list of the topics. They never had one, or a promotion was not undone.
// A broker that is needed as a full replica is demoted with the protect command line, which also replaces it.
func (rb *builder) suggestObservers(topics []string, protect string) {
	defaults := rb.s.Observers.Of(kafka.ClusterDefault).List.Value
	if rb.listsBroker(kafka.ClusterDefault) {
		rb.addAction(operate.Request{Brokers: defaults.IDs, Racks: defaults.Racks, Topics: topics}.Command("demote"),
			"lists the cluster's observers again, as after a failover")
	} else if candidates := rb.observerCandidates(); len(candidates) > 0 {
		rb.addAction(operate.Request{Brokers: candidates[len(candidates)-1:]}.Command("demote"),
			"if this broker is meant to be the observer; then run status again")
	} else {
		rb.addAction("choose or add an observer broker", "then run '"+protect+" --observer ID'")
	}
}

// observerCandidates returns the live brokers that are placed like observers: last in each of their assignments,
// after more than min.insync.replicas others. The one with the most replicas comes last.
func (rb *builder) observerCandidates() []int32 {
	needed := map[int32]bool{}
	for t, p := range rb.s.Partitions() {
		for i, id := range p.Replicas {
			needed[id] = needed[id] || i < len(p.Replicas)-1 || i <= health.MinISR(t, p)
		}
	}
	candidates := rb.s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !needed[b.ID] })
	slices.SortStableFunc(candidates, func(a, b int32) int {
		return cmp.Compare(rb.byID[a].Replicas, rb.byID[b].Replicas)
	})
	return candidates
}
