package roles

import (
	"cmp"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/recovery/state"
)

// PlanRequest plans a switchover or a failback, and refuses it if an open recovery has work to do first.
func PlanRequest(s *kafka.Snapshot, request *SwitchoverRequest) (Switchover, error) {
	sw, refusal := request.Plan(s)
	open, err := state.Load(s)
	if err = cmp.Or(refusal, err); err != nil || open == nil {
		return sw, err
	}
	if sw.Failback && open.Running != nil {
		return sw, advice.Refusef("a failover has not finished; %s shows the next steps", advice.Step{Kind: advice.Status})
	}

	// If a replica that has missed tombstones led, consumers would see the deleted keys again.
	for _, r := range open.StaleReplicas(s) {
		if sw.MayLead(r.Topic, r.Broker) {
			return sw, advice.Refusef("broker %d may have missed tombstones of %s, because the outage lasted longer than "+
				"delete.retention.ms; first run %s, which copies that replica again",
				r.Broker, r, advice.Step{Kind: advice.Salvage})
		}
	}
	return sw, nil
}
