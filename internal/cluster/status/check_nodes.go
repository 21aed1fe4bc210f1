package status

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/textutil"
)

// checkBrokerWithoutRack finds observers that have lost their broker.rack, and have thereby become full replicas. A
// broker may legitimately have no rack, so at least two of three signs must suggest that it was an observer.
func checkBrokerWithoutRack(f *Facts) *Finding {
	listed := f.Snapshot.Observers.Union()
	othersHaveRacks := len(lo.Without(f.Snapshot.Racks(), listed.Racks...)) > 0
	brokers := f.Snapshot.BrokersWhere(func(b kafka.Broker) bool {
		if !b.Alive || b.Rack != "" || len(listed.Racks) == 0 || listed.Contains(b) || f.ByID[b.ID].Replicas == 0 {
			return false
		}
		signs := []bool{othersHaveRacks, f.isPlacedLikeObserver(b.ID), f.lacksObserversBeside(b.ID)}
		return len(lo.Without(signs, false)) >= 2
	})
	if len(brokers) == 0 {
		return nil
	}

	finding := &Finding{
		Nodes:   brokers,
		Summary: Subject("broker", brokers, "has", "have") + " no rack",
		Advice:  f.RestartSteps(brokers, advice.AfterSettingRack),
	}
	for _, id := range brokers {
		finding.Explain("Broker %d has no rack, so it is not an observer, and writes now wait for it.", id)
	}
	return finding
}

func checkPatchMissing(f *Facts) *Finding {
	with, without := f.Snapshot.PatchedBrokers()
	if len(with) == 0 || len(without) == 0 {
		return nil
	}
	return &Finding{Nodes: without, Summary: "the patch is missing on " + textutil.Brokers(without)}
}

func checkObserversHidden(f *Facts) *Finding {
	if f.patchErr == nil || errors.Is(f.patchErr, operate.ErrAmbiguous) {
		return nil
	}
	finding := &Finding{Title: protectionUnknown, Summary: "the brokers do not report their observers"}
	return finding.Explain("%s", sentence(f.patchErr.Error()))
}

func checkRolesHidden(f *Facts) *Finding {
	keys := f.Snapshot.HiddenRoles
	if len(keys) == 0 {
		return nil
	}
	finding := &Finding{Summary: "stock brokers hide a stored observer list or promotion policy"}
	return finding.Explain("Stock brokers hide the value of %s, which a patched node would apply. %s",
		textutil.Sanitize(textutil.JoinFirst(keys)), howToDeleteSettings)
}

// howToDeleteSettings works with stock brokers, unlike the commands of this tool.
const howToDeleteSettings = "Delete all observer.* keys with " +
	"'kafka-configs.sh --alter --entity-type brokers --entity-default --delete-config'."

func checkRolesAmbiguous(f *Facts) *Finding {
	o := &f.Snapshot.Observers
	if len(o.Ambiguous) == 0 {
		return nil
	}

	finding := &Finding{Summary: "the observer list or the promotion policy is invalid"}
	for _, key := range o.Ambiguous {
		finding.Explain("%q is invalid: %s.", key+"="+o.Configs[key], o.Invalid[key])
	}
	finding.Explain("Running nodes keep the last valid value, and a node that starts ignores the setting.")
	if !errors.Is(f.patchErr, operate.ErrAmbiguous) {
		return finding.Explain(howToDeleteSettings)
	}
	finding.Advice = []advice.Step{operate.RepairStep(f.Snapshot)}
	return finding
}

func checkSnapshotIncomplete(f *Facts) *Finding {
	finding := &Finding{}
	for _, missing := range f.Snapshot.Missing {
		finding.Explain("Could not read %s", missing)
	}
	return ifExplained(finding)
}

func checkNoPartitions(f *Facts) *Finding {
	if f.Partitions > 0 {
		return nil
	}
	return &Finding{Title: noPartitions, Summary: "there are no topics, or this user may not describe them"}
}

// checkLeaderNotFetched finds leaders from which no follower fetches. Restarting the followers would not help.
func checkLeaderNotFetched(f *Facts) *Finding {
	leaders, names := f.unfetched, f.unfetchedPartitions
	if len(leaders) == 0 {
		return nil
	}

	finding := &Finding{Nodes: leaders, Partitions: names, Summary: "no replica fetches from " + textutil.Brokers(leaders)}
	finding.Explain("No replica appears to fetch from %s, the %s of %s.",
		textutil.Brokers(leaders), plural(len(leaders), "leader", "leaders"), textutil.JoinFirst(names))
	finding.Advise(advice.CheckServerLog, onBrokers(leaders...), advice.Forecast{Effect: advice.ExplainsUnfetched})
	for _, id := range leaders {
		if b := f.ByID[id]; b.Leaderless == 0 && !f.quorumNeeds(id) {
			finding.Advise(advice.RestartBrokers, onBrokers(id),
				advice.Forecast{Condition: advice.IfStillStalled, Effect: advice.MovesLeadership, WritesPause: b.Stops})
		}
	}
	return finding
}

// checkLeaderSuspected finds leaders that have committed nothing since a follower stalled. Nothing shows then whether
// their other followers still fetch.
func checkLeaderSuspected(f *Facts) *Finding {
	var leaders []int32
	if f.Hanging > 0 {
		leaders, _ = f.leadersWhere(func(p health.Partition) bool { return p.Uncommitted && p.Hangs() })
	}
	for _, r := range f.faultsWhere(isUnexplainedStall) {
		_, stoppedItself := r.partition.Stopped(r.broker)
		if !stoppedItself && r.partition.Log(r.broker).Detached && f.ByID[r.broker].Behind == 0 {
			leaders = insert(leaders, r.partition.Leader)
		}
	}
	leaders = lo.Without(leaders, f.unfetched...)
	if len(leaders) == 0 {
		return nil
	}

	finding := &Finding{Nodes: leaders}
	finding.Explain("This command cannot tell yet whether a follower has failed, or no replica can fetch from %s. "+
		"The ISR shows that within replica.lag.time.max.ms of a write.", textutil.Brokers(leaders))
	return finding.Advise(advice.CheckServerLog, onBrokers(leaders...), advice.Forecast{Effect: advice.ExplainsUnfetched})
}

// checkLeaderIsolated finds unresponsive leaders that are alone in an ISR, although another replica responds. Such a
// leader may be cut off from clients and followers, but still reach the controller. The controller then considers it
// alive, and elects no other leader.
func checkLeaderIsolated(f *Facts) *Finding {
	leaders, names := f.leadersWhere(func(p health.Partition) bool {
		return len(p.ISR) == 1 && f.Snapshot.Broker(p.Leader).Unresponsive && slices.ContainsFunc(p.Replicas, f.responds)
	})
	if len(leaders) == 0 {
		return nil
	}
	finding := &Finding{Nodes: leaders, Partitions: names, Summary: "an unresponsive leader is alone in its ISR"}
	return finding.Advise(advice.CheckServerLog, onBrokers(leaders...), advice.Forecast{Effect: advice.ExplainsUnfetched})
}

func checkBrokerOffline(f *Facts) *Finding {
	offline := f.offline()
	if len(offline) == 0 {
		return nil
	}

	finding := &Finding{Nodes: offline, Summary: Subject("broker", offline, "is", "are") + " offline"}
	finding.Explain("Offline: %s.", describeBrokers(f, offline))

	hasReplicas := func(id int32) bool { return f.ByID[id].Replicas > 0 }
	retired, needed := lo.FilterReject(f.startable(), func(id int32, _ int) bool {
		return f.planner != nil && slices.Contains(f.planner.Drained, id) && !hasReplicas(id)
	})
	for _, id := range retired {
		finding.Advise(advice.Unregister, onBrokers(id), advice.Forecast{Effect: advice.RetiresBroker})
	}
	if len(needed) > 0 {
		forecast := advice.Forecast{Condition: f.Extension.StartCondition, Effect: advice.HasNoReplicas}
		if slices.ContainsFunc(needed, hasReplicas) {
			forecast.Effect = advice.Replicates
		}
		finding.Advise(advice.StartBrokers, onBrokers(needed...), forecast)
	}
	return adviseReplacement(f, finding, lo.Filter(needed, func(id int32, _ int) bool { return hasReplicas(id) }))
}

// adviseReplacement adds the way to replace offline brokers, unless an outage, a recovery or a drain comes first. It is
// an alternative to starting them, and the only advice if the operator has unregistered them.
func adviseReplacement(f *Facts, finding *Finding, lost []int32) *Finding {
	isRecovering := f.HasDiverged() || f.Extension.IsOpen || f.Extension.IsSwitching
	isBusy := f.rejecting() > 0 || f.Snapshot.NoController || isRecovering
	if len(lost) == 0 || isBusy || f.patchErr != nil || lo.Every(lo.FromPtr(f.Drift).Undrained, lost) {
		return finding
	}

	if unlisted := lo.Intersect(lost, f.election.StillUnlisted(f.Snapshot)); len(unlisted) > 0 {
		return finding.Advise(advice.Demote, onBrokers(unlisted...),
			advice.Forecast{Condition: advice.IfGoneForGood, Effect: advice.KeepsRole})
	}
	drain := operate.DrainRequest{Brokers: lost, To: operate.Successors(f.Snapshot, lost)}
	if len(drain.To) > 0 {
		_, refusal := operate.PlanDrain(f.Snapshot, drain)
		if refusal == nil {
			forecast := advice.Forecast{Condition: advice.IfGoneForGood, Effect: advice.ReplacesLostBrokers}
			if lo.EveryBy(lost, func(id int32) bool { return f.Snapshot.Broker(id).Unregistered }) {
				forecast.Condition = ""
				starts := func(s advice.Step) bool { return s.Kind == advice.StartBrokers }
				finding.Advice = slices.DeleteFunc(finding.Advice, starts)
			}
			return finding.Advise(advice.Drain, drain.Step().Targets, forecast)
		}
		finding.ExplainRefusal(drain.Step(), refusal)
	}
	return finding.Explain("If %s will not return, start %s, and run '%s --to %s'.", textutil.Brokers(lost),
		plural(len(lost), "a new broker", "new brokers"),
		operate.DrainRequest{Brokers: lost}.Step().Instruction(advice.Connection{}), plural(len(lost), "ID", "IDS"))
}

// describeBrokers groups brokers by role and rack: "brokers 1 and 2 (rack a), observer 4 (rack b)".
func describeBrokers(f *Facts, brokers []int32) string {
	type place struct{ role, rack string }
	placeOf := func(id int32) place {
		b := f.ByID[id]
		return place{role: roleName[b.Observer && b.listed == b.Replicas], rack: b.Rack}
	}

	return joinTruncated(lo.Map(lo.PartitionBy(brokers, placeOf), func(ids []int32, _ int) string {
		shared := placeOf(ids[0])
		if shared.rack == "" {
			return textutil.Nodes(shared.role, ids)
		}
		return fmt.Sprintf("%s (rack %s)", textutil.Nodes(shared.role, ids), shared.rack)
	}))
}

// checkControllerOffline is a good template for a new check. It sets a summary, a detail sentence and advice.
func checkControllerOffline(f *Facts) *Finding {
	ids := lo.Without(f.Quorum.offline(), f.offline()...) // combined nodes are reported as brokers
	if len(ids) == 0 {
		return nil
	}
	finding := &Finding{Nodes: ids, Summary: Subject("controller", ids, "is", "are") + " offline"}
	finding.Explain("Offline: %s.", textutil.Nodes("controller", ids))
	return finding.Advise(advice.StartControllers, advice.Targets{Controllers: ids},
		advice.Forecast{Condition: f.Extension.StartCondition, Lossless: true})
}

func checkNodeUnconfirmed(f *Facts) *Finding {
	ids := f.Snapshot.Unconfirmed
	if len(ids) == 0 {
		return nil
	}
	return (&Finding{Nodes: ids}).Explain("%s not caught up with the active controller since this command began, "+
		"and may have just stopped or started.", Subject("Node", ids, "has", "have"))
}

func checkBrokerUnresponsive(f *Facts) *Finding {
	ids := f.Unresponsive()
	if len(ids) == 0 {
		return nil
	}

	waiting := f.PartitionsWhere(health.Partition.WaitsForUnresponsive)
	finding := &Finding{Nodes: ids, Partitions: waiting, Summary: Subject("broker", ids, "does", "do") + " not respond"}
	if len(waiting) > 0 {
		finding.Title = writesMayFail
		finding.Summary = countOf(len(waiting), "waits", "wait") + " for an unresponsive broker"
	}
	if f.Quorum.State == QuorumLost {
		return finding.Explain("%s down, or this is a network partition, and writes may continue on its other side. "+
			"Run this command there too.", Subject("Broker", ids, "is", "are"))
	}
	return finding.Explain("%s not respond. Kafka detects broker failures within seconds, so run this command again. "+
		"If this persists, it is a network partition that the controllers do not see.", Subject("Broker", ids, "does", "do"))
}

// howToCheckQuorum bypasses the brokers (KIP-919).
const howToCheckQuorum = "To ask a controller directly (Kafka 3.7 or later), run " +
	"'kafka-metadata-quorum.sh --bootstrap-controller HOST:PORT describe --status'."

func checkControllerUnresponsive(f *Facts) *Finding {
	if !f.Snapshot.QuorumCommits {
		return nil
	}
	finding := &Finding{Summary: "requests to the controller time out"}
	finding.Explain("The quorum is not lost, because new metadata still arrives. After the active controller has "+
		"failed, brokers can wait for it for controller.socket.timeout.ms. %s", howToCheckQuorum)
	return finding.Advise(advice.Status, advice.Targets{}, advice.Forecast{Effect: advice.AwaitsController})
}

func checkQuorumLost(f *Facts) *Finding {
	if f.Quorum.State != QuorumLost {
		return nil
	}

	finding := &Finding{Title: noController, Summary: "writes work until the next broker fails"}
	if ids := f.Unresponsive(); len(ids) > 0 {
		finding = &Finding{Title: cannotReach, Summary: "any controller, or " + textutil.Brokers(ids)}
	}
	finding.Explain("Until the quorum is restored, no leader can be elected, no broker can start, " +
		"and no configuration can change.")
	finding.Explain("A slow election looks the same. Unless you know that most controllers are down, wait a minute, "+
		"and run this command again. %s", howToCheckQuorum)
	return finding.Advise(advice.StartControllers, advice.Targets{},
		advice.Forecast{Condition: advice.AfterCopyingLogs, Effect: advice.RestoresQuorum})
}

func checkBrokerOutdated(f *Facts) *Finding {
	ids := f.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return b.Outdated })
	if len(ids) == 0 {
		return nil
	}
	finding := &Finding{Nodes: ids, Summary: Subject("broker", ids, "has", "have") + " an old observer configuration"}
	return finding.Explain("%s not applied the latest observer configuration.", Subject("Broker", ids, "has", "have"))
}

func checkFileUnreadable(f *Facts) *Finding {
	o := &f.Snapshot.Observers
	if !o.UsesFile() || len(o.FileProblems) == 0 {
		return nil
	}

	ids := slices.Sorted(maps.Keys(o.FileProblems))
	finding := &Finding{Nodes: ids, Summary: textutil.Brokers(ids) + " cannot read observer.ids"}
	finding.Details = o.DescribeFileProblems()
	return finding.Explain("A promotion would fail. Write a valid file there, and let Kafka's user read it.")
}

// checkFilesDiffer cannot know which list was intended. It advises a demotion, unless a partition needs the broker.
func checkFilesDiffer(f *Facts) *Finding {
	o := &f.Snapshot.Observers
	if !o.FilesDiffer() {
		return nil
	}

	finding := &Finding{Nodes: slices.Sorted(maps.Keys(o.Files)), Summary: "the observer.ids files differ"}
	finding.Details = o.DescribeFiles()
	disputed := o.Disputed()
	if absent := lo.Without(disputed, lo.Keys(f.ByID)...); len(absent) > 0 {
		return finding.Advise(advice.Promote, onBrokers(absent...), advice.Forecast{Effect: advice.Unlists})
	}
	if _, err := operate.PlanDemotion(f.Snapshot, operate.Request{Brokers: disputed}); err != nil {
		return finding.Advise(advice.Promote, onBrokers(disputed...), advice.Forecast{Effect: advice.FinishesPromotion})
	}
	return finding.Advise(advice.Demote, onBrokers(disputed...), advice.Forecast{Effect: advice.AlignsFiles})
}

func checkBrokerStateUnknown(f *Facts) *Finding {
	reason := func(id int32) string { return f.Snapshot.States[id].Problem }
	finding := &Finding{Nodes: f.Snapshot.BrokersWhere(func(b kafka.Broker) bool { return reason(b.ID) != "" })}
	for _, alike := range lo.PartitionBy(finding.Nodes, reason) {
		finding.Explain("Could not read the state of %s: %s",
			textutil.Brokers(alike), reason(alike[0]))
	}
	return ifExplained(finding)
}

// checkClockBehind finds brokers that cannot renew their leader lease (observer.lease.ms) from the controller's
// metadata, because the controller's clock is behind theirs; see [health.Clocks]. Their lease then depends on follower
// fetches alone. Restarting any broker moves leaders and interrupts those fetches, so clients would be rejected.
func checkClockBehind(f *Facts) *Finding {
	clocks := health.Clocks{Behind: health.ClocksOf(f.Snapshot).Behind}
	return ifExplained(&Finding{Nodes: clocks.Behind.Brokers, Details: clocks.Warnings()})
}

func checkClockAhead(f *Facts) *Finding {
	clocks := health.Clocks{Ahead: health.ClocksOf(f.Snapshot).Ahead}
	return ifExplained(&Finding{Nodes: clocks.Ahead.Brokers, Details: clocks.Warnings()})
}

func checkBrokerClocksDiffer(f *Facts) *Finding {
	return ifExplained(&Finding{Details: health.BrokerClockWarnings(f.Snapshot)})
}

// checkGuardMissing finds the brokers on which the advice for lost records is not safe.
func checkGuardMissing(f *Facts) *Finding {
	s := f.Snapshot
	brokers := s.BrokersWhere(func(b kafka.Broker) bool { return b.Minimal && !b.Guarded.Value })
	if len(brokers) == 0 || !s.Observers.EnablesGuard() {
		return nil
	}
	return (&Finding{Nodes: brokers}).Explain("The full replicas on %s can delete committed records that a leader has "+
		"lost. Install the current jars there, and check the observer.ids file if you use one.", textutil.Brokers(brokers))
}
