package diagnosis

import (
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/textutil"
)

// planRescue returns the procedure that preserves the logs of which only followers have a copy, if there are any.
func planRescue(f *status.Facts) (procedure advice.Procedure) {
	s := f.Snapshot
	if len(f.Divergence.SoleCopies) == 0 || f.Leaderless > 0 || s.NoController || s.Observers.Unknown {
		return procedure
	}
	procedure = rescue.KeepSoleCopies(s, f.Divergence.Replicas, advice.Targets{Path: advice.BothSidesDir})
	if procedure.Goal == advice.KeepSoleCopies && f.MayBeOutdone() { // so the election is only the second choice
		procedure.Goal = advice.RestoreOffsets
	}
	return procedure
}

// checkElectionDue finds an election that an interrupted command or a half-finished procedure still needs.
func (d *diagnosis) checkElectionDue(f *status.Facts) *status.Finding {
	finding := &status.Finding{Summary: "an election is not finished"}
	if f.Extension.IsOvertaken {
		finding.Nodes = d.open.ReturnedEarly
		finding.Explain("Brokers returned before the failover had elected its leaders. Unless you stop %s, a shorter log "+
			"can win.", textutil.Nodes("broker", finding.Nodes))
	}
	if due := d.open.DueElection(f.Snapshot); due != nil {
		return advised(f, finding, due...)
	}

	diverged := d.leaderlessDiverged(f)
	sole := rescue.SoleCopies(diverged, d.stored)
	if len(sole) == 0 {
		return nil
	}
	steps := resumeRescue(f, diverged, sole)
	if steps == nil {
		return nil
	}
	return advised(f, finding, steps...).Explain(
		"The offline leaders had lost their logs: only observers have the records of %s.",
		textutil.Count(len(sole), "partition"))
}

// leaderlessDiverged returns the replicas that had diverged from a leader which is now offline, sorted by partition.
//
// Without a leader, the logs cannot be compared. However, a broker saves records to a file when it finds that its
// leader lacks them. Every log that still has the first of these records has diverged there.
func (d *diagnosis) leaderlessDiverged(f *status.Facts) (diverged []triage.DivergedReplica) {
	if d.open == nil || f.Leaderless == 0 || f.Snapshot.NoController {
		return nil
	}

	for _, broker := range d.open.SavingBrokers() {
		for _, file := range d.open.Saved[broker] {
			p, exists := health.Find(f.Snapshot, file.PartitionID)
			if !exists || p.HasLeader() || p.Topic.EncodedID() != file.TopicID {
				continue
			}
			saver := p.Log(broker)
			for _, log := range p.Logs {
				if saver.LastEpoch == kafka.Known(file.Epoch) && log.CommonEnd(saver).Value > file.From {
					log.Common = kafka.Known(file.From)
					diverged = append(diverged, triage.DivergedReplica{PartitionID: file.PartitionID, Observer: log})
				}
			}
		}
	}
	slices.SortStableFunc(diverged, func(a, b triage.DivergedReplica) int { return a.Compare(b.PartitionID) })
	return diverged
}

// resumeRescue returns the steps of [rescue.KeepSoleCopies] that remain until its election, after the operator has
// stopped some or all of its brokers. It plans that procedure again, so that it elects the same partitions. It returns
// nil if no election is possible. sole lists the leaderless partitions of which only observers have the records.
func resumeRescue(f *status.Facts, leaderless []triage.DivergedReplica, sole []string) []advice.Step {
	diverged := slices.Concat(leaderless, f.Divergence.Replicas)
	steps := rescue.KeepSoleCopies(f.Snapshot, diverged, advice.Targets{Path: advice.BothSidesDir}).Steps

	// The procedure was limited to the sole copies if it had to stop an observer that has diverged in another partition.
	// An offline observer cannot be asked, so assume that it has.
	mayHideDivergence := func(p health.Partition) bool {
		hasRecords := slices.ContainsFunc(p.Logs, func(l kafka.Log) bool { return l.End.Value > 0 })
		lacksObserver := slices.ContainsFunc(p.Replicas, func(id int32) bool { return p.Lists(id) && p.IsOffline(id) })
		return hasRecords && lacksObserver && !slices.Contains(sole, p.Name())
	}
	if len(f.PartitionsWhere(mayHideDivergence)) > 0 {
		steps = rescue.ElectSoleCopies(f.Snapshot, diverged, advice.BothSidesDir)
	}

	election := slices.IndexFunc(steps, func(s advice.Step) bool { return s.Kind == advice.Elect })
	if election < 0 {
		return nil
	}
	if stop := steps[election-1]; len(stop.Targets.Brokers) == 0 {
		return []advice.Step{steps[election]}
	}
	return steps[:election+1]
}
