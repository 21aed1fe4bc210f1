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

	"observer-patch/internal/cluster/coordinator"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/txn"
)

// OffsetsTopic is the log of the group coordinators.
const OffsetsTopic = txn.OffsetsTopic

// parallelism is the number of groups that are repaired concurrently.
const parallelism = 16

// emptyTimeout is how long a group may take to accept a commit after its members were removed. A rebalance that has
// just begun still waits for group.initial.rebalance.delay.ms, which is 3 s by default.
const emptyTimeout = 10 * time.Second

// Key identifies a group's position in a partition.
type Key = coordinator.Key

// Commit is the value of that position.
type Commit = coordinator.Commit

// Change is a new committed offset.
type Change struct {
	Key
	// From is unknown if the group had no offset.
	From kafka.Value[int64] `json:"from"`
	To   int64              `json:"to"`
	// Retained counts the records from before the loss that a group without an offset now receives. It would not have
	// received them with auto.offset.reset=latest.
	Retained int64 `json:"retainedRecords,omitempty"`

	metadata string
}

// Replayed sums up [Change.Retained] by group. It omits the groups that receive no old records.
func Replayed(changes []Change) map[string]int64 {
	replayed := map[string]int64{}
	for _, c := range changes {
		if c.Retained > 0 {
			replayed[c.Group] += c.Retained
		}
	}
	return replayed
}

// Group is a consumer group that a [Repair] has examined.
type Group struct {
	Name string
	// Affected holds its commits in the partitions that need a repair. Changes are sorted by partition.
	Affected Commits
	Changes  []Change
	// Members are known only if the group is affected. After [Repair.Apply], they are the members that were removed.
	Members []Member
	// HasMembers is known for every group. Reads lists the topics that need a repair, and that its members may have read.
	HasMembers bool
	Reads      []string
	// HasCommits is set if it has a commit in any partition.
	HasCommits bool
	// Subscribed is set if the group has ever had members. Consumers that call assign() are not members.
	Subscribed bool
	// MaySkip is set if a repair with [Repair.Start] cannot keep the group from skipping new records. Either its
	// consumers call assign(), and keep their positions, or it has no commit at all, or its subscription is uncertain.
	MaySkip bool
	// InTransaction is set if [Repair.Defers] has left its offsets alone.
	InTransaction bool
	// OnlyIfIdle makes [Repair.Apply] fail instead of removing members.
	OnlyIfIdle bool
	// Err is why the group could not be examined or repaired.
	Err error

	groupType string
}

// NeedsRepair reports whether the group could skip records. That is possible even if its commits are right, because a
// member may have read beyond them.
func (g Group) NeedsRepair() bool { return g.Err == nil && len(g.Changes)+len(g.Members) > 0 }

// MayCommitLate reports whether a former member could commit an offset among the lost records:
//
//  1. A member reads records that are then lost, and keeps waiting for its old coordinator.
//  2. The new coordinator removes the member, at the request of a repair or after its session timeout.
//  3. The member returns. Before it rejoins, it commits its position without a member ID, as aiokafka does.
//  4. Kafka accepts that, because the group is empty.
//
// If all commits of a group are lost, nothing shows which partitions it has read.
func (g Group) MayCommitLate() bool {
	return g.Err == nil && g.Subscribed && (len(g.Affected) > 0 || !g.HasCommits)
}

// RejoinsInBackground reports whether a member can rejoin while its application still works on old records (KIP-848).
func (g Group) RejoinsInBackground() bool { return g.groupType == "consumer" }

// Names returns the names of the groups.
func Names(groups []Group) []string {
	return lo.Map(groups, func(g Group, _ int) string { return g.Name })
}

// MaySkip returns the names of the groups for which [Group.MaySkip] is set.
func MaySkip(groups []Group) []string {
	return Names(lo.Filter(groups, func(g Group, _ int) bool { return g.MaySkip }))
}

// Repair specifies how to rewind consumer groups after a loss of records.
type Repair struct {
	Coordinators
	// To returns the first lost offset of a partition, or false if the partition needs no repair.
	To func(kafka.PartitionID) (int64, bool)
	// Limit, if set, replaces the offset of To for a commit, whose leader epoch can show that it is not affected.
	Limit func(Key, Commit) int64
	// Start, if set, returns the log start offset of a partition that needs a repair. It becomes the commit of each
	// group that reads the partition without having one, to prevent this:
	//
	//  1. A member has committed nothing in a quiet partition, because its client only commits where it has read.
	//  2. The repair removes the member, and producers write to the partition before it has rejoined.
	//  3. The member starts at auto.offset.reset, which by default is the end of the log.
	//
	// The first lost offset would not do, because a group with auto.offset.reset=earliest would skip its backlog.
	Start func(kafka.PartitionID) int64
	// Lost holds commits that were lost. Their groups are rewound even if they have no other commit. Without a committed
	// offset, a consumer would use auto.offset.reset, which could skip to the end of the log.
	Lost Commits
	// RestoresLost writes each commit of Lost whose group has none in that partition.
	RestoresLost bool
	// Defers leaves the offsets of a group alone if an open transaction has commits for it. Whether they count is known
	// only when the transaction has ended.
	Defers bool
	// Removed holds, by group, the members that an earlier repair has removed. Their subscriptions still count.
	Removed map[string][]Member

	// pending holds the commits that OffsetFetch does not return, because they were lost or are in open transactions.
	pending Commits
}

// resume maps an offset that was committed before the loss to the offset from which a consumer must read in order to
// skip no record. An offset below the start of the log would trigger auto.offset.reset, which could skip to the end.
func (r Repair) resume(key Key, commit Commit) (resume int64, affected bool) {
	truncatedAt, affected := r.To(key.PartitionID)
	if affected && r.Limit != nil {
		truncatedAt = r.Limit(key, commit)
	}
	return max(min(commit.Offset, truncatedAt), r.s.LeaderLog(key.PartitionID).Start.Value), affected
}

func (r *Repair) readPending(ctx context.Context) error {
	r.pending = lo.Assign(r.Lost)
	search := txn.Search{Client: r.client, Snapshot: r.s, Source: r.s.LeaderOf}
	open, err := search.List(ctx, r.Partitions())
	for _, o := range slices.DeleteFunc(open, txn.Open.IsEmpty) {
		err = cmp.Or(err, search.ReadTransaction(ctx, o.Transaction, r.pending.Add))
	}
	return err
}

// Plan examines all groups that have a coordinator, except the given ones, and returns them sorted by name.
//
// It needs DESCRIBE on the cluster and on all groups.
func (r Repair) Plan(ctx context.Context, except []string) ([]Group, error) {
	if err := cmp.Or(r.AwaitLoaded(ctx), r.readPending(ctx)); err != nil {
		return nil, err
	}
	listed, err := r.list(ctx)
	if err != nil {
		return nil, err
	}
	for key := range r.pending {
		if !lo.HasKey(listed, key.Group) && r.s.Topic(OffsetsTopic) != nil && r.Of(key.Group) != kafka.None {
			listed[key.Group] = Group{Name: key.Group}
		}
	}

	groups := lo.Map(lo.Without(slices.Sorted(maps.Keys(listed)), except...), func(name string, _ int) Group {
		return listed[name]
	})
	return each(ctx, groups, func(g *Group) (err error) {
		// Read the members first. In the opposite order, one could commit and leave without being noticed.
		if g.Members, err = r.members(ctx, *g); err != nil {
			return err
		}
		g.HasMembers, g.Reads = len(g.Members) > 0, r.topicsRead(g.Members, nil) // in case its commits cannot be read
		if err = r.plan(ctx, g); err == nil && len(g.Affected) == 0 {
			g.Subscribed = g.Subscribed && len(g.Members) == 0 // they stay, so Kafka rejects other commits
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
	// Read the open transactions again, because they could add commits until the groups were held.
	if err := r.readPending(ctx); err != nil {
		return nil, err
	}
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
		if err := r.plan(ctx, g); err != nil || len(g.Changes) == 0 || g.InTransaction {
			return err
		}
		if g.OnlyIfIdle && !maps.Equal(planned, g.Affected) {
			return errors.New("a consumer has committed an offset since the plan was made")
		}
		commits := Commits{}
		for _, c := range g.Changes {
			commits[c.Key] = Commit{Offset: c.To, Metadata: c.metadata}
		}
		return r.Commit(ctx, g.Name, commits)
	})
}

// AwaitMembers waits until the members that [Repair.Apply] has removed are back, and returns the names of the
// groups for which that did not happen in time. These include every group that had no members, because its coordinator
// may have lost any number of them.
func (c Coordinators) AwaitMembers(ctx context.Context, absent []Group, limit time.Duration) []string {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_ = safety.Await(ctx, func() (string, error) { // the only error is the end of ctx
		rejoined := parallel.Map(absent, func(g Group, _ int) bool { return len(g.Members) > 0 && c.haveRejoined(ctx, g) })
		absent = lo.Reject(absent, func(_ Group, i int) bool { return rejoined[i] })
		if len(absent) > 0 {
			return "the members to rejoin", nil
		}
		return "", nil
	})
	return slices.Sorted(slices.Values(Names(absent)))
}

// haveRejoined reports whether each client has as many members in the group as it had before.
func (c Coordinators) haveRejoined(ctx context.Context, g Group) bool {
	members, _ := c.members(ctx, g) // after an error, all count as missing
	clientOf := func(m Member) string { return m.client }
	before, now := lo.GroupBy(g.Members, clientOf), lo.GroupBy(members, clientOf)
	return lo.EveryBy(lo.Keys(before), func(client string) bool { return len(now[client]) >= len(before[client]) })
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
				if (kerr.IsRetriable(err) || errors.Is(err, coordinator.ErrNotEmpty)) && time.Since(began) < emptyTimeout {
					return "the group's coordinator", nil
				}
				return "", err
			})
			return ctx.Err()
		})
	}
	return groups, all.Wait()
}

// plan asks the coordinator for the group's commits, and calls [Repair.decide].
func (r Repair) plan(ctx context.Context, g *Group) error {
	commits, err := r.Offsets(ctx, r.Of(g.Name), g.Name)
	if err == nil {
		r.decide(g, slices.Concat(g.Members, r.Removed[g.Name]), commits)
	}
	return err
}

// decide compares a group with the logs, and fills in its fields.
func (r Repair) decide(g *Group, members []Member, commits Commits) {
	g.Affected, g.Changes, g.InTransaction, g.HasCommits = Commits{}, nil, false, len(commits) > 0
	g.HasMembers, g.Reads = len(members) > 0, r.topicsRead(members, commits)
	for _, key := range lo.Union(lo.Keys(commits), lo.Keys(r.pending)) {
		// Skip the commits of deleted topics. Kafka keeps them if the coordinator was offline during the deletion.
		if key.Group != g.Name || r.s.Partition(key.Topic, key.Partition) == nil {
			continue
		}

		current, committed := commits[key]
		change, needed := r.change(key, kafka.Value[Commit]{Value: current, Known: committed})
		if needed {
			g.Changes = append(g.Changes, change)
		}
		_, affected := r.To(key.PartitionID)
		isDeferred := r.Defers && lo.HasKey(r.pending, key)
		g.InTransaction = g.InTransaction || affected && isDeferred
		if needed || affected && (committed || isDeferred) {
			g.Affected[key] = current
		}
	}
	if r.Start != nil {
		r.addFirstCommits(g, members, commits)
	}
	slices.SortFunc(g.Changes, func(a, b Change) int { return a.Compare(b.Key) })
}

// addFirstCommits implements [Repair.Start]. A group reads the topics of its members. If those are unknown, it is
// taken to read the topics in which it has commits.
//
// In two cases, the group may not want the commit, and is only named: it has no commit at all, or no member subscribes
// to the topic. The coordinator may have lost the member that does.
func (r Repair) addFirstCommits(g *Group, members []Member, commits Commits) {
	if !g.Subscribed {
		g.MaySkip = len(g.Affected) > 0
		return
	}

	subscribed := lo.FlatMap(members, func(m Member, _ int) []string { return m.topics })
	committed := lo.Map(lo.Keys(commits), func(key Key, _ int) string { return key.Topic })
	g.MaySkip = len(subscribed) == 0 && (len(members) > 0 || len(commits) == 0)

	for _, topic := range lo.Union(subscribed, committed) {
		isAbandoned := len(subscribed) > 0 && !slices.Contains(subscribed, topic)
		for _, p := range lo.FromPtr(r.s.Topic(topic)).Partitions {
			key := Key{Group: g.Name, PartitionID: kafka.PartitionID{Topic: topic, Partition: p.ID}}
			switch firstLost, affected := r.To(key.PartitionID); {
			case !affected || lo.HasKey(commits, key):
			case lo.HasKey(r.pending, key): // a commit would override the transaction, which may also be aborted
				g.MaySkip = g.MaySkip || !r.Defers
			case len(commits) == 0 || isAbandoned:
				g.MaySkip = true
			default:
				start := r.Start(key.PartitionID)
				g.Changes = append(g.Changes, Change{Key: key, To: start, Retained: max(0, firstLost-start)})
				g.Affected[key] = Commit{}
			}
		}
	}
}

// change returns the offset that a group must commit, if any.
func (r Repair) change(key Key, current kafka.Value[Commit]) (change Change, needed bool) {
	change = Change{
		Key:      key,
		From:     kafka.Value[int64]{Value: current.Value.Offset, Known: current.Known},
		To:       current.Value.Offset,
		metadata: current.Value.Metadata,
	}

	if resume, affected := r.resume(key, current.Value); affected && current.Known {
		change.To = min(change.To, resume)
	}

	if lost, found := r.Lost[key]; found && r.RestoresLost && !current.Known {
		change.To = lost.Offset
		return change, true
	}

	// An open transaction may be about to commit a lost offset. To override that commit, write a new commit now, even if
	// the offset does not change. The coordinator uses the commit that is later in its log, even if the transaction
	// completes afterwards.
	pending, isPending := r.pending[key]
	if resume, affected := r.resume(key, pending); isPending && affected && resume < pending.Offset {
		if !current.Known {
			change.To = resume
		}
		return change, true
	}
	return change, change.To < current.Value.Offset
}
