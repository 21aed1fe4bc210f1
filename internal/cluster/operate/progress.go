package operate

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

const (
	// rateWindow is the period over which rates are averaged.
	rateWindow = 30 * time.Second
	// estimateAfter is the shortest period from which a rate is reported.
	estimateAfter = 3 * time.Second
	// stuckAfter is the shortest period from which a copy is reported as stuck. A throttled follower fetches in bursts,
	// and can pause for Kafka's whole quota window, which is 11 s by default.
	stuckAfter = 20 * time.Second
)

// Progress is the state of ongoing moves. Its bytes and rates are estimates from the sizes of the logs, and are nil
// while they are unknown.
type Progress struct {
	// Left is the number of unfinished partitions.
	Left           int    `json:"partitionsLeft"`
	BytesLeft      *int64 `json:"bytesLeft,omitempty"`
	BytesPerSecond *int64 `json:"bytesPerSecond,omitempty"`
	// SecondsLeft takes new writes into account. It is nil if the backlog of any broker is not shrinking.
	SecondsLeft *int64      `json:"secondsLeft,omitempty"`
	Stuck       []StuckCopy `json:"stuck,omitempty"`
	// Waiting is the reason why one of the moves is blocked, or empty.
	Waiting string `json:"waiting,omitempty"`
}

// StuckCopy describes a broker that cannot finish, because it copies no faster than producers write.
type StuckCopy struct {
	Broker    int32 `json:"broker"`
	CopyRate  int64 `json:"copiedBytesPerSecond"`
	WriteRate int64 `json:"writtenBytesPerSecond"`
	// Throttled is set if the command's own rate limit is too low for the writes.
	Throttled bool `json:"throttled"`
}

type replicaID struct {
	kafka.PartitionID
	broker int32
}

// copySize is one measurement of a new replica.
type copySize struct {
	leader int32
	// source is the size of the leader's log, and copied is the size of the new replica's log. left is the amount that the
	// replica has yet to copy. All are in bytes.
	source, copied, left int64
	// started is false while the replica waits for its reassignment.
	started bool
}

// measureCopies returns the sizes of the new replicas. It returns false if a broker has not reported a size.
func measureCopies(s *kafka.Snapshot, disks kafka.Disks, moves []Move) (sizes map[replicaID]copySize, known bool) {
	sizes = map[replicaID]copySize{}
	for _, move := range moves {
		p, exists := health.Find(s, move.PartitionID)
		if !exists {
			continue
		}

		behind := lagging(p, move.Copies)
		for _, broker := range move.Copies {
			source, reported := disks[p.Leader].Logs[move.PartitionID]
			if !reported || !lo.HasKey(disks, broker) {
				return nil, false
			}

			size := copySize{
				leader:  p.Leader,
				source:  source,
				copied:  disks[broker].Logs[move.PartitionID],
				started: slices.Contains(p.Replicas, broker),
			}
			if slices.Contains(behind, broker) {
				size.left = max(0, size.source-size.copied)
			}
			sizes[replicaID{PartitionID: move.PartitionID, broker: broker}] = size
		}
	}
	return sizes, true
}

// copyMeter derives rates from successive measurements. It treats each receiving broker separately, because each has
// its own throttle, and a fast broker would hide one that falls behind.
type copyMeter struct {
	// limit is the throttle in bytes per second per broker, or 0.
	limit int64
	last  map[replicaID]copySize
	// history covers rateWindow for each broker that has a backlog, oldest first.
	history map[int32][]copyTotals
}

// copyTotals contains the cumulative bytes that a broker has copied, and that producers have written to the same
// partitions, at one point in time.
type copyTotals struct {
	at              time.Time
	copied, written int64
}

// record adds a measurement, and returns the backlog of each broker that is copying.
func (m *copyMeter) record(now time.Time, sizes map[replicaID]copySize) (backlogs map[int32]int64) {
	backlogs = map[int32]int64{}
	copied := map[int32]int64{}
	written := map[int32]int64{}
	for id, size := range sizes {
		if size.started && size.left > 0 {
			backlogs[id.broker] += size.left
		}

		// Only growth counts. A log that retention or compaction has shortened says nothing about the rates.
		if last := m.last[id]; last.started && last.leader == size.leader {
			copied[id.broker] += max(0, size.copied-last.copied)
			written[id.broker] += max(0, size.source-last.source)
		}
	}

	m.last = sizes
	m.history = lo.MapValues(backlogs, func(_ int64, broker int32) []copyTotals {
		history := m.history[broker]
		for len(history) > 1 && now.Sub(history[1].at) >= rateWindow {
			history = history[1:]
		}

		var totals copyTotals
		if len(history) > 0 {
			totals = history[len(history)-1]
		}
		totals.at = now
		totals.copied += copied[broker]
		totals.written += written[broker]
		return append(history, totals)
	})
	return backlogs
}

// update adds a measurement, and fills in the estimates of p.
func (m *copyMeter) update(p *Progress, now time.Time, sizes map[replicaID]copySize) {
	backlogs := m.record(now, sizes)
	p.BytesLeft = new(lo.SumBy(lo.Values(sizes), func(size copySize) int64 { return size.left }))

	var shrinking int
	var totalGain, slowest float64
	for _, broker := range slices.Sorted(maps.Keys(backlogs)) {
		history := m.history[broker]
		first := history[0]
		last := history[len(history)-1]
		period := now.Sub(first.at)
		if period < estimateAfter {
			continue
		}

		copyRate := float64(last.copied-first.copied) / period.Seconds()
		writeRate := float64(last.written-first.written) / period.Seconds()
		p.BytesPerSecond = new(lo.FromPtr(p.BytesPerSecond) + int64(copyRate))

		if gain := copyRate - writeRate; gain > 0 {
			shrinking++
			totalGain += gain
			slowest = max(slowest, float64(backlogs[broker])/gain)
		} else if period >= stuckAfter {
			const usable = 0.8 // Kafka enforces a throttle only approximately
			p.Stuck = append(p.Stuck, StuckCopy{
				Broker:    broker,
				CopyRate:  int64(copyRate),
				WriteRate: int64(writeRate),
				Throttled: m.limit > 0 && writeRate >= usable*float64(m.limit),
			})
		}
	}

	if shrinking > 0 && shrinking == len(backlogs) {
		withQueued := float64(*p.BytesLeft) / totalGain
		p.SecondsLeft = new(int64(math.Ceil(max(slowest, withQueued))))
	}
}
