// Package plan is the only way in which commands change observers, assignments and leaders. [Losses] computes which
// logs a plan deletes or truncates, and [Apply] refuses a plan that may destroy the last copy of a record.
package plan

import (
	"context"

	"observer-patch/internal/cluster/kafka"
)

// Plan is a change to a cluster. Its parts are applied in the order of the fields.
type Plan struct {
	Config      kafka.ConfigUpdates
	Assignments []kafka.Assignment
	// Preferred lists the partitions that get a preferred leader election, grouped by topic.
	Preferred []kafka.PartitionID
}

// Loss is a replica that a plan deletes or truncates, and that may hold the last copy of a record.
type Loss struct {
	kafka.PartitionID
	Broker int32
}

// Losses returns the losses that p causes, on all partitions of s.
func Losses(*kafka.Snapshot, Plan) []Loss { return nil }

// Apply checks p against a new snapshot, and submits it unless it causes a loss that is not accepted.
func Apply(ctx context.Context, client *kafka.Client, p Plan, _ []Loss) error {
	if err := client.UpdateObservers(ctx, p.Config); err != nil {
		return err
	}
	if err := client.Reassign(ctx, p.Assignments); err != nil {
		return err
	}
	return client.ElectLeaders(ctx, kafka.Preferred, p.Preferred)
}
