// Package operate plans and executes changes to a cluster: promotions (admitting observers to the ISR), demotions (the
// reverse), switchovers between sites, unclean elections and reassignments. Planning functions depend only on a
// [kafka.Snapshot], and refuse unsafe operations with errors of kind errkind.Refused.
package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// Change is a planned update of the observer configuration.
type Change struct {
	// Updates is empty if the configuration is already as requested. After is the resulting configuration.
	Updates kafka.ConfigUpdates
	After   kafka.Observers
	// Edits contains an entry for each observer list that the request applies to.
	Edits []Edit
	// Notes describe side effects and limits of the change, one line each.
	Notes []string
	// Undo holds the steps that restore the previous roles, in order.
	Undo []advice.Step
	// Brokers are the online brokers that the request selects.
	Brokers []int32
	// join and leave map topics to the brokers that are expected to join and leave their ISRs.
	join, leave map[string][]int32
	// topics lists the topics that [Wait] reads in its first poll. Nil means all topics.
	topics []string
}

// Edit is the effective observer list of a topic, or of [kafka.ClusterDefault], before and after a change.
type Edit struct {
	Topic         string
	Before, After kafka.ObserverList
}

// NewChange returns a change that does nothing yet.
func NewChange() Change {
	return Change{Updates: kafka.ConfigUpdates{}, join: map[string][]int32{}, leave: map[string][]int32{}}
}

// Note adds a sentence to Notes, unless it is there already.
func (c *Change) Note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.Notes, text) {
		c.Notes = append(c.Notes, text)
	}
}

// resolve derives the resulting configuration and the expected ISR changes from c.Updates. Each scope is a topic name
// or [kafka.ClusterDefault].
//
// Within these scopes, an ISR change is expected for every broker that the request selects, even if the broker already
// has the requested role. An interrupted command may have stored the role before the ISRs changed, and repeating the
// command must still wait for them.
func (c *Change) resolve(s *kafka.Snapshot, scopes []string, r Request) {
	ForgetIfRestored(s, c.Updates)
	ForgetUndonePromotions(s, c.Updates)
	c.After = s.Observers.With(c.Updates)
	c.Brokers = s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && r.selects(b) })
	for _, t := range s.Topics {
		before := s.Observers.Of(t.Name).List.Value
		after := c.After.Of(t.Name).List.Value
		requested := slices.ContainsFunc(scopes, func(scope string) bool { return governs(s, scope, t.Name) })
		for _, b := range s.Brokers {
			changed := before.Contains(b) != after.Contains(b)
			selected := requested && r.selects(b)
			switch {
			case !changed && !selected:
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
	// Shrunk counts the partitions whose ISR shrinks.
	Shrunk int
	// AtMinISR counts the demoted brokers' partitions that then need all members of their ISR to accept writes.
	AtMinISR int
	// Deferred counts the partitions whose ISR keeps a demoted broker until more full replicas are in sync. They have
	// automatic promotion, or the demotion would be refused.
	Deferred int
	// Permanent counts the partitions whose ISR keeps a demoted broker because they have fewer full replicas than
	// min.insync.replicas.
	Permanent int
	// Maintenance counts the partitions whose ISR keeps a demoted broker because their promotion policy is "always".
	Maintenance int
	// LeaderChanges counts the partitions whose leadership moves.
	LeaderChanges int
	// NoObserver counts the partitions that get no observer because all their replicas would be on the observer list.
	NoObserver int
}

func (c *Change) joins(p health.Partition, broker int32) bool {
	return slices.Contains(c.join[p.Topic.Name], broker)
}

func (c *Change) leaves(p health.Partition, broker int32) bool {
	return slices.Contains(c.leave[p.Topic.Name], broker)
}

// CostOf predicts the effect of the demotions in c.
func CostOf(s *kafka.Snapshot, c Change) Cost {
	var cost Cost
	after := *s
	after.Observers = c.After
	for p := range health.Partitions(&after) {
		listed := func(broker int32) bool { return c.leaves(p, broker) }
		demoted := func(broker int32) bool { return listed(broker) && p.IsObserver(broker) }
		if slices.ContainsFunc(p.Replicas, listed) && !p.HasObserver() {
			cost.NoObserver++
		}
		if slices.ContainsFunc(p.Replicas, listed) && p.State() == health.Writable && len(p.LastingISR()) == p.MinISR() {
			cost.AtMinISR++
		}

		switch {
		case !p.HasLeader() || !slices.ContainsFunc(p.ISR, demoted):
		case p.HasTooFewFullReplicas():
			cost.Permanent++
		case p.AlwaysPromotes():
			cost.Maintenance++
		case p.NeedsObservers():
			cost.Deferred++
		default:
			cost.Shrunk++
			if demoted(p.Leader) {
				cost.LeaderChanges++
			}
		}
	}
	return cost
}

// AffectsReplicas reports whether c promotes or demotes a replica of any partition that has a leader.
func AffectsReplicas(s *kafka.Snapshot, c Change) bool {
	for p := range health.Partitions(s) {
		for _, broker := range p.Replicas {
			promoted := c.joins(p, broker) && p.IsObserver(broker)
			demoted := c.leaves(p, broker) && p.Under(c.After).IsObserver(broker)
			if p.HasLeader() && (promoted || demoted) {
				return true
			}
		}
	}
	return false
}

// Pending returns the number of partitions whose ISR does not reflect c yet, and their topics. It skips leaderless
// partitions, and those whose ISR still needs a demoted broker.
func Pending(s *kafka.Snapshot, c Change) (partitions int, topics []string) {
	for p := range health.Partitions(s) {
		pending := func(broker int32) bool {
			if !p.InISR(broker) {
				return c.joins(p, broker)
			}
			return c.leaves(p, broker) && p.TreatsAsObserver(broker) && !p.NeedsObservers()
		}
		if p.HasLeader() && slices.ContainsFunc(p.Replicas, pending) {
			partitions++
			topics = append(topics, p.Topic.Name)
		}
	}
	return partitions, slices.Compact(topics)
}

// Wait polls until the brokers and all ISRs reflect an applied change. It calls progress with the number of pending
// partitions, or with 0 while the brokers have other lists. It returns ctx.Err() if ctx ends first.
func Wait(ctx context.Context, client *kafka.Client, c Change, progress func(left int)) error {
	topics := c.topics
	return safety.Poll(ctx, func() (bool, error) {
		now, err := client.Snapshot(ctx, topics...)
		if gone, ok := errors.AsType[*kafka.NoTopicError](err); ok { // deleted in the meantime
			topics = lo.Without(topics, gone.Topic)
			return false, nil
		}
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return false, err
		}

		var left int
		if now.Observers.Reflects(c.Updates) {
			left, topics = Pending(now, c)
			if left == 0 {
				return true, nil
			}
		}
		progress(left)
		return false, nil
	})
}

// Interruption replaces [context.Canceled] with a plain error, so that the caller can wrap it in a message that
// explains how to resume. For an error that wraps context.Canceled, the CLI would print only "interrupted".
func Interruption(err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted")
	}
	return err
}
