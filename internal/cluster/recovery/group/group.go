// Package group repairs the offsets of consumer groups after a loss of records. New records get the offsets of the lost
// records, so a group that had already read the lost records would skip the new ones. To repair a group is to rewind
// its committed offsets. If the right offset is uncertain, the lower one is used, so the group may read records twice.
package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// OffsetsTopic is the log of the group coordinators.
const OffsetsTopic = "__consumer_offsets"

// parallelism is the number of groups that are repaired concurrently.
const parallelism = 16

// repairTimeout is how long a repair retries one group. Members rejoin within a heartbeat and the initial rebalance
// delay, which take 3 s each by default, so this allows several attempts.
const repairTimeout = 25 * time.Second

// Key identifies the committed offset of a group in a partition.
type Key struct {
	Group string `json:"group"`
	kafka.PartitionID
}

// Commit is a committed offset, which is the offset of the next record to read.
type Commit struct {
	Offset   int64
	Metadata string
}

// Change is a new committed offset.
type Change struct {
	Key
	// From is unknown if the group had no offset.
	From kafka.Value[int64] `json:"from"`
	To   int64              `json:"to"`

	metadata string
}

// Repair specifies how to rewind consumer groups after a loss of records.
type Repair struct {
	// Resume maps an offset that was committed before the loss to the offset from which a consumer must read in order to
	// skip no record. Its second result is false if the partition needs no repair.
	Resume func(id kafka.PartitionID, offset int64) (resume int64, affected bool)
	// Pending holds the commits that OffsetFetch does not return, because they were lost or are in open transactions.
	// Their groups are rewound even if they have no other commit. Without a committed offset, a consumer would use
	// auto.offset.reset, which could skip to the end of the log.
	Pending map[Key]Commit
	// Skip lists groups that must not be changed.
	Skip []string
	// OnlyIdle leaves groups with members alone, instead of removing the members.
	OnlyIdle bool
}

// Result is what a repair changes.
type Result struct {
	// Changes are sorted by group and partition.
	Changes []Change `json:"changes,omitempty"`
	// Evicted counts the members that were removed from their groups.
	Evicted int `json:"evicted,omitempty"`
	// Unavailable counts the partitions of [OffsetsTopic] that accept no writes. Their groups are not repaired.
	Unavailable int `json:"unavailable,omitempty"`
	// Failed maps each group that could not be repaired to the reason. The other groups are still repaired.
	Failed map[string]string `json:"failed,omitempty"`
	// Repaired lists the groups that have not failed, including groups that needed no change.
	Repaired []string `json:"-"`
}

// Groups counts the groups with a change.
func (r Result) Groups() int {
	return len(lo.UniqBy(r.Changes, func(c Change) string { return c.Group }))
}

// Plan returns what [Repair.Apply] would change now.
//
// It needs DESCRIBE on the cluster and on all groups.
func (r Repair) Plan(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) (Result, error) {
	return r.run(ctx, client, s, true)
}

// Apply repairs the groups that have a commit in an affected partition. Unless OnlyIdle is set, it first removes their
// members, even if the commits are right, because a member may have read beyond its last commit. Consumers that assign
// partitions manually are not members, so their positions are not reset. Calling Apply again makes the groups reread
// any records that they have consumed from the affected partitions since the first rewind.
//
// It also needs READ on the groups and on their topics.
func (r Repair) Apply(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) (Result, error) {
	return r.run(ctx, client, s, false)
}

func (r Repair) run(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, dryRun bool) (Result, error) {
	result := Result{Failed: map[string]string{}}
	topic := s.Topic(OffsetsTopic)
	if topic == nil {
		return result, nil
	}

	c := coordinators{client: client, s: s, partitions: health.PartitionsOf(s, topic)}
	result.Unavailable = lo.CountBy(c.partitions, func(p health.Partition) bool { return p.State() != health.Writable })
	if err := c.awaitLoaded(ctx); err != nil {
		return result, err
	}
	types, err := c.list(ctx)
	if err != nil {
		return result, err
	}

	keys := map[string][]Key{}
	for key := range r.Pending {
		if c.of(key.Group) != kafka.None {
			keys[key.Group] = append(keys[key.Group], key)
		}
	}
	names := lo.Without(lo.Union(lo.Keys(types), lo.Keys(keys)), r.Skip...)
	slices.Sort(names)

	repairs := make([]groupRepair, len(names))
	var g errgroup.Group
	g.SetLimit(parallelism)
	for i, name := range names {
		repairs[i] = groupRepair{Repair: r, coordinators: c, name: name, groupType: types[name], extra: keys[name]}
		g.Go(func() error {
			repairs[i].err = repairs[i].run(ctx, dryRun)
			return ctx.Err()
		})
	}
	err = g.Wait()

	for _, repair := range repairs {
		if repair.err != nil {
			result.Failed[repair.name] = kafka.Reason(repair.err, "DESCRIBE and READ on the group and on its topics")
		} else {
			result.Repaired = append(result.Repaired, repair.name)
		}

		result.Changes = append(result.Changes, repair.changes...)
		result.Evicted += repair.evicted
	}
	return result, err
}

// groupRepair is the repair of one group.
type groupRepair struct {
	Repair
	coordinators
	name, groupType string
	// extra lists the group's keys in Pending.
	extra []Key

	changes []Change
	evicted int
	err     error
}

func (g *groupRepair) run(ctx context.Context, dryRun bool) error {
	began := time.Now()
	return safety.Await(ctx, func() (string, error) {
		err := g.attempt(ctx, dryRun)

		// The coordinator accepts our commit only while the group is empty. These errors mean that the group has members.
		rejoined := errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress) ||
			errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.StaleMemberEpoch)
		mayRetry := rejoined || kerr.IsRetriable(err)
		switch {
		case rejoined && g.OnlyIdle:
			return "", nil
		case mayRetry && time.Since(began) < repairTimeout:
			return "the group to be empty, and to accept a commit", nil
		case rejoined:
			return "", errors.New("its members rejoin before the new offsets can be committed")
		}
		return "", err
	})
}

func (g *groupRepair) attempt(ctx context.Context, dryRun bool) error {
	changes, affected, err := g.plan(ctx)
	if err != nil || dryRun || !affected {
		g.changes = changes
		return err
	}

	evicted := 0
	if !g.OnlyIdle {
		if evicted, err = g.evict(ctx, g.name, g.groupType); err != nil {
			return err
		}
	}
	g.evicted = max(g.evicted, evicted)

	// The members may have committed between the plan and their removal.
	if evicted > 0 {
		if changes, _, err = g.plan(ctx); err != nil {
			return err
		}
	}

	if len(changes) > 0 {
		if err := g.commit(ctx, g.name, changes); err != nil {
			return err
		}
	}
	g.changes = changes
	return nil
}

func (g *groupRepair) plan(ctx context.Context) (changes []Change, affected bool, err error) {
	commits, err := g.offsets(ctx, g.of(g.name), g.name)
	if err != nil {
		return nil, false, err
	}

	for _, key := range lo.Union(slices.Collect(maps.Keys(commits)), g.extra) {
		// Skip the commits of deleted topics. Kafka keeps them if the coordinator was offline during the deletion.
		if g.s.Partition(key.Topic, key.Partition) == nil {
			continue
		}

		current, committed := commits[key]
		change, needed := g.change(key, kafka.Value[Commit]{Value: current, Known: committed})
		if needed {
			changes = append(changes, change)
		}

		_, reused := g.Resume(key.PartitionID, current.Offset)
		affected = affected || needed || committed && reused
	}
	slices.SortFunc(changes, func(a, b Change) int { return a.Compare(b.PartitionID) })
	return changes, affected, nil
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
