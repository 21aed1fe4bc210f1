package operate

import (
	"context"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// SettingsPlan is a plan that stores the settings of a [SettingsRequest], and waits until they take effect.
type SettingsPlan struct {
	*Plan
	// After is a snapshot with the new settings. Running the plan replaces the planned values with the applied values.
	After kafka.Snapshot
	// Unconfirmed lists the brokers that have not confirmed a new lease. It is set when the plan runs.
	Unconfirmed []int32
}

// NewSettingsPlan calls [PlanSettings], and returns a plan that applies the result.
func NewSettingsPlan(
	client *kafka.Client, s *kafka.Snapshot, topics []string, r SettingsRequest,
) (*SettingsPlan, error) {
	change, err := PlanSettings(s, topics, r)
	if err != nil {
		return nil, err
	}

	plan := &SettingsPlan{Plan: planToStore(client, change, topics), After: *s}
	plan.After.Observers = s.Observers.With(change.Config)
	plan.Add("wait for the brokers", func(ctx context.Context) error {
		applied, err := safety.AwaitConfig(ctx, client, change.Config)
		if err != nil {
			return err
		}

		// Copy the applied settings into the earlier snapshot, because the new snapshot contains no log offsets.
		plan.After.Observers = applied.Observers
		plan.After.Missing = applied.Missing
		return nil
	})

	if r.Lease.Value > 0 {
		plan.Add("wait for the lease to be confirmed", func(ctx context.Context) (err error) {
			plan.Unconfirmed, err = AwaitLeaseConfirmed(ctx, client, &plan.After, topics)
			client.ReadStates(ctx, &plan.After) // brokers report clock skew only while a lease is set
			return err
		})
	}
	return plan, nil
}

func planToStore(client *kafka.Client, change safety.Plan, topics []string) *Plan {
	plan := &Plan{Needs: NeedsToConfigure(topics), Safety: &change}
	if change.Config.IsOnlyFile() {
		plan.Needs = nil
	}
	plan.Add("store the settings", func(ctx context.Context) error {
		return safety.Apply(ctx, client, change, plan.Accepted)
	})
	return plan
}
