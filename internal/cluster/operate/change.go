package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// refuse returns the error for an operation that a safety check rejects before anything is changed.
func refuse(format string, args ...any) error {
	return errkind.Refused.Errorf(format, args...)
}

// Change is a planned update of observer.broker.ids.
type Change struct {
	// Brokers are those that are promoted or demoted.
	Brokers []int32
	// Promote is true for a promotion and false for a demotion.
	Promote bool
	// Before and After are the sorted values of observer.broker.ids.
	Before, After []int32
	// topics are those whose ISRs must expand; nil for all topics.
	topics []string
}

// Needed reports whether the change alters observer.broker.ids.
func (c Change) Needed() bool { return !slices.Equal(c.Before, c.After) }

// PlanPromotion plans the removal of brokers from observer.broker.ids. It returns an [errkind.Refused] error if a
// broker is unknown, offline with replicas, diverged, or an observer of a leaderless partition. Call [ReadObservers]
// first.
func PlanPromotion(s *kafka.Snapshot, brokers []int32) (Change, error) {
	gone := func(b int32) bool {
		return slices.Contains(s.Observers.IDs, b) && !s.Broker(b).Alive && !hasReplicas(s, b)
	}
	if err := checkBrokers(s, slices.DeleteFunc(slices.Clone(brokers), gone)); err != nil {
		return Change{}, err
	}
	for _, b := range brokers {
		if !s.Broker(b).Alive && !gone(b) {
			return Change{}, refuse(
				"broker %d is not running; start it, or move its replicas to another broker with 'observer-patch reassign'", b)
		}
		if d := Diverged(s, b); len(d) > 0 {
			return Change{}, refuse("broker %d keeps records of %s that the leader has lost, "+
				"and would delete them after a promotion; run 'observer-patch elect' to decide which records to keep", b,
				textutil.JoinFirst(d))
		}
		if d := observedLeaderless(s, b); len(d) > 0 {
			return Change{}, refuse("no leader: %s. Observer %d protects its log from a leader that has lost records, "+
				"and would not after a promotion; "+
				"'observer-patch status' shows the next steps", textutil.JoinFirst(d), b)
		}
	}
	after := slices.DeleteFunc(slices.Clone(s.Observers.IDs), func(b int32) bool { return slices.Contains(brokers, b) })
	c := Change{Brokers: brokers, Promote: true, Before: s.Observers.IDs, After: after}
	_, c.topics = Pending(s, c)
	return c, nil
}

func hasReplicas(s *kafka.Snapshot, broker int32) bool {
	for _, p := range s.Partitions() {
		if slices.Contains(p.Replicas, broker) {
			return true
		}
	}
	return false
}

// observedLeaderless returns the names of the leaderless partitions that the broker observes.
func observedLeaderless(s *kafka.Snapshot, broker int32) []string {
	var out []string
	for t, p := range s.Partitions() {
		if p.Leader == kafka.None && slices.Contains(p.Replicas, broker) && s.Observer(t, p, broker) {
			out = append(out, Name(t, p))
		}
	}
	return out
}

// PlanDemotion plans the addition of brokers to observer.broker.ids. It returns an [errkind.Refused] error if a broker
// or the current list is unknown, or if only observers would remain online.
func PlanDemotion(s *kafka.Snapshot, brokers []int32) (Change, error) {
	if err := checkBrokers(s, brokers); err != nil {
		return Change{}, err
	}
	after := append(slices.Clone(s.Observers.IDs), brokers...)
	slices.Sort(after)
	after = slices.Compact(after)
	if !slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return b.Alive && !slices.Contains(after, b.ID) }) {
		return Change{}, refuse("no other broker is running that is not an observer")
	}
	return Change{Brokers: brokers, Before: s.Observers.IDs, After: after}, nil
}

func checkBrokers(s *kafka.Snapshot, brokers []int32) error {
	if s.Observers.Unknown {
		return refuse("the current list of observers cannot be read, and would be lost: %s", strings.Join(s.Missing, "; "))
	}
	for _, b := range brokers {
		if !slices.ContainsFunc(s.Brokers, func(k kafka.Broker) bool { return k.ID == b }) {
			var ids []int32
			for _, k := range s.Brokers {
				ids = append(ids, k.ID)
			}
			return refuse("there is no broker %d; the cluster has %s", b, textutil.JoinIDs(ids))
		}
	}
	return nil
}

// Cost is the effect of a demotion on availability, in partitions.
type Cost struct {
	// Shrunk counts the partitions whose ISR shrinks, and AtMinISR those of them left at min.insync.replicas.
	Shrunk, AtMinISR int
	// Deferred counts the partitions whose ISR keeps a demoted broker to satisfy min.insync.replicas.
	Deferred int
	// LeaderChanges counts the partitions whose leadership moves.
	LeaderChanges int
	// NoObserver counts the partitions that get no observer because all their replicas would be listed.
	NoObserver int
}

// CostOf predicts the effect of the demotion c.
func CostOf(s *kafka.Snapshot, c Change) Cost {
	var cost Cost
	after := *s
	after.Observers.IDs = c.After
	for t, p := range s.Partitions() {
		observer := func(b int32) bool { return after.Observer(t, p, b) }
		changed := func(b int32) bool { return slices.Contains(c.Brokers, b) }
		demoted := func(b int32) bool { return changed(b) && observer(b) }
		if slices.ContainsFunc(p.Replicas, changed) && !slices.ContainsFunc(p.Replicas, observer) &&
			after.Observers.In(t.Name) {
			cost.NoObserver++
		}
		if p.Leader == kafka.None || !slices.ContainsFunc(p.ISR, demoted) {
			continue
		}
		others := NonObservers(&after, t, p)
		if others < MinISR(t, p) {
			cost.Deferred++
			continue
		}
		cost.Shrunk++
		if others == MinISR(t, p) {
			cost.AtMinISR++
		}
		if demoted(p.Leader) {
			cost.LeaderChanges++
		}
	}
	return cost
}

// AffectsReplicas reports whether c.Brokers host observer replicas before a promotion or after a demotion.
func AffectsReplicas(s *kafka.Snapshot, c Change) bool {
	then := *s
	if !c.Promote {
		then.Observers.IDs = c.After
	}
	for t, p := range s.Partitions() {
		if slices.ContainsFunc(p.Replicas, func(b int32) bool {
			return slices.Contains(c.Brokers, b) && then.Observer(t, p, b)
		}) {
			return true
		}
	}
	return false
}

// Pending returns the number of partitions whose ISR does not reflect c yet, and their topics. It skips leaderless
// partitions, and those that need a demoted broker to satisfy min.insync.replicas.
func Pending(s *kafka.Snapshot, c Change) (partitions int, topics []string) {
	for t, p := range s.Partitions() {
		if p.Leader == kafka.None || !slices.ContainsFunc(c.Brokers, func(b int32) bool {
			return pending(s, t, p, b, c.Promote)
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

func pending(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, b int32, promote bool) bool {
	member := slices.Contains(p.ISR, b)
	if promote {
		return !member && slices.Contains(p.Replicas, b)
	}
	return member && s.Observer(t, p, b) && NonObservers(s, t, p) >= MinISR(t, p)
}

// NonObservers counts the members of the ISR that are not observers.
func NonObservers(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) int {
	return count(p.ISR, func(b int32) bool { return !s.Observer(t, p, b) })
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

// Apply writes c.After to observer.broker.ids, unless it already has that value. Use [Wait] to await the ISR changes.
func Apply(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, c Change) error {
	if !c.Needed() && s.Observers.Set {
		return nil
	}
	return client.SetObservers(ctx, c.After)
}

// CheckPatched returns an error naming the brokers that are marked [kafka.Broker.Unpatched], if any.
func CheckPatched(s *kafka.Snapshot) error {
	var ids []int32
	for _, b := range s.Brokers {
		if b.Unpatched {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return fmt.Errorf("there are no observers on %s: the patch is missing there; see 'observer-patch install --help'",
		textutil.Brokers(ids))
}

// SetAuto sets observer.promotion and waits up to 15 s for brokers to apply it. It returns the last snapshot, early if
// brokers are unpatched or the configuration is unreadable.
func SetAuto(ctx context.Context, client *kafka.Client, on bool) (*kafka.Snapshot, error) {
	if err := client.SetAutoPromotion(ctx, on); err != nil {
		return nil, err
	}
	for start := time.Now(); ; time.Sleep(pollInterval) {
		s, err := client.Snapshot(ctx)
		if err != nil || s.Observers.Unknown || s.Observers.AutoPromotion == on || CheckPatched(s) != nil {
			return s, err
		}
		if time.Since(start) > changeTimeout {
			return nil, fmt.Errorf("the brokers did not apply the change within %s; check again with 'observer-patch auto'",
				changeTimeout)
		}
	}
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
		if err := CheckPatched(now); err != nil && !c.Promote {
			return err
		}
		if slices.Equal(now.Observers.IDs, c.After) {
			var left int
			if left, topics = Pending(now, c); left == 0 {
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

// ReadObservers reads the logs of all observers and their leaders into s, and detects divergence.
func ReadObservers(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) error {
	err := client.ReadLogs(ctx, s, false, func(t *kafka.Topic, p *kafka.Partition, b int32) bool {
		return s.Observer(t, p, b) || b == p.Leader && slices.ContainsFunc(p.Replicas, func(o int32) bool {
			return s.Observer(t, p, o)
		})
	})
	if err != nil {
		return err
	}
	return client.FindDiverged(ctx, s)
}

// Changed returns those of c.Brokers that actually join or leave observer.broker.ids.
func (c Change) Changed() []int32 {
	return slices.DeleteFunc(slices.Clone(c.Brokers), func(b int32) bool {
		return slices.Contains(c.Before, b) == slices.Contains(c.After, b)
	})
}
