package elect

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
)

// sessionWait is how long a run waits for the members of a group to leave. Those of a killed application expire after
// session.timeout.ms, which is 45 s by default, and counts from the election of their coordinator. It starts again when
// a rebalance ends.
const sessionWait = 100 * time.Second

// GroupResult describes the consumer groups after a run.
type GroupResult struct {
	// Rewinds lists the commits that were beyond the end of a new leader's log.
	Rewinds []group.Rewind `json:"rewinds,omitempty"`
	// Running lists the groups whose members have kept their topics from being elected.
	Running []string `json:"runningGroups,omitempty"`
	// Failed lists the other groups that could not be examined or rewound.
	Failed []string `json:"groupsNotRewound,omitempty"`
	// Unverified lists the groups that may skip restored records; see [operate.LogEnd.Contradicts].
	Unverified []string `json:"unverifiedGroups,omitempty"`
}

type groupState struct {
	// latest maps each group to its last examination, and rewinds maps each commit to the last attempt to lower it.
	latest  map[string]group.Group
	rewinds map[group.Key]group.Rewind
	// deadline ends the wait for members.
	deadline time.Time
}

// repair compares the groups with the recorded ends. It adds each group that contradicts them to unverified.
func (plan *Plan) repair(client *kafka.Client, s *kafka.Snapshot, unverified *[]string) group.Repair {
	var mu sync.Mutex
	ends := operate.GroupEnds(plan.note.OpenEnds())
	source := plan.search(nil, plan.s).Source
	return group.Repair{
		Coordinators: group.NewCoordinators(client, s),
		To:           ends.FirstLost,
		Limit: func(key group.Key, commit group.Commit) int64 {
			if plan.wasChecked(key.Group) {
				return math.MaxInt64
			}
			contradicts := func(end operate.LogEnd) bool { return end.Contradicts(commit.Offset, commit.LeaderEpoch) }
			if slices.ContainsFunc(ends[key.PartitionID], contradicts) {
				mu.Lock()
				defer mu.Unlock()
				*unverified = sortedUnion(*unverified, []string{key.Group})
			}
			// Only the plan's snapshot has the logs.
			log := lo.FromPtr(plan.s.Partition(key.Topic, key.Partition))
			return max(ends.Limit(key.PartitionID, commit.LeaderEpoch), log.Log(source(key.PartitionID)).Start.Value)
		},
	}
}

// wasChecked reports whether an earlier run has found that a group cannot skip records.
func (plan *Plan) wasChecked(group string) bool {
	return plan.note.Checked && !slices.Contains(plan.note.Groups, group)
}

// isRepaired is also true if the group has committed, in each topic that it reads, a leader epoch from after the
// election. A client that knows epochs validates its other positions too (KIP-320).
func (plan *Plan) isRepaired(g group.Group, ends operate.LogEnds) bool {
	var current []string
	for key, commit := range g.Affected {
		if ends.Limit(key.PartitionID, commit.LeaderEpoch) == math.MaxInt64 {
			current = append(current, key.Topic)
		}
	}
	return plan.wasChecked(g.Name) || lo.Every(current, topicsAtRisk(g))
}

// rewindGroups rewinds the groups that have no members, and withholds the topics that the others read.
func (r *run) rewindGroups(ctx context.Context) error {
	if err := r.rewind(ctx); err != nil {
		return err
	}
	if r.groups.deadline.IsZero() {
		r.groups.deadline = time.Now().Add(sessionWait)
	}

	waiting := lo.KeyBy(r.waiting, func(e triage.Election) string { return e.Topic })
	r.withheld, r.result.Running = map[string]bool{}, nil
	for _, name := range slices.Sorted(maps.Keys(r.groups.latest)) {
		g := r.groups.latest[name]
		topics := g.Reads
		if g.Err != nil && !errors.Is(g.Err, group.ErrHasMembers) {
			topics = topicsAtRisk(g)
		}
		topics = lo.Filter(topics, func(topic string, _ int) bool { return lo.HasKey(waiting, topic) })
		for _, topic := range topics {
			r.withheld[topic] = true
		}
		if len(topics) > 0 && g.HasMembers {
			r.result.Running = append(r.result.Running, name)
		}
	}
	return nil
}

// rewind examines all groups, and updates the result.
func (r *run) rewind(ctx context.Context) error {
	if len(r.note.Ends) == 0 {
		return nil
	}
	repair := r.repair(r.client, r.now, &r.result.Unverified)
	// A commit that this run has written has no leader epoch, and would get the lowest limit.
	limit := repair.Limit
	repair.Limit = func(key group.Key, commit group.Commit) int64 {
		if own, found := r.groups.rewinds[key]; found && own.To == commit.Offset {
			return commit.Offset
		}
		return limit(key, commit)
	}

	groups, err := repair.RewindIdle(ctx, r.SkipGroups)
	r.excuseNewMembers(groups)
	r.groups.latest = lo.KeyBy(groups, func(g group.Group) string { return g.Name })
	maps.DeleteFunc(r.groups.rewinds, func(_ group.Key, rewind group.Rewind) bool { return rewind.Problem != "" })
	attempts := lo.KeyBy(group.Rewinds(groups), func(rewind group.Rewind) group.Key { return rewind.Key })
	r.groups.rewinds = lo.Assign(r.groups.rewinds, attempts)
	r.result.Rewinds = slices.SortedFunc(maps.Values(r.groups.rewinds), func(a, b group.Rewind) int {
		return a.Compare(b.Key)
	})
	return err
}

// excuseNewMembers clears the errors of the groups that were repaired, and have started since their partitions were
// elected. Without leader epochs, a commit does not show whether the group has read new records or lost ones.
func (r *run) excuseNewMembers(groups []group.Group) {
	waiting := lo.KeyBy(r.waiting, func(e triage.Election) string { return e.Topic })
	isWaiting := func(topic string) bool { return lo.HasKey(waiting, topic) }
	ends := operate.GroupEnds(r.note.OpenEnds())
	for i, g := range groups {
		wasRepaired := r.isRepaired(g, ends) || r.groups.latest != nil && r.groups.latest[g.Name].Err == nil
		isAtRisk := func(c group.Change) bool { return g.Affected[c.Key].LeaderEpoch >= 0 || isWaiting(c.Topic) }
		if !wasRepaired || !errors.Is(g.Err, group.ErrHasMembers) {
			continue
		}
		groups[i].Changes = lo.Filter(g.Changes, func(c group.Change, _ int) bool { return isAtRisk(c) })
		if len(groups[i].Changes) == 0 && !slices.ContainsFunc(g.Reads, isWaiting) {
			groups[i].Err = nil
		}
	}
}

// awaitGroups waits until the running groups have no members, but not beyond the deadline.
func (r *run) awaitGroups(ctx context.Context) error {
	coordinators := group.NewCoordinators(r.client, r.now)
	return safety.Await(ctx, func() (string, error) {
		for _, name := range r.result.Running {
			if time.Now().Before(r.groups.deadline) && !coordinators.IsEmpty(ctx, r.groups.latest[name]) {
				return "the members of group " + name + " to leave", safety.ErrInProgress
			}
		}
		return "", nil
	})
}

// checkGroupsAgain finds the commits that have arrived since the elections, from transactions or from consumers
// that call assign().
func (r *run) checkGroupsAgain(ctx context.Context) (err error) {
	if len(r.waiting) < len(r.Elections) {
		err = r.rewind(ctx)
	}
	r.result.Failed = lo.Without(group.Failed(lo.Values(r.groups.latest)), r.result.Running...)
	slices.Sort(r.result.Failed)
	return err
}

// groupsLeft returns the groups that could still skip records in a partition that has been elected.
func (r *run) groupsLeft() []string {
	elected := lo.KeyBy(r.note.OpenEnds(), func(end operate.LogEnd) string { return end.Topic })
	groups := lo.Reject(lo.Values(r.groups.latest), func(g group.Group, _ int) bool {
		topics := topicsAtRisk(g)
		return len(topics) > 0 && lo.EveryBy(topics, func(topic string) bool { return !lo.HasKey(elected, topic) })
	})
	return sortedUnion(group.Failed(groups), r.result.Unverified)
}

// topicsAtRisk returns the topics in which a group that has not been rewound could skip records.
func topicsAtRisk(g group.Group) []string {
	return lo.Union(g.Reads, lo.Map(g.Changes, func(c group.Change, _ int) string { return c.Topic }))
}
