package recovery

import (
	"errors"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/state"
)

// checkCapacity refuses a failover whose state the cluster could not store.
func (e *election) checkCapacity() error {
	record := func(stored *state.State, incident *state.Incident) {
		e.noteIncident(stored, incident)
		e.record(stored)
		if limit := e.snapshot.Observers.MaxFailovers(); len(slices.Concat(lo.Values(stored.Failovers)...)) > limit {
			e.operator.Notify(TooManyToNote{Limit: limit})
		}
	}

	err := e.store.Check(e.snapshot, record, e.changes.Config, 0)
	if _, full := errors.AsType[*kafka.CapacityError](err); !full {
		return err
	}
	return advice.Refusef("the cluster cannot store the state of this failover: %w. Name the most important topics, "+
		"or fewer in --offset-gap; with ZooKeeper, name them in %s", err, advice.Step{Kind: advice.Elect})
}

// checkCapacity refuses a salvage whose incident report is not expected to fit.
func (s *salvaging) checkCapacity() error {
	partitions := lo.Uniq(lo.Map(s.sources.tails, func(tail lostTail, _ int) kafka.PartitionID {
		return tail.PartitionID
	}))
	topics := lo.Uniq(lo.Map(partitions, func(id kafka.PartitionID, _ int) string { return id.Topic }))
	bytes := len(partitions)*state.TailBytes + min(len(s.sources.inPlace), s.store.MaxReleases())*state.ReleaseBytes

	record := func(stored *state.State, incident *state.Incident) {
		for _, name := range topics {
			if t := s.snapshot.Topic(name); t != nil {
				incident.Add(s.snapshot, name, t.EncodedID())
			}
		}
		if s.givesUpBrokers() {
			preview := &salvaging{run: &run{snapshot: s.snapshot, state: stored, incident: incident}}
			preview.giveUpBrokers(&secured{})
		}
		if len(topics) == 0 { // otherwise, securing the records comes first
			incident.Account(s.snapshot, stored, s.store.Settled)
		}
	}

	err := s.store.Check(s.snapshot, record, nil, bytes)
	if _, full := errors.AsType[*kafka.CapacityError](err); !full {
		return err
	}
	if s.givesUpBrokers() || len(topics) == 0 {
		return advice.Refusef("the cluster cannot store the incident report: %w. Save the output of %s and of status, "+
			"and end the recovery with %s", err, advice.Step{Kind: advice.Report}, advice.ForgetStep("recovery"))
	}
	return advice.Refusef("the cluster cannot store the incident report: %w. Name fewer topics. Once these are decided, "+
		"save the output of %s, and make room for the next with %s",
		err, advice.Step{Kind: advice.Report}, advice.ForgetStep("incident"))
}
