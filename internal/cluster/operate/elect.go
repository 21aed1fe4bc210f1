package operate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/textutil"
)

// Election is a planned unclean leader election for one partition.
type Election struct {
	// Leader is the live replica with the best log, or [kafka.None] with the reason in Problem.
	safety.Election
	Problem string
	// Stop lists the brokers that Kafka would elect instead of the best log, whatever this tool requests.
	Stop []int32
	// Logs are those of the live replicas, the best first.
	Logs []kafka.Log
	// Offline lists the offline replicas. Records held only by them are lost.
	Offline []int32
	// Safe reports that fewer than min.insync.replicas replicas are offline or empty. Some live log then has each record
	// acknowledged with acks=all, provided that none has lost its tail in a power loss, which clients cannot detect.
	Safe bool
	// Replicas is the assignment that makes the controller choose Leader: it takes the first live replica.
	Replicas []int32
}

// PlanElections picks, for each leaderless partition, the live replica with the highest (leader epoch, log end offset).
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
	e := Election{Replicas: p.Replicas}
	e.Topic = t.Name
	e.Partition = p.ID
	e.Leader = kafka.None
	for _, b := range p.Replicas {
		switch l := p.Log(b); {
		case health.Of(s, t, p, b).Condition == health.Offline:
			e.Offline = append(e.Offline, b)
		case !l.End.Known || !l.LastEpoch.Known:
			e.Problem = cmp.Or(e.Problem, fmt.Sprintf("the log of broker %d cannot be read (%s)", b, l.Problem))
		default:
			e.Logs = append(e.Logs, l)
		}
	}
	if e.Problem != "" || len(e.Logs) == 0 {
		e.Problem = cmp.Or(e.Problem, "all replicas are offline")
		return e
	}
	rankLogs(s, t, p, e.Logs)
	best := e.Logs[0].Broker
	online := without(p.Replicas, e.Offline)
	ahead := online[:slices.Index(online, best)]
	e.Stop = filter(online, func(b int32) bool {
		favored := slices.Contains(safety.Favored(p), b) && !slices.Contains(safety.Favored(p), best)
		return favored || isReassigning(p) && slices.Contains(ahead, b) // a new order would replace the reassignment
	})
	if len(e.Stop) > 0 {
		e.Problem = fmt.Sprintf("broker %d has the best log, but Kafka would prefer %s", best, textutil.Brokers(e.Stop))
		return e
	}
	if len(ahead) > 0 {
		e.Replicas = append([]int32{best}, without(p.Replicas, []int32{best})...)
	}
	wiped := count(online, func(b int32) bool { return p.Log(b).End.Value == 0 && e.Logs[0].End.Value > 0 })
	e.Leader = best
	e.Safe = t.MinISR.Known && len(e.Offline)+wiped < health.MinISR(t, p)
	return e
}

func isReassigning(p *kafka.Partition) bool { return len(p.Adding)+len(p.Removing) > 0 }

// rankLogs sorts the best log first. Ties go to the replica that Kafka would elect.
func rankLogs(s *kafka.Snapshot, t *kafka.Topic, p *kafka.Partition, logs []kafka.Log) {
	rank := func(l kafka.Log) int {
		switch {
		case slices.Contains(safety.Favored(p), l.Broker):
			return 0
		case s.Listed(t.Name, l.Broker):
			return 2
		}
		return 1
	}
	slices.SortStableFunc(logs, func(a, b kafka.Log) int {
		return cmp.Or(cmp.Compare(b.LastEpoch.Value, a.LastEpoch.Value), cmp.Compare(b.End.Value, a.End.Value), rank(a)-rank(b))
	})
}

// PlanUnclean returns the plan for elections that have a candidate. The controller never elects an observer, so the
// plan unlists those that win: with KRaft for their topics, with ZooKeeper for all. A [Rollback] lists them again.
// Where no list is stored, an empty one supersedes the observer.ids file, which may name the winner.
//
// It unlists a winner's whole rack with wholeRack, and when an offline broker's unknown rack prevents splitting it.
func PlanUnclean(s *kafka.Snapshot, elections []Election, wholeRack bool) (safety.Plan, error) {
	var p safety.Plan
	if err := CheckTopics(s, nil); err != nil {
		return p, err
	}
	wholeRack = wholeRack || slices.ContainsFunc(s.Brokers, kafka.Broker.RackUnknown)
	requests := map[string]Request{}
	for _, e := range elections {
		p.Unclean = append(p.Unclean, e.Election)
		if !slices.Equal(e.Replicas, s.Partition(e.Topic, e.Partition).Replicas) {
			p.Assignments = append(p.Assignments, kafka.Assignment{PartitionID: e.PartitionID, Replicas: e.Replicas})
		}
		fromFile := !s.Observers.Of(e.Topic).List.Known && CheckPatched(s) == nil // unpatched brokers hide a list
		if !s.Listed(e.Topic, e.Leader) && !fromFile {
			continue
		}
		scope := e.Topic
		if s.Observers.ZooKeeper {
			scope = kafka.ClusterDefault
		}
		r := requests[scope]
		r.Brokers = append(r.Brokers, e.Leader)
		if rack := s.Broker(e.Leader).Rack; wholeRack && slices.Contains(s.Observers.Of(scope).List.Value.Racks, rack) {
			r.Racks = append(r.Racks, rack)
		}
		requests[scope] = r
	}
	c := newChange()
	for _, scope := range slices.Sorted(maps.Keys(requests)) {
		if err := c.unlist(s, scope, requests[scope]); err != nil {
			return p, err
		}
	}
	p.Config = c.Updates
	return p, nil
}

// AwaitLeaders waits until the elections of p have taken effect. It fails if a planned leader did not win.
func AwaitLeaders(ctx context.Context, client *kafka.Client, p safety.Plan) error {
	return safety.Await(ctx, func() (string, error) {
		s, err := client.Snapshot(ctx)
		if err != nil {
			return "", err
		}
		for _, e := range p.Unclean {
			switch now := s.Partition(e.Topic, e.Partition); {
			case now == nil:
			case now.Leader == kafka.None:
				return "a leader of " + e.String(), nil
			case now.Leader != e.Leader:
				return "", fmt.Errorf("%s is led by broker %d, not by %d as planned; 'observer-patch status' shows "+
					"whether records are missing", e, now.Leader, e.Leader)
			}
		}
		return "", nil
	})
}
