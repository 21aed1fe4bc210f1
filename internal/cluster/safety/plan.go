// Package safety checks changes to a cluster for data loss. All commands use it to change observer lists, assignments
// and leaders. [Losses] computes which logs a plan deletes or truncates, and [Apply] refuses a plan that may destroy
// the last copy of a record.
package safety

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
)

// Plan is a change to a cluster. Its parts are applied in the order of the fields. In each list, partitions are grouped
// by topic.
type Plan struct {
	Config kafka.ConfigUpdates
	// Store receives Config. Nil means the cluster's configuration.
	Store       Store
	Assignments []kafka.Assignment
	Unclean     []Election
	// Deferred lists unclean elections that this plan prepares, and that the caller submits later. They are included in
	// the safety check, but not applied.
	Deferred []Election
	// Preferred lists the partitions that get a preferred leader election.
	Preferred []kafka.PartitionID
}

// Store is a place that keeps the observer settings: the cluster's configuration, which [kafka.Client] changes, or the
// observer.ids files on the nodes.
type Store interface {
	UpdateObservers(context.Context, kafka.ConfigUpdates) error
}

// Election is an unclean leader election. Kafka's ElectLeaders request cannot specify the leader, so the rest of the
// plan must ensure that the controller chooses Leader.
type Election struct {
	kafka.PartitionID
	Leader int32 `json:"leader"`
}

// Apply checks p against a new snapshot, and submits it without waiting for the result. It returns an
// [errkind.Refused] error, and changes nothing, if p causes a loss beyond the accepted ones or if an election would
// have another winner. After any other error, p may be partly applied.
func Apply(ctx context.Context, client *kafka.Client, p Plan, accepted []Loss) error {
	return ApplyIf(ctx, client, p, accepted, nil)
}

// Precondition is a caller's own check of the snapshot that [ApplyIf] takes.
type Precondition func(*kafka.Snapshot) error

// ApplyIf is like [Apply], but also checks the given precondition, which may be nil. The precondition runs after all
// other checks, immediately before the first change. Its error is returned unchanged.
func ApplyIf(ctx context.Context, client *kafka.Client, p Plan, accepted []Loss, precondition Precondition) error {
	if err := recheck(ctx, client, p, accepted, precondition); err != nil {
		return err
	}
	if p.Store == nil {
		p.Store = client
	}
	if err := p.Store.UpdateObservers(ctx, p.Config); err != nil {
		return err
	}
	if err := client.Reassign(ctx, p.Assignments); err != nil {
		return err
	}

	var unclean []kafka.PartitionID
	for _, e := range p.Unclean {
		unclean = append(unclean, e.PartitionID)
	}

	// A ZooKeeper controller learns of a new observer list asynchronously, like any other broker. It must have the list
	// before it elects.
	if len(unclean) > 0 && len(p.Config) > 0 {
		if _, err := AwaitConfig(ctx, client, p.Config); err != nil {
			return err
		}
	}

	if err := client.ElectLeaders(ctx, kafka.Unclean, unclean); err != nil {
		return err
	}
	return client.ElectLeaders(ctx, kafka.Preferred, p.Preferred)
}

// recheck makes the checks of [ApplyIf].
func recheck(ctx context.Context, client *kafka.Client, p Plan, accepted []Loss, precondition Precondition) error {
	topics, harmless := p.scope()
	if harmless && precondition == nil {
		return nil
	}

	s, err := client.Inspect(ctx, topics...)
	if err != nil {
		return err
	}
	if len(p.Config) > 0 && s.Observers.Unknown {
		return errkind.Refused.Errorf("the observer configuration cannot be read: %s", strings.Join(s.Missing, "; "))
	}

	unaccepted := exceeding(Losses(s, p), accepted)
	if err := cmp.Or(Refuse(unaccepted), checkWinners(s, p)); err != nil {
		return fmt.Errorf("the plan is no longer known to be safe: %w", err)
	}
	if precondition != nil {
		return precondition(s)
	}
	return nil
}

// scope returns the topics whose logs p can affect, or nil if it can affect all topics. If p cannot affect any log, it
// returns nil and true.
func (p Plan) scope() (topics []string, harmless bool) {
	for key := range p.Config {
		setting := kafka.SettingOf(key)
		if key == kafka.FileKey || setting == kafka.SettingIDs || setting == kafka.SettingRacks {
			return nil, false
		}
	}

	for _, a := range p.Assignments {
		topics = append(topics, a.Topic)
	}
	for _, e := range slices.Concat(p.Unclean, p.Deferred) {
		topics = append(topics, e.Topic)
	}

	slices.Sort(topics)
	return slices.Compact(topics), len(topics) == 0
}

func checkWinners(s *kafka.Snapshot, p Plan) error {
	for c := range changes(s, p) {
		if c.elected.Known && c.winner() != c.elected.Value {
			return errkind.Refused.Errorf("broker %d would not become the leader of %s; run the command again",
				c.elected.Value, c.Name())
		}
	}
	return nil
}
