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

// throttle limits what the moves copy. Only the receiving side is limited: on the sending side a limit would also slow down
// the observers that the partitions already have.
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
		if err := alterConfigs(client.Admin().AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: kafka.ThrottledReplicas, Value: &value}}, topic)); err != nil {
			return err
		}
	}
	return nil
}

// unthrottle removes the throttle of the snapshot's topics, and that of all brokers which no other topic needs. The lists of the
// topics go last: while they are there, a later command tries again.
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

func alterConfigs(answers kadm.AlterConfigsResponses, err error) error {
	errs := []error{err}
	for _, a := range answers {
		errs = append(errs, a.Err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("change the throttle: %s", kafka.Reason(err, "ALTER_CONFIGS on the cluster and the topics"))
	}
	return nil
}
