package kafka

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
	"observer-patch/internal/textutil"
)

// This file finds offset gaps. An offset gap is a range of offsets that a new leader skips after an unclean election,
// so that it does not reuse the offsets of lost records. A gap always begins a leader epoch, and has an abort marker at
// its first and its last offset.

// The values of [SettingOffsetGap]: NoGap, or a number of offsets from MinGap to MaxGap.
const (
	NoGap  int64 = -1
	MinGap int64 = 2
	MaxGap int64 = 2_000_000_000
)

// markerFetchBytes is enough for one marker, which has at most 90 bytes.
const markerFetchBytes = 128

// TakesGap reports whether brokers apply [SettingOffsetGap] to the topic. Internal topics never get a gap, because the
// brokers that read them cannot handle its markers.
func TakesGap(topic string) bool { return !textutil.IsInternal(topic) }

// KeepsGapMarkers reports whether the markers of a gap may stay in the topic indefinitely, because the topic is
// compacted or never expires. It also returns true if the configuration is unknown. Applications often read such a
// topic up to its last offset when they start, and some wait forever if the last offset is a marker.
func (t *Topic) KeepsGapMarkers() bool {
	// Treat a retention of more than a year as unlimited. Some applications, such as Debezium, use a very large
	// retention.ms instead of -1.
	const year = 365 * 24 * time.Hour
	return !t.HasConfig() || t.Compacted || t.Retains(year)
}

// OffsetRange is the offsets [From, Until) of a log.
type OffsetRange struct {
	From  int64 `json:"from"`
	Until int64 `json:"until"`
}

// Without returns the parts of r that are in none of the gaps, in ascending order.
func (r OffsetRange) Without(gaps []OffsetRange) []OffsetRange {
	if r.From >= r.Until {
		return nil
	}
	if len(gaps) == 0 {
		return []OffsetRange{r}
	}

	before := OffsetRange{From: r.From, Until: min(r.Until, gaps[0].From)}
	after := OffsetRange{From: max(r.From, gaps[0].Until), Until: r.Until}
	return append(before.Without(gaps[1:]), after.Without(gaps[1:])...)
}

// Records counts the offsets in [from, until) that are in none of [Log.Gaps]. The result is an upper bound of the
// number of records, because compaction and transaction markers leave fewer.
func (l Log) Records(from, until int64) int64 {
	var count int64
	for _, part := range (OffsetRange{From: from, Until: until}).Without(l.Gaps) {
		count += part.Until - part.From
	}
	return count
}

// LostTail is a range of records at the end of a replica's log that the leader lacks.
type LostTail struct {
	OffsetRange
	// Gaps lists the offset gaps within the range. They are unknown if the records are in a saved file.
	Gaps []OffsetRange
}

// LostTails returns the lost records of the diverged replicas, and of the [SavedRecords] files that satisfy include.
// The snapshot must come from [Client.Inspect].
func (s *Snapshot) LostTails(include func(broker int32, f SavedRecords) bool) map[PartitionID][]LostTail {
	tails := map[PartitionID][]LostTail{}
	for _, r := range s.replicas(func(r replica) bool { return r.Diverged && r.Common.Known }) {
		offsets := OffsetRange{From: max(r.Common.Value, r.Start.Value), Until: r.End.Value}
		tails[r.partitionID()] = append(tails[r.partitionID()], LostTail{OffsetRange: offsets, Gaps: r.Gaps})
	}

	for broker, state := range s.States {
		for _, f := range state.Saved {
			t := s.TopicOfFile(f.Topic, f.TopicID)
			if t == nil || !include(broker, f) {
				continue
			}

			id := PartitionID{Topic: t.Name, Partition: f.Partition}
			offsets := OffsetRange{From: f.From, Until: f.Until}
			if !slices.ContainsFunc(tails[id], func(tail LostTail) bool { return tail.OffsetRange == offsets }) {
				tails[id] = append(tails[id], LostTail{OffsetRange: offsets})
			}
		}
	}
	return tails
}

// readUnsharedGaps finds the gaps that would otherwise be counted as lag or as lost records. In a leader's log, it
// searches the offsets that a follower lacks or that lost records had. In a diverged replica's log, it searches the
// diverged records.
func (c *Client) readUnsharedGaps(ctx context.Context, s *Snapshot) {
	from := map[*Log]int64{}
	extend := func(l *Log, offset int64) {
		if earlier, found := from[l]; !found || offset < earlier {
			from[l] = offset
		}
	}

	// Skip in-sync full replicas. A replica joins the ISR only after it has fetched past the gap, so its lag never
	// includes a gap.
	for _, r := range s.replicas(func(r replica) bool { return !r.trusted && r.comparable() }) {
		leader := r.leader()
		switch {
		case r.Diverged:
			extend(r.Log, r.Common.Value)
			extend(leader.Log, r.Common.Value)
		case r.Incomplete:
			extend(leader.Log, leader.Start.Value)
		case r.Trail > 0 && (r.Delay.Min > 0 || !r.Delay.Max.Known): // ignore the momentary lag that is normal under load
			extend(leader.Log, leader.End.Value-r.Trail)
		}
	}

	tails := s.LostTails(func(int32, SavedRecords) bool { return true })
	for _, leader := range s.replicas(func(r replica) bool { return r.leads() && tails[r.partitionID()] != nil }) {
		for _, tail := range tails[leader.partitionID()] {
			extend(leader.Log, tail.From)
		}
	}

	searched := s.replicas(func(r replica) bool {
		_, found := from[r.Log]
		return found
	})
	c.readGaps(ctx, searched, func(r replica) int64 { return from[r.Log] })
}

// ReadLeaderlessGaps sets [Log.Gaps] for the whole logs of the partitions without a leader. The snapshot must come from
// [Client.Inspect].
//
// It needs READ on the topics. After a failure, [Log.GapsFrom] stays unknown.
func (c *Client) ReadLeaderlessGaps(ctx context.Context, s *Snapshot) {
	leaderless := s.replicas(func(r replica) bool { return r.partition.Leader == None })
	c.readGaps(ctx, leaderless, always(0))
}

// ReadLeaderGaps reads the offsets of some leaders' logs into a snapshot from [Client.Snapshot], with the gaps from the
// given offset on. [Log.End] is known only if the broker has begun to lead in the snapshot's leader epoch.
//
// It needs DESCRIBE and READ on the topics.
func (c *Client) ReadLeaderGaps(ctx context.Context, s *Snapshot, from func(PartitionID) (offset int64, wanted bool)) {
	isWanted := func(r replica) bool {
		_, wanted := from(r.partitionID())
		return wanted && r.leads()
	}

	in := inspection{Client: c}
	in.resetLogs(s)
	in.readOffsets(ctx, s.replicas(isWanted), earliestOffset, setStart)
	in.readOffsets(ctx, s.replicas(isWanted), latestOffset, setEnd)

	c.readGaps(ctx, s.replicas(isWanted), func(r replica) int64 {
		offset, _ := from(r.partitionID())
		return offset
	})
}

// readGaps sets Gaps and GapsFrom. It takes up to two requests per broker for each leader epoch after from.
func (c *Client) readGaps(ctx context.Context, replicas []replica, from func(replica) int64) {
	replicas = slices.DeleteFunc(replicas, func(r replica) bool { return !TakesGap(r.topic.Name) })

	// Search copies of the Log values, with Start moved up to from. A failed search then sets Problem only on the copy,
	// and the original log still counts as readable.
	var copies, withoutHistory []replica
	for _, r := range replicas {
		start := max(from(r), r.Start.Value)
		r.Log = &Log{Broker: r.Broker, Start: Known(start), End: r.End, Epochs: r.Epochs}
		copies = append(copies, r)

		if len(r.Epochs) == 0 && r.leads() && r.End.Value-start >= MinGap {
			r.Epochs = []EpochEnd{{Epoch: r.partition.LeaderEpoch, End: r.End.Value}}
			withoutHistory = append(withoutHistory, r)
		}
	}

	in := inspection{Client: c}
	in.readEarlierEpochs(ctx, withoutHistory)
	in.findMarkers(ctx, copies)

	for i, found := range copies {
		replicas[i].Gaps = found.Gaps
		replicas[i].GapsFrom = Value[int64]{Value: found.Start.Value, Known: found.Problem == ""}
	}
}

// findMarkers fetches the second offset of each leader epoch. If the epoch begins with a gap, the broker answers with
// the marker at the gap's end. The search begins with the newest epoch, so that a failure to read old records from
// tiered storage does not hide the newer gaps. It removes each searched epoch from Epochs.
func (in *inspection) findMarkers(ctx context.Context, replicas []replica) {
	fail := func(r replica, err error) { in.fail(r, err, readTopics) }
	send := func(broker int32, batch []replica) error {
		results, err := in.fetch(ctx, futureLocalReplica, broker, batch, func(r replica, p *kmsg.FetchRequestTopicPartition) {
			p.FetchOffset = r.lastEpochRange().From + 1
			p.PartitionMaxBytes = markerFetchBytes
		})
		if err != nil {
			return err
		}

		for _, r := range batch {
			if err := r.addGap(results[r.partitionID()]); err != nil {
				fail(r, err)
			}
		}
		return nil
	}

	searched := func(r replica) bool {
		return r.Problem != "" || len(r.Epochs) == 0 || r.lastEpochRange().Until <= r.Start.Value
	}
	tooShort := func(r replica) bool { return r.lastEpochRange().Until-r.lastEpochRange().From < MinGap }

	for pending := slices.Clone(replicas); len(pending) > 0; {
		pending = slices.DeleteFunc(pending, searched)
		inBatches(slices.DeleteFunc(slices.Clone(pending), tooShort), itself, send, fail)
		for _, r := range pending {
			r.Epochs = r.Epochs[:len(r.Epochs)-1]
		}
	}
}

// lastEpochRange returns the offsets of the last entry of Epochs, from Start on.
func (l *Log) lastEpochRange() OffsetRange {
	last := l.Epochs[len(l.Epochs)-1]
	return OffsetRange{From: max(l.Start.Value, l.endBefore(last.Epoch)), Until: last.End}
}

// addGap examines the response to a fetch within the last entry of Epochs, and records a gap if the first batch is a
// gap marker.
func (l *Log) addGap(answer *kmsg.FetchResponseTopicPartition) error {
	if answer == nil {
		return errOmitted
	}
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return err
	}

	// Ignore a read error. The fetch size is enough for a marker, so a batch that is missing or cut off is not a marker.
	epoch := l.lastEpochRange()
	b, err := recordbatch.NewReader(bytes.NewReader(answer.RecordBatches)).Next()
	if err == nil && b.IsGapMarker() && b.LastOffset < epoch.Until {
		l.Gaps = slices.Insert(l.Gaps, 0, OffsetRange{From: epoch.From, Until: b.LastOffset + 1})
	}
	return nil
}

// TimeQuery looks for the first record of a replica whose timestamp is at least Since.
type TimeQuery struct {
	Broker int32
	Since  time.Time
	// Offset and Time describe that record. Offset is unknown if there is none, or if the lookup has failed.
	Offset Value[int64]
	Time   time.Time
}

// LookUpTimes answers the queries with one request per broker. The snapshot must come from [Client.Inspect].
//
// It needs DESCRIBE on the topics.
func (c *Client) LookUpTimes(ctx context.Context, s *Snapshot, queries map[PartitionID]*TimeQuery) {
	asked := s.replicas(func(r replica) bool {
		q := queries[r.partitionID()]
		return q != nil && q.Broker == r.Broker
	})
	since := func(r replica) int64 { return max(0, queries[r.partitionID()].Since.UnixMilli()) }

	c.listOffsets(ctx, asked, itself, since, func(r replica, offset, timestamp int64, err error) {
		if err == nil && offset >= 0 {
			q := queries[r.partitionID()]
			q.Offset = Known(offset)
			q.Time = time.UnixMilli(timestamp)
		}
	})
}
