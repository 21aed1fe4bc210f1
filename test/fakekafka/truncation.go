package fakekafka

import (
	"encoding/base64"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"
)

// This file models the patch's truncation guard (rule 14 in docs/maintain/patch.md). When a replica contains possibly
// acknowledged records that its leader lacks, the guard saves these diverged records to a file. It can also stop the
// replica until an operator approves the truncation. refusal.go models the guard of the minimal profile.

// guardSetting matches the valid KEY=VALUE settings of the truncation guard.
var guardSetting = regexp.MustCompile(
	`^observer\.(saved\.max\.bytes=\d+|release\.\d+=(\d+:[\w-]{22}:\d+:\d+(,|$))+)$`)

// stop keeps a replica from fetching for the rest of the leader epoch.
func (l *log) stop(p *partition, from int64, saved bool) {
	l.stoppedIn = p.LeaderEpoch
	l.divergedFrom = from

	switch {
	case !saved:
		l.saveState = "unsaved"
	case p.topic.compact && from < l.activeSegment:
		l.saveState = "compacted"
	default:
		l.saveState = "saved"
	}
}

// divergenceOffset returns the end offset that l would have after truncating to match the leader. It does not modify l.
func divergenceOffset(l, leader *log) int64 {
	trial := *l
	trial.epochs = slices.Clone(l.epochs)
	for {
		offset, diverged := truncationOffset(&trial, leader)
		if !diverged {
			return trial.end
		}
		trial.truncate(offset)
	}
}

// lostFrom returns the first offset that a failover lost from a log whose last leader epoch is lastEpoch, or
// math.MaxInt64 if there was no such failover. It models Partition.lostFrom in the patch.
func (c *Cluster) lostFrom(p *partition, lastEpoch int32) int64 {
	_, from := c.failoverAfter(p, lastEpoch)
	return from
}

// failoverAfter returns the leader epoch and the first lost offset of the earliest failover in or after lastEpoch. It
// reads the failover notes, which observerctl stores in the cluster's dynamic configuration. If there is no such
// failover, both results are the maximum of their type. It models ObserverFailovers.after.
func (c *Cluster) failoverAfter(p *partition, lastEpoch int32) (nearest int32, from int64) {
	nearest = math.MaxInt32
	from = math.MaxInt64
	if lastEpoch == none || !p.topic.configured {
		return nearest, from
	}

	prefix := fmt.Sprintf("%s:%d:", base64.RawURLEncoding.EncodeToString(p.topic.id[:]), p.index)
	for key, list := range c.defaults {
		if !strings.HasPrefix(key, "observer.note.failovers.") {
			continue
		}
		for _, entry := range strings.Split(list, prefix)[1:] {
			var epoch int32
			var offset int64
			_, err := fmt.Sscanf(entry, "%d:%d", &epoch, &offset)
			if err == nil && lastEpoch <= epoch && epoch < nearest {
				nearest = epoch
				from = offset
			}
		}
	}
	return nearest, from
}

// awaitsElection reports whether a leader other than a failover's winner wants to remove records that the failover is
// going to keep. It models Partition.awaitsElection.
func (c *Cluster) awaitsElection(p *partition, lastEpoch int32, from int64) bool {
	if lost := c.lostFrom(p, lastEpoch); lost == math.MaxInt64 || from >= lost {
		return false
	}
	topicID := base64.RawURLEncoding.EncodeToString(p.topic.id[:])
	entry := regexp.MustCompile(fmt.Sprintf(`%s:%d:\d+:\d+:(\d+)`, topicID, p.index))
	for key, list := range c.defaults {
		if winner := entry.FindStringSubmatch(list); winner != nil && strings.HasPrefix(key, "observer.note.failovers.") {
			return winner[1] != fmt.Sprint(p.Leader)
		}
	}
	return false
}

// refutesNote reports whether the leader's log contains a record that, according to a failover note, was lost.
func (c *Cluster) refutesNote(p *partition, leader *log, lastEpoch int32) bool {
	noted, _ := c.failoverAfter(p, lastEpoch)
	epoch, end := leader.epochEnd(min(noted, leader.latestEpoch()))
	beyond := leader.from(c.lostFrom(p, epoch))
	return epoch == none || len(beyond) > 0 && beyond[0].base < end
}

// applyApproval truncates and resumes a stopped replica if its broker has received a matching truncation approval (an
// observer.release.* key).
func (c *Cluster) applyApproval(p *partition, broker int32) {
	if !c.reportsStop(p, broker) || p.logs[broker].saveState != "saved" {
		return
	}

	l := p.logs[broker]
	topicID := base64.RawURLEncoding.EncodeToString(p.topic.id[:])
	approval := fmt.Sprintf("%d:%s:%d:%d", broker, topicID, p.index, p.LeaderEpoch)
	for key, value := range c.viewOf(broker).defaults {
		if strings.HasPrefix(key, "observer.release.") && slices.Contains(splitList(value), approval) {
			l.truncate(l.divergedFrom)
			l.stoppedIn = none
		}
	}
}

// retrySave tries again to save the diverged records of a stopped replica. If the failed save was the only reason for
// stopping, the replica then truncates and resumes. It models ObserverTruncationGuard.retry.
func (c *Cluster) retrySave(p *partition, broker int32) {
	l := p.logs[broker]
	if !c.reportsStop(p, broker) || l.saveState != "unsaved" || !c.save(p, broker, l.divergedFrom) {
		return
	}
	l.stop(p, l.divergedFrom, true)
	if l.onlyAwaitsSave {
		l.truncate(l.divergedFrom)
		l.stoppedIn = none
	}
}

func (c *Cluster) reportsStop(p *partition, broker int32) bool {
	l := p.logs[broker]
	return l != nil && l.stoppedIn == p.LeaderEpoch && c.online(p, broker)
}

// exceedsSavedLimit reports whether a new file would exceed observer.saved.max.bytes. If that key is not set, the model
// has no limit.
func (c *Cluster) exceedsSavedLimit(b *node, added savedFile) bool {
	limit, err := strconv.Atoi(c.viewOf(b.id).defaults["observer.saved.max.bytes"])
	if err != nil {
		return false
	}

	neighbors := lo.Filter(b.savedFiles(), func(f savedFile, _ int) bool { return f.dir == added.dir })
	return lo.SumBy(append(neighbors, added), func(f savedFile) int { return len(f.content()) }) > limit
}

// restartUnsaved resumes the replicas of a restarted broker whose diverged records could not be saved, so that the
// guard checks them again.
func (c *Cluster) restartUnsaved(broker int32) {
	for p := range c.partitions() {
		if l := p.logs[broker]; l != nil && l.saveState == "unsaved" {
			l.stoppedIn = none
		}
	}
}
