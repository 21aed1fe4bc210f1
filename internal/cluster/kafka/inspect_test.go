package kafka

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework/tier"
)

// stubLog serves the same log for every partition. The record at offset n has the timestamp logCreated + n seconds.
type stubLog struct {
	// epochs holds the leader epoch of the record at each offset, including expired records.
	epochs []int32
	start  int
	// led is the last epoch in which this broker was the leader, or 0.
	led int32
	// ends lists the log end offsets that successive requests return. The last value repeats. The default is
	// len(epochs).
	ends []int64
	// watermark, if set, answers the ListOffsets requests of consumers, and so defines the high watermark.
	watermark *stubLog
	// redirects is the number of consumer fetches that are redirected to broker 0.
	redirects int
	deposed   bool
	fetchErr  int16
	requests  atomic.Int32
}

// logCreated is one hour before the start of synctest's clock.
var logCreated = time.Date(1999, 12, 31, 23, 0, 0, 0, time.UTC).UnixMilli()

// endOffsetFor has the contract of LeaderEpochFileCache.endOffsetFor.
func (l *stubLog) endOffsetFor(epoch int32) (e EpochEnd, found bool) {
	e = EpochEnd{epoch, int64(l.start)}
	for offset := max(0, min(l.start, len(l.epochs)-1)); offset < len(l.epochs); offset++ {
		found = l.epochs[offset] >= epoch
		if l.epochs[offset] <= epoch {
			e = EpochEnd{l.epochs[offset], int64(offset + 1)}
		}
	}
	if !found && l.led == epoch {
		e.Epoch = epoch
	}
	return e, found || l.led >= max(1, epoch)
}

func (l *stubLog) lookUp(timestamp int64) int64 {
	switch {
	case timestamp == earliestOffset:
		return int64(l.start)
	case timestamp >= 0:
		return max(0, (timestamp-logCreated+999)/1000)
	case len(l.ends) == 0:
		l.ends = []int64{int64(len(l.epochs))}
	}
	end := l.ends[0]
	if timestamp == maxTimestamp {
		return end - 1
	}
	if len(l.ends) > 1 {
		l.ends = l.ends[1:]
	}
	return end
}

func (l *stubLog) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	l.requests.Add(1)
	if _, ok := req.(*kmsg.DescribeLogDirsRequest); ok {
		<-ctx.Done() // as with a disk that hangs
		return nil, ctx.Err()
	}
	if _, ok := req.(*kmsg.DescribeConfigsRequest); ok {
		return nil, kerr.ClusterAuthorizationFailed // the result must not depend on the broker's state
	}
	if req, ok := req.(*kmsg.ListOffsetsRequest); ok {
		if req.ReplicaID == consumerReplica && l.watermark != nil {
			return l.watermark.Request(ctx, req)
		}
		topic := kmsg.ListOffsetsResponseTopic{Topic: "t"}
		for _, p := range req.Topics[0].Partitions {
			r := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: l.lookUp(p.Timestamp)}
			r.Timestamp = logCreated + 1000*r.Offset
			if p.CurrentLeaderEpoch != NoEpoch && l.deposed {
				r.ErrorCode = kerr.FencedLeaderEpoch.Code
			}
			topic.Partitions = append(topic.Partitions, r)
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, nil
	}
	var topic kmsg.FetchResponseTopic
	for _, p := range req.(*kmsg.FetchRequest).Topics[0].Partitions {
		r := kmsg.FetchResponseTopicPartition{Partition: p.Partition, ErrorCode: l.fetchErr}
		e, found := l.endOffsetFor(p.LastFetchedEpoch)
		r.DivergingEpoch.Epoch = e.Epoch
		r.DivergingEpoch.EndOffset = e.End
		if req.(*kmsg.FetchRequest).ReplicaID == consumerReplica {
			found = l.redirects > 0
			l.redirects--
		}
		if !found && l.fetchErr == 0 {
			r.ErrorCode = kerr.OffsetOutOfRange.Code
		}
		topic.Partitions = append(topic.Partitions, r)
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}}, nil
}

type stubBrokers struct {
	Transport
	logs []*stubLog
}

func (b stubBrokers) Broker(id int32) kmsg.Requestor { return b.logs[id] }

// readStubs inspects partitions that have only their leader in the ISR. Broker IDs index logs.
func readStubs(t *testing.T, partitions, leader, epoch int32, logs ...*stubLog) (_ []Partition, changed bool) {
	s := &Snapshot{Topics: []Topic{{Name: "t"}}}
	for id := range logs {
		s.Brokers = append(s.Brokers, Broker{ID: int32(id), Alive: true})
	}
	for id := range partitions {
		s.Topics[0].Partitions = append(s.Topics[0].Partitions,
			Partition{ID: id, Replicas: s.alive(), Leader: leader, LeaderEpoch: epoch, ISR: []int32{leader}})
	}
	in := inspection{Client: NewClient(stubBrokers{logs: logs})}
	synctest.Test(t, func(t *testing.T) { in.readLogs(t.Context(), s) })
	return s.Topics[0].Partitions, in.changed.Load()
}

// randomLogs simulates random leader changes among three brokers. A new leader may have lost its last records, and
// followers may replicate only part of its log.
func randomLogs(r *rand.Rand) (logs []*stubLog, leader, epoch int32) {
	logs = []*stubLog{{}, {}, {}}
	for range 1 + r.IntN(8) {
		leader = r.Int32N(3)
		epoch = epoch + 1 + r.Int32N(3)
		l := logs[leader]
		if r.IntN(4) == 0 {
			l.epochs = l.epochs[:r.IntN(len(l.epochs)+1)]
		}
		l.led = epoch
		l.epochs = slices.Concat(l.epochs, slices.Repeat([]int32{epoch}, r.IntN(4)))
		for _, follower := range logs {
			if follower != l && r.IntN(2) == 0 {
				follower.led = 0
				follower.epochs = l.epochs[:max(0, len(l.epochs)-r.IntN(3))]
			}
		}
	}
	return logs, leader, epoch
}

// firstDifference compares two logs record by record, from an offset on.
func firstDifference(a, b *stubLog, offset int) int64 {
	end := min(len(a.epochs), len(b.epochs))
	for offset < end && a.epochs[offset] == b.epochs[offset] {
		offset++
	}
	return int64(min(offset, end))
}

func TestDivergenceOfRandomLogs(t *testing.T) {
	diverged := 0
	seeds := tier.Choose[uint64](300, 3000, 3000)
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 0))
		logs, leader, epoch := randomLogs(r)
		for _, l := range logs {
			l.start = r.IntN(len(l.epochs)+1) * int(seed%2)
		}
		led, _ := readStubs(t, 1, leader, epoch, logs...)
		leaderless, _ := readStubs(t, 1, None, epoch+1, logs...)
		for id, a := range logs {
			// The bounds are equal unless the logs diverge at an offset that one of them has expired.
			check := func(common Value[int64], b *stubLog) {
				require.True(t, common.Known, "seed %d", seed)
				require.GreaterOrEqual(t, common.Value, firstDifference(a, b, 0), "seed %d", seed)
				require.LessOrEqual(t, common.Value, firstDifference(a, b, max(a.start, b.start)), "seed %d", seed)
			}
			own := leaderless[0].Logs[id]
			for other, b := range logs {
				check(own.CommonEnd(leaderless[0].Logs[other]), b)
			}
			if !own.Empty() {
				require.Equal(t, Known(a.epochs[len(a.epochs)-1]), own.LastEpoch, "seed %d", seed)
			}
			if l := led[0].Logs[id]; l.Broker != leader {
				check(l.Common, logs[leader])
				require.Equal(t, max(l.Common.Value, int64(a.start)) < int64(len(a.epochs)), l.Diverged, "seed %d", seed)
				if l.Diverged {
					diverged++
				}
			}
		}
	}
	require.Greater(t, diverged, int(seeds/6))
}

func TestEveryPartitionIsComparedInBatches(t *testing.T) {
	observer := &stubLog{epochs: []int32{0, 0}}
	partitions, _ := readStubs(t, logBatch+200, 0, 2, &stubLog{epochs: []int32{0, 2}}, observer)
	for _, p := range partitions {
		require.True(t, p.Log(1).Diverged, "partition %d", p.ID)
	}
	assert.Less(t, observer.requests.Load(), int32(30))
}

func TestLogOnADiskThatHangsIsUnreadable(t *testing.T) {
	partition := Partition{Replicas: []int32{0, 1}, ISR: []int32{0}}
	s := &Snapshot{
		Brokers: []Broker{{ID: 0, Alive: true}, {ID: 1, Alive: true}},
		Topics:  []Topic{{Name: "t", Partitions: []Partition{partition}, retentionBytes: 1000}},
	}
	logs := []*stubLog{{epochs: []int32{0, 0}}, {epochs: []int32{0, 0}, start: 1}}
	in := inspection{Client: NewClient(stubBrokers{logs: logs})}

	synctest.Test(t, func(t *testing.T) { in.readLogs(t.Context(), s) })

	assert.NotEmpty(t, s.Partition("t", 0).Log(1).Problem)
}

func TestFollowerUnderConcurrentWrites(t *testing.T) {
	none := Delay{Max: Known[time.Duration](0)} // requests take no time on the test's clock
	estimated := func(age time.Duration) Delay { return Delay{Min: CatchUpWindow, Estimate: Known(age + CatchUpWindow)} }
	tests := []struct {
		name string
		// samples lists the follower's successive log end offsets. The leader's log ends at 100.
		samples []int64
		want    Log
	}{
		{name: "caught up", samples: []int64{100}, want: Log{End: Known[int64](100), Delay: none}},
		{name: "overtakes", samples: []int64{90, 120}, want: Log{End: Known[int64](100), Trail: 10, Delay: none}},
		{
			name:    "far away",
			samples: []int64{80, 88, 95, 130},
			want:    Log{End: Known[int64](100), Trail: 20, Delay: Delay{Min: firstPause, Max: Known(3 * firstPause)}},
		},
		{
			name:    "lagging",
			samples: []int64{50, 60},
			want:    Log{End: Known[int64](60), Trail: 50, Delay: estimated(59 * time.Minute)},
		},
		{
			name:    "stalled",
			samples: []int64{0},
			want:    Log{End: Known[int64](0), Trail: 100, Delay: estimated(time.Hour), Stalled: true},
		},
		{
			name:    "truncates",
			samples: []int64{110, 110, 100},
			want:    Log{End: Known[int64](100), Delay: Delay{Max: Known(firstPause)}},
		},
		{name: "diverged", samples: []int64{110}, want: Log{End: Known[int64](110), Stalled: true, Diverged: true}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			follower := &stubLog{epochs: make([]int32, test.samples[len(test.samples)-1]), ends: test.samples}
			partitions, _ := readStubs(t, 1, 0, 0, &stubLog{epochs: make([]int32, 100)}, follower)
			l := partitions[0].Log(1)
			assert.Equal(t, test.want, Log{
				End:      l.End,
				Trail:    l.Trail,
				Delay:    l.Delay,
				Stalled:  l.Stalled,
				Diverged: l.Diverged,
				Problem:  l.Problem,
			})
		})
	}
}

// An observer is detached if it has lost contact with the leader. It then redirects consumers to the leader.
func TestInspectFindsDetachedObserver(t *testing.T) {
	tests := []struct {
		name      string
		redirects int
		want      bool
	}{
		{name: "an observer that serves consumers is not detached"},
		{name: "a new observer that redirects consumers briefly is not detached", redirects: 3},
		{name: "an observer that keeps redirecting consumers is detached", redirects: 1000, want: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			observer := &stubLog{epochs: make([]int32, 5), redirects: test.redirects}
			partitions, _ := readStubs(t, 1, 0, 0, &stubLog{epochs: make([]int32, 5)}, observer)
			assert.Empty(t, partitions[0].Log(1).Problem)
			assert.Equal(t, test.want, partitions[0].Log(1).Detached)
		})
	}
}

func TestLeaderChangeIsNotDivergence(t *testing.T) {
	for name, logs := range map[string][]*stubLog{
		"the old leader knows":         {{epochs: []int32{1}, deposed: true}, {epochs: []int32{1, 1}}},
		"the old leader does not know": {{epochs: []int32{1}}, {epochs: []int32{1, 2}}},
	} {
		partitions, changed := readStubs(t, 1, 0, 1, logs...)
		assert.True(t, changed, name)
		assert.False(t, partitions[0].Log(1).Diverged, name)
	}
}

func TestInspectWithoutReadPermission(t *testing.T) {
	denied := func(records int) *stubLog {
		return &stubLog{epochs: make([]int32, records), fetchErr: kerr.TopicAuthorizationFailed.Code}
	}
	partitions, _ := readStubs(t, 1, 0, 0, denied(5), denied(5), denied(6))
	assert.Contains(t, partitions[0].Log(1).Problem, "you need READ on the topics")
	assert.True(t, partitions[0].Log(2).Diverged)
}

func TestExpiredLogDoesNotOutrankLongerOne(t *testing.T) {
	partitions, _ := readStubs(t, 1, None, 8,
		&stubLog{epochs: []int32{5}, start: 1, led: 7}, &stubLog{epochs: []int32{5, 5}})
	assert.Equal(t, Known[int32](5), partitions[0].Log(0).LastEpoch)
}

func TestInspectFindsInSyncReplicasThatDoNotFetch(t *testing.T) {
	tests := []struct {
		name       string
		watermarks []int64
		minISR     int32
		want       bool
	}{
		{name: "everything is committed", watermarks: []int64{5}},
		{name: "the high watermark is behind, but moves", watermarks: []int64{2, 2, 2, 3}},
		{name: "the high watermark is stuck", watermarks: []int64{3}, want: true},
		{name: "a stuck high watermark is normal below min.insync.replicas", watermarks: []int64{3}, minISR: 4},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			logs := []*stubLog{
				{epochs: make([]int32, 5), watermark: &stubLog{ends: test.watermarks}},
				{epochs: make([]int32, 5)},
				{epochs: make([]int32, 3)},
			}
			s := &Snapshot{Brokers: []Broker{{ID: 0, Alive: true}, {ID: 1, Alive: true}, {ID: 2, Alive: true}}}
			partitions := []Partition{{Replicas: s.alive(), ISR: s.alive()}}
			s.Topics = []Topic{{Name: "t", MinISR: Known(test.minISR), Partitions: partitions}}
			in := inspection{Client: NewClient(stubBrokers{logs: logs}), skipTrusted: true}
			synctest.Test(t, func(t *testing.T) { in.readLogs(t.Context(), s) })
			assert.Equal(t, test.want, partitions[0].Uncommitted)
			assert.False(t, partitions[0].Log(1).Stalled)
			assert.Equal(t, test.want, partitions[0].Log(2).Stalled)
		})
	}
}
