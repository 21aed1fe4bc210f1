package group

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
)

// This file rewinds groups without removing their members, which is all that is safe on brokers that cannot hold them.

// NoCommit is Kafka's offset for a partition in which a group has no commit.
const NoCommit = -1

// Rewind is a commit that would make a group skip new records.
type Rewind struct {
	Key
	// From can be [NoCommit].
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Problem is why the commit was not changed. It is empty if it was.
	Problem string `json:"problem,omitempty"`
}

// ErrHasMembers is the [Group.Err] of a group that [Repair.RewindIdle] could not rewind.
var ErrHasMembers = errors.New("it has members")

// MustLeave reports whether the group can be repaired only once its members have left. Their positions can be beyond
// its commits, so that is the case even if those are right.
func (g Group) MustLeave() bool { return g.HasMembers && len(g.Changes)+len(g.Reads) > 0 }

// RewindIdle examines all groups except the given ones, and lowers the commits of those that have no members.
func (r Repair) RewindIdle(ctx context.Context, except []string) ([]Group, error) {
	stale, err := r.Refresh(ctx)
	if err = cmp.Or(err, errors.Join(lo.Values(stale)...)); err != nil {
		return nil, err
	}
	groups, err := r.Plan(ctx, except)
	if err != nil {
		return nil, err
	}

	var idle, others []Group
	for _, g := range groups {
		switch {
		case g.Err == nil && g.MustLeave():
			g.Err = ErrHasMembers
			others = append(others, g)
		case g.Err != nil || len(g.Changes) == 0:
			others = append(others, g)
		default:
			g.OnlyIfIdle = true
			idle = append(idle, g)
		}
	}
	if len(idle) > 0 {
		idle, err = r.Apply(ctx, idle)
	}
	groups = append(idle, others...)
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	return groups, err
}

// Rewinds lists the changes of the groups. It omits those that only override the commit of an open transaction.
func Rewinds(groups []Group) (rewinds []Rewind) {
	for _, g := range groups {
		problem := ""
		if g.Err != nil {
			problem = kafka.Reason(g.Err, "READ on the group and on its topics")
		} else if g.MustLeave() {
			problem = ErrHasMembers.Error()
		}
		for _, c := range g.Changes {
			from := c.From.Value
			if !c.From.Known {
				from = NoCommit
			}
			if c.To != from || problem != "" {
				rewinds = append(rewinds, Rewind{Key: c.Key, From: from, To: c.To, Problem: problem})
			}
		}
	}
	return rewinds
}

// Failed returns the names of the groups that could not be examined or rewound.
func Failed(groups []Group) []string {
	return Names(lo.Filter(groups, func(g Group, _ int) bool { return g.Err != nil }))
}

// topicsRead returns the topics that need a repair, and that the members may have read. Kafka hides their subscriptions
// during a rebalance, so the commits then stand in for them.
func (r Repair) topicsRead(members []Member, commits Commits) []string {
	topics := lo.FlatMap(members, func(m Member, _ int) []string { return m.topics })
	if slices.ContainsFunc(members, func(m Member) bool { return len(m.topics) == 0 }) {
		topics = append(topics, lo.Map(lo.Keys(commits), func(key Key, _ int) string { return key.Topic })...)
	}
	return lo.Filter(slices.Compact(slices.Sorted(slices.Values(topics))), func(topic string, _ int) bool {
		return slices.ContainsFunc(lo.FromPtr(r.s.Topic(topic)).Partitions, func(p kafka.Partition) bool {
			_, affected := r.To(kafka.PartitionID{Topic: topic, Partition: p.ID})
			return affected
		})
	})
}
