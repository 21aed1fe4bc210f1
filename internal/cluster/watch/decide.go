package watch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// decide returns the next promotion or demotion. It returns an error if an action is needed but cannot be taken, and
// nil for both if there is nothing to do. It is a pure function.
func decide(now situation) (*action, error) {
	a, err := now.nextPromotion()
	if a == nil {
		demotion, demotionErr := now.nextDemotion()
		a = demotion
		err = cmp.Or(err, demotionErr)
	}

	switch {
	case a == nil:
		return nil, err
	case now.Pending != nil:
		return nil, errors.New("the outcome of the last action is not known yet")
	case now.s.NoController:
		return nil, errNoController
	}
	return a, nil
}

// configUnsettled returns an error if the observer settings of s may be outdated. That is the case if the responsive
// brokers disagree, or if they may be disconnected from the cluster. It ignores the state that this tool stores in the
// configuration, so that a promotion does not wait for a new layout to propagate.
func configUnsettled(s *kafka.Snapshot) error {
	if s.Observers.Unknown {
		return errors.New("the observer configuration cannot be read: " + strings.Join(s.Missing, "; "))
	}
	if ids := s.BrokersWhere(func(b kafka.Broker) bool { return b.OutdatedSettings }); len(ids) > 0 {
		return fmt.Errorf("the observer configuration differs on %s", textutil.Brokers(ids))
	}
	if s.NoController {
		return errNoController
	}
	// Without a known quorum, as in ZooKeeper mode, a disconnected broker can only be recognized by the silence of the
	// brokers that it believes to be alive.
	alive := s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive })
	silent := s.BrokersWhere(func(b kafka.Broker) bool { return b.Unresponsive })
	if s.Quorum == nil && 2*len(silent) >= len(alive) {
		return fmt.Errorf("the observer configuration may be outdated, because it cannot be read on %s",
			textutil.Brokers(silent))
	}
	return nil
}

// situation contains the inputs of [decide].
type situation struct {
	s *kafka.Snapshot
	state
	// A promotion that was made after cooldownStart is not undone yet.
	cooldownStart time.Time
}

// scopeOf returns the scope whose promotion policy applies to the partition.
func scopeOf(p health.Partition) string {
	if p.Snapshot.Observers.Sets(p.Topic.Name, kafka.SettingPromotion) {
		return p.Topic.Name
	}
	return kafka.ClusterDefault
}

// nextPromotion returns the action that turns automatic promotion on wherever that restores writes, if there is such a
// partition. The partitions that no observer can restore are no obstacle.
func (now situation) nextPromotion() (_ *action, blocked error) {
	a := &action{Verb: promote, Policies: policies{}, Previous: policies{}}
	restored := 0
	for p := range health.Partitions(now.s) {
		if p.State() != health.BelowMinISR || p.AutoPromotes() {
			continue
		}

		ready := lo.Filter(p.Replicas, func(b int32, _ int) bool {
			return p.IsObserver(b) && p.Replica(b).Condition == health.CaughtUp
		})
		switch scope := scopeOf(p); {
		case slices.ContainsFunc(now.Overridden, appliesTo(p)):
			blocked = errOverridden
		case lo.HasKey(now.Replaced, scope) && followsPolicy(p):
			blocked = errors.New("the policy seems to be off again, but the configuration may be outdated")
		case len(p.ISR)+len(ready) >= p.MinISR():
			restored++
			a.Observers = lo.Union(a.Observers, ready)
			a.Policies[scope] = kafka.UnderMinISR
			a.Previous[scope] = now.s.Observers.Own(scope).Promotion
		case blocked == nil:
			blocked = whyNotRestorable(p)
		}
	}
	if restored == 0 {
		return nil, blocked
	}

	slices.Sort(a.Observers)
	a.Reason = textutil.Count(restored, "partition") + " below min.insync.replicas"
	return a, nil
}

var (
	errOverridden   = errors.New("an operator has turned automatic promotion off during this incident")
	errNoController = errors.New("no controller responds")
)

// appliesTo returns a function that reports whether a scope is the partition's topic, or sets its policy.
func appliesTo(p health.Partition) func(scope string) bool {
	return func(scope string) bool { return scope == p.Topic.Name || scope == scopeOf(p) }
}

func whyNotRestorable(p health.Partition) error {
	for _, b := range p.Replicas {
		if r := p.Replica(b); p.IsObserver(b) && !r.Condition.Healthy() {
			return fmt.Errorf("cannot promote broker %d: its replica of %s is not caught up: %s", b, p.Name(),
				cmp.Or(r.Cause, string(r.Condition)))
		}
	}
	return advice.Errorf("%s is below min.insync.replicas, and has too few observers outside its ISR; "+
		"%s shows the next steps", p.Name(), advice.Step{Kind: advice.Status})
}

// nextDemotion returns the action that restores the policies on which no partition depends any more, if there are any.
func (now situation) nextDemotion() (*action, error) {
	unneeded := maps.Clone(now.Replaced)
	for p := range now.promotedPartitions(now.s) {
		if dependsOnPromotion(p) {
			delete(unneeded, scopeOf(p))
		}
	}
	if len(unneeded) == 0 {
		return nil, nil
	}

	if now.PromotedAt.After(now.cooldownStart) {
		return nil, fmt.Errorf("cannot demote: the cooldown began at %s", now.PromotedAt.UTC().Format(time.RFC3339))
	}
	if err := cmp.Or(configUnsettled(now.s), operate.CheckPatch(now.s), now.s.CheckVisible()); err != nil {
		return nil, fmt.Errorf("cannot demote: %w", err)
	}
	return &action{
		Verb:     demote,
		Reason:   "enough full replicas are in sync",
		Policies: unneeded,
		Previous: lo.MapValues(unneeded, func(kafka.Policy, string) kafka.Policy { return kafka.UnderMinISR }),
	}, nil
}

// dependsOnPromotion reports whether a partition may still need automatic promotion. It does in these cases:
//
//   - An observer is in its ISR, or could win a clean election.
//   - Too few full replicas are in sync, or its min.insync.replicas is unknown. It does not matter whether an observer
//     can help now, so a replica that stalls or stops does not make the policy flap.
//   - A member of its ISR is not seen to keep up. Kafka removes a failed broker from the ISR only after a timeout, so
//     the ISR may be about to shrink.
//
// Only the first case applies to a partition without a leader, because no observer can join its ISR.
func dependsOnPromotion(p health.Partition) bool {
	if slices.ContainsFunc(p.LastInSync(), p.TreatsAsObserver) {
		return true
	}
	keepsUp := func(broker int32) bool { return p.Replica(broker).Condition == health.InSync }
	return p.HasLeader() && (lacksFullReplicas(p) || !lo.EveryBy(p.ISR, keepsUp))
}

// lacksFullReplicas reports whether the partition may have too few full replicas in sync to accept writes.
func lacksFullReplicas(p health.Partition) bool {
	return !p.HasLeader() || !p.Topic.MinISR.Known || p.FullInSync() < p.MinISR()
}

// followsPolicy reports whether the promotion policy makes a difference to the partition.
func followsPolicy(p health.Partition) bool { return p.HasObserver() && !p.HasTooFewFullReplicas() }
