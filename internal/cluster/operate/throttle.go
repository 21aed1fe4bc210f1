package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"observer-patch/internal/cluster/kafka"
)

const followerRate = "follower.replication.throttled.rate"

func throttledReplica(partition, broker int32) string { return fmt.Sprintf("%d:%d", partition, broker) }

// throttle limits the moves to rate bytes per second per broker (KIP-73). Only followers are throttled: a leader
// throttle would also slow down existing observers.
func throttle(ctx context.Context, client *kafka.Client, moves []Move, rate int64) error {
	var brokers []int32
	lists := map[string][]string{}
	for _, m := range moves {
		for _, b := range m.Copies {
			brokers = append(brokers, b)
			lists[m.Topic] = append(lists[m.Topic], throttledReplica(m.Partition, b))
		}
	}
	slices.Sort(brokers)
	if brokers = slices.Compact(brokers); len(brokers) == 0 {
		return nil
	}
	change := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: followerRate}} // an earlier command may have set it
	if rate > 0 {
		value := strconv.FormatInt(rate, 10)
		change = []kadm.AlterConfig{{Name: followerRate, Value: &value}}
	}
	if err := alterConfigs(client.Admin().AlterBrokerConfigs(ctx, change, brokers...)); err != nil {
		return err
	}
	for topic, list := range lists {
		value := strings.Join(list, ",")
		if err := alterConfigs(client.Admin().AlterTopicConfigs(ctx, []kadm.AlterConfig{
			{Name: kafka.ThrottledReplicas, Value: &value},
		}, topic)); err != nil {
			return err
		}
	}
	return nil
}

// unthrottle removes the throttle from the topics in s, and from the brokers on which no other topic needs it. Topic
// configurations go last, so that a later command retries after a failure.
func unthrottle(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) error {
	var topics []string
	for _, t := range s.Topics {
		if t.Throttled != "" {
			topics = append(topics, t.Name)
		}
	}
	if len(topics) == 0 {
		return nil
	}
	all, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	remove := func(name string) []kadm.AlterConfig { return []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: name}} }
	for _, b := range all.Brokers {
		needed := slices.ContainsFunc(all.Topics, func(t kafka.Topic) bool {
			return !slices.Contains(topics, t.Name) && strings.Contains(t.Throttled+",", fmt.Sprintf(":%d,", b.ID))
		})
		if b.Alive && !needed {
			if err := alterConfigs(client.Admin().AlterBrokerConfigs(ctx, remove(followerRate), b.ID)); err != nil {
				return err
			}
		}
	}
	return alterConfigs(client.Admin().AlterTopicConfigs(ctx, remove(kafka.ThrottledReplicas), topics...))
}

func alterConfigs(resps kadm.AlterConfigsResponses, err error) error {
	errs := []error{err}
	for _, a := range resps {
		errs = append(errs, a.Err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("change the throttle: %s", kafka.Reason(err, "ALTER_CONFIGS on the cluster and the topics"))
	}
	return nil
}
