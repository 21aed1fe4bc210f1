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

// guardSetting is the grammar of the truncation guard's keys.
var guardSetting = regexp.MustCompile(
	`^observer\.(saved\.max\.bytes=\d+|release\.\d+=(\d+:[\w-]{22}:\d+:\d+(,|$))+)$`)

// stop keeps a replica from fetching for the rest of the leader epoch.
func (l *log) stop(p *partition, from int64, saved bool) {
	l.stoppedIn = p.LeaderEpoch
	l.tailFrom = from

	switch {
	case !saved:
		l.tail = "unsaved"
	case p.topic.compact && from < l.activeSegment:
		l.tail = "compacted"
	default:
		l.tail = "saved"
	}
}

// divergenceOffset returns where all rounds of truncation would end.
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

// lostFrom is Partition.lostFrom.
func (c *Cluster) lostFrom(p *partition, lastEpoch int32) int64 {
	_, from := c.failoverAfter(p, lastEpoch)
	return from
}

// failoverAfter is ObserverFailovers.after. Without an entry, both results are the largest possible.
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

// refutesNote reports whether a leader's log has a record that the note of a failover calls lost.
func (c *Cluster) refutesNote(p *partition, leader *log, lastEpoch int32) bool {
	noted, _ := c.failoverAfter(p, lastEpoch)
	epoch, end := leader.epochEnd(min(noted, leader.latestEpoch()))
	beyond := leader.from(c.lostFrom(p, epoch))
	return epoch == none || len(beyond) > 0 && beyond[0].base < end
}

// applyApproval truncates a stopped replica if its broker knows a matching release.
func (c *Cluster) applyApproval(p *partition, broker int32) {
	if !c.reportsStop(p, broker) || p.logs[broker].tail != "saved" {
		return
	}

	l := p.logs[broker]
	topicID := base64.RawURLEncoding.EncodeToString(p.topic.id[:])
	approval := fmt.Sprintf("%d:%s:%d:%d", broker, topicID, p.index, p.LeaderEpoch)
	for key, value := range c.viewOf(broker).defaults {
		if strings.HasPrefix(key, "observer.release.") && slices.Contains(splitList(value), approval) {
			l.truncate(l.tailFrom)
			l.stoppedIn = none
		}
	}
}

// retrySave is ObserverTruncationGuard.retry.
func (c *Cluster) retrySave(p *partition, broker int32) {
	l := p.logs[broker]
	if !c.reportsStop(p, broker) || l.tail != "unsaved" || l.isHeld || !c.save(p, broker, l.tailFrom) {
		return
	}
	l.stop(p, l.tailFrom, true)
	if l.onlyAwaitsSave {
		l.truncate(l.tailFrom)
		l.stoppedIn = none
	}
}

func (c *Cluster) reportsStop(p *partition, broker int32) bool {
	l := p.logs[broker]
	return l != nil && l.stoppedIn == p.LeaderEpoch && c.online(p, broker)
}

// exceedsSavedLimit applies observer.saved.max.bytes to a new file. Without that key, the model has no limit.
func (c *Cluster) exceedsSavedLimit(b *node, added savedFile) bool {
	limit, err := strconv.Atoi(c.viewOf(b.id).defaults["observer.saved.max.bytes"])
	if err != nil {
		return false
	}

	neighbors := lo.Filter(b.savedFiles(), func(f savedFile, _ int) bool { return f.dir == added.dir })
	return lo.SumBy(append(neighbors, added), func(f savedFile) int { return len(f.content()) }) > limit
}

// restartUnsaved lets a restarted broker examine the replicas again whose records it could not save.
func (c *Cluster) restartUnsaved(broker int32) {
	for p := range c.partitions() {
		if l := p.logs[broker]; l != nil && l.tail == "unsaved" {
			l.stoppedIn = none
		}
	}
}
