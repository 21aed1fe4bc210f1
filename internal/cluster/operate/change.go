// Package operate plans and executes promotions, demotions, unclean elections and reassignments. Planning functions are
// pure functions of a [kafka.Snapshot], and reject unsafe operations with errors of kind errkind.Refused.
package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// refuse returns the error for an operation that a safety check rejects before anything is changed.
func refuse(format string, args ...any) error {
	return errkind.Refused.Errorf(format, args...)
}

// Change is a planned update of the observer configuration.
type Change struct {
	// Updates is empty if the configuration is already as requested. After is the resulting configuration.
	Updates kafka.ConfigUpdates
	After   kafka.Observers
	// Edits has an entry for each list that the request addresses.
	Edits []Edit
	// Notes describe side effects and limits of the change, one line each.
	Notes []string
	// Undo holds the command lines that restore the previous roles, in order.
	Undo []string
	// Brokers are the online brokers that the request selects.
	Brokers []int32
	// join and leave map topics to the brokers that are expected to join and leave their ISRs.
	join, leave map[string][]int32
	// topics are those to poll first; nil for all topics.
	topics []string
	// demotion is set if the change has no effect on unpatched brokers.
	demotion bool
}

// Edit is the effective list of a topic, or of [kafka.ClusterDefault], before and after a change.
type Edit struct {
	Topic         string
	Before, After kafka.ObserverList
}

func newChange() Change {
	return Change{Updates: kafka.ConfigUpdates{}, join: map[string][]int32{}, leave: map[string][]int32{}}
}

func (c *Change) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.Notes, text) {
		c.Notes = append(c.Notes, text)
	}
}

// resolve derives the resulting configuration and ISR changes from c.Updates. Brokers that r selects in the given
// scopes count even if their role stays, so that repeating an interrupted command resumes the wait.
func (c *Change) resolve(s *kafka.Snapshot, scopes []string, r Request) {
	c.After = s.Observers.With(c.Updates)
	c.Brokers = s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && r.selects(b) })
	for _, t := range s.Topics {
		before := s.Observers.Of(t.Name).List.Value
		after := c.After.Of(t.Name).List.Value
		requested := slices.ContainsFunc(scopes, func(scope string) bool { return governs(s, scope, t.Name) })
		for _, b := range s.Brokers {
			switch {
			case before.Contains(b) == after.Contains(b) && !(requested && r.selects(b)):
			case after.Contains(b):
				c.leave[t.Name] = append(c.leave[t.Name], b.ID)
			case b.Alive:
				c.join[t.Name] = append(c.join[t.Name], b.ID)
			}
		}
	}
	if len(c.leave) == 0 {
		_, c.topics = Pending(s, *c)
	}
}

// Cost is the effect of a demotion on availability, in partitions.
type Cost struct {
	// Shrunk counts the partitions whose ISR shrinks, and AtMinISR those of them left at min.insync.replicas.
	Shrunk, AtMinISR int
	// Deferred counts the partitions whose ISR keeps a demoted broker until more full replicas are in sync, and
	// Permanent those that keep it because they have fewer full replicas than min.insync.replicas.
	Deferred, Permanent int
	// LeaderChanges counts the partitions whose leadership moves.
	LeaderChanges int
	// NoObserver counts the partitions that get no observer because all their replicas would be listed.
	NoObserver int
}

// CostOf predicts the effect of the demotions in c.
func CostOf(s *kafka.Snapshot, c Change) Cost {
	var cost Cost
	after := *s
	after.Observers = c.After
	for t, p := range s.Partitions() {
		observer := func(b int32) bool { return after.Observer(t, p, b) }
		changed := func(b int32) bool { return slices.Contains(c.leave[t.Name], b) }
		demoted := func(b int32) bool { return changed(b) && observer(b) }
		if slices.ContainsFunc(p.Replicas, changed) && !slices.ContainsFunc(p.Replicas, observer) {
			cost.NoObserver++
		}
		if p.Leader == kafka.None || !slices.ContainsFunc(p.ISR, demoted) {
			continue
		}
		if health.AlwaysJoin(&after, t, p) {
			cost.Permanent++
			continue
		}
		if health.NeedsObservers(&after, t, p) {
			cost.Deferred++
			continue
		}
		cost.Shrunk++
		if health.FullInSync(&after, t, p) == health.MinISR(t, p) {
			cost.AtMinISR++
		}
		if demoted(p.Leader) {
			cost.LeaderChanges++
		}
	}
	return cost
}

// AffectsReplicas reports whether c promotes or demotes any existing replica.
func AffectsReplicas(s *kafka.Snapshot, c Change) bool {
	after := *s
	after.Observers = c.After
	for t, p := range s.Partitions() {
		if slices.ContainsFunc(p.Replicas, func(b int32) bool {
			return slices.Contains(c.join[t.Name], b) && s.Observer(t, p, b) ||
				slices.Contains(c.leave[t.Name], b) && after.Observer(t, p, b)
		}) {
			return true
		}
	}
	return false
}

// Pending returns the number of partitions whose ISR does not reflect c yet, and their topics. It skips leaderless
// partitions, and those whose ISR still needs a demoted broker.
func Pending(s *kafka.Snapshot, c Change) (partitions int, topics []string) {
	for t, p := range s.Partitions() {
		if p.Leader == kafka.None || !slices.ContainsFunc(p.Replicas, func(b int32) bool {
			if !slices.Contains(p.ISR, b) {
				return slices.Contains(c.join[t.Name], b)
			}
			return slices.Contains(c.leave[t.Name], b) && health.Established(s, t, p, b) && !health.NeedsObservers(s, t, p)
		}) {
			continue
		}
		partitions++
		if len(topics) == 0 || topics[len(topics)-1] != t.Name {
			topics = append(topics, t.Name)
		}
	}
	return partitions, topics
}

func count(ids []int32, f func(int32) bool) int {
	n := 0
	for _, id := range ids {
		if f(id) {
			n++
		}
	}
	return n
}

const (
	pollInterval = 100 * time.Millisecond
	pollBackoff  = 4 // the pause between polls, as a multiple of the last poll's duration
)

// CheckPatched returns an error naming the brokers that are marked [kafka.Broker.Unpatched], if any.
func CheckPatched(s *kafka.Snapshot) error {
	ids := s.BrokersWhere(func(b kafka.Broker) bool { return b.Unpatched })
	if len(ids) == 0 {
		return nil
	}
	return fmt.Errorf("there are no observers on %s: the patch is missing there; see 'observer-patch install --help'",
		textutil.Brokers(ids))
}

// Wait polls until all ISRs reflect an applied change, and calls progress with the number of pending partitions. It
// returns ctx.Err() if ctx ends first.
func Wait(ctx context.Context, client *kafka.Client, c Change, progress func(left int)) error {
	for topics := c.topics; ; {
		start := time.Now()
		now, err := client.Snapshot(ctx, topics...)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if gone := (*kafka.NoTopicError)(nil); errors.As(err, &gone) { // deleted in the meantime
			topics = slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return name == gone.Topic })
			continue
		}
		if err != nil {
			return err
		}
		if err := CheckPatched(now); err != nil && c.demotion {
			return err
		}
		if now.Observers.Reflects(c.Updates) {
			var left int
			left, topics = Pending(now, c)
			if left == 0 {
				return nil
			}
			progress(left)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(max(pollInterval, pollBackoff*time.Since(start))):
		}
	}
}

// PlanPolicy plans to set the promotion policy of the topics, or the cluster default.
func PlanPolicy(topics []string, policy kafka.Policy) safety.Plan {
	updates := kafka.ConfigUpdates{}
	for _, topic := range scopes(topics) {
		updates[kafka.SettingPromotion.Key(topic)] = new(string(policy))
	}
	return safety.Plan{Config: updates}
}
