// Package group repairs the offsets of consumer groups after a loss of records. New records get the offsets of the lost
// records, so a group that had already read the lost records would skip the new ones. To repair a group is to rewind
// its committed offsets. If the right offset is uncertain, the lower one is used, so the group may read records twice.
package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/samber/lo/parallel"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// OffsetsTopic is the log of the group coordinators.
const OffsetsTopic = "__consumer_offsets"

// parallelism is the number of groups that are repaired concurrently.
const parallelism = 16

// emptyTimeout is how long a group may take to accept a commit after its members were removed. A rebalance that has
// just begun still waits for group.initial.rebalance.delay.ms, which is 3 s by default.
const emptyTimeout = 10 * time.Second

// Key identifies the committed offset of a group in a partition.
type Key struct {
	Group string `json:"group"`
	kafka.PartitionID
}

// Compare orders keys by group and partition.
func (k Key) Compare(other Key) int {
	return cmp.Or(cmp.Compare(k.Group, other.Group), k.PartitionID.Compare(other.PartitionID))
}

// Commit is a committed offset, which is the offset of the next record to read.
type Commit struct {
	Offset   int64
	Metadata string
	// Time is in Unix milliseconds. It and LeaderEpoch are known only for a commit that was read from a log.
	Time        int64
	LeaderEpoch int32
}

// Change is a new committed offset.
type Change struct {
	Key
	// From is unknown if the group had no offset.
	From kafka.Value[int64] `json:"from"`
	To   int64              `json:"to"`

	metadata string
}

// Group is a consumer group that a [Repair] has examined.
type Group struct {
	Name string
	// Affected holds its commits in the partitions that need a repair. Changes are sorted by partition.
	Affected Commits
	Changes  []Change
	// Members are known only if the group is affected. After [Repair.Apply], they are the members that were removed.
	Members []Member
	// MissingClients is set by [Coordinators.Absent], in the form of [kafka.HeldConsumers].
	MissingClients []string
	// OnlyIfIdle makes [Repair.Apply] fail instead of removing members.
	OnlyIfIdle bool
	// Err is why the group could not be examined or repaired.
	Err error

	groupType string
}

// NeedsRepair reports whether the group could skip records. That is possible even if its commits are right, because a
// member may have read beyond them.
func (g Group) NeedsRepair() bool { return g.Err == nil && len(g.Changes)+len(g.Members) > 0 }

// Names returns the names of the groups.
func Names(groups []Group) []string {
	return lo.Map(groups, func(g Group, _ int) string { return g.Name })
}

// Repair specifies how to rewind consumer groups after a loss of records.
type Repair struct {
	Coordinators
	// Resume maps an offset that was committed before the loss to the offset from which a consumer must read in order to
	// skip no record. Its second result is false if the partition needs no repair.
	Resume func(id kafka.PartitionID, offset int64) (resume int64, affected bool)
	// Pending holds the commits that OffsetFetch does not return, because they were lost or are in open transactions.
	// Their groups are rewound even if they have no other commit. Without a committed offset, a consumer would use
	// auto.offset.reset, which could skip to the end of the log.
	Pending Commits
}

// Plan examines all groups that have a coordinator, except the given ones, and returns them sorted by name.
//
// It needs DESCRIBE on the cluster and on all groups.
func (r Repair) Plan(ctx context.Context, except []string) ([]Group, error) {
	if err := r.awaitLoaded(ctx); err != nil {
		return nil, err
	}
	types, err := r.list(ctx)
	if err != nil {
		return nil, err
	}
	for key := range r.Pending {
		if !lo.HasKey(types, key.Group) && len(r.partitions) > 0 && r.of(key.Group) != kafka.None {
			types[key.Group] = ""
		}
	}

	var groups []Group
	for _, name := range lo.Without(slices.Sorted(maps.Keys(types)), except...) {
		groups = append(groups, Group{Name: name, groupType: types[name]})
	}
	return each(ctx, groups, func(g *Group) (err error) {
		// Read the members first. In the opposite order, one could commit and leave without being noticed.
		if g.Members, err = r.members(ctx, *g); err != nil {
			return err
		}
		if err = r.plan(ctx, g); len(g.Affected) == 0 {
			g.Members = nil
		}
		return err
	})
}

// Apply removes the members of the groups, commits the new offsets, and returns the updated groups. The groups should
// be held, or their members may rejoin first. Consumers that assign partitions manually are not members, so they keep
// their positions.
//
// It also needs READ on the groups and on their topics.
func (r Repair) Apply(ctx context.Context, groups []Group) ([]Group, error) {
	return each(ctx, groups, func(g *Group) error {
		members, err := r.members(ctx, *g)
		if err != nil {
			return err
		}
		if len(members) > 0 && g.OnlyIfIdle {
			return errors.New("a consumer has joined it")
		}
		g.Members = lo.UniqBy(slices.Concat(members, g.Members), func(m Member) string { return m.id })
		if err := r.evict(ctx, *g, members); err != nil {
			return err
		}

		// Plan again, because the members may have committed in the meantime.
		planned := g.Affected
		if err := r.plan(ctx, g); err != nil || len(g.Changes) == 0 {
			return err
		}
		if g.OnlyIfIdle && !maps.Equal(planned, g.Affected) {
			return errors.New("a consumer has committed an offset since the plan was made")
		}
		return r.commit(ctx, g.Name, g.Changes)
	})
}

// Absent returns the groups that are empty, or have fewer members than [Repair.Apply] has removed.
func (c Coordinators) Absent(ctx context.Context, evicted []Group) []Group {
	clientOf := func(m Member, _ int) string { return m.client }
	return slices.Concat(parallel.Map(evicted, func(g Group, _ int) []Group {
		members, _ := c.members(ctx, g) // after an error, all count as missing
		if len(members) >= max(1, len(g.Members)) {
			return nil
		}
		g.MissingClients = lo.Without(lo.Map(g.Members, clientOf), lo.Map(members, clientOf)...)
		return []Group{g}
	})...)
}

// each concurrently calls visit for copies of the groups, retries temporary errors, and stores others in [Group.Err].
func each(ctx context.Context, groups []Group, visit func(*Group) error) ([]Group, error) {
	groups = slices.Clone(groups)
	var all errgroup.Group
	all.SetLimit(parallelism)
	for i := range groups {
		all.Go(func() error {
			began := time.Now()
			groups[i].Err = safety.Await(ctx, func() (string, error) {
				err := visit(&groups[i])
				if (kerr.IsRetriable(err) || errors.Is(err, errNotEmpty)) && time.Since(began) < emptyTimeout {
					return "the group's coordinator", nil
				}
				return "", err
			})
			return ctx.Err()
		})
	}
	return groups, all.Wait()
}

// plan sets [Group.Affected] and [Group.Changes].
func (r Repair) plan(ctx context.Context, g *Group) error {
	commits, err := r.offsets(ctx, r.of(g.Name), g.Name)
	if err != nil {
		return err
	}

	g.Affected, g.Changes = Commits{}, nil
	for _, key := range lo.Union(lo.Keys(commits), lo.Keys(r.Pending)) {
		// Skip the commits of deleted topics. Kafka keeps them if the coordinator was offline during the deletion.
		if key.Group != g.Name || r.s.Partition(key.Topic, key.Partition) == nil {
			continue
		}

		current, committed := commits[key]
		change, needed := r.change(key, kafka.Value[Commit]{Value: current, Known: committed})
		if needed {
			g.Changes = append(g.Changes, change)
		}
		if _, affected := r.Resume(key.PartitionID, current.Offset); needed || committed && affected {
			g.Affected[key] = current
		}
	}
	slices.SortFunc(g.Changes, func(a, b Change) int { return a.Compare(b.Key) })
	return nil
}

// change returns the offset that a group must commit, if any.
func (r Repair) change(key Key, current kafka.Value[Commit]) (change Change, needed bool) {
	change = Change{
		Key:      key,
		From:     kafka.Value[int64]{Value: current.Value.Offset, Known: current.Known},
		To:       current.Value.Offset,
		metadata: current.Value.Metadata,
	}

	if resume, affected := r.Resume(key.PartitionID, change.To); affected && current.Known {
		change.To = min(change.To, resume)
	}

	// An open transaction may be about to commit a lost offset. To override that commit, write a new commit now, even if
	// the offset does not change. The coordinator uses the commit that is later in its log, even if the transaction
	// completes afterwards.
	pending, isPending := r.Pending[key]
	if resume, affected := r.Resume(key.PartitionID, pending.Offset); isPending && affected && resume < pending.Offset {
		if !current.Known {
			change.To = resume
		}
		return change, true
	}
	return change, change.To < current.Value.Offset
}
