package history

import (
	"math"
	"slices"
)

// History is the chronological list of a run's events.
type History []Event

// collect returns the non-nil results of part.
func collect[T any](h History, part func(Event) *T) []T {
	var out []T
	for _, e := range h {
		if p := part(e); p != nil {
			out = append(out, *p)
		}
	}
	return out
}

func (h History) reads(want func(Read) bool) []Read {
	return slices.DeleteFunc(collect(h, func(e Event) *Read { return e.Read }), func(r Read) bool { return !want(r) })
}

// Ops returns the produced records.
func (h History) Ops() []Op { return collect(h, func(e Event) *Op { return e.Op }) }

// Reads returns the leader reads at the given isolation level.
func (h History) Reads(committed bool) []Read {
	return h.reads(func(r Read) bool { return r.Committed == committed && r.Rack == "" })
}

// RackReads returns the rack-aware read_committed reads.
func (h History) RackReads() []Read {
	return h.reads(func(r Read) bool { return r.Committed && r.Rack != "" })
}

// Logs returns the replicas' logs.
func (h History) Logs() []ReplicaLog {
	return collect(h, func(e Event) *ReplicaLog { return e.Log })
}

// Marks returns the events that carry the named mark.
func (h History) Marks(name string) []Event {
	return slices.DeleteFunc(slices.Clone(h), func(e Event) bool { return e.Mark == nil || e.Mark.Name != name })
}

// Mark returns the first event that carries the named mark.
func (h History) Mark(name string) (Event, bool) {
	if all := h.Marks(name); len(all) > 0 {
		return all[0], true
	}
	return Event{}, false
}

// Faults returns the fault events with the given name and phase. An empty name matches all faults.
func (h History) Faults(name, phase string) []Event {
	return slices.DeleteFunc(slices.Clone(h), func(e Event) bool {
		matches := e.Fault != nil && e.Fault.Phase == phase && (name == "" || e.Fault.Name == name)
		return !matches
	})
}

// Span is the interval during which one node had a fault, from the start of the injection to the end of the healing, in
// milliseconds. To is infinite if the fault was never healed.
type Span struct {
	Fault string
	Node  int32
	From  float64
	To    float64
}

// Overlaps reports whether the fault was active at any time within [from, to].
func (s Span) Overlaps(from, to float64) bool { return s.From <= to && from <= s.To }

// WithBackoff doubles the length of the span if the fault is a cut link. TCP doubles its retransmission timeout (RFC
// 6298), so after the link is restored, a connection can stay silent for as long as the link was cut.
func (s Span) WithBackoff() Span {
	if s.Fault == CutFault {
		s.To += s.To - s.From
	}
	return s
}

// Spans returns a span for each target of each fault, in the order of injection.
func (h History) Spans() []Span {
	var spans []Span
	latest := map[int32]int{}
	for _, e := range h {
		if e.Fault == nil {
			continue
		}
		for _, node := range e.Fault.Targets {
			i, injected := latest[node]
			switch {
			case e.Fault.Phase == Inject:
				latest[node] = len(spans)
				spans = append(spans, Span{Fault: e.Fault.Name, Node: node, From: e.Fault.Began, To: math.Inf(1)})
			case injected:
				spans[i].To = e.At
			}
		}
	}
	return spans
}

// Sample is the state of one partition in one View.
type Sample struct {
	// From and At are when the sample began and ended, milliseconds since the run began.
	From       float64
	At         float64
	Via        int32
	Controller int32
	// Brokers lists the live brokers.
	Brokers []int32
	Partition
}

// Samples returns the event's samples of topic, or of all topics if topic is empty.
func (e Event) Samples(topic string) []Sample {
	if e.View == nil {
		return nil
	}
	var out []Sample
	for _, p := range e.View.Partitions {
		if topic == "" || p.Topic == topic {
			out = append(out, Sample{
				From:       e.View.From,
				At:         e.At,
				Via:        e.View.Via,
				Controller: e.View.Controller,
				Brokers:    e.View.Brokers,
				Partition:  p,
			})
		}
	}
	return out
}

// Samples returns the samples of topic in chronological order, or of all topics if topic is empty.
func (h History) Samples(topic string) []Sample {
	var out []Sample
	for _, e := range h {
		out = append(out, e.Samples(topic)...)
	}
	return out
}

// WithoutStaleSamples returns a copy of h without the samples in which a partition's leader epoch goes backward. A
// broker that was cut off reports such old epochs until its metadata has caught up.
func (h History) WithoutStaleSamples() History {
	type partition struct {
		topic string
		id    int32
	}
	newest := map[partition]int32{}
	out := slices.Clone(h)
	for i, e := range out {
		if e.View == nil {
			continue
		}
		view := *e.View
		view.Partitions = nil
		for _, p := range e.View.Partitions {
			if key := (partition{p.Topic, p.ID}); p.Epoch >= newest[key] {
				newest[key] = p.Epoch
				view.Partitions = append(view.Partitions, p)
			}
		}
		out[i].View = &view
	}
	return out
}

// WhenAllPartitions returns the earliest time by which every partition of topic had satisfied cond at least once after
// the time from. It returns false if some partition never satisfied cond.
func (h History) WhenAllPartitions(topic string, from float64, cond func(Sample) bool) (float64, bool) {
	met := map[int32]float64{}
	seen := map[int32]bool{}
	for _, s := range h.Samples(topic) {
		seen[s.ID] = true
		if _, ok := met[s.ID]; !ok && s.From >= from && cond(s) {
			met[s.ID] = s.At
		}
	}
	if len(met) < len(seen) || len(seen) == 0 {
		return 0, false
	}
	last := 0.0
	for _, at := range met {
		last = max(last, at)
	}
	return last, true
}

// InISR reports whether broker is in the sample's ISR.
func (s Sample) InISR(broker int32) bool { return slices.Contains(s.ISR, broker) }
