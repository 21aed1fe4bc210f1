package fakekafka

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"regexp"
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
	elected, wasElected := c.viewOf(broker).lastElection(p, l)
	isGivenUp := wasElected && elected.endsAt(leader.epochEnd(elected.epoch)) || c.viewOf(broker).isAccepted(p, broker)
	hasOthers := len(leader.from(fork)) > 0 && leader.from(fork)[0].base < leaderEnd
	isLoss := l.refusal != nil || hasCommitted(leaderEnd) || hasCommitted(fork) && (hasOthers || !p.topic.compact)
	if isLoss && !isGivenUp {
		if l.refusal == nil {
			l.refusal = &refusal{leaderEpoch: p.LeaderEpoch, fork: fork}
		}
		l.refusal = &refusal{leaderEpoch: l.refusal.leaderEpoch, fork: min(l.refusal.fork, fork)}
		return false
	}

	mayHideFork := l.refusal != nil && l.refusal.fork < fork && !(wasElected && elected.endsAt(sharedEpoch, leaderEnd))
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

// electedLog is an entry of the note "elected".
type electedLog struct {
	epoch, lastEpoch int32
	end              int64
	isConfirmed      bool
}

var electedEntry = regexp.MustCompile(`^(\d*):(\d+):(\d+)(?:@(\d+))?(?::(\d+))?$`)

func (e electedLog) endsAt(epoch int32, end int64) bool {
	hasExpired := end > e.end && epoch == e.epoch && e.isConfirmed
	return hasExpired || end == e.end && (epoch == e.lastEpoch || epoch == e.epoch)
}

// lastElection returns the last election that may have given up the end of l.
func (c *Cluster) lastElection(p *partition, l *log) (last electedLog, found bool) {
	for _, ofTopic := range c.decisions("elected") {
		entries, isOfTopic := strings.CutPrefix(ofTopic, base64.RawURLEncoding.EncodeToString(p.topic.id[:])+"/")
		for position, entry := range strings.Split(entries, "/") {
			fields := electedEntry.FindStringSubmatch(entry)
			if !isOfTopic || fields == nil || cmp.Or(fields[1], fmt.Sprint(position)) != fmt.Sprint(p.index) {
				continue
			}
			number := func(i int) int64 {
				n, _ := strconv.ParseInt(fields[i], 10, 64) // a missing field counts as 0
				return n
			}
			e := electedLog{epoch: int32(number(2)), end: number(3), lastEpoch: int32(number(4)), isConfirmed: fields[5] == ""}
			hasTakenPlace := e.isConfirmed || fields[5] == fmt.Sprint(p.Leader) && p.LeaderEpoch <= e.epoch+2
			hasStoppedSince := l.refusal != nil && l.refusal.leaderEpoch > e.epoch && (!e.isConfirmed || l.refusal.fork < e.end)
			if hasTakenPlace && !hasStoppedSince && l.latestEpoch() <= e.epoch && (!found || e.epoch > last.epoch) {
				last, found = e, true
			}
		}
	}
	return last, found
}
