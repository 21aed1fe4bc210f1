package drill

import (
	"fmt"
	"slices"
	"strings"
)

// checkHealthy verifies an exit code of 0: every partition accepts a write and has observers, which then hold the same
// acknowledged records as the leader.
func (d *drill) checkHealthy(output string) error {
	d.note("check", "exit 0: observers replicate")
	if failed := without(d.partitions, d.write(d.partitions, 1)); len(failed) > 0 {
		return fmt.Errorf("%w: %s rejects writes", ErrFalselyGreen, failed[0])
	}
	d.settle()
	defaults := d.cluster.Defaults()
	for _, p := range d.partitions {
		state := d.cluster.Partition(p.Topic, p.Index)
		observers := slices.DeleteFunc(slices.Clone(state.Replicas), func(id int32) bool {
			return !d.listed(defaults, p.Topic, id)
		})
		if len(observers) == 0 {
			return fmt.Errorf("%w: %s has no observer", ErrFalselyGreen, p)
		}
		for _, id := range observers {
			if !slices.Equal(d.missingFrom(p, d.acknowledged[p], id), d.missingFrom(p, d.acknowledged[p], state.Leader)) {
				return fmt.Errorf("%w: observer %d of %s differs from leader %d", ErrFalselyGreen, id, p, state.Leader)
			}
		}
	}
	if err := d.checkRecords(); err != nil {
		return err
	}
	if err := d.checkThrottles(); err != nil {
		return err
	}
	if strings.Contains(output, "also after the loss of any one zone") &&
		d.vary(4, "check", "forecast: writes survive a lost zone") {
		return d.checkZoneLoss()
	}
	return nil
}

// listed reports whether the configuration names a broker as an observer of the topic.
func (d *drill) listed(defaults map[string]string, topic string, id int32) bool {
	for _, scope := range []string{"observer.topic." + topic + ".", "observer."} {
		ids, hasIDs := defaults[scope+"broker.ids"]
		if racks, hasRacks := defaults[scope+"racks"]; hasIDs || hasRacks {
			return slices.Contains(parseIDs(ids), id) || slices.Contains(strings.Split(racks, ","), d.layout.Racks[id-1])
		}
	}
	return false
}

// checkThrottles requires that the entries of other tools are still there.
func (d *drill) checkThrottles() error {
	for topic, want := range d.foreignThrottles {
		d.note("check", "foreign throttles are kept")
		if got := d.cluster.TopicConfigs(topic)[throttledReplicas]; !strings.HasPrefix(got, want) {
			return fmt.Errorf("%w: it changed the foreign throttle of %s from %q to %q", ErrBadAdvice, topic, want, got)
		}
	}
	return nil
}
