package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dlclark/regexp2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Keys and values of the cluster-wide dynamic configuration that the patch reads.
const (
	observerIDs       = "observer.broker.ids"
	observerPromotion = "observer.promotion"
	observerTopics    = "observer.topics"
	underMinISR       = "under-min-isr"
)

// Observers is the cluster's observer configuration.
type Observers struct {
	// Set reports whether observer.broker.ids is set. If not, brokers fall back to a file that clients cannot see.
	Set bool
	// Unknown reports that the configuration could not be read. The other fields are then meaningless.
	Unknown bool
	// IDs are the brokers whose replicas are observers, in ascending order.
	IDs []int32
	// AutoPromotion reports whether caught-up observers join an ISR that is below min.insync.replicas.
	AutoPromotion bool
	// Topics is the regular expression for the topics that have observers; empty for all.
	Topics string
	topics *regexp2.Regexp
}

// parseObservers parses the observer.* keys of a broker configuration.
func parseObservers(config map[string]string) (Observers, error) {
	o := Observers{Unknown: true, AutoPromotion: config[observerPromotion] == underMinISR, Topics: config[observerTopics]}
	ids, set := config[observerIDs]
	o.Set = set
	for _, word := range splitList(ids) {
		id, err := strconv.ParseInt(word, 10, 32)
		if err != nil {
			return o, fmt.Errorf("%s=%s: %q is not a broker id", observerIDs, ids, word)
		}
		o.IDs = append(o.IDs, int32(id))
	}
	o.Unknown = false
	slices.Sort(o.IDs)
	o.IDs = slices.Compact(o.IDs)
	if o.Topics != "" {
		var err error
		if o.topics, err = regexp2.Compile("^(?:"+o.Topics+")$", regexp2.None); err != nil {
			return o, fmt.Errorf("%s=%s: %w", observerTopics, o.Topics, err)
		}
		o.topics.MatchTimeout = time.Second
	}
	return o, nil
}

// In reports whether the topic matches observer.topics.
func (o *Observers) In(topic string) bool {
	if o.topics == nil {
		return true
	}
	match, err := o.topics.MatchString(topic)
	return match && err == nil
}

// Observer reports whether the partition's replica on the broker is an observer. A partition whose target replicas are
// all in observer.broker.ids has no observers.
func (s *Snapshot) Observer(t *Topic, p *Partition, broker int32) bool {
	listed := func(id int32) bool { return slices.Contains(s.Observers.IDs, id) }
	return listed(broker) && !t.noObservers && slices.ContainsFunc(p.Replicas, func(id int32) bool {
		return !listed(id) && !slices.Contains(p.Removing, id)
	})
}

// observers reads the observer configuration from every live broker and adopts the most common one. It marks the other
// brokers as unresponsive, unpatched or outdated.
func (c *Client) observers(ctx context.Context, s *Snapshot, alive []int32) error {
	s.Observers.Unknown = true
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	type result struct {
		broker int32
		config map[string]string
		hidden bool
		err    error
	}
	results := make(chan result, len(alive))
	for _, id := range alive {
		go func() {
			config, hidden, err := c.observerConfig(ctx, id)
			results <- result{id, config, hidden, err}
		}()
	}
	for _, id := range alive {
		s.broker(id).Unresponsive = true
	}
	var got []result
	var first error
	var grace <-chan time.Time
collect:
	for range alive {
		select {
		case a := <-results:
			s.broker(a.broker).Unresponsive = a.err != nil && isRetriable(a.err)
			if a.err != nil {
				first = cmp.Or(first, a.err)
				continue
			}
			got = append(got, a)
			if grace == nil {
				grace = time.After(hedgeAttempts * hedgeDelay)
			}
		case <-grace:
			break collect
		}
	}
	if len(got) == 0 {
		return first
	}
	votes, most := map[string]int{}, map[string]string(nil)
	for _, a := range got {
		if key := fmt.Sprint(a.config); !a.hidden {
			if votes[key]++; votes[key] > votes[fmt.Sprint(most)] {
				most = a.config
			}
		}
	}
	for _, a := range got {
		b := s.broker(a.broker)
		b.Unpatched = a.hidden
		b.Outdated = !a.hidden && !maps.Equal(a.config, most)
	}
	var err error
	s.Observers, err = parseObservers(most)
	for i := range s.Topics {
		s.Topics[i].noObservers = !s.Observers.In(s.Topics[i].Name)
	}
	return err
}

// observerConfig returns one broker's view of the observer configuration. Unpatched brokers treat unknown keys as
// sensitive and redact their values, which sets hidden.
func (c *Client) observerConfig(ctx context.Context, broker int32) (config map[string]string, hidden bool, err error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ConfigNames = kmsg.ConfigResourceTypeBroker, []string{observerIDs, observerPromotion, observerTopics}
	req.Resources = append(req.Resources, r)
	resp, err := c.Ask(ctx, broker, req)
	if err != nil {
		return nil, false, err
	}
	config = map[string]string{}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, false, err
		}
		for _, entry := range r.Configs {
			if entry.Value == nil {
				hidden = true
				continue
			}
			config[entry.Name] = *entry.Value
		}
	}
	return config, hidden, nil
}

// SetObservers sets observer.broker.ids cluster-wide, without waiting for brokers to apply it. An empty list means no
// observers.
//
// It needs ALTER_CONFIGS on the cluster.
func (c *Client) SetObservers(ctx context.Context, ids []int32) error {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.Itoa(int(id))
	}
	return c.setClusterConfig(ctx, observerIDs, strings.Join(words, ","))
}

// SetAutoPromotion sets observer.promotion for the whole cluster. It needs ALTER_CONFIGS on the cluster.
func (c *Client) SetAutoPromotion(ctx context.Context, on bool) error {
	value := "none"
	if on {
		value = underMinISR
	}
	return c.setClusterConfig(ctx, observerPromotion, value)
}

func (c *Client) setClusterConfig(ctx context.Context, name, value string) error {
	results, err := c.Admin().AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &value}})
	if err == nil && len(results) > 0 {
		err = results[0].Err
		if results[0].ErrMessage != "" && err != nil {
			err = fmt.Errorf("%w: %s", err, results[0].ErrMessage)
		}
	}
	if err != nil {
		return fmt.Errorf("set %s=%s: %s", name, value, Reason(err, "ALTER_CONFIGS on the cluster"))
	}
	return nil
}
