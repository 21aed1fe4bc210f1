package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/samber/lo/parallel"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// listingTimeout keeps a broker that has just failed from delaying a recovery.
const listingTimeout = 2 * time.Second

// ListGroups returns the consumer groups that the responsive brokers report. Only a check of each name finds a DENY
// rule for some groups. Groups with an offline coordinator are missing.
func (c *Client) ListGroups(ctx context.Context, s *Snapshot) []string {
	ctx, cancel := context.WithTimeout(ctx, listingTimeout)
	defer cancel()

	return slices.Concat(parallel.Map(s.responsive(), func(broker int32, _ int) []string {
		resp, err := c.Ask(ctx, broker, kmsg.NewPtrListGroupsRequest())
		if err != nil {
			return nil
		}

		groups := resp.(*kmsg.ListGroupsResponse).Groups
		return lo.Map(groups, func(g kmsg.ListGroupsResponseGroup, _ int) string { return g.Group })
	})...)
}
