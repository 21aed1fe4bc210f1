package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CatchUpWindow is how long a follower may take to reach a sampled log end offset of its leader and still count as
// caught up. It is longer than twice replica.fetch.backoff.ms, which is how long a leader change can delay a follower.
const CatchUpWindow = 2500 * time.Millisecond

const (
	firstPause      = 10 * time.Millisecond // the first pause between polls; each later pause is twice as long
	suspectAfter    = 5 * firstPause        // from this time on, check whether lagging followers have stopped
	longestPause    = 250 * time.Millisecond
	sizeTimeout     = 3 * time.Second // a slow disk must not hold up an election
	inspectAttempts = 3
)

// ClockSkew is the tolerated difference between this host's clock and the timestamps of records.
const ClockSkew = 5 * time.Minute

var errChanged = errors.New("the partition changed while it was read")

// Inspect is like [Client.Snapshot], but also fills [Partition.Logs], from which package health classifies replicas. It
// queries each broker directly and in batches, and transfers hardly any records.
//
// Inspect waits up to [CatchUpWindow] for each of the following: a replica outside the ISR that is behind its leader, a
// high watermark that does not advance, and an observer that reports that it is not fetching. If a leader changes
// or a broker is fenced meanwhile, Inspect starts over, at most twice. It also calls [Client.ReadStates].
//
// It also needs READ on the topics, unless [Scope.Reporting] is set. Failures to read a log are recorded in
// [Log.Problem].
func (c *Client) Inspect(ctx context.Context, topics ...string) (*Snapshot, error) {
	return c.inspect(ctx, topics, false)
}

// InspectHealth is like [Client.Inspect] for all topics, and is meant for reports. It skips the logs of followers that
// are in-sync full replicas, because the ISR already shows their health, unless the RPO depends on them, a
// failover may have promoted them, or they start later than the leader's. It rechecks conditions that may be temporary:
// a change that has not reached all brokers, a voter whose fetch is overdue, or a quorum without a leader.
func (c *Client) InspectHealth(ctx context.Context) (*Snapshot, error) {
	began := time.Now()
	s, err := c.inspect(ctx, nil, true)
	if err != nil {
		return nil, err
	}

	switch {
	case s.NoController && !s.QuorumCommits:
		s.QuorumCommits = c.awaitCommit(ctx, s.responsive(), began.Add(electionTime))
	case !s.mayRejectWrites(): // during an outage, a quick answer matters more
		c.recheckVoters(ctx, s)
	}
	return s, ctx.Err()
}

// InspectForRestart is like [Client.InspectHealth], but first waits for proof that each KRaft node still runs, and
// sets [Snapshot.Unconfirmed]. Without that proof, a node that has just stopped looks alive.
func (c *Client) InspectForRestart(ctx context.Context) (*Snapshot, error) {
	before, err := c.Overview(ctx)
	if err != nil {
		return nil, err
	}
	confirmed := c.confirmNodes(ctx, before)

	s, err := c.inspect(ctx, nil, true)
	if err == nil && s.Quorum != nil {
		s.Unconfirmed = lo.Without(lo.Union(s.responsive(), s.Quorum.Alive()), confirmed...)
	}
	return s, err
}

func (c *Client) inspect(ctx context.Context, topics []string, forReport bool) (*Snapshot, error) {
	for attempt := 1; ; attempt++ {
		cluster, err := c.discover(ctx)
		if err != nil {
			return nil, c.explainUnreachable(err)
		}

		in := inspection{Client: c, skipTrusted: forReport, final: attempt == inspectAttempts}
		s, err := in.run(ctx, cluster, topics)
		if !errors.Is(err, errChanged) {
			return s, err
		}
		if !pause(ctx, retryBackoff) {
			return nil, ctx.Err()
		}
	}
}

// addLog returns the broker's entry of p.Logs, and inserts it if it is missing. That invalidates earlier results.
func (p *Partition) addLog(broker int32) *Log {
	i, found := slices.BinarySearchFunc(p.Logs, broker, func(l Log, id int32) int { return cmp.Compare(l.Broker, id) })
	if !found {
		p.Logs = slices.Insert(p.Logs, i, Log{Broker: broker})
	}
	return &p.Logs[i]
}

// run reads a snapshot with its logs. Unless the attempt is final, it returns errChanged if the result would be stale.
func (in *inspection) run(ctx context.Context, cluster *kmsg.MetadataResponse, topics []string) (*Snapshot, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if !in.final {
		in.onFencing(ctx, brokerIDs(cluster), func() { cancel(errChanged) })
	}

	s, err := in.read(ctx, cluster, topics)
	if errors.Is(context.Cause(ctx), errChanged) {
		return nil, errChanged
	}
	return s, err
}

func (in *inspection) read(ctx context.Context, cluster *kmsg.MetadataResponse, topics []string) (*Snapshot, error) {
	reached, err := in.reachAmong(ctx, cluster)
	if err != nil {
		return nil, err
	}
	s, err := in.readSnapshot(ctx, reached, topics)
	if err != nil {
		return nil, err
	}

	in.readLogs(ctx, s)
	if stale := in.changed.Load() || in.skipTrusted && in.brokersDisagree(s); stale && !in.final {
		return nil, errChanged
	}
	in.ReadStates(ctx, s)
	s.markStopped()
	in.compareStopped(ctx, s)
	in.readPendingElections(ctx, s)
	return s, ctx.Err()
}

// inspection is one attempt to read the logs of a snapshot.
type inspection struct {
	*Client
	skipTrusted bool
	// final is set if no other attempt follows.
	final bool
	// changed is set if a response contradicts the snapshot.
	changed atomic.Bool
	// unknownReplica is set if a broker does not know a replica that the snapshot assigns to it.
	unknownReplica atomic.Bool
}

// brokersDisagree reports whether some brokers have not applied a new topic, a deletion or a new setting yet. It is
// false during an outage, when another attempt would take long and would not help.
func (in *inspection) brokersDisagree(s *Snapshot) bool {
	if s.HasSilentNode() {
		return false
	}
	return in.unknownReplica.Load() || slices.ContainsFunc(s.Brokers, func(b Broker) bool { return b.Outdated })
}

// replica is a log with its place in the snapshot.
type replica struct {
	*Log
	topic     *Topic
	partition *Partition
}

func (r replica) partitionID() PartitionID {
	return PartitionID{Topic: r.topic.Name, Partition: r.partition.ID}
}

func setStart(r replica, offset int64) { r.Start = Known(offset) }

func setEnd(r replica, offset int64) { r.End = Known(offset) }

func (r replica) leads() bool { return r.Broker == r.partition.Leader }

// trusted reports whether the replica is an in-sync full replica, whose log can be assumed to match the leader's.
// Observers are never trusted, because one that has diverged and stopped fetching can remain in the ISR for
// replica.lag.time.max.ms.
func (s *Snapshot) trusted(t *Topic, p *Partition, broker int32) bool {
	return p.Leader != None && slices.Contains(p.ISR, broker) && !s.Listed(t.Name, broker)
}

// leader returns the leader's replica. Its Log is nil if there is none.
func (r replica) leader() replica {
	r.Log = nil
	for i := range r.partition.Logs {
		if l := &r.partition.Logs[i]; l.Broker == r.partition.Leader {
			r.Log = l
		}
	}
	return r
}

// comparable reports whether r is a follower, and both its log and the leader's are readable.
func (r replica) comparable() bool {
	leader := r.leader()
	return !r.leads() && r.Problem == "" && leader.Log != nil && leader.Problem == ""
}

// appendReplica is like append, but doubles the capacity. With append's slower growth, these slices accounted for a
// third of the garbage in a large inspection.
func appendReplica(replicas []replica, r replica) []replica {
	if len(replicas) == cap(replicas) {
		replicas = slices.Grow(replicas, len(replicas)+1)
	}
	return append(replicas, r)
}

// replicas returns the readable replicas that satisfy want, in snapshot order.
func (s *Snapshot) replicas(want func(replica) bool) []replica {
	var out []replica
	for t, p := range s.Partitions() {
		for i := range p.Logs {
			r := replica{Log: &p.Logs[i], topic: t, partition: p}
			if r.Problem == "" && want(r) {
				out = appendReplica(out, r)
			}
		}
	}
	return out
}

func (in *inspection) readLogs(ctx context.Context, s *Snapshot) {
	failovers := s.Observers.Failovers()
	skipped := in.resetLogs(s, failovers)
	in.readOffsets(ctx, s.replicas(func(replica) bool { return true }), earliestOffset, setStart)

	// Followers go first, so that concurrent writes cannot make one appear longer than its leader.
	followers := s.replicas(func(r replica) bool { return !r.leads() })
	in.readOffsets(ctx, followers, latestOffset, setEnd)
	leadersAsked := time.Now()
	in.readOffsets(ctx, s.replicas(replica.leads), latestOffset, setEnd)
	in.watchFollowers(ctx, s, leadersAsked)
	in.compareEpochs(ctx, s)
	in.readTimestamps(ctx, s)
	in.findUncommitted(ctx, s)
	in.findDetached(ctx, s)
	in.addLaterStarts(ctx, s, skipped)
	in.findIncomplete(ctx, s, failovers)
}

// addLaterStarts reads only the start of the skipped logs, because the ISR says nothing about it. It adds the logs that
// start later than their leader's, or that cannot be read, to the snapshot.
func (in *inspection) addLaterStarts(ctx context.Context, s *Snapshot, skipped []replica) {
	skipped = slices.DeleteFunc(skipped, func(r replica) bool {
		b := s.Broker(r.Broker)
		return !b.Alive || b.Unresponsive || !r.comparable()
	})
	in.readOffsets(ctx, skipped, earliestOffset, setStart)
	for _, r := range skipped {
		if r.Problem != "" || r.Start.Value > r.leader().Start.Value {
			l := r.partition.addLog(r.Broker)
			l.trusted = true
			l.Start = r.Start
			l.Problem = cmp.Or(l.Problem, r.Problem)
		}
	}
}

// HasOpenRecovery reports whether the note of an unfinished recovery is stored.
func (s *Snapshot) HasOpenRecovery() bool { return len(s.Observers.NoteConfigs(RecoveryNote)) > 0 }

// resetLogs initializes [Partition.Logs], and sets [Log.Problem] for the logs that cannot be queried. It returns
// the replicas that it has left out for [Client.InspectHealth].
func (in *inspection) resetLogs(s *Snapshot, failovers Failovers) (skipped []replica) {
	isRecovering := s.HasOpenRecovery()
	var logs []Log
	for t, p := range s.Partitions() {
		logs = logs[:0]
		// A failover also swaps the roles in partitions that need no election.
		isListed := func(id int32) bool { return s.Listed(t.Name, id) }
		mayBePromoted := failovers.includes(t, p) || isRecovering && slices.ContainsFunc(p.Replicas, isListed)
		skipTrusted := in.skipTrusted && !s.mixesRolesInRack(t, p) && !mayBePromoted
		for _, id := range p.Replicas {
			l := Log{Broker: id, trusted: s.trusted(t, p, id)}
			switch b := s.Broker(id); {
			case skipTrusted && l.trusted && id != p.Leader:
				skipped = appendReplica(skipped, replica{Log: new(l), topic: t, partition: p})
				continue
			case !b.Alive:
				l.Problem = "the broker is offline"
			case b.Unresponsive:
				l.Problem = "the broker does not respond"
			case slices.Contains(p.Offline, id):
				l.Problem = kerr.KafkaStorageError.Message
			}
			logs = append(logs, l)
		}

		slices.SortFunc(logs, func(a, b Log) int { return cmp.Compare(a.Broker, b.Broker) })
		p.Logs = slices.Clone(logs)
	}
	return skipped
}

// mixesRolesInRack reports whether one rack contains both a full replica of the partition and a replica that may be an
// observer. The RPO can then depend on the full replicas in other racks, so their logs must be read.
func (s *Snapshot) mixesRolesInRack(t *Topic, p *Partition) bool {
	return slices.ContainsFunc(p.Replicas, func(id int32) bool {
		rack := s.Broker(id).Rack
		isFullNeighbor := func(other int32) bool {
			return other != id && s.Broker(other).Rack == rack && !s.Listed(t.Name, other)
		}
		return rack != "" && !s.trusted(t, p, id) && slices.ContainsFunc(p.Replicas, isFullNeighbor)
	})
}

// ReplicaOffline reports whether the controller or the broker itself considers the replica offline. On a live broker,
// that means a failed log directory (KIP-112).
func (p *Partition) ReplicaOffline(broker int32) bool {
	for i := range p.Logs { // by index, because copying each Log is slow and this method is called often
		if l := &p.Logs[i]; l.Broker == broker && l.Problem == kerr.KafkaStorageError.Message {
			return true
		}
	}
	return slices.Contains(p.Offline, broker)
}

// fail excludes a log from further requests.
func (in *inspection) fail(r replica, err error, acl string) {
	switch {
	case errors.Is(err, errChanged), errors.Is(err, kerr.FencedLeaderEpoch), errors.Is(err, kerr.UnknownLeaderEpoch):
		in.changed.Store(true)
		err = errChanged
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.UnknownTopicID),
		errors.Is(err, kerr.NotLeaderForPartition):
		in.unknownReplica.Store(true)
	}
	r.Problem = Reason(err, acl)
	r.NeedsRead = acl == readTopics && errors.Is(err, kerr.TopicAuthorizationFailed)
}

// watchFollowers sets Trail, Delay and Stalled. It polls each follower whose end offset differs from its leader's,
// until the offsets are equal or CatchUpWindow ends. It also polls followers that are ahead of the leader, because they
// normally truncate soon after a leader change. It waits only briefly for in-sync full replicas. It does not wait for
// followers that the patch's truncation guard has stopped to preserve their diverged records.
//
// leadersAsked is the time just before the leaders' end offsets were read. A follower that reaches its leader's sampled
// end offset has every record that was appended before that time. This limits the follower's delay without relying on
// record timestamps.
func (in *inspection) watchFollowers(ctx context.Context, s *Snapshot, leadersAsked time.Time) {
	began := time.Now()
	differs := func(r replica) bool { return r.comparable() && r.End != r.leader().End }
	for _, r := range s.replicas(func(r replica) bool { return r.leads() || r.comparable() }) {
		r.Trail = max(0, r.leader().End.Value-r.End.Value)
		r.Stalled = differs(r) && !r.trusted
		r.Delay.Max.Known = !differs(r)
	}

	pending := s.replicas(differs)
	for wait := firstPause; ; wait = min(2*wait, longestPause) {
		elapsed := time.Since(began)
		in.readOffsets(ctx, pending, latestOffset, func(r replica, offset int64) {
			target := r.leader().End.Value
			if offset != r.End.Value {
				r.End.Value = min(offset, target)
				r.Stalled = false
			}
			r.Trail = max(r.Trail, target-r.End.Value)
			switch {
			case r.End.Value == target:
				r.Delay.Max = Known(time.Since(leadersAsked))
			case r.End.Value < target:
				r.Delay.Min = elapsed
			}
		})

		pending = slices.DeleteFunc(pending, func(r replica) bool { return !differs(r) || r.trusted && wait == longestPause })
		if time.Since(began) >= suspectAfter { // in every round, because a restarted broker stops its replicas one by one
			pending = in.withoutStopped(ctx, pending)
		}
		if len(pending) == 0 || elapsed >= CatchUpWindow || !pause(ctx, min(wait, CatchUpWindow-time.Since(began))) {
			return
		}
	}
}

// withoutStopped removes the followers that the truncation guard has stopped. It queries only brokers that have a
// stalled follower.
func (in *inspection) withoutStopped(ctx context.Context, followers []replica) []replica {
	brokers := lo.Uniq(lo.FilterMap(followers, func(r replica, _ int) (int32, bool) { return r.Broker, r.Stalled }))
	states := AskEach(brokers, func(id int32) BrokerState { return in.brokerState(ctx, id) })
	return slices.DeleteFunc(followers, func(r replica) bool {
		_, isStopped := states[r.Broker].StoppedIn(r.partitionID(), r.partition.LeaderEpoch)
		return isStopped
	})
}

// findUncommitted sets [Partition.Uncommitted] where the high watermark is stuck. This reveals an ISR member that has
// stopped fetching. Kafka removes such a member only after replica.lag.time.max.ms, and writes with acks=all hang until
// then.
func (in *inspection) findUncommitted(ctx context.Context, s *Snapshot) {
	leaders := s.replicas(func(r replica) bool {
		// Below min.insync.replicas, Kafka holds the high watermark back on purpose (KIP-966).
		return r.leads() && !r.Empty() && len(r.partition.ISR) >= max(2, int(r.topic.MinISR.Value))
	})

	var followers []replica
	for _, leader := range in.watchWatermarks(ctx, leaders) {
		p := leader.partition
		p.Uncommitted = true
		for _, id := range p.ISR {
			if !slices.ContainsFunc(p.Logs, func(l Log) bool { return l.Broker == id }) {
				p.Logs = append(p.Logs, Log{Broker: id, trusted: true})
			}
		}

		slices.SortFunc(p.Logs, func(a, b Log) int { return cmp.Compare(a.Broker, b.Broker) })
		for i := range p.Logs {
			r := replica{Log: &p.Logs[i], topic: leader.topic, partition: p}
			if r.trusted && r.comparable() && !s.Broker(r.Broker).Unresponsive {
				followers = append(followers, r)
			}
		}
	}

	in.readOffsets(ctx, followers, latestOffset, func(r replica, offset int64) {
		target := r.leader().End.Value
		r.End = Known(min(offset, target))
		r.Trail = target - r.End.Value
		r.Stalled = r.Trail > 0
		if r.Stalled {
			r.Delay = Delay{Min: CatchUpWindow}
		}
	})
}

// watchWatermarks returns the leaders whose high watermark is below their End, and does not move during CatchUpWindow.
// It omits leaders whose high watermark cannot be read, which is normal just after an election (KIP-207).
func (in *inspection) watchWatermarks(ctx context.Context, leaders []replica) []replica {
	began := time.Now()
	for wait := firstPause; ; wait = min(2*wait, longestPause) {
		last := time.Since(began) >= CatchUpWindow
		record := func(r replica, offset, _ int64, err error) {
			moved := wait > firstPause && offset != r.Watermark
			r.Watermark = offset
			if err != nil || moved {
				r.Watermark = r.End.Value
			}
		}

		in.listOffsetsAs(ctx, consumerReplica, leaders, itself, always(latestOffset), record)
		leaders = slices.DeleteFunc(leaders, func(r replica) bool { return r.Watermark >= r.End.Value })
		if len(leaders) == 0 || last || !pause(ctx, min(wait, CatchUpWindow-time.Since(began))) {
			return leaders
		}
	}
}

// findDetached sets [Log.Detached]. On an idle partition, neither the offsets nor the ISR show that an observer has
// stopped fetching. But such an observer redirects consumers to the leader (rule 13 of the patch). A newly demoted
// observer also redirects them until its next fetch, so the redirect counts only if it lasts for CatchUpWindow.
func (in *inspection) findDetached(ctx context.Context, s *Snapshot) {
	pending := s.replicas(func(r replica) bool {
		isAtEnd := r.comparable() && r.Trail == 0 && r.End == r.leader().End
		return isAtEnd && !r.trusted && !r.Diverged && !r.topic.Unreadable
	})

	began := time.Now()
	for wait := firstPause; ; wait = min(2*wait, longestPause) {
		last := time.Since(began) >= CatchUpWindow
		in.probeRedirects(ctx, pending, func(r replica, redirected bool) { r.Detached = redirected })
		pending = slices.DeleteFunc(pending, func(r replica) bool { return !r.Detached })
		if len(pending) == 0 || last || !pause(ctx, min(wait, CatchUpWindow-time.Since(began))) {
			return
		}
	}
}

// findIncomplete sets StartsLate and Incomplete.
//
// A follower's log can start later than its leader's for two reasons. Usually the follower has simply applied retention
// earlier, which is harmless. But the leader may also have lost its log and reused offsets. A follower whose records
// had all expired then keeps its old end offset, and never fetches the new records below it. The logs look the same in
// both cases, so Incomplete is set only if there is other evidence of a loss: a diverged replica or an open recovery.
func (in *inspection) findIncomplete(ctx context.Context, s *Snapshot, failovers Failovers) {
	startsLater := in.withoutSizeLimited(ctx, s, failovers, s.replicas(func(r replica) bool {
		reference := r.reference()
		return reference != nil && r.Start.Value > reference.Start.Value
	}))
	if len(startsLater) == 0 {
		return
	}

	diverged := s.replicas(func(r replica) bool { return r.Diverged })
	recordsWereLost := len(diverged) > 0 || s.HasOpenRecovery()
	retainedSince := func(r replica) int64 {
		retention := s.referenceRetention(r)
		if !retention.Deletes || retention.Ms < 0 {
			return 0
		}
		return max(0, time.Now().Add(ClockSkew).UnixMilli()-retention.Ms)
	}

	// A segment expires with its newest record. Compaction can remove that record on one replica first, so an expired
	// record at the start of a compacted log can explain a gap that also includes newer ones.
	searchFrom := func(r replica) int64 {
		if s.referenceRetention(r).Compacts && !recordsWereLost && r.partition.Leader != None {
			return 0
		}
		return retainedSince(r)
	}

	itsReference := func(r replica) int32 { return r.reference().Broker }
	in.listOffsets(ctx, startsLater, itsReference, searchFrom, func(r replica, offset, timestamp int64, err error) {
		isRetained := searchFrom(r) > 0 || timestamp >= retainedSince(r)
		r.StartsLate = err == nil && offset >= 0 && offset < r.Start.Value && isRetained
		r.Incomplete = r.StartsLate && recordsWereLost && !r.trusted
		if err != nil && r.partition.Leader != None { // an election must not depend on this
			in.fail(r, err, describeTopics)
		}
	})
}

// withoutSizeLimited removes the replicas whose later start retention.bytes can explain. If the size of a log cannot be
// read, the log counts as unreadable. Without a leader, it remains in the result instead, and so can still be elected.
func (in *inspection) withoutSizeLimited(
	ctx context.Context, s *Snapshot, failovers Failovers, replicas []replica,
) []replica {
	unlimited, limited := lo.FilterReject(replicas, func(r replica, _ int) bool {
		retention := s.referenceRetention(r)
		return !retention.Deletes || retention.Bytes < 0
	})
	limited = lo.Filter(limited, func(r replica, _ int) bool { return s.minRetainedSize(r, failovers) > 0 })

	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	type answer struct {
		Disk
		err error
	}
	brokers := lo.Uniq(lo.Map(limited, func(r replica, _ int) int32 { return r.Broker }))
	answers := AskEach(brokers, func(id int32) answer {
		disk, err := in.disk(ctx, id)
		return answer{disk, err}
	})

	return append(unlimited, lo.Filter(limited, func(r replica, _ int) bool {
		got := answers[r.Broker]
		if got.err != nil && r.partition.Leader != None {
			in.fail(r, got.err, describeCluster)
			return false
		}
		return got.Logs[r.partitionID()] < s.minRetainedSize(r, failovers)
	})...)
}

// minRetainedSize returns the size in bytes below which retention.bytes does not explain why the log starts later than
// its reference. Retention never takes a log below the limit. Compaction can, and a truncation can by a little. No
// allowance is made for them if the gap includes the offset of a failover, because the replica may have skipped it.
func (s *Snapshot) minRetainedSize(r replica, failovers Failovers) int64 {
	retention := s.referenceRetention(r)
	truncatedAt := failovers.LostFrom(r.topic, r.partition.ID, NoEpoch)
	switch {
	case r.reference().Start.Value <= truncatedAt && truncatedAt <= r.Start.Value:
		return retention.Bytes
	case retention.Compacts:
		return 0
	}
	return retention.Bytes / 2
}

// referenceRetention returns the retention of the replica's reference. The replica's own may be shorter, and must not
// excuse its late start.
func (s *Snapshot) referenceRetention(r replica) Retention {
	return s.RetentionOf(r.topic, r.reference().Broker).Value
}

// reference returns the log whose first records r should have, or nil if it cannot be read. That is the leader's log.
// Without a leader, it is the log that starts first among those that end in r's epoch or a later one.
func (r replica) reference() *Log {
	if r.comparable() {
		return r.leader().Log
	}
	if r.partition.Leader != None || !r.LastEpoch.Known {
		return nil
	}

	first := r.Log
	for i := range r.partition.Logs {
		l := &r.partition.Logs[i]
		if l.LastEpoch.Known && l.LastEpoch.Value >= r.LastEpoch.Value && l.Start.Value < first.Start.Value {
			first = l
		}
	}
	return first
}

// readTimestamps sets LastTime, and estimates the Delay of the followers that did not catch up. A follower's oldest
// missing record is taken to be the leader's first record after the follower's LastTime. Producers choose timestamps,
// so both values are estimates, and a failure to read them does not set [Log.Problem].
func (in *inspection) readTimestamps(ctx context.Context, s *Snapshot) {
	behind := func(r replica) bool {
		return r.comparable() && !r.trusted && !r.Diverged && r.End.Value < r.leader().End.Value
	}
	dated := s.replicas(func(r replica) bool { return !r.Empty() && (r.LastEpoch.Known || behind(r)) })
	in.listOffsets(ctx, dated, itself, always(maxTimestamp), func(r replica, _, timestamp int64, err error) {
		if err == nil && timestamp > 0 {
			r.LastTime = time.UnixMilli(timestamp)
		}
	})

	afterLast := func(r replica) int64 { return max(0, r.LastTime.UnixMilli()+1) }
	in.listOffsets(ctx, s.replicas(behind), itsLeader, afterLast, func(r replica, offset, timestamp int64, err error) {
		age := time.Since(time.UnixMilli(timestamp))
		if err == nil && timestamp > 0 && offset >= r.End.Value && age >= r.Delay.Min {
			r.Delay.Estimate = Known(age)
		}
	})
}

// pause waits for d, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
