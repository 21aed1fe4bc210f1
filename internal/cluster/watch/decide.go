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
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// decide returns the next promotion or demotion. It returns an error if an action is needed but cannot be taken, and
// nil for both if there is nothing to do. It is a pure function.
func decide(p policy) (*action, error) {
	a, err := p.nextPromotion()
	if a == nil {
		demotion, demotionErr := p.nextDemotion()
		a = demotion
		err = cmp.Or(err, demotionErr)
	}

	switch {
	case a == nil:
		return nil, err
	case p.Pending != nil:
		return nil, errors.New("the outcome of the last action is not known yet")
	case p.s.NoController:
		return nil, errors.New("no controller responds")
	}
	return a, nil
}

// configUnsettled returns an error unless all responsive brokers report the same observer settings. It ignores the
// state that this tool stores in the configuration, so that a promotion does not wait for a new layout to propagate.
func configUnsettled(s *kafka.Snapshot) error {
	if s.Observers.Unknown {
		return errors.New("the observer configuration cannot be read: " + strings.Join(s.Missing, "; "))
	}
	if ids := s.BrokersWhere(func(b kafka.Broker) bool { return b.OutdatedSettings }); len(ids) > 0 {
		return fmt.Errorf("the observer configuration differs on %s", textutil.Brokers(ids))
	}
	return nil
}

// policy contains the inputs of [decide].
type policy struct {
	s *kafka.Snapshot
	state
	// A broker that was promoted after cooldownStart is not demoted yet.
	cooldownStart time.Time
	joins         joins
}

// needsPromotion reports whether the partition rejects writes, and will do so until somebody promotes an observer.
func (pol policy) needsPromotion(p health.Partition) bool {
	return p.State() == health.BelowMinISR && !p.AutoPromotes() &&
		len(p.ISR)+pol.joins.expected(p) < p.MinISR()
}

// inIncident reports whether any partition on the broker may depend on it for min.insync.replicas, whatever the
// broker's role is now. It ignores partitions that depend on the broker even when all replicas are healthy, and
// partitions with automatic promotion.
func inIncident(s *kafka.Snapshot, broker int32) bool {
	for p := range health.Partitions(s) {
		if !slices.Contains(p.Replicas, broker) || p.AutoPromotes() {
			continue
		}

		others := 0
		inSync := 0
		for _, b := range p.Replicas {
			if b != broker && !p.TreatsAsObserver(b) {
				others++
				if p.InISR(b) {
					inSync++
				}
			}
		}

		minISR := p.MinISR()
		mayBeShort := !p.HasLeader() || !p.Topic.MinISR.Known || inSync < minISR
		if others >= minISR && mayBeShort {
			return true
		}
	}
	return false
}

// nextPromotion returns the promotion to make now, if any. It prefers the observer that restores the most partitions.
// The partitions that no observer can restore are no obstacle.
func (pol policy) nextPromotion() (*action, error) {
	var blocked error
	topics := map[int32][]string{} // maps each observer to the topic of every partition that needs it
	for p := range health.Partitions(pol.s) {
		if !pol.needsPromotion(p) {
			continue
		}

		ready := lo.Filter(p.Replicas, func(b int32, _ int) bool {
			return p.IsObserver(b) && p.Replica(b).Condition == health.CaughtUp
		})
		if len(p.ISR)+pol.joins.expected(p)+len(ready) < p.MinISR() {
			if blocked == nil {
				blocked = whyNotRestorable(p)
			}
			continue
		}
		for _, b := range ready {
			topics[b] = append(topics[b], p.Topic.Name)
		}
	}

	var reasons error
	mostNeededFirst := func(a, b int32) int { return cmp.Or(len(topics[b])-len(topics[a]), cmp.Compare(a, b)) }
	for _, b := range slices.SortedFunc(maps.Keys(topics), mostNeededFirst) {
		reason := textutil.Count(len(topics[b]), "partition") + " below min.insync.replicas"
		a, err := pol.planPromotion(b, slices.Compact(topics[b]))
		if err == nil {
			a.Reason = reason
			return a, nil
		}
		reasons = errors.Join(reasons, fmt.Errorf("cannot promote broker %d: %w", b, err))
	}
	return nil, cmp.Or(reasons, blocked)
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

// planPromotion lets the broker join the ISRs of the topics. It normally removes the broker from their observer lists.
// If that would harm any other partition, it turns on the brokers' automatic promotion instead, as status would
// advise. The broker then joins only the ISRs that need it, and remains an observer.
func (pol policy) planPromotion(broker int32, topics []string) (*action, error) {
	if slices.Contains(pol.Overridden, broker) {
		return nil, errOverridden
	}

	a, err := unlist(pol.s, broker, topics)
	if err != nil {
		return promoteAutomatically(pol.s, broker, topics), nil
	}
	return a, nil
}

var errOverridden = errors.New("an operator has overridden its promotion during this incident")

// unlist returns the action that removes the broker from the default list, if any of the topics follows it. Otherwise,
// it removes the broker from the topics' own lists.
func unlist(s *kafka.Snapshot, broker int32, topics []string) (*action, error) {
	request := operate.Request{Brokers: []int32{broker}, Topics: topics, IgnoreFile: true}
	if slices.ContainsFunc(topics, func(topic string) bool { return !s.Observers.Own(topic).List.Stored }) {
		request.Topics, request.DefaultOnly = nil, true
	}
	c, err := operate.PlanPromotion(s, request)
	if err != nil {
		return nil, err
	}

	a := newPromotion(broker)
	a.UncleanTopics = c.UncleanTopics
	for _, e := range c.Edits {
		maps.Copy(a.Previous, s.Observers.StoredList(e.Topic))
		maps.Copy(a.Updates, c.After.StoredList(e.Topic))
	}

	for p := range health.Partitions(s) {
		switch {
		case !slices.Contains(p.Replicas, broker) || !p.IsObserver(broker) || p.Under(c.After).IsObserver(broker):
		case p.Settings().Promotion != kafka.Manual:
			return nil, fmt.Errorf("topic %s uses automatic promotion by the brokers", p.Topic.Name)
		case p.State() == health.Writable && p.ExceedsMaxLagAfter(health.Event{Promoted: []int32{broker}}):
			return nil, fmt.Errorf("no other observer of %s would satisfy observer.max.lag.ms", p.Name())
		}
	}
	return a, safety.Refuse(safety.Losses(s, safety.Plan{Config: a.Updates}))
}

// promoteAutomatically returns the action that gives the topics the promotion policy under-min-isr. It changes the
// cluster default, and the topics that override it.
func promoteAutomatically(s *kafka.Snapshot, broker int32, topics []string) *action {
	a := newPromotion(broker)
	for _, topic := range topics {
		if !s.Observers.Sets(topic, kafka.SettingPromotion) {
			topic = kafka.ClusterDefault
		}

		key := kafka.SettingPromotion.Key(topic)
		a.Updates[key], a.Previous[key] = new(string(kafka.UnderMinISR)), nil
		if s.Observers.Sets(topic, kafka.SettingPromotion) {
			a.Previous[key] = new(s.Observers.Configs[key])
		}
	}
	return a
}

func newPromotion(broker int32) *action {
	return &action{Verb: promote, Broker: broker, Updates: kafka.ConfigUpdates{}, Previous: kafka.ConfigUpdates{}}
}

// nextDemotion returns the action that reverts the newest unneeded promotion. It skips a promotion if a later promotion
// has changed the same observer lists.
func (pol policy) nextDemotion() (a *action, blocked error) {
	for i, promotion := range slices.Backward(pol.Promotions) {
		if !pol.s.Observers.Reflects(promotion.Updates) || !canRevert(pol.s, promotion) {
			continue
		}

		err := pol.checkDemotion(promotion)
		if err == nil {
			return &action{
				Verb:     demote,
				Broker:   promotion.Broker,
				Reason:   "enough full replicas are in sync",
				Updates:  promotion.Previous,
				Previous: promotion.Updates,
				Reverts:  i,
			}, nil
		}
		blocked = cmp.Or(blocked, fmt.Errorf("cannot demote broker %d: %w", promotion.Broker, err))
	}
	return nil, blocked
}

// checkDemotion returns the reason why a promotion that is no longer needed cannot be reverted yet, or nil.
func (pol policy) checkDemotion(promotion action) error {
	switch last := pol.LastAction[promotion.Broker]; {
	case slices.Contains(pol.Overridden, promotion.Broker):
		return errOverridden
	case last.After(pol.cooldownStart):
		return fmt.Errorf("its cooldown began at %s", last.UTC().Format(time.RFC3339))
	}

	losses := safety.Losses(pol.s, safety.Plan{Config: promotion.Previous})
	return cmp.Or(configUnsettled(pol.s), operate.CheckPatch(pol.s), safety.Refuse(losses))
}

// canRevert reports whether no partition depends on the promotion any more. It applies the previous settings to each
// partition in turn. If that takes nothing away from the partition, the partition does not matter. Otherwise, it must
// be able to do without the promoted broker.
func canRevert(s *kafka.Snapshot, promotion action) bool {
	previous := s.Observers.With(promotion.Previous)
	for now := range health.Partitions(s) {
		reverted := now.Under(previous)
		if losesPromotion(now, reverted) && dependsOn(promotion.Broker, now, reverted) {
			return false
		}
	}
	return true
}

// dependsOn reports whether a partition may still need a promoted broker. reverted is the same partition without the
// promotion. It does in these cases:
//
//   - It has no leader, and the promoted broker could win a clean election.
//   - A member of its ISR is not seen to keep up. Kafka removes a failed broker from the ISR only after a timeout, so
//     the ISR may be about to shrink.
//   - Its min.insync.replicas is unknown.
//   - Without the promotion, it would need one again.
func dependsOn(promoted int32, now, reverted health.Partition) bool {
	if !now.HasLeader() {
		return now.InISR(promoted) || slices.Contains(now.ELR, promoted)
	}
	for _, broker := range now.ISR {
		if now.Replica(broker).Condition != health.InSync {
			return true
		}
	}
	return !now.Topic.MinISR.Known || reverted.AwaitsPromotion()
}

// losesPromotion reports whether a change turns one of the partition's full replicas into an observer, or stops its
// observers from joining the ISR automatically.
func losesPromotion(before, after health.Partition) bool {
	for _, broker := range before.Replicas {
		if !before.IsObserver(broker) && after.IsObserver(broker) {
			return true
		}
	}
	return before.HasObserver() && before.AutoPromotes() && !after.AutoPromotes()
}
