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

// refuse returns the error for what a rule forbids. Nothing was changed.
func refuse(format string, args ...any) error {
	return errkind.Refused.Errorf(format, args...)
}

// Change is a new list of observers.
type Change struct {
	// Brokers are those that are promoted or demoted.
	Brokers []int32
	// Promote is whether they leave the list; otherwise they join it.
	Promote bool
	// Before and After are the lists, in ascending order.
	Before, After []int32
	// topics are those with an ISR that a promotion has to reach; nil for all topics.
	topics []string
}

// Needed reports whether the list has to change at all.
func (c Change) Needed() bool { return !slices.Equal(c.Before, c.After) }

// Promote decides whether brokers may leave the list of observers. The snapshot needs the logs that ReadObservers reads.
func Promote(s *kafka.Snapshot, brokers []int32) (Change, error) {
	gone := func(b int32) bool {
		return slices.Contains(s.Observers.IDs, b) && !s.Broker(b).Alive && !hasReplicas(s, b)
	}
	if err := checkBrokers(s, slices.DeleteFunc(slices.Clone(brokers), gone)); err != nil {
		return Change{}, err
	}
	for _, b := range brokers {
		if !s.Broker(b).Alive && !gone(b) {
			return Change{}, refuse("broker %d is not running; start it, or move its replicas to another broker with 'observer-patch reassign'", b)
		}
		if d := Diverged(s, b); len(d) > 0 {
			return Change{}, refuse("broker %d keeps records of %s that the leader has lost, and would delete them after a promotion; run 'observer-patch elect' to decide which records to keep", b, textutil.JoinFirst(d))
		}
		if d := unprotected(s, b); len(d) > 0 {
			return Change{}, refuse("no leader: %s. Observer %d protects its log from a leader that has lost records, and would not after a promotion; "+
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

// unprotected returns the partitions without a leader of which the broker has an observer.
func unprotected(s *kafka.Snapshot, broker int32) []string {
	var out []string
	for t, p := range s.Partitions() {
		if p.Leader == kafka.None && slices.Contains(p.Replicas, broker) && s.Observer(t, p, broker) {
			out = append(out, Name(t, p))
		}
	}
	return out
}

// Demote decides whether brokers may join the list of observers.
func Demote(s *kafka.Snapshot, brokers []int32) (Change, error) {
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

// Cost is what a demotion takes away.
type Cost struct {
	// Fewer counts the partitions that lose an in-sync replica. Fragile counts those of them that the loss of one
	// more in-sync replica would then stop.
	Fewer, Fragile int
	// Stay counts the partitions in whose ISR a broker stays, because the others are not enough for min.insync.replicas.
	Stay int
	// Leads counts the partitions that get another leader.
	Leads int
	// None counts the partitions that have no observer then, because all their replicas are on listed brokers.
	None int
}

// CostOf returns what the demotion takes away.
func CostOf(s *kafka.Snapshot, c Change) Cost {
	var cost Cost
	after := *s
	after.Observers.IDs = c.After
	for t, p := range s.Partitions() {
		observer := func(b int32) bool { return after.Observer(t, p, b) }
		changed := func(b int32) bool { return slices.Contains(c.Brokers, b) }
		demoted := func(b int32) bool { return changed(b) && observer(b) }
		if slices.ContainsFunc(p.Replicas, changed) && !slices.ContainsFunc(p.Replicas, observer) && after.Observers.In(t.Name) {
			cost.None++
		}
		if p.Leader == kafka.None || !slices.ContainsFunc(p.ISR, demoted) {
			continue
		}
		others := NonObservers(&after, t, p)
		if others < MinISR(t, p) {
			cost.Stay++
			continue
		}
		cost.Fewer++
		if others == MinISR(t, p) {
			cost.Fragile++
		}
		if demoted(p.Leader) {
			cost.Leads++
		}
	}
	return cost
}

// Observes reports whether the brokers of the change have observers: before a promotion, or after a demotion.
func Observes(s *kafka.Snapshot, c Change) bool {
	then := *s
	if !c.Promote {
		then.Observers.IDs = c.After
	}
	for t, p := range s.Partitions() {
		if slices.ContainsFunc(p.Replicas, func(b int32) bool { return slices.Contains(c.Brokers, b) && then.Observer(t, p, b) }) {
			return true
		}
	}
	return false
}

// Pending counts the partitions with a leader that a change still has to reach: the promoted brokers are to join their
// ISR, the demoted ones are to leave it where the others are enough. Topics are those with such partitions.
func Pending(s *kafka.Snapshot, c Change) (partitions int, topics []string) {
	for t, p := range s.Partitions() {
		if p.Leader == kafka.None || !slices.ContainsFunc(c.Brokers, func(b int32) bool { return pending(s, t, p, b, c.Promote) }) {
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
	pollEvery = 100 * time.Millisecond
	pollShare = 4 // polls take at most a quarter of the time
)

// Apply sets the list of observers.
func Apply(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, c Change) error {
	if !c.Needed() && s.Observers.Set {
		return nil
	}
	return client.SetObservers(ctx, c.After)
}

// Patched fails when live brokers run without the patch. They only show that when settings for observers exist.
func Patched(s *kafka.Snapshot) error {
	var ids []int32
	for _, b := range s.Brokers {
		if b.Unpatched {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return fmt.Errorf("there are no observers on %s: the patch is missing there; see 'observer-patch install --help'", textutil.Brokers(ids))
}

// SetAuto turns automatic promotion on or off, and returns what the brokers then say: stock brokers ignore it.
func SetAuto(ctx context.Context, client *kafka.Client, on bool) (*kafka.Snapshot, error) {
	if err := client.SetAutoPromotion(ctx, on); err != nil {
		return nil, err
	}
	for began := time.Now(); ; time.Sleep(pollEvery) {
		s, err := client.Snapshot(ctx)
		if err != nil || s.Observers.Unknown || s.Observers.AutoPromotion == on || Patched(s) != nil {
			return s, err
		}
		if time.Since(began) > changeLimit {
			return nil, fmt.Errorf("the brokers did not apply the change within %s; check again with 'observer-patch auto'", changeLimit)
		}
	}
}

// Wait waits until the ISRs have followed a change that was applied. It calls progress with the number of partitions that
// are left. Its error is that of ctx when ctx ends first.
func Wait(ctx context.Context, client *kafka.Client, c Change, progress func(left int)) error {
	for topics := c.topics; ; {
		began := time.Now()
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
		if err := Patched(now); err != nil && !c.Promote {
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
		case <-time.After(max(pollEvery, pollShare*time.Since(began))):
		}
	}
}

// ReadObservers reads the logs of all observers and of their leaders, and finds the observers that have diverged.
func ReadObservers(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) error {
	err := client.ReadLogs(ctx, s, false, func(t *kafka.Topic, p *kafka.Partition, b int32) bool {
		return s.Observer(t, p, b) || b == p.Leader && slices.ContainsFunc(p.Replicas, func(o int32) bool { return s.Observer(t, p, o) })
	})
	if err != nil {
		return err
	}
	return client.FindDiverged(ctx, s)
}

// Changed returns those of c.Brokers that actually join or leave observer.broker.ids.
func (c Change) Changed() []int32 {
	return slices.DeleteFunc(slices.Clone(c.Brokers), func(b int32) bool { return slices.Contains(c.Before, b) == slices.Contains(c.After, b) })
}
