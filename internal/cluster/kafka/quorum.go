package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// metadataFetchInterval is the longest time between two fetches of the metadata log by a running node. The active
	// controller holds a fetch for at most 500 ms (KafkaRaftClient.MAX_FETCH_WAIT_MS), and the rest is a margin.
	metadataFetchInterval = 750 * time.Millisecond
	// voterTimeout is the time without a fetch after which a voter is considered offline without being rechecked.
	voterTimeout = 5 * time.Second
	quorumPause  = 100 * time.Millisecond
)

// Quorum is the KRaft quorum (DescribeQuorum, KIP-595).
type Quorum struct {
	Leader int32
	// Voters are ordered by ID.
	Voters []Voter

	// now is when the leader answered. fetched and caughtUp map controllers and brokers to the time of their last fetch,
	// and to the last time at which they had the complete metadata log (KIP-836). All are read from the leader's clock,
	// and are compared only with each other.
	now      time.Time
	fetched  map[int32]time.Time
	caughtUp map[int32]time.Time
}

// Voter is a member of the controller quorum.
type Voter struct {
	ID int32
	// Alive reports whether the voter is the leader, or fetches from it.
	Alive bool
}

// Alive returns the IDs of the voters that are alive.
func (q *Quorum) Alive() []int32 {
	return lo.FilterMap(q.Voters, func(v Voter, _ int) (int32, bool) { return v.ID, v.Alive })
}

// DescribeQuorumRequest returns a DescribeQuorum request for the metadata log (KIP-595).
func DescribeQuorumRequest() *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, topic)
	return req
}

func readQuorum(ctx context.Context, broker kmsg.Requestor) (*Quorum, error) {
	resp, err := DescribeQuorumRequest().RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("the response has %d topics, expected one with one partition", len(resp.Topics))
	}

	p := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return nil, err
	}

	return newQuorum(p), nil
}

func newQuorum(p kmsg.DescribeQuorumResponseTopicPartition) *Quorum {
	q := &Quorum{Leader: p.LeaderID, fetched: map[int32]time.Time{}, caughtUp: map[int32]time.Time{}}

	// After its disk was replaced, a node appears twice in the response. Prefer its entry as a voter, and otherwise the
	// entry with the latest fetch. In the loop below, later entries overwrite earlier ones.
	slices.SortFunc(p.Observers, func(a, b kmsg.DescribeQuorumResponseTopicPartitionReplicaState) int {
		return cmp.Compare(a.LastFetchTimestamp, b.LastFetchTimestamp)
	})
	for _, node := range slices.Concat(p.Observers, p.CurrentVoters) {
		q.fetched[node.ReplicaID] = time.UnixMilli(node.LastFetchTimestamp)
		q.caughtUp[node.ReplicaID] = time.UnixMilli(node.LastCaughtUpTimestamp)
	}
	q.now = q.fetched[q.Leader]

	for _, v := range p.CurrentVoters {
		q.Voters = append(q.Voters, Voter{ID: v.ReplicaID, Alive: q.silence(v.ReplicaID) <= voterTimeout})
	}
	slices.SortFunc(q.Voters, func(a, b Voter) int { return cmp.Compare(a.ID, b.ID) })
	return q
}

// silence returns the time since a node's last fetch.
func (q *Quorum) silence(node int32) time.Duration { return q.now.Sub(q.fetched[node]) }

// isUndecided reports whether a single response is not enough to decide if the voter is running. That is the case if
// its fetch is only slightly overdue, or if it has not fetched from this leader yet.
func (q *Quorum) isUndecided(v Voter) bool {
	return v.Alive && q.silence(v.ID) > metadataFetchInterval || q.fetched[v.ID].UnixMilli() < 0
}

// recheckVoters watches the undecided voters for up to [CatchUpWindow], and updates the quorum of s.
func (c *Client) recheckVoters(ctx context.Context, s *Snapshot) {
	if s.Quorum == nil || !slices.ContainsFunc(s.Quorum.Voters, s.Quorum.isUndecided) {
		return
	}

	first := s.Quorum
	hasFetched := func(q *Quorum, v Voter) bool { return first.now.Sub(q.fetched[v.ID]) <= metadataFetchInterval }
	last := c.watchQuorum(ctx, s, func(q *Quorum) bool {
		return lo.EveryBy(first.Voters, func(v Voter) bool { return !first.isUndecided(v) || hasFetched(q, v) })
	})
	switch {
	case last.Leader != first.Leader:
		s.Quorum = last
		c.recheckVoters(ctx, s)
	case last != first:
		for i, v := range first.Voters {
			first.Voters[i].Alive = hasFetched(last, v)
		}
	}
}

// confirmNodes returns the controllers and brokers that are proven to have run, with the complete metadata log, after
// s was read. It takes about a second, or [CatchUpWindow] if a node is missing.
//
// A recent fetch is no proof, because the node may have stopped right after it. A single update of the fetch time is no
// proof either: the leader also updates that time when it answers a waiting fetch, even if the node has stopped. The
// time must therefore advance by more than metadataFetchInterval.
func (c *Client) confirmNodes(ctx context.Context, s *Snapshot) []int32 {
	if s.Quorum == nil {
		return nil
	}

	nodes := lo.Union(s.alive(), lo.Map(s.Quorum.Voters, func(v Voter, _ int) int32 { return v.ID }))
	confirmed := func(q *Quorum) []int32 {
		return lo.Filter(nodes, func(id int32, _ int) bool {
			// Also compare with the node's previous fetch time. If the leader's clock was set back, that old time is later than
			// s.Quorum.now, and would otherwise look like progress.
			progress := min(q.caughtUp[id].Sub(s.Quorum.now), q.caughtUp[id].Sub(s.Quorum.fetched[id]))
			return q.Leader == s.Quorum.Leader && progress > metadataFetchInterval
		})
	}
	return confirmed(c.watchQuorum(ctx, s, func(q *Quorum) bool { return len(confirmed(q)) == len(nodes) }))
}

// watchQuorum describes the quorum until done returns true or [CatchUpWindow] has passed, and returns the last answer.
// It also returns when the leader changes, because timestamps from different leaders cannot be compared.
func (c *Client) watchQuorum(ctx context.Context, s *Snapshot, done func(*Quorum) bool) *Quorum {
	last := s.Quorum
	for began := time.Now(); time.Since(began) < CatchUpWindow && !done(last) && Pause(ctx, quorumPause); {
		if q, err := c.describeQuorum(ctx, s.alive()); err == nil {
			last = q
		}
		if last.Leader != s.Quorum.Leader {
			break
		}
	}
	return last
}

// describeQuorum asks the active controller through any of the brokers. While an election is in progress, brokers
// answer with a retriable error, and the request is repeated until [Timeouts.Controller] has passed.
func (c *Client) describeQuorum(ctx context.Context, brokers []int32) (*Quorum, error) {
	ctx, cancel := context.WithTimeout(ctx, c.settings.Timeouts.controller())
	defer cancel()
	for {
		q, err := askUntilAnswered(ctx, c, brokers, hedgeDelay, readQuorum)
		if !kerr.IsRetriable(err) || !Pause(ctx, retryBackoff) {
			return q, err
		}
	}
}
