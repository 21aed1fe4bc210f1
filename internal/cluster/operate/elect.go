package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Election is a planned unclean leader election for one partition.
type Election struct {
	Topic     string
	Partition int32
	// Leader is the live replica with the best log, or [kafka.None] with the reason in Problem.
	Leader  int32
	Problem string
	// Logs are those of the live replicas, the best first.
	Logs []kafka.Log
	// Offline lists the offline replicas. Records held only by them are lost.
	Offline []int32
	// Safe reports whether Leader has every record acknowledged with acks=all. That holds if fewer than
	// min.insync.replicas replicas are offline or empty: some live log then has each such record, and so does the best
	// one.
	Safe bool
	// Replicas is the assignment that makes the controller choose Leader: it takes the first live replica.
	Replicas []int32
	// Reorder reports whether Replicas differs from the current assignment.
	Reorder bool
}

// String returns the partition name, such as "orders-0".
func (e Election) String() string { return fmt.Sprintf("%s-%d", e.Topic, e.Partition) }

// PlanElections picks, for each leaderless partition, the live replica with the highest (leader epoch, log end offset).
// Call [ReadLeaderless] first.
func PlanElections(s *kafka.Snapshot) []Election {
	var out []Election
	for t, p := range s.Partitions() {
		if p.Leader == kafka.None {
			out = append(out, elect(s, t, p))
		}
	}
	return out
}

func elect(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition) Election {
	e := Election{Topic: t.Name, Partition: p.ID, Leader: kafka.None, Replicas: p.Replicas}
	for _, b := range p.Replicas {
		switch l := p.Log(b); {
		case !s.Broker(b).Alive:
			e.Offline = append(e.Offline, b)
		case !l.End.Known || !l.LastEpoch.Known:
			e.Problem = cmp.Or(e.Problem, fmt.Sprintf("the log of broker %d cannot be read (%s)", b, l.Problem))
		default:
			e.Logs = append(e.Logs, l)
		}
	}
	if e.Problem != "" {
		return e
	}
	if len(e.Logs) == 0 {
		e.Problem = "all replicas are offline"
		return e
	}
	// Ties go to the replica that Kafka would elect.
	last := health.LastInSync(p)
	rank := func(b int32) int {
		switch {
		case slices.Contains(last, b):
			return 0
		case barred(s, t, p, b):
			return 2
		}
		return 1
	}
	compare := func(a, b kafka.Log) int {
		return cmp.Or(cmp.Compare(b.LastEpoch.V, a.LastEpoch.V), cmp.Compare(b.End.V, a.End.V))
	}
	slices.SortStableFunc(e.Logs, func(a, b kafka.Log) int {
		return cmp.Or(compare(a, b), cmp.Compare(rank(a.Broker), rank(b.Broker)))
	})
	best := e.Logs[0]
	e.Leader = best.Broker
	lost := len(e.Offline) // an empty log also counts: its disk may have been replaced
	for _, l := range e.Logs {
		if l.End.V == 0 && best.End.V > 0 {
			lost++
		}
	}
	e.Safe = t.MinISR.Known && lost < health.MinISR(t, p)
	// Kafka prefers the last in-sync replicas, even with replaced disks, and considers observers last.
	var stop []int32
	for _, l := range e.Logs[1:] {
		if barred(s, t, p, best.Broker) || rank(l.Broker) == 0 && compare(best, l) != 0 {
			stop = append(stop, l.Broker)
		}
	}
	if len(stop) > 0 {
		e.Problem = fmt.Sprintf("broker %d has the best log; stop %s first, or Kafka would elect an older log",
			best.Broker, textutil.Brokers(stop))
		e.Leader = kafka.None
		return e
	}
	if first := slices.IndexFunc(p.Replicas, func(b int32) bool {
		return s.Broker(b).Alive
	}); p.Replicas[first] != e.Leader {
		e.Replicas = append([]int32{e.Leader},
			slices.DeleteFunc(slices.Clone(p.Replicas), func(b int32) bool { return b == e.Leader })...)
		e.Reorder = true
	}
	return e
}

// barred reports whether the controller skips the replica in an unclean election (ObserverReplicas.exclude).
func barred(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, b int32) bool {
	return s.Listed(t.Name, b) && slices.ContainsFunc(p.Replicas, func(id int32) bool { return !s.Listed(t.Name, id) })
}

// PlanElectionPromotion plans the promotion of the observers that the elections pick, because the controller never
// elects an observer. With KRaft it affects only the topics of these elections. A ZooKeeper controller may learn of it
// late, which is why an observer is picked only if no other replica is online. If wholeRack is set, an observer that is
// listed through its rack is promoted with that rack.
//
// It refuses a promotion that would truncate a diverged log, or that might promote offline observers unasked.
func PlanElectionPromotion(s *kafka.Snapshot, elections []Election, wholeRack bool) (Change, error) {
	requests := map[string]Request{}
	for _, e := range elections {
		if e.Leader == kafka.None || !barred(s, s.Topic(e.Topic), s.Partition(e.Topic, e.Partition), e.Leader) {
			continue
		}
		scope := e.Topic
		if s.Observers.ZooKeeper {
			scope = kafka.ClusterDefault
		}
		r := requests[scope]
		r.Brokers = append(r.Brokers, e.Leader)
		if rack := s.Broker(e.Leader).Rack; wholeRack && slices.Contains(s.Observers.Of(scope).List.V.Racks, rack) {
			r.Racks = append(r.Racks, rack)
		}
		requests[scope] = r
	}
	c := newChange()
	for _, scope := range slices.Sorted(maps.Keys(requests)) {
		if err := c.unlist(s, scope, requests[scope]); err != nil {
			return Change{}, refuse("%s. Add --whole-rack to promote the whole rack for the affected topics", err)
		}
	}
	c.resolve(s, nil, Request{})
	return c, checkPromoted(s, c, true)
}

// ReadLeaderless reads the logs of all partitions without a leader, with epochs.
func ReadLeaderless(ctx context.Context, client *kafka.Client, s *kafka.Snapshot) error {
	return client.ReadLogs(ctx, s, true, func(_ *kafka.Topic, p *kafka.Partition, _ int32) bool {
		return p.Leader == kafka.None
	})
}

// electLeaders issues an unclean ElectLeaders request (KIP-460).
func electLeaders(ctx context.Context, client *kafka.Client, elections []Election) error {
	set := kadm.TopicsSet{}
	for _, e := range elections {
		set.Add(e.Topic, e.Partition)
	}
	results, err := client.Admin().ElectLeaders(ctx, kadm.ElectLiveReplica, set)
	if err != nil {
		return fmt.Errorf("elect leaders: %s", kafka.Reason(err, "ALTER on the cluster"))
	}
	var errs []error
	for _, e := range elections {
		r := results[e.Topic][e.Partition]
		if r.Err != nil && !errors.Is(r.Err, kerr.ElectionNotNeeded) {
			errs = append(errs, fmt.Errorf("%s: %s", e, cmp.Or(r.ErrMessage, r.Err.Error())))
		}
	}
	return errors.Join(errs...)
}

// changeTimeout is how long the controller and live brokers may take to apply a change. Tests shorten it.
var changeTimeout = 15 * time.Second

// ElectUnclean carries out the elections, which may lose records. It first applies the promotion and reorders
// assignments as needed. It fails if another replica is elected, or none within 15 s; nothing is rolled back.
func ElectUnclean(ctx context.Context, client *kafka.Client, promotion Change, elections []Election) error {
	if err := client.UpdateObservers(ctx, promotion.Updates); err != nil {
		return err
	}
	var reorder kadm.AlterPartitionAssignmentsReq
	for _, e := range elections {
		if e.Reorder {
			reorder.Assign(e.Topic, e.Partition, e.Replicas)
		}
	}
	if err := setAssignments(ctx, client, reorder); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		failed := electLeaders(ctx, client, elections)
		var topics []string
		for _, e := range elections {
			topics = append(topics, e.Topic)
		}
		slices.Sort(topics)
		now, err := client.Snapshot(ctx, slices.Compact(topics)...)
		if err != nil {
			return errors.Join(failed, err)
		}
		var left []Election
		for _, e := range elections {
			p := now.Partition(e.Topic, e.Partition)
			if p != nil && p.Leader == kafka.None {
				left = append(left, e)
			} else if p != nil && p.Leader != e.Leader {
				return fmt.Errorf("%s is led by broker %d, not by %d as planned: another replica came back in the meantime",
					e, p.Leader, e.Leader)
			}
		}
		if elections = left; len(left) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return cmp.Or(failed, fmt.Errorf("%s still has no leader", left[0]))
		case <-time.After(pollInterval):
		}
	}
}

// Electable returns the elections that have a candidate, and the sorted IDs of the offline brokers that may hold
// acknowledged records which these elections lose.
func Electable(elections []Election) (possible []Election, offline []int32) {
	for _, e := range elections {
		if e.Leader == kafka.None {
			continue
		}
		possible = append(possible, e)
		if !e.Safe {
			offline = append(offline, e.Offline...)
		}
	}
	slices.Sort(offline)
	return possible, slices.Compact(offline)
}
