package drill

import (
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/test/framework/segment"
)

// checkHealthy verifies that the cluster is really healthy after 'observerctl status' has exited with 0. Every
// partition must accept a write, and must have observers with the same acknowledged records as the leader. The
// applications must not have missed any record, and all replicas must be equal.
func (d *drill) checkHealthy() error {
	d.countCheck(CheckHealthy)
	if failed := lo.Without(d.partitions, d.write(d.partitions, 1)...); len(failed) > 0 {
		return fmt.Errorf("%w: %s rejects writes", ErrFalseHealthy, failed[0])
	}
	d.settle()
	defaults := d.cluster.Defaults()
	for _, p := range d.partitions {
		state := d.cluster.Partition(p.Topic, p.Index)
		observers := slices.DeleteFunc(slices.Clone(state.Replicas), func(id int32) bool {
			return !d.isObserver(defaults, p.Topic, id)
		})
		if len(observers) == 0 {
			return fmt.Errorf("%w: %s has no observer", ErrFalseHealthy, p)
		}
		for _, id := range observers {
			if !slices.Equal(d.missingFrom(p, d.acknowledged[p], id), d.missingFrom(p, d.acknowledged[p], state.Leader)) {
				return fmt.Errorf("%w: observer %d of %s differs from leader %d", ErrFalseHealthy, id, p, state.Leader)
			}
		}
	}
	if d.lostByLeaders {
		d.countCheck(CheckReturned)
	}
	checks := []func() error{
		d.checkRecords, d.checkApplications, d.checkReplicas, d.checkProducer, d.checkRestored, d.checkThrottles,
		d.checkRecreated,
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// checkReplicas requires the same records on all replicas of each partition. Each replica compacts its own log, so only
// the latest value of each key counts in a compacted topic. On real brokers, the test compares the files instead.
func (d *drill) checkReplicas() error {
	if !d.isSimulated() {
		return nil
	}

	d.countCheck(CheckReplicas)
	d.cluster.Settle()
	for _, p := range slices.Concat(d.partitions, d.internal) {
		isCompacted := strings.Contains(d.cluster.TopicConfigs(p.Topic)["cleanup.policy"], "compact")
		read := func(broker int32) []segment.Record {
			records := d.cluster.Records(p.Topic, p.Index, broker)
			if isCompacted {
				slices.Reverse(records)
				return lo.UniqBy(records, func(r segment.Record) string { return r.Key })
			}
			return records
		}

		state := d.cluster.Partition(p.Topic, p.Index)
		onLeader := read(state.Leader)
		for _, id := range state.Replicas {
			if !slices.Equal(read(id), onLeader) {
				return fmt.Errorf("%w: replica %d of %s differs from leader %d", ErrFalseHealthy, id, p, state.Leader)
			}
		}
	}
	return nil
}

// isObserver reports whether the cluster defaults put broker id on the topic's observer list.
func (d *drill) isObserver(defaults map[string]string, topic string, id int32) bool {
	for _, scope := range []string{"observer.topic." + topic + ".", "observer."} {
		ids, hasIDs := defaults[scope+"broker.ids"]
		racks, hasRacks := defaults[scope+"racks"]
		if hasIDs || hasRacks {
			byID := slices.Contains(strings.Split(ids, ","), fmt.Sprint(id))
			byRack := slices.Contains(strings.Split(racks, ","), d.layout.rackOf(id))
			return byID || byRack
		}
	}
	return false
}

// checkThrottles verifies that observerctl has preserved the replication throttles that other tools had set.
func (d *drill) checkThrottles() error {
	for topic, want := range d.injectedThrottles {
		d.countCheck(CheckForeignThrottle)
		if got := d.cluster.TopicConfigs(topic)[throttledReplicas]; !strings.HasPrefix(got, want) {
			return fmt.Errorf("%w: it changed the foreign throttle of %s from %q to %q", ErrBadAdvice, topic, want, got)
		}
	}
	return nil
}
