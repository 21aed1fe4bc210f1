package status

import (
	"fmt"
	"slices"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// addRepairs lists the steps that restore redundancy while writes work.
func (rb *builder) addRepairs() {
	rb.startOfflineNodes()
	rb.repairReplicas()
}

func (rb *builder) startOfflineNodes() {
	if offline := rb.s.BrokersWhere(func(b kafka.Broker) bool { return !b.Alive }); len(offline) > 0 {
		effect := "to replicate from the current leaders"
		if !slices.ContainsFunc(offline, func(id int32) bool { return rb.byID[id].Replicas > 0 }) {
			effect = "or remove it with kafka-cluster.sh unregister: it has no replicas"
		}
		rb.addAction("start "+textutil.Brokers(offline), effect)
	}
	if ids := rb.offlineControllers(); len(ids) > 0 {
		rb.addAction(plural(len(ids), "start controller ", "start controllers ")+textutil.JoinIDs(ids), "no data loss")
	}
}

func failedDirectory(f *fault) bool { return f.cause == health.CauseLogDirectory }

// repairReplicas lists the remedies for the faults of running brokers.
func (rb *builder) repairReplicas() {
	rb.removeThrottles()
	failed := rb.faulty(failedDirectory)
	for _, id := range failed {
		rb.suggestRestart(id, "once its log directory is repaired")
	}
	for _, id := range rb.faulty(func(f *fault) bool { return f.cause == health.CauseIncomplete }) {
		rb.addAction(fmt.Sprintf("observer-patch elect --discard-diverged %d", id), "rebuilds its incomplete replicas")
	}
	// A broker that is catching up may not get to each of its partitions while it is watched.
	for _, id := range rb.faulty(func(f *fault) bool {
		return f.condition == health.Stalled && f.cause == "" && !slices.Contains(failed, f.broker) &&
			rb.byID[f.broker].Conditions[health.Lagging] == 0
	}) {
		rb.suggestRestart(id, "if it stays stalled; its server log has the cause")
	}
	if len(rb.faulty(func(f *fault) bool { return f.condition != health.Diverged && !failedDirectory(f) })) > 0 {
		rb.addAction("observer-patch lag", "shows the progress of each replica")
	}
}

// suggestRestart recommends a restart, with its cost, unless it would break the controller quorum.
func (rb *builder) suggestRestart(id int32, condition string) {
	switch b := rb.byID[id]; {
	case rb.s.Quorum != nil && !health.QuorumSurvives(rb.s, []int32{id}):
		rb.addAction(fmt.Sprintf("check the server log of broker %d", id), "a restart would break the controller quorum")
	case b.Stops+b.Leaderless > 0:
		rb.addAction(fmt.Sprintf("restart broker %d", id),
			condition+"; meanwhile, writes stop on "+partitions(max(b.Stops, b.Leaderless)))
	default:
		rb.addAction(fmt.Sprintf("restart broker %d", id), condition)
	}
}

// removeThrottles covers the throttles that this tool left behind, and those of others that hold a replica back.
func (rb *builder) removeThrottles() {
	// 'reassign --cancel' would also cancel any reassignment, including one that could not be read.
	if len(rb.reassigning)+len(rb.s.Missing) == 0 && slices.ContainsFunc(rb.s.Topics, kafka.Topic.HasOwnThrottle) {
		rb.addAction("observer-patch reassign --cancel", "removes the leftover throttle of this tool; no replica changes")
	}
	var topics []string
	for _, f := range rb.faults {
		for _, name := range f.topics {
			if f.cause == health.CauseThrottle && !f.adding && rb.s.Topic(name).HasForeignThrottle() {
				topics = insert(topics, name)
			}
		}
	}
	if len(topics) > 0 {
		rb.addAction("remove or raise the replication throttle of "+textutil.JoinFirst(topics),
			"another tool set it; use that tool, or kafka-configs.sh")
	}
}
