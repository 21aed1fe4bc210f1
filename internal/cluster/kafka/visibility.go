package kafka

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/textutil"
)

// visibilityLifetime is how long a client reuses a [Visibility]. Commands poll far more often than ACLs change.
const visibilityLifetime = 30 * time.Second

// Scope says how a client treats a principal that may not see everything.
type Scope struct {
	// Reporting is for the commands that describe a cluster. They get a snapshot even if topics are hidden, and compare
	// the logs that they may not read by their offsets alone.
	Reporting bool
	// VisibleOnly accepts that topics may be hidden.
	VisibleOnly bool
}

// SetScope must be called before the first snapshot.
func (c *Client) SetScope(scope Scope) { c.scope = scope }

// Visibility says whether a snapshot of all topics really has all of them. Kafka silently omits the topics that a
// principal may not describe.
type Visibility struct {
	// Partial is set if topics are hidden, or if the principal lacks the permissions to rule that out.
	Partial bool
	// Accepted is [Scope.VisibleOnly].
	Accepted bool
	// Missing lists the permissions of [ToMonitor] that the principal lacks.
	Missing []Permission
}

// ToMonitor returns the least permissions with which a snapshot is complete.
func ToMonitor() []Permission {
	operations := []kmsg.ACLOperation{OpDescribe, OpDescribeConfigs}
	return append(OnCluster(operations...), OnTopics([]string{Wildcard}, operations...)...)
}

// HowToFindHidden explains a [Visibility] that is partial although no permission is missing.
const HowToFindHidden = "'kafka-acls.sh --list' shows the rule, which is usually a DENY"

// MayHide reports whether a topic that the cluster's settings mention may be one that the principal must not see.
func (s *Snapshot) MayHide(topic string) bool { return s.Visibility.Partial && s.Topic(topic) == nil }

// CheckVisible returns a [PermissionError] if topics may be hidden, unless the operator has accepted that.
func (s *Snapshot) CheckVisible() error {
	if s.Visibility.Accepted {
		return nil
	}
	return s.checkVisible("To work with the others, add --visible-topics-only")
}

// CheckAllVisible is like [Snapshot.CheckVisible], for a change that would take a hidden topic for a deleted one.
func (s *Snapshot) CheckAllVisible() error {
	return s.checkVisible("This change needs to see all of them, even with --visible-topics-only")
}

// CheckRolesVisible returns a [PermissionError] if the principal may not read the observer list.
func (s *Snapshot) CheckRolesVisible() error {
	if !slices.Contains(s.Visibility.Missing, OnCluster(OpDescribeConfigs)[0]) {
		return nil
	}
	return s.permissionError(s.Visibility.Missing, "the observers are unknown")
}

func (s *Snapshot) checkVisible(remedy string) error {
	switch v := s.Visibility; {
	case !v.Partial:
		return nil
	case len(v.Missing) == 0:
		return s.permissionError(nil, "some topics are hidden from this principal; "+HowToFindHidden+". "+remedy)
	default:
		return s.permissionError(v.Missing, "topics may be hidden from this principal. "+remedy)
	}
}

type datedVisibility struct {
	Visibility
	readAt time.Time
	topics []string
}

// isCurrent is false once a topic has vanished, because a new DENY rule looks like a deletion.
func (d *datedVisibility) isCurrent(s *Snapshot) bool {
	if d == nil || slices.ContainsFunc(d.topics, func(name string) bool { return s.Topic(name) == nil }) {
		return false
	}
	return time.Since(d.readAt) < visibilityLifetime || s.HasSilentNode() // during an outage, a quick answer matters more
}

func (c *Client) visibility(ctx context.Context, s *Snapshot) (Visibility, error) {
	names := lo.Map(s.Topics, func(t Topic, _ int) string { return t.Name })
	if last := c.lastVisibility.Load(); last.isCurrent(s) {
		c.lastVisibility.Store(&datedVisibility{Visibility: last.Visibility, readAt: last.readAt, topics: names})
		return last.Visibility, nil
	}
	v, err := c.readVisibility(ctx, s)
	v.Accepted = c.scope.VisibleOnly
	if err == nil {
		c.lastVisibility.Store(&datedVisibility{Visibility: v, readAt: time.Now(), topics: names})
	}
	return v, err
}

// readVisibility asks Kafka whether the principal may describe each name that could belong to a hidden topic. The ACLs
// have the names whose replicas are offline, and the disks have those that a custom authorizer hides.
func (c *Client) readVisibility(ctx context.Context, s *Snapshot) (v Visibility, err error) {
	names, err := c.topicsInACLs(ctx)
	if errors.Is(err, kerr.SecurityDisabled) {
		return v, nil
	}
	if isRetriable(err) { // a custom authorizer can reject this request for good
		return v, err
	}
	if v.Missing, err = c.MissingPermissions(ctx, ToMonitor()); err != nil {
		return v, err
	}
	v.Partial = slices.ContainsFunc(v.Missing, func(p Permission) bool { return p.Operation == OpDescribe })
	if v.Partial {
		return v, nil
	}

	bounded, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	candidates := lo.Keyify(slices.Concat(names, textutil.InternalTopics))
	for _, disk := range c.Disks(bounded, s) {
		for id := range disk.Logs {
			candidates[id.Topic] = struct{}{}
		}
	}
	unseen := lo.Filter(lo.Keys(candidates), func(name string, _ int) bool { return s.Topic(name) == nil })
	denied, err := c.MissingPermissions(ctx, OnTopics(unseen, OpDescribe))
	v.Partial = len(denied) > 0
	return v, err
}

// topicsInACLs returns the names and the prefixes to which an ACL on topics applies.
func (c *Client) topicsInACLs(ctx context.Context) ([]string, error) {
	req := &kmsg.DescribeACLsRequest{
		ResourceType:        kmsg.ACLResourceTypeTopic,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}
	resp, err := hedgedRequest(ctx, req, c.anyBroker, func(r *kmsg.DescribeACLsResponse) int16 { return r.ErrorCode })
	if err != nil {
		return nil, err
	}
	return lo.Map(resp.Resources, func(r kmsg.DescribeACLsResponseResource, _ int) string { return r.ResourceName }), nil
}
