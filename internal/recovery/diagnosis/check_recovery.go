package diagnosis

import (
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/textutil"
)

// checkClientsHeld reports the hold of a failover or a salvage, which may be running or may have been killed.
func checkClientsHeld(f *status.Facts) *status.Finding {
	hold, expiry := state.HoldInForce(f.Snapshot)
	if !hold.BlocksClients() {
		return nil
	}

	remaining := expiry.Sub(f.Snapshot.BrokerTime())
	finding := &status.Finding{Title: status.TitleRecoveryOpen, Summary: "consumers and transactions are on hold"}
	return finding.Explain("Brokers hold consumers and transactional producers until they are repaired. Unless a running "+
		"command renews the hold, it expires in %.0f s, and they continue without the repairs.", remaining.Seconds())
}

// checkCommitsRejected reports the part of a hold that outlasts the command.
func checkCommitsRejected(f *status.Facts) *status.Finding {
	hold, expiry := state.HoldInForce(f.Snapshot)
	groups := len(hold[state.EvictedGroups])
	if groups == 0 {
		return nil
	}

	remaining := expiry.Add(state.EvictionExtra).Sub(f.Snapshot.BrokerTime())
	finding := &status.Finding{Summary: "repaired groups accept commits only from members"}
	return finding.Explain("For another %.0f s, brokers reject the commits of %s until a member has joined, so that a "+
		"former member cannot undo the repair. To reset offsets anyway, give Kafka's tool the setting client.id=%s.",
		remaining.Seconds(), textutil.Count(groups, "repaired group"), kafka.ExemptClientID)
}

func (d *diagnosis) checkRecoveryOpen(f *status.Facts) *status.Finding {
	if d.open == nil {
		return nil
	}
	finding := &status.Finding{Title: status.TitleRecoveryOpen, Summary: d.summarizeRecovery(f)}
	advised(f, finding, d.open.Steps(f.Snapshot)...)
	// Omit the details of the recovery if electing the observers would restore the lost records.
	if !f.CanRescue() {
		finding.Details = d.open.Findings()
	}
	if stored, _ := state.LoadHold(&f.Snapshot.Observers); stored.BlocksClients() && checkClientsHeld(f) == nil {
		finding.Explain("The hold has expired, so clients are running without their repairs.")
	}
	if len(d.open.Saved) > 0 && !d.open.Began.Known && !f.HasDiverged() {
		finding.Explain("observerctl cannot tell whether a leader has lost the saved records, or never committed them.")
	}
	return finding
}

func (d *diagnosis) summarizeRecovery(f *status.Facts) string {
	left := "the recovery is not finished"
	switch open := d.open; {
	case open.Phase == state.Electing:
		left = "a failover is not finished"
	case open.Phase == state.Salvaging:
		left = "a salvage is not finished"
	case f.Divergence.Expected:
		return "the lost records can now be exported with salvage"
	case len(open.UndecidedGroups) > 0:
		left = "consumer groups need your decision"
	case open.Groups || open.Transactions:
		left = "consumers may skip records, or hang"
	case missesCommitted(*open):
		left = "acknowledged records may be missing"
	case len(open.WrittenOff) > 0:
		left = "lost brokers are not replaced yet"
	case open.Relaxed():
		left = "durability is lowered"
	}
	return status.WhileWritesWork(f, left)
}

// missesCommitted is like [state.Outstanding.MissesRecords], but ignores saved files that are known to be harmless.
func missesCommitted(open state.Outstanding) bool {
	if open.SavedUncommitted {
		open.Saved = nil
	}
	return open.MissesRecords()
}

// checkRecordsUnsaved finds replicas that have records which their leader lacks, and have failed to save these records
// to a file. Such a replica stops fetching, because following the leader would truncate the records.
func (d *diagnosis) checkRecordsUnsaved(f *status.Facts) *status.Finding {
	stopping := f.Snapshot.BrokersWhere(func(b kafka.Broker) bool {
		return !b.Minimal && len(f.Snapshot.States[b.ID].Stopped) > 0 // the minimal profile never saves records
	})
	brokers, names := f.ReplicasWhere(func(p health.Partition, id int32) bool {
		if !slices.Contains(stopping, id) {
			return false
		}
		stopped, _ := p.Stopped(id)
		return stopped.Tail == kafka.TailUnsaved
	})
	if len(brokers) == 0 || d.open.IsBlocked() { // a blocked recovery has exported the records
		return nil
	}

	finding := &status.Finding{Nodes: brokers, Partitions: names}
	finding.Summary = "a replica could not save records, and has stopped"
	return finding.Explain("%s could not save records of %s, so only the logs have them. %s exports them, and then "+
		"copies each partition in full. To avoid that copy, first free disk space or raise %s. Saving is retried.",
		textutil.Nodes("Broker", brokers), textutil.JoinFirst(names), advice.Step{Kind: advice.Salvage},
		kafka.SavedMaxBytesKey)
}

func checkQuorumReduced(f *status.Facts) *status.Finding {
	if !state.LacksVoters(f.Snapshot) {
		return nil
	}
	controllers := textutil.Count(len(f.Quorum.Controllers), "controller")
	finding := &status.Finding{Summary: "the recovered quorum has only " + controllers}
	step := advice.Step{Kind: advice.HelpControllers, Forecast: advice.Forecast{Effect: advice.AddsControllers}}
	return advised(f, finding, step)
}
