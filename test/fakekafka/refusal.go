package fakekafka

import (
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/samber/lo"
)

// This file models the truncation guard of the minimal profile: while the cluster has a list, no replica deletes
// committed records unless an operator has given them up.

// refusal is the content of a stopped replica's file observer-refusal.
type refusal struct {
	leaderEpoch int32
	fork        int64
}

// isGuarded reports whether a list is stored, or the broker's file lists an observer.
func (c *Cluster) isGuarded(broker int32) bool {
	return lo.HasKey(c.viewOf(broker).defaults, "observer.broker.ids") || len(c.observerFileOf(c.broker(broker))) > 0
}

// mayFollow reports whether a replica may truncate its log to match the leader's, and stops it otherwise.
func (c *Cluster) mayFollow(p *partition, broker int32) bool {
	l, leader := p.logs[broker], p.logs[p.Leader]
	_, diverges := truncationOffset(l, leader)
	isExempt := !diverges || l.end < leader.start || p.topic.unclean || !c.isGuarded(broker)
	if l.refusal == nil && isExempt {
		return true
	}

	fork := divergenceOffset(l, leader)
	sharedEpoch, leaderEnd := leader.epochEnd(l.latestEpoch())
	hasCommitted := func(from int64) bool {
		return max(from, l.start) < l.committed && len(l.from(from)) > 0 && l.from(from)[0].base < l.committed
	}
	electedEnd := c.viewOf(broker).electedEnd(p, l, sharedEpoch, leaderEnd, fork)
	isGivenUp := electedEnd != math.MaxInt64 || c.viewOf(broker).isAccepted(p, broker)
	hasOthers := len(leader.from(fork)) > 0 && leader.from(fork)[0].base < leaderEnd
	isLoss := l.refusal != nil || hasCommitted(leaderEnd) || hasCommitted(fork) && (hasOthers || !p.topic.compact)
	if isLoss && !isGivenUp {
		if l.refusal == nil {
			l.refusal = &refusal{leaderEpoch: p.LeaderEpoch, fork: fork}
		}
		l.refusal = &refusal{leaderEpoch: l.refusal.leaderEpoch, fork: min(l.refusal.fork, fork)}
		return false
	}

	mayHideFork := l.refusal != nil && l.refusal.fork < fork && leaderEnd < electedEnd
	if p.topic.compact && (mayHideFork || fork < l.activeSegment && hasCommitted(fork)) {
		l.truncate(0)
	}
	l.refusal, l.unansweredSince = nil, time.Time{}
	return true
}

// decisions returns the entries of the note that brokers read.
func (c *Cluster) decisions(note string) (entries []string) {
	for key, value := range c.defaults {
		if strings.HasPrefix(key, "observer.note."+note+".") {
			entries = append(entries, strings.Split(value, ",")...)
		}
	}
	return entries
}

func (c *Cluster) isAccepted(p *partition, broker int32) bool {
	topicID := base64.RawURLEncoding.EncodeToString(p.topic.id[:])
	return slices.Contains(c.decisions("accepted"), fmt.Sprintf("%d:%s:%d:%d", broker, topicID, p.index, p.LeaderEpoch))
}

// electedEnd returns the end of an elected log for which l has to give up its last records, or math.MaxInt64.
func (c *Cluster) electedEnd(p *partition, l *log, sharedEpoch int32, leaderEnd, fork int64) int64 {
	lowest := int64(math.MaxInt64)
	for _, ofTopic := range c.decisions("elected") {
		entries, found := strings.CutPrefix(ofTopic, base64.RawURLEncoding.EncodeToString(p.topic.id[:])+"/")
		for entry := range strings.SplitSeq(entries, "/") {
			var index, epoch, winner int32
			var end int64
			entry, suffix, _ := strings.Cut(entry, "@")
			lastEpoch, _ := strconv.Atoi(suffix)
			fields, _ := fmt.Sscanf(entry, "%d:%d:%d:%d", &index, &epoch, &end, &winner)
			hasTakenPlace := fields == 3 || fields == 4 && winner == p.Leader && leaderEnd <= end && p.LeaderEpoch <= epoch+2
			if !found || !hasTakenPlace || index != p.index || l.latestEpoch() > epoch {
				continue
			}

			isIntact := leaderEnd == end && int(sharedEpoch) >= lastEpoch || l.refusal != nil && fork >= l.committed
			if isIntact && (l.refusal == nil || l.refusal.fork >= end || l.refusal.leaderEpoch <= epoch) {
				lowest = min(lowest, end)
			}
		}
	}
	return lowest
}
