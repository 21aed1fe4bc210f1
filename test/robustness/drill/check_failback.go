// This file checks that a recovery and its failback leave the cluster configured as it was before the incident.

package drill

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
)

// newTopic stands for the topics that will be created in the future.
const newTopic = "(a new topic)"

// configuration maps the name of each observer setting, role and set of replicas to its value.
type configuration map[string]string

// readConfiguration returns the observer settings, every broker's role in each topic, and each partition's replicas.
func (d *drill) readConfiguration() configuration {
	d.settle()
	defaults := d.cluster.Defaults()
	c := configuration{}
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		switch {
		case strings.HasSuffix(key, ".broker.ids") || strings.HasSuffix(key, ".racks"):
			c["the observer lists"] += key + "=" + defaults[key] + " "
		case strings.HasPrefix(key, "observer.") && !strings.HasPrefix(key, "observer.note."):
			c[key] = defaults[key]
		}
	}

	topics := []string{newTopic}
	for _, p := range d.original {
		topics = append(topics, p.Topic)
		replicas := d.cluster.Partition(p.Topic, p.Index).Replicas
		c["the replicas of "+p.String()] = fmt.Sprint(slices.Sorted(slices.Values(replicas)))
	}
	for _, topic := range slices.Compact(topics) {
		for _, id := range brokers {
			c[roleOf(id)+topic] = fmt.Sprint(d.isObserver(defaults, topic, id))
		}
	}
	return c
}

// roleOf returns the prefix of the names of a broker's roles.
func roleOf(broker int32) string { return fmt.Sprintf("whether broker %d observes ", broker) }

// differences returns the sorted names whose values differ.
func (c configuration) differences(other configuration) []string {
	names := slices.Sorted(maps.Keys(lo.Assign(c, other)))
	return slices.DeleteFunc(names, func(name string) bool { return c[name] == other[name] })
}

// recordConfiguration remembers the configuration before the first incident.
func (d *drill) recordConfiguration() {
	d.original = slices.Concat(d.partitions, d.internal)
	d.configured = d.readConfiguration()
}

// noteDeliberateChanges remembers what a command changes on purpose, such as a promotion. Call the returned function
// after the command.
func (d *drill) noteDeliberateChanges(s step) (finish func()) {
	if !s.runs("promote", "demote", "policy", "protect", "drain") {
		return func() {}
	}
	before := d.readConfiguration()
	return func() { d.deliberate = lo.Union(d.deliberate, before.differences(d.readConfiguration())) }
}

// noteUnregistered remembers that a broker has left the cluster. It has no role to restore, even if the drain has not
// changed its role because the list was of racks at that time.
func (d *drill) noteUnregistered(broker int32) {
	for name := range d.configured {
		if strings.HasPrefix(name, roleOf(broker)) {
			d.deliberate = append(d.deliberate, name)
		}
	}
}

// checkConfiguration requires the configuration from before the incident, apart from deliberate changes.
func (d *drill) checkConfiguration() error {
	if d.failedBack {
		d.countCheck(CheckFailback)
	}
	// A drain has moved the replicas of the lost site elsewhere, so that there may be no site to return to.
	if !d.failedBack && slices.Contains(d.events, Event{Kind: "step", Name: string(advice.Drain)}) {
		return nil
	}
	now := d.readConfiguration()
	if changed := lo.Without(d.configured.differences(now), d.deliberate...); len(changed) > 0 {
		return fmt.Errorf("%w: %s: %q instead of %q", ErrNotRestored, changed[0], now[changed[0]], d.configured[changed[0]])
	}
	return nil
}
