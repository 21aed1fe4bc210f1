package diagnosis

import (
	"cmp"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/recovery/roles"
	"observer-patch/internal/textutil"
)

func (d *diagnosis) checkSwitchoverOpen(f *status.Facts) *status.Finding {
	if d.switchover == nil {
		return nil
	}

	racks := textutil.JoinAnd(d.switchover.Racks)
	finding := &status.Finding{Title: status.TitleDegraded, Summary: "the switchover to " + racks + " is not finished"}
	if d.switchover.Failback {
		finding.Summary = "the failback is not finished"
	}
	step := d.switchover.Step()
	if _, refusal := roles.PlanRequest(f.Snapshot, d.switchover); refusal != nil {
		return finding.ExplainRefusal(step, refusal)
	}
	return advised(f, finding, step)
}

// checkStandbySiteLeads finds the roles that a failover has left. The failback precedes other advice on placement,
// which would fit the replicas to those roles.
func (d *diagnosis) checkStandbySiteLeads(f *status.Facts) *status.Finding {
	if !f.Extension.NeedsFailback || d.switchover != nil {
		return nil
	}

	var finding *status.Finding
	if ids := roles.TemporaryObservers(f.Snapshot); len(ids) > 0 {
		finding = (&status.Finding{}).Explain("%s only until the failback.",
			status.Subject("Broker", ids, "is an observer", "are observers"))
	}
	if d.open != nil { // the recovery comes first
		return finding
	}

	return advised(f, cmp.Or(finding, &status.Finding{}), advice.FailbackStep()).Explain(
		"The brokers still have the roles that a failover gave them. To keep these roles for good, run %s.",
		f.Snapshot.Observers.ForgetStep("failback"))
}

// checkBrokerWrittenOff finds brokers that the operator has declared permanently lost with 'salvage --write-off'. It
// advises the next step in replacing them: start new brokers, drain the lost brokers, or unregister them.
func (d *diagnosis) checkBrokerWrittenOff(f *status.Facts) *status.Finding {
	brokers := f.Extension.WrittenOff
	if len(brokers) == 0 {
		return nil
	}

	finding := &status.Finding{Nodes: brokers, Summary: status.Subject("broker", brokers, "is", "are") + " written off"}
	lost, empty := lo.FilterReject(brokers, func(id int32, _ int) bool { return f.ByID[id].Replicas > 0 })
	for _, id := range empty {
		finding.Advise(advice.Unregister, advice.Targets{Brokers: []int32{id}}, advice.Forecast{Effect: advice.RetiresBroker})
	}
	if lo.Every(lo.FromPtr(f.Drift).Undrained, lost) { // the drain has already begun
		return finding
	}

	drain := operate.DrainRequest{Brokers: lost, To: operate.Successors(f.Snapshot, lost)}
	_, err := operate.PlanDrain(f.Snapshot, drain)
	if err == nil {
		return finding.Advise(advice.Drain, drain.Step().Targets, advice.Forecast{Effect: advice.ReplacesLostBrokers})
	}
	if len(drain.To) > 0 {
		finding.Explain("%s would be refused: %s.", drain.Step(), err)
	}
	return finding.Advise(advice.ReplaceBrokers, advice.Targets{Brokers: lost},
		advice.Forecast{Condition: d.open.StartCondition(), Effect: advice.EnablesDrain})
}
