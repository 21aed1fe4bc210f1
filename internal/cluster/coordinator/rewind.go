package coordinator

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

// Rewind is a commit that would make a group skip new records.
type Rewind struct {
	Key
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Problem is why the commit was not changed. It is empty if it was.
	Problem string `json:"problem,omitempty"`
}

// FailedGroups returns the groups that could not be rewound.
func FailedGroups(rewinds []Rewind) []string {
	return lo.Uniq(lo.FilterMap(rewinds, func(r Rewind, _ int) (string, bool) { return r.Group, r.Problem != "" }))
}

// A Limit returns the highest offset that a commit may keep.
type Limit func(Key, Commit) int64

// FindRewinds returns the commits that are beyond their limits, and changes nothing. It skips the groups whose
// coordinators reject writes.
func (c Coordinators) FindRewinds(ctx context.Context, limit Limit) ([]Rewind, error) {
	return c.rewind(ctx, limit, func(string, map[Key]Commit) string { return "" })
}

// RewindGroups lowers the commits that [Coordinators.FindRewinds] finds. Kafka rejects that while a group has members.
func (c Coordinators) RewindGroups(ctx context.Context, limit Limit) ([]Rewind, error) {
	stale, err := c.Refresh(ctx)
	if err = cmp.Or(err, errors.Join(lo.Values(stale)...)); err != nil {
		return nil, err
	}
	return c.rewind(ctx, limit, func(group string, lowered map[Key]Commit) string {
		if err := c.Commit(ctx, group, lowered); errors.Is(err, ErrNotEmpty) {
			return "it has members"
		} else if err != nil {
			return kafka.Reason(err, "READ on the group and on its topics")
		}
		return ""
	})
}

// rewind passes the lowered commits of each group to store, which returns [Rewind.Problem].
func (c Coordinators) rewind(
	ctx context.Context, limit Limit, store func(group string, lowered map[Key]Commit) string,
) (rewinds []Rewind, err error) {
	groups, err := c.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		if !health.IsWritable(c.s, c.PartitionOf(g.Group)) {
			continue
		}
		commits, err := c.Offsets(ctx, c.Of(g.Group), g.Group)
		if err != nil {
			return rewinds, err
		}

		lowered := map[Key]Commit{}
		for _, key := range slices.SortedFunc(maps.Keys(commits), Key.Compare) {
			if to := limit(key, commits[key]); commits[key].Offset > to {
				lowered[key] = Commit{Offset: to, Metadata: commits[key].Metadata}
			}
		}
		problem := store(g.Group, lowered)
		for key, commit := range lowered {
			rewinds = append(rewinds, Rewind{Key: key, From: commits[key].Offset, To: commit.Offset, Problem: problem})
		}
	}
	slices.SortFunc(rewinds, func(a, b Rewind) int { return a.Compare(b.Key) })
	return rewinds, ctx.Err()
}

// Unwritable returns the partitions of [OffsetsTopic] whose groups cannot commit.
func (c Coordinators) Unwritable() []kafka.PartitionID {
	return lo.Reject(c.Partitions(), func(id kafka.PartitionID, _ int) bool { return health.IsWritable(c.s, id) })
}
