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
		if !Pause(ctx, retryBackoff) {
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
