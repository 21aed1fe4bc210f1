package operate

import (
	"cmp"
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/placement"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// TopicSelection is the named topics or, if there are none, all except ignored and intentionally unprotected ones.
type TopicSelection struct {
	Named, Ignored []string
}

// resolve returns the selected topics of s.
func (sel TopicSelection) resolve(s *kafka.Snapshot) ([]*kafka.Topic, error) {
	for _, name := range slices.Concat(sel.Named, sel.Ignored) {
		if s.Topic(name) == nil {
			return nil, errkind.Invalid.Wrap(&kafka.NoTopicError{Topic: name})
		}
	}
	var topics []*kafka.Topic
	for i, t := range s.Topics {
		excepted := slices.Contains(sel.Ignored, t.Name) || s.Observers.Exempt(t.Name)
		if slices.Contains(sel.Named, t.Name) || len(sel.Named) == 0 && !excepted {
			topics = append(topics, &s.Topics[i])
		}
	}
	return topics, cmp.Or(CheckComplete(s), CheckPatched(s))
}

// ProtectRequest asks for observers on every partition of some topics.
type ProtectRequest struct {
	Topics TopicSelection
	// Demote selects the brokers that become observers first, if any.
	Demote Request
	// Count is the number of observers per partition. It defaults to the topic's observer.count, or else 1. Zero marks
	// named topics as intentionally unprotected.
	Count kafka.Value[int]
	// Unthrottled copies leave no mark in the cluster, so a second run then waits for every observer that is behind.
	Unthrottled bool
}

// Protection is the plan for a [ProtectRequest].
type Protection struct {
	Change Change
	Moves  []Move
	// Topics are protected once the moves are complete.
	Topics []string
	// FullReplicas and Observers are the replica counts that a new topic needs.
	FullReplicas, Observers int
}

// PlanProtection adds observers to the partitions that lack them, and full replicas to those that could not restart a
// broker without falling below min.insync.replicas. It never removes a replica. It refuses if too few observers are
// online, and whatever [Moves] refuses.
func PlanProtection(s *kafka.Snapshot, r ProtectRequest) (Protection, error) {
	topics, err := r.Topics.resolve(s)
	if err != nil {
		return Protection{}, err
	}
	var out Protection
	out.Change, err = protectionConfig(s, r)
	if err != nil || r.Count == kafka.Known(0) {
		return out, err
	}
	after := *s
	after.Observers = s.Observers.With(out.Change.Updates)
	load := replicaCounts(s)
	var assignments []placement.Assignment
	var fragile []string
	for _, t := range topics {
		pool := brokerPool(&after, t.Name, load)
		observers := max(1, cmp.Or(r.Count, after.Observers.Of(t.Name).Count).Value)
		full := min(int(t.MinISR.Value)+1, pool.FullBrokers())
		if full <= int(t.MinISR.Value) {
			fragile = append(fragile, t.Name)
		}
		for _, p := range health.PartitionsOf(s, t) {
			to, err := pool.Extend(p.Target(), full, observers)
			if err != nil {
				return Protection{}, advice.Refusef("topic %s: %w, or with --observer or --rack", t.Name, err)
			}
			changed := !slices.Equal(to, p.Target())
			unfinished := func(broker int32) bool {
				return p.IsCopying(broker) || r.Unthrottled && p.IsObserver(broker) && p.IsCatchingUp(broker)
			}
			resumed := slices.ContainsFunc(p.Replicas, unfinished) && len(p.Removing) == 0
			if changed && len(p.Removing) > 0 {
				return Protection{}, advice.Refusef("%s is being reassigned to %v; wait until that is complete",
					p.Name(), p.Target())
			}
			if changed || resumed {
				assignments = append(assignments, placement.Assignment{Topic: t.Name, Partition: p.ID, Replicas: to})
			}
		}
		out.Topics = append(out.Topics, t.Name)
		out.FullReplicas = max(out.FullReplicas, full)
		out.Observers = max(out.Observers, observers)
	}
	if len(fragile) > 0 {
		out.Change.note("Too few brokers for a full replica beyond min.insync.replicas: a restart interrupts writes to %s.",
			textutil.JoinFirst(fragile))
	}
	out.Moves, err = Moves(&after, assignments)
	return out, err
}

// protectionConfig plans the demotion that r asks for, and sets or clears the mark of intentionally unprotected topics.
func protectionConfig(s *kafka.Snapshot, r ProtectRequest) (c Change, err error) {
	c = newChange()
	if len(r.Demote.Brokers)+len(r.Demote.Racks) > 0 {
		if !s.Observers.ZooKeeper {
			r.Demote.Topics = r.Topics.Named
		}
		if c, err = PlanDemotion(s, r.Demote); err != nil {
			return c, err
		}
	}
	unprotect := r.Count == kafka.Known(0)
	if unprotect && s.Observers.ZooKeeper {
		return c, advice.Refusef("--count 0 requires KRaft; pass --ignore-topic to status and protect instead")
	}
	for _, topic := range r.Topics.Named {
		switch key := kafka.SettingCount.Key(topic); {
		case unprotect == s.Observers.Exempt(topic):
		case unprotect:
			c.Updates[key] = new("0")
			c.note("set %s=0", key)
		default:
			c.Updates[key] = nil
			c.note("delete %s", key)
		}
	}
	return c, nil
}

// Verify returns an error unless every partition of the protected topics has an observer that keeps up.
func (pr Protection) Verify(s *kafka.Snapshot) error {
	var unprotected []string
	for p := range health.Partitions(s) {
		_, selected := slices.BinarySearch(pr.Topics, p.Topic.Name)
		if selected && p.Protection() != health.Protected {
			unprotected = append(unprotected, p.Name())
		}
	}
	if len(unprotected) > 0 {
		return advice.Errorf("no observer keeps up with %s; %s shows why. If one is lost for good, replace it with %s",
			textutil.JoinFirst(unprotected), advice.Step{Kind: advice.Status}, advice.Step{Kind: advice.Reassign})
	}
	return CheckPatched(s)
}
