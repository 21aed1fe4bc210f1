package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Listed reports whether the broker is known to be on the topic's observer list.
func (s *Snapshot) Listed(topic string, broker int32) bool {
	list := &s.Observers.ListOf(topic).Value
	if len(list.Racks) == 0 { // fast path that avoids looking up the broker's rack
		return slices.Contains(list.IDs, broker)
	}
	return list.Contains(s.Broker(broker))
}

// Observer reports whether the partition's replica on the broker is an observer, or becomes one when the reassignment
// that adds it completes. If all target replicas are on the observer list, the partition has no observers.
func (s *Snapshot) Observer(t *Topic, p *Partition, broker int32) bool {
	return s.Listed(t.Name, broker) && slices.ContainsFunc(p.Replicas, func(id int32) bool {
		return !s.Listed(t.Name, id) && !slices.Contains(p.Removing, id)
	})
}

// observers reads the observer configuration from every live broker and adopts the most common one. It marks the other
// brokers as unresponsive, unpatched or outdated.
func (c *Client) observers(ctx context.Context, s *Snapshot, alive []int32, zooKeeper bool) error {
	s.Observers = Observers{Unknown: true, ZooKeeper: zooKeeper}
	views, err := c.observerViews(ctx, s, alive)
	if len(views) == 0 {
		return err
	}

	// The minimal profile hides the settings of the full one. Its view counts unless another broker shows more.
	visible := lo.Reject(views, func(view observerView, _ int) bool { return view.hidden })
	if len(visible) == 0 {
		visible = lo.Filter(views, func(view observerView, _ int) bool { return view.minimal })
	}

	common := mostCommonConfig(visible)
	for _, view := range visible {
		b := s.broker(view.broker)
		b.Outdated = !maps.Equal(view.config, common)
		b.OutdatedSettings = b.Outdated && !SameSettings(view.config, common)
	}
	for _, view := range views {
		b := s.broker(view.broker)
		b.Minimal = view.minimal
		b.Guarded = view.guarded
		b.Retention = view.retention
		b.Rules = view.rules
		b.uncleanElection = view.uncleanElection
		b.Unpatched = view.hidden && !view.minimal
	}

	s.Observers = ParseObservers(common, zooKeeper).withNodes(views)
	if view, found := lo.Find(views, func(view observerView) bool { return view.minimal }); found {
		s.IgnoredSettings = slices.Sorted(slices.Values(view.ignored))
	}
	if len(visible) == 0 {
		s.HiddenRoles = slices.Sorted(slices.Values(lo.Filter(views[0].ignored, func(key string, _ int) bool {
			return decidesRoles(key)
		})))
	}
	return nil
}

// observerView is one broker's view of the observer configuration.
type observerView struct {
	nodeState
	broker int32
	config map[string]string
	// hidden is set if the broker redacts the values, because it lacks the full patch and does not know the keys.
	hidden bool
	// ignored lists the settings among those keys.
	ignored   []string
	retention Value[Retention]
	rules     [len(WriteRules)]RuleValue
	// uncleanElection is the broker's default for the topics.
	uncleanElection Value[bool]
	err             error
}

// observerViews asks the live brokers concurrently, and marks the brokers that do not respond. After the first
// response, it waits only [Timeouts.Straggler] for the rest. It returns the views that it got, and the first error.
func (c *Client) observerViews(ctx context.Context, s *Snapshot, alive []int32) (views []observerView, first error) {
	ctx, cancel := context.WithTimeout(ctx, c.settings.Timeouts.request())
	defer cancel()
	results := make(chan observerView, len(alive))
	for _, id := range alive {
		s.broker(id).Unresponsive = true // until it responds
		go func() { results <- c.observerView(ctx, id, true) }()
	}

	var grace <-chan time.Time
	for range alive {
		select {
		case view := <-results:
			s.broker(view.broker).Unresponsive = isRetriable(view.err)
			if view.err != nil {
				first = cmp.Or(first, view.err)
				continue
			}
			views = append(views, view)
			if grace == nil {
				grace = time.After(c.settings.Timeouts.straggler())
			}
		case <-grace:
			return views, first
		}
	}
	return views, first
}

// mostCommonConfig returns the configuration that most of the brokers have, or nil if there is none.
func mostCommonConfig(views []observerView) (common map[string]string) {
	most := 0
	for _, view := range views {
		agrees := func(other observerView) bool { return maps.Equal(view.config, other.config) }
		if votes := lo.CountBy(views, agrees); votes > most {
			common = view.config
			most = votes
		}
		if most > len(views)/2 {
			break
		}
	}
	return common
}

// observerView reads one broker's view. The profile, the file and its log settings are included only with withNode.
func (c *Client) observerView(ctx context.Context, broker int32, withNode bool) observerView {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}
	if withNode {
		rules, _ := ruleKeys()
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			ResourceName: fmt.Sprint(broker),
			ConfigNames:  slices.Concat([]string{nodeStateKey, uncleanElection}, retentionKeys, rules),
		})
	}
	resp, err := c.Ask(ctx, broker, req)
	if err != nil {
		return observerView{broker: broker, err: err}
	}

	view := observerView{broker: broker, config: map[string]string{}}
	node := map[string]string{}
	retention := map[string]string{}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return observerView{broker: broker, err: err}
		}
		for _, entry := range r.Configs {
			switch {
			case r.ResourceName != "" && entry.Value != nil && slices.Contains(retentionKeys, entry.Name):
				retention[entry.Name] = *entry.Value
			case r.ResourceName != "" && entry.Value != nil && entry.Name == uncleanElection:
				view.uncleanElection = Known(isTrue(*entry.Value))
			case r.ResourceName != "" && entry.Value != nil && findRule(entry.Name) >= 0:
				view.rules[findRule(entry.Name)] = RuleValue{*entry.Value, entry.Source != kmsg.ConfigSourceDefaultConfig}
			case !strings.HasPrefix(entry.Name, observerPrefix):
			case r.ResourceName != "":
				node[entry.Name] = lo.FromPtr(entry.Value)
			case entry.Value == nil:
				view.hidden = view.hidden || isDefinedKey(entry.Name)
				if SettingOf(entry.Name) != "" {
					view.ignored = append(view.ignored, entry.Name)
				}
			default:
				view.config[entry.Name] = *entry.Value
			}
		}
	}
	view.nodeState = parseNodeState(node)
	view.retention = parseRetention(retention)
	return view
}

// isDefinedKey reports whether a broker with the full patch knows the key, and therefore returns its value. Even a
// patched broker redacts other observer.* keys, such as misspelled ones or those of a plugin.
func isDefinedKey(key string) bool {
	return SettingOf(key) != "" || isToolState(key) || key == SavedMaxBytesKey
}

// UpdateObservers applies the updates to the cluster defaults atomically, without waiting for brokers to see them. It
// sends no request if there are none.
//
// It needs ALTER_CONFIGS on the cluster.
func (c *Client) UpdateObservers(ctx context.Context, updates ConfigUpdates) error {
	if len(updates) == 0 {
		return nil
	}
	return c.AlterConfigs(ctx, defaultsChange(updates))
}

func defaultsChange(updates ConfigUpdates) ConfigChange {
	change := ConfigChange{ResourceType: kmsg.ConfigResourceTypeBroker}
	for _, key := range slices.Sorted(maps.Keys(updates)) {
		op := ConfigOp{Op: kmsg.IncrementalAlterConfigOpSet, Name: key, Value: updates[key]}
		if op.Value == nil {
			op.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		change.Configs = append(change.Configs, op)
	}
	return change
}
