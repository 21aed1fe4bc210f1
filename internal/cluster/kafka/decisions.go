package kafka

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"
)

// With the minimal profile, a replica deletes committed records only if an operator has given them up. This file
// stores those decisions. Brokers read them, so they are plain lists and not JSON; see the minimal profile's
// ObserverReleases.java.

// The names of the notes that store [ElectedEnd] and [TruncationApproval] values.
const (
	ElectedNote  = "elected"
	AcceptedNote = "accepted"
)

var electedEntry = regexp.MustCompile(`^(\d{0,10}):(\d{1,9}):(\d{1,18})(?:@(\d{1,9}))?(?::(\d{1,10}))?$`)

// ElectedEnd is the end of an elected log. It lets a replica whose last leader epoch is at most Epoch follow a leader
// that has all of that log.
type ElectedEnd struct {
	// TopicID is in Kafka's base64 form.
	TopicID   string
	Partition int32
	EpochEnd
	// Winner is set until the election is known to have taken place. The entry then applies only if that broker leads
	// right after Epoch.
	Winner Value[int32]
	// LastEpoch is the leader epoch of the elected log's last record. It distinguishes that log from a stale one of the
	// same length. It is stored only if it is positive.
	LastEpoch int32
}

// ElectedEnds returns the stored entries. Like the brokers, it ignores malformed ones.
func (o *Observers) ElectedEnds() (ends []ElectedEnd) {
	for _, list := range o.NoteConfigs(ElectedNote) {
		for ofTopic := range strings.SplitSeq(list, ",") {
			topicID, entries, _ := strings.Cut(ofTopic, "/")
			for position, entry := range strings.Split(entries, "/") {
				if end, valid := parseElectedEnd(topicID, position, entry); valid {
					ends = append(ends, end)
				}
			}
		}
	}
	slices.SortFunc(ends, ElectedEnd.compare)
	return ends
}

func parseElectedEnd(topicID string, position int, entry string) (ElectedEnd, bool) {
	fields := electedEntry.FindStringSubmatch(entry)
	if fields == nil {
		return ElectedEnd{}, false
	}
	partition, partitionErr := strconv.ParseInt(cmp.Or(fields[1], strconv.Itoa(position)), 10, 32)
	epoch, epochErr := strconv.ParseInt(fields[2], 10, 32)
	end, endErr := strconv.ParseInt(fields[3], 10, 64)
	lastEpoch, _ := strconv.ParseInt(fields[4], 10, 32)
	winner, winnerErr := strconv.ParseInt(fields[5], 10, 32)
	return ElectedEnd{
		LastEpoch: int32(lastEpoch),
		TopicID:   topicID,
		Partition: int32(partition),
		EpochEnd:  EpochEnd{Epoch: int32(epoch), End: end},
		Winner:    Value[int32]{Value: int32(winner), Known: winnerErr == nil},
	}, cmp.Or(partitionErr, epochErr, endErr) == nil
}

func (e ElectedEnd) compare(other ElectedEnd) int {
	return cmp.Or(
		cmp.Compare(e.TopicID, other.TopicID), cmp.Compare(e.Partition, other.Partition), cmp.Compare(e.Epoch, other.Epoch),
	)
}

// ElectedUpdates returns the updates that replace all stored entries with the given ones, which may be none. Because
// ZooKeeper has little room, the entries of a topic share its ID, and omit a partition that equals their position.
func (o *Observers) ElectedUpdates(ends []ElectedEnd) ConfigUpdates {
	const perGroup = 400 // an entry takes at most 62 bytes, and a group has to fit into one value

	var groups []string
	sorted := slices.SortedFunc(slices.Values(ends), ElectedEnd.compare)
	for _, ofTopic := range lo.PartitionBy(sorted, func(e ElectedEnd) string { return e.TopicID }) {
		for group := range slices.Chunk(ofTopic, perGroup) {
			text := []byte(group[0].TopicID)
			for position, e := range group {
				text = append(text, '/')
				if int(e.Partition) != position {
					text = fmt.Append(text, e.Partition)
				}
				text = fmt.Appendf(text, ":%d:%d", e.Epoch, e.End)
				if e.LastEpoch > 0 {
					text = fmt.Appendf(text, "@%d", e.LastEpoch)
				}
				if e.Winner.Known {
					text = fmt.Appendf(text, ":%d", e.Winner.Value)
				}
			}
			groups = append(groups, string(text))
		}
	}
	return o.listUpdates(ElectedNote, groups)
}

// AcceptedUpdates returns the updates that replace all accepted losses with the given ones, which may be none.
func (o *Observers) AcceptedUpdates(approvals []TruncationApproval) ConfigUpdates {
	return o.listUpdates(AcceptedNote, lo.Map(approvals, func(a TruncationApproval, _ int) string { return a.String() }))
}

// listUpdates returns the updates that replace a note with a comma-separated list. No item is split between two values.
func (o *Observers) listUpdates(name string, items []string) ConfigUpdates {
	updates := ConfigUpdates{}
	for key := range o.NoteConfigs(name) {
		updates[key] = nil
	}
	for chunk := 0; len(items) > 0; chunk++ {
		count, size := 1, len(items[0])
		for ; count < len(items) && size+len(items[count]) < noteChunk; count++ {
			size += len(",") + len(items[count])
		}
		updates[ChunkKey(name, chunk)] = new(strings.Join(items[:count], ","))
		items = items[count:]
	}
	return updates
}
