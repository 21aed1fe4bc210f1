package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// onFencing calls fenced if one of the brokers disappears from the metadata before ctx ends. It polls in the
// background, starting after hedgeDelay, so a quick inspection causes no requests. It prevents the following:
//
//  1. A broker falls silent during an inspection, and its connections stay open.
//  2. Each remaining step of the inspection waits for it until the request times out.
//  3. The controller fences the broker, and partitions begin to reject writes.
//  4. The inspection ends up to half a minute later, with the ISRs from before the outage.
//
// A shorter timeout would not do, because a healthy broker with many partitions can be slow too.
func (c *Client) onFencing(ctx context.Context, brokers []int32, fenced func()) {
	for _, id := range brokers { // any of them may be silent
		go func() {
			for Pause(ctx, hedgeDelay) {
				req := kmsg.NewPtrMetadataRequest()
				req.Topics = []kmsg.MetadataRequestTopic{} // nil means all
				resp, err := req.RequestWith(ctx, c.transport.Broker(id))
				if err == nil && metadataCode(resp) == 0 && !lo.Every(brokerIDs(resp), brokers) {
					fenced()
					return
				}
				if err == nil && resp.ThrottleMillis > 0 {
					return // polling would use up the quota for which the inspection is waiting
				}
			}
		}()
	}
}

// electionTime is how long the controllers may take to replace a silent leader, and the brokers to find the new one.
const electionTime = 10 * time.Second

// awaitCommit reports whether any of the brokers receives new metadata before the deadline, which shows that the quorum
// has a leader; see [Client.receivesMetadata]. It always waits long enough to see an idle quorum commit.
func (c *Client) awaitCommit(ctx context.Context, brokers []int32, deadline time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, max(time.Until(deadline), 2*metadataFetchInterval))
	defer cancel()

	received := AskEach(brokers, func(id int32) bool {
		first, err := readFeatures(ctx, c.transport.Broker(id))
		for err == nil && Pause(ctx, longestPause) {
			if c.receivesMetadata(ctx, id, first.metadataOffset) {
				cancel()
				return true
			}
		}
		return false
	})
	return slices.Contains(lo.Values(received), true)
}

// HasSilentNode reports whether a live broker or the active controller does not respond.
func (s *Snapshot) HasSilentNode() bool {
	return s.NoController || len(s.responsive()) < len(s.alive())
}

// mayRejectWrites reports whether a partition is below min.insync.replicas because of a failure, or may be soon.
func (s *Snapshot) mayRejectWrites() bool {
	for t, p := range s.Partitions() {
		if len(p.ISR) < min(int(t.MinISR.Value), len(p.Replicas)) {
			return true
		}
	}
	return s.HasSilentNode()
}
