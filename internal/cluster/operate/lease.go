package operate

import (
	"context"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
)

// confirmationTimeout allows for several rounds of replica fetches, which carry the confirmations.
const confirmationTimeout = 10 * time.Second

// AwaitLeaseConfirmed waits until the live replicas of the selected topics have confirmed to each other that they
// enforce observer.lease.ms. Only then can a failover rely on isolated leaders stopping by themselves. The brokers must
// already have applied the setting.
//
// It returns the sorted brokers whose confirmation is still missing, including offline brokers.
func AwaitLeaseConfirmed(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, topics Selector,
) (unconfirmed []int32, err error) {
	alive := s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive })
	deadline := time.Now().Add(confirmationTimeout)

	err = safety.Await(ctx, func() (string, error) {
		unconfirmed = unconfirmedBrokers(ctx, client, alive, topics)
		if !lo.Some(alive, unconfirmed) || time.Now().After(deadline) {
			return "", nil
		}
		return "the brokers to confirm the lease", nil
	})
	return unconfirmed, err
}

func unconfirmedBrokers(ctx context.Context, client *kafka.Client, alive []int32, topics Selector) []int32 {
	var unconfirmed []int32
	for _, broker := range alive {
		state := client.State(ctx, broker)
		if state.Problem != "" {
			unconfirmed = append(unconfirmed, broker)
		}
		for id, lease := range state.Leases {
			if topics.HasTopic(id.Topic) {
				unconfirmed = append(unconfirmed, lease.Unconfirmed...)
			}
		}
	}

	slices.Sort(unconfirmed)
	return slices.Compact(unconfirmed)
}
