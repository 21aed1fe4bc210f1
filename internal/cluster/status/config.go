package status

import (
	"maps"
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// ObserverSettings are the effective observer settings of a topic or, if Topic is empty, the cluster defaults.
type ObserverSettings struct {
	Topic string `json:"topic,omitempty"`
	// Set reports whether a list is configured. If not, brokers fall back to their observer.ids file.
	Set       bool             `json:"set"`
	Brokers   []int32          `json:"brokers"`
	Racks     []string         `json:"racks"`
	Promotion kafka.Policy     `json:"promotion"`
	Count     kafka.Value[int] `json:"count"`
	// MaxLagMs and LeaseMs are absent if they are off.
	MaxLagMs int64 `json:"maxLagMs,omitempty"`
	LeaseMs  int64 `json:"leaseMs,omitempty"`
	// OffsetGap is absent if it is not set, and -1 if it is turned off.
	OffsetGap int64 `json:"offsetGap,omitempty"`
}

func settingsOf(s *kafka.Snapshot, topic string) ObserverSettings {
	o := s.Observers.Of(topic)
	return ObserverSettings{
		Topic:     topic,
		Set:       o.List.Known,
		Promotion: o.Promotion,
		Count:     o.Count,
		MaxLagMs:  o.MaxLag.Value.Milliseconds(),
		LeaseMs:   o.Lease.Value.Milliseconds(),
		OffsetGap: o.OffsetGap.Value,
		Brokers:   append([]int32{}, o.List.Value.IDs...),
		Racks:     append([]string{}, o.List.Value.Racks...),
	}
}

// checkConfig reports the parts of the observer configuration that have no effect, and returns the steps that remove
// them.
func (rb *builder) checkConfig() (fixes []advice.Step) {
	o := &rb.s.Observers
	listed := o.Union()
	unknown := rb.s.BrokersWhere(kafka.Broker.RackUnknown)
	var stale advice.Targets
	for _, id := range listed.IDs {
		if !slices.ContainsFunc(rb.Brokers, func(b Broker) bool { return b.ID == id }) {
			rb.addCause("Broker %d is listed as an observer, but is not in the cluster.", id)
			stale.Brokers = append(stale.Brokers, id)
		}
	}

	if len(listed.Racks) > 0 && len(unknown) > 0 {
		rb.Unknown = append(rb.Unknown, "the role of "+textutil.Brokers(unknown)+
			": observers are listed by rack, and the cluster does not report the racks of offline brokers")
	}

	for _, rack := range listed.Racks {
		switch {
		case slices.Contains(rb.s.Racks(), rack):
		case len(unknown) > 0:
			rb.addCause("Rack %q is listed for observers, but has no online broker.", rack)
		default:
			rb.misconfigured = true
			rb.addCause("Rack %q is listed for observers, but no broker has it.", rack)
			stale.Racks = append(stale.Racks, rack)
		}
	}
	if len(stale.Brokers)+len(stale.Racks) > 0 {
		fixes = append(fixes, unlistStep(stale))
	}

	// Not a failure: an override may precede its topic, and ACLs may hide the topic.
	orphans := slices.DeleteFunc(o.Overrides(), func(topic string) bool { return rb.s.Topic(topic) != nil })
	if len(orphans) > 0 {
		rb.addCause("Overrides name topics that do not exist, or that this user may not describe: %s.",
			textutil.JoinFirst(orphans))
		fixes = append(fixes, advice.Step{
			Kind:     advice.ResetTopics,
			Targets:  advice.Targets{Topics: orphans},
			Forecast: advice.Forecast{Condition: advice.IfTopicsDeleted},
		})
	}

	for _, key := range slices.Sorted(maps.Keys(o.Invalid)) {
		rb.addCause("Brokers ignore %q: %s.", key+"="+o.Configs[key], o.Invalid[key])
	}
	if len(o.Invalid) > 0 {
		rb.misconfigured = true
		fixes = append(fixes, advice.Step{
			Kind:     advice.ResetInvalid,
			Forecast: advice.Forecast{Effect: advice.DeletesInvalidKeys},
		})
	}
	return fixes
}

func unlistStep(targets advice.Targets) advice.Step {
	return advice.Step{Kind: advice.Promote, Targets: targets, Forecast: advice.Forecast{Effect: advice.Unlists}}
}
