package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// throttledReplicas returns the topic's new list of throttled replicas. It keeps the entries of other tools. It keeps
// this tool's entries only for replicas that are still being copied and are not part of the given moves. If the last
// argument is true, it adds an entry for each replica that the moves copy.
func throttledReplicas(s *kafka.Snapshot, t *kafka.Topic, moves []Move, limited bool) string {
	if strings.TrimSpace(t.Throttled) == "*" {
		return t.Throttled
	}

	moves = lo.Filter(moves, func(m Move, _ int) bool { return m.Topic == t.Name })
	entries := lo.Filter(strings.Split(t.Throttled, ","), func(entry string, _ int) bool {
		id, broker, own := kafka.ParseOwnThrottleEntry(entry)
		if !own {
			return entry != ""
		}
		p, exists := health.Find(s, kafka.PartitionID{Topic: t.Name, Partition: id})
		return exists && slices.Contains(p.Replicas, broker) && p.IsCopying(broker) &&
			!slices.ContainsFunc(moves, func(m Move) bool { return m.Partition == id })
	})

	for _, m := range moves {
		for _, b := range m.Copies {
			if limited {
				entries = append(entries, kafka.OwnThrottleEntry(m.Partition, b))
			}
		}
	}
	return strings.Join(entries, ",")
}

// setThrottle limits the moves to the given rate, in bytes per second per receiving broker, where 0 is unlimited. It
// also removes the throttles that finished moves have left on the topics. It never changes another tool's entries or
// rates. It throttles only followers, because a leader throttle would also slow down existing observers.
func setThrottle(ctx context.Context, client *kafka.Client, topics []string, moves []Move, rate int64) error {
	s, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}

	// The metadata does not show whether a throttled observer is still catching up, so read the log offsets too.
	if slices.ContainsFunc(s.Topics, kafka.Topic.HasOwnThrottle) {
		if s, err = client.InspectHealth(ctx); err != nil {
			return err
		}
	}

	var lists, rates []kafka.ConfigChange
	throttled := map[int32]bool{}
	for i := range s.Topics {
		t := &s.Topics[i]
		list := t.Throttled
		if slices.Contains(topics, t.Name) {
			if !t.HasConfig() {
				return fmt.Errorf("the throttle of %s cannot be read: %s", t.Name, strings.Join(s.Missing, "; "))
			}
			list = throttledReplicas(s, t, moves, rate > 0)
		}

		if list != t.Throttled {
			lists = append(lists, setConfig(kmsg.ConfigResourceTypeTopic, t.Name, kafka.ThrottledReplicas, list))
		}

		for entry := range strings.SplitSeq(list, ",") {
			if _, broker, own := kafka.ParseOwnThrottleEntry(entry); own {
				throttled[broker] = true
			}
		}
	}

	for _, b := range s.BrokersWhere(func(b kafka.Broker) bool { return b.Alive && !b.Unresponsive }) {
		current, err := client.FollowerRate(ctx, b)
		if err != nil {
			return err
		}

		want := current
		switch {
		case kafka.IsForeignRate(current):
		case rate > 0 && receives(moves, b):
			want = kafka.OwnRate(rate)
		case !throttled[b]:
			want = ""
		}

		if want != current {
			rates = append(rates, setConfig(kmsg.ConfigResourceTypeBroker, fmt.Sprint(b), kafka.FollowerRateKey, want))
		}
	}

	// Change the brokers' rates first, and the topics' lists of throttled replicas last. The status command detects a
	// leftover throttle from those lists, so it still reports the throttle if the removal is interrupted.
	if err := client.AlterConfigs(ctx, rates...); err != nil {
		return err
	}
	return client.AlterConfigs(ctx, lists...)
}

// ForeignRates describes the rate limits that other tools have set on the receiving brokers. This tool does not
// overwrite those limits, so they apply instead of its own rate.
func ForeignRates(ctx context.Context, client *kafka.Client, s *kafka.Snapshot, moves []Move) (string, error) {
	var found []string
	for _, b := range s.BrokersWhere(func(b kafka.Broker) bool { return receives(moves, b.ID) }) {
		rate, err := client.FollowerRate(ctx, b)
		if err != nil {
			return "", err
		}
		if kafka.IsForeignRate(rate) {
			found = append(found, fmt.Sprintf("%s bytes/s on broker %d", rate, b))
		}
	}
	return textutil.JoinFirst(found), nil
}

func receives(moves []Move, broker int32) bool {
	return slices.ContainsFunc(moves, func(m Move) bool { return slices.Contains(m.Copies, broker) })
}

// setConfig returns the change that sets a key, or deletes it if value is empty.
func setConfig(kind kmsg.ConfigResourceType, resource, key, value string) kafka.ConfigChange {
	op := kafka.ConfigOp{Op: kmsg.IncrementalAlterConfigOpDelete, Name: key}
	if value != "" {
		op.Op = kmsg.IncrementalAlterConfigOpSet
		op.Value = &value
	}
	return kafka.ConfigChange{ResourceType: kind, ResourceName: resource, Configs: []kafka.ConfigOp{op}}
}
