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

// The dynamic configuration of the whole cluster that the patch reads.
const (
	observerIDs       = "observer.broker.ids"
	observerPromotion = "observer.promotion"
	observerTopics    = "observer.topics"
	underMinISR       = "under-min-isr"
)

// Observers describes which replicas are observers.
type Observers struct {
	// Set is whether observer.broker.ids is set. While it is not, brokers read a text file that clients cannot see.
	Set bool
	// Unknown is whether no broker could tell the list. Nothing must be derived from it then.
	Unknown bool
	// IDs are the brokers whose replicas are observers, in ascending order.
	IDs []int32
	// AutoPromotion is whether a caught-up observer joins an ISR that is smaller than min.insync.replicas.
	AutoPromotion bool
	// Topics is the regular expression for the topics that have observers; empty for all.
	Topics string
	topics *regexp2.Regexp
}

// configured returns the observers of a configuration.
func configured(config map[string]string) (Observers, error) {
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

// In reports whether the listed brokers have observers of the topic.
func (o *Observers) In(topic string) bool {
	if o.topics == nil {
		return true
	}
	match, err := o.topics.MatchString(topic)
	return match && err == nil
}

// Observer reports whether the partition's replica on the broker is an observer: a partition that is to
// stay on listed brokers only has none.
func (s *Snapshot) Observer(t *Topic, p *Partition, broker int32) bool {
	listed := func(id int32) bool { return slices.Contains(s.Observers.IDs, id) }
	return listed(broker) && !t.noObservers && slices.ContainsFunc(p.Replicas, func(id int32) bool { return !listed(id) && !slices.Contains(p.Removing, id) })
}

// observers asks every live broker for the configuration, because each answers from what it knows itself. What
// most of them say counts; the others are marked.
func (c *Client) observers(ctx context.Context, s *Snapshot, alive []int32) error {
	s.Observers.Unknown = true
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	type answer struct {
		broker int32
		config map[string]string
		hidden bool
		err    error
	}
	answers := make(chan answer, len(alive))
	for _, id := range alive {
		go func() {
			config, hidden, err := c.observerConfig(ctx, id)
			answers <- answer{id, config, hidden, err}
		}()
	}
	for _, id := range alive {
		s.broker(id).Silent = true
	}
	var got []answer
	var first error
	var patience <-chan time.Time
collect:
	for range alive {
		select {
		case a := <-answers:
			s.broker(a.broker).Silent = a.err != nil && transient(a.err)
			if a.err != nil {
				first = cmp.Or(first, a.err)
				continue
			}
			got = append(got, a)
			if patience == nil {
				patience = time.After(hedgeTimes * hedgeAfter)
			}
		case <-patience:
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
	s.Observers, err = configured(most)
	for i := range s.Topics {
		s.Topics[i].noObservers = !s.Observers.In(s.Topics[i].Name)
	}
	return err
}

// observerConfig reads the cluster's configuration of observers as one broker knows it. A broker without the patch does
// not know the type of these settings and hides their values.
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

// SetObservers sets observer.broker.ids for the whole cluster; no ids mean that there are no observers.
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
	answers, err := c.Admin().AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &value}})
	if err == nil && len(answers) > 0 {
		err = answers[0].Err
		if answers[0].ErrMessage != "" && err != nil {
			err = fmt.Errorf("%w: %s", err, answers[0].ErrMessage)
		}
	}
	if err != nil {
		return fmt.Errorf("set %s=%s: %s", name, value, Reason(err, "ALTER_CONFIGS on the cluster"))
	}
	return nil
}
