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

	if a == nil {
		return nil, err
	}

	switch {
	case p.s.NoController:
		return nil, errors.New("no controller responds")
	case p.Pending != nil:
		return nil, errors.New("the outcome of the last action is not known yet")
	}

	if err := configUnsettled(p.s); err != nil {
		return nil, err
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
	return operate.CheckPatch(s)
}

// policy contains the inputs of [decide].
type policy struct {
	s *kafka.Snapshot
	state
	// Brokers that were promoted or demoted after cooldownStart are skipped.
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

// nextPromotion returns the promotion to make now, if any. It prefers the observer that the most partitions need.
func (pol policy) nextPromotion() (*action, error) {
	var blocked error
	topics := map[int32][]string{} // maps each observer to the topic of every partition that needs it
	for p := range health.Partitions(pol.s) {
		if !pol.needsPromotion(p) {
			continue
		}
		if blocked == nil {
			blocked = advice.Errorf("%s is below min.insync.replicas, and has no observer "+
				"outside its ISR; %s shows the next steps", p.Name(), advice.Step{Kind: advice.Status})
		}

		for _, b := range p.Replicas {
			if p.IsObserver(b) && !p.InISR(b) {
				topics[b] = append(topics[b], p.Topic.Name)
			}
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

// planPromotion removes the broker from the observer lists that apply to the topics. If the default list also applies
// to a topic for which the promotion is not allowed, the topics get their own lists instead.
func (pol policy) planPromotion(broker int32, topics []string) (*action, error) {
	s := pol.s
	if err := pol.checkBroker(broker); err != nil {
		return nil, err
	}

	var objection, defaultObjection error
	var inheriting, overriding []string
	for i := range s.Topics {
		t := &s.Topics[i]
		err := checkTopic(s, t, broker)
		inherits := !s.Observers.Own(t.Name).List.Stored
		if inherits {
			defaultObjection = cmp.Or(defaultObjection, err)
		}

		_, needed := slices.BinarySearch(topics, t.Name)
		switch {
		case !needed:
		case err != nil:
			objection = cmp.Or(objection, err)
		case inherits:
			inheriting = append(inheriting, t.Name)
		default:
			overriding = append(overriding, t.Name)
		}
	}

	var requests []operate.Request
	if len(inheriting) > 0 && defaultObjection == nil {
		requests = append(requests, operate.Request{DefaultOnly: true})
		inheriting = nil
	}
	hasOverrides := !s.Observers.ZooKeeper && len(s.MinimalBrokers()) == 0
	if named := slices.Concat(overriding, inheriting); len(named) > 0 && hasOverrides {
		requests = append(requests, operate.Request{Topics: named})
	}

	if len(requests) == 0 {
		return nil, cmp.Or(objection, defaultObjection)
	}
	return newPromotion(s, broker, requests)
}

// checkTopic returns an error if the broker must not be promoted for the topic.
func checkTopic(s *kafka.Snapshot, t *kafka.Topic, broker int32) error {
	for _, p := range health.PartitionsOf(s, t) {
		if !slices.Contains(p.Replicas, broker) || !p.IsObserver(broker) {
			continue
		}
		if s.Observers.Of(t.Name).Promotion != kafka.Manual {
			return fmt.Errorf("topic %s uses automatic promotion by the brokers", t.Name)
		}
		if r := p.Replica(broker); !r.Condition.Healthy() {
			return fmt.Errorf("its replica of %s is not caught up: %s", p.Name(), cmp.Or(r.Cause, string(r.Condition)))
		}

		if p.State() == health.Writable && p.ExceedsMaxLagAfter(health.Event{Promoted: []int32{broker}}) {
			return fmt.Errorf("no other observer of %s would satisfy observer.max.lag.ms", p.Name())
		}
	}
	return nil
}

// newPromotion combines requests for disjoint lists into one action.
func newPromotion(s *kafka.Snapshot, broker int32, requests []operate.Request) (*action, error) {
	a := &action{Verb: promote, Broker: broker, Updates: kafka.ConfigUpdates{}, Previous: kafka.ConfigUpdates{}}
	for _, r := range requests {
		r.Brokers = []int32{broker}
		c, err := operate.PlanPromotion(s, r)
		if err != nil {
			return nil, err
		}
		for _, e := range c.Edits {
			if e.Topic == kafka.ClusterDefault && s.Observers.UsesFile() {
				maps.Copy(a.Previous, kafka.FileUpdates(e.Before))
				maps.Copy(a.Updates, kafka.FileUpdates(e.After))
				continue
			}
			maps.Copy(a.Previous, s.Observers.StoredList(e.Topic))
			maps.Copy(a.Updates, c.After.StoredList(e.Topic))
		}
	}
	return a, safety.Refuse(safety.Losses(s, safety.Plan{Config: a.Updates}))
}

func (pol policy) checkBroker(b int32) error {
	if slices.Contains(pol.Overridden, b) {
		return errors.New("an operator has overridden its promotion during this incident")
	}
	if last := pol.LastAction[b]; last.After(pol.cooldownStart) {
		return fmt.Errorf("its cooldown began at %s", last.UTC().Format(time.RFC3339))
	}
	return nil
}

// nextDemotion returns the action that reverts the newest unneeded promotion. It skips a promotion if a later promotion
// has changed the same observer lists.
func (pol policy) nextDemotion() (a *action, blocked error) {
	for i, promotion := range slices.Backward(pol.Promotions) {
		if !pol.s.Observers.Reflects(promotion.Updates) || !canRevert(pol.s, promotion) {
			continue
		}

		losses := safety.Losses(pol.s, safety.Plan{Config: promotion.Previous})
		err := cmp.Or(pol.checkBroker(promotion.Broker), checkUnlisted(pol.s, promotion.Previous), safety.Refuse(losses))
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

// checkUnlisted checks that a demotion does not, as a side effect, promote an observer that fails [checkTopic]. That
// can happen when it removes a topic's own list, and the default list has shrunk in the meantime.
func checkUnlisted(s *kafka.Snapshot, updates kafka.ConfigUpdates) error {
	after := *s
	after.Observers = s.Observers.With(updates)
	for i, t := range s.Topics {
		for _, b := range s.Brokers {
			if !s.Listed(t.Name, b.ID) || after.Listed(t.Name, b.ID) {
				continue
			}
			if err := checkTopic(s, &s.Topics[i], b.ID); err != nil {
				return fmt.Errorf("that would promote broker %d, but %w", b.ID, err)
			}
		}
	}
	return nil
}

// canRevert reports whether the promotion can be reverted. Every affected partition must be known to keep
// min.insync.replicas responsive full replicas afterwards.
func canRevert(s *kafka.Snapshot, promotion action) bool {
	reverted := s.Observers.With(promotion.Previous)
	for p := range health.Partitions(s) {
		after := p.Under(reverted)
		demoted := func(broker int32) bool { return after.IsObserver(broker) && !p.IsObserver(broker) }
		if !slices.ContainsFunc(p.Replicas, demoted) {
			continue
		}

		inSync := func(broker int32) bool { return p.Replica(broker).Condition == health.InSync }
		sound := p.HasLeader() && p.Topic.MinISR.Known && lo.EveryBy(p.ISR, inSync)
		// A partition with too few full replicas needs its observers forever, so waiting would not help.
		needed := after.NeedsObservers() && !after.HasTooFewFullReplicas()
		if !sound || needed {
			return false
		}
	}
	return true
}
