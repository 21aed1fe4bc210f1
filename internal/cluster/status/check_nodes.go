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
func checkBrokerWithoutRack(f *facts) *Finding {
	listed := f.snapshot.Observers.Union()
	othersHaveRacks := len(lo.Without(f.snapshot.Racks(), listed.Racks...)) > 0
	brokers := f.snapshot.BrokersWhere(func(b kafka.Broker) bool {
		if !b.Alive || b.Rack != "" || len(listed.Racks) == 0 || listed.Contains(b) || f.byID[b.ID].Replicas == 0 {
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
		Summary: subject("broker", brokers, "has", "have") + " no rack",
		Advice:  f.restartSteps(brokers, advice.AfterSettingRack),
	}
	for _, id := range brokers {
		finding.explain("Broker %d has no rack, so it is not an observer, and writes now wait for it.", id)
	}
	return finding
}

func checkPatchMissing(f *facts) *Finding {
	with, without := f.snapshot.PatchedBrokers()
	if len(with) == 0 || len(without) == 0 {
		return nil
	}
	return &Finding{Nodes: without, Summary: "the patch is missing on " + textutil.Brokers(without)}
}

func checkObserversHidden(f *facts) *Finding {
	if f.patchErr == nil || errors.Is(f.patchErr, operate.ErrAmbiguous) {
		return nil
	}
	finding := &Finding{title: protectionUnknown, Summary: "the brokers do not report their observers"}
	return finding.explain("%s", sentence(f.patchErr.Error()))
}

func checkRolesHidden(f *facts) *Finding {
	keys := f.snapshot.HiddenRoles
	if len(keys) == 0 {
		return nil
	}
	finding := &Finding{Summary: "stock brokers hide a stored observer list or promotion policy"}
	return finding.explain("Stock brokers hide the value of %s, which a patched node would apply. %s",
		textutil.Sanitize(textutil.JoinFirst(keys)), howToDeleteSettings)
}

// howToDeleteSettings works with stock brokers, unlike the commands of this tool.
const howToDeleteSettings = "Delete all observer.* keys with " +
	"'kafka-configs.sh --alter --entity-type brokers --entity-default --delete-config'."

func checkRolesAmbiguous(f *facts) *Finding {
	o := &f.snapshot.Observers
	if len(o.Ambiguous) == 0 {
		return nil
	}

	finding := &Finding{Summary: "the observer list or the promotion policy is invalid"}
	for _, key := range o.Ambiguous {
		finding.explain("%q is invalid: %s.", key+"="+o.Configs[key], o.Invalid[key])
	}
	finding.explain("Running nodes keep the last valid value, and a node that starts ignores the setting.")
	if !errors.Is(f.patchErr, operate.ErrAmbiguous) {
		return finding.explain(howToDeleteSettings)
	}
	finding.Advice = []advice.Step{operate.RepairStep(f.snapshot)}
	return finding
}

func checkSnapshotIncomplete(f *facts) *Finding {
	finding := &Finding{}
	for _, missing := range f.snapshot.Missing {
		finding.explain("Could not read %s", missing)
	}
	return ifExplained(finding)
}

func checkNoPartitions(f *facts) *Finding {
	if f.Partitions > 0 {
		return nil
	}
	return &Finding{title: noPartitions, Summary: "there are no topics, or this user may not describe them"}
}

// checkLeaderNotFetched finds leaders from which no follower fetches. Restarting the followers would not help.
func checkLeaderNotFetched(f *facts) *Finding {
	leaders, names := f.unfetched, f.unfetchedPartitions
	if len(leaders) == 0 {
		return nil
	}

	finding := &Finding{Nodes: leaders, Partitions: names, Summary: "no replica fetches from " + textutil.Brokers(leaders)}
	finding.explain("No replica appears to fetch from %s, the %s of %s.",
		textutil.Brokers(leaders), plural(len(leaders), "leader", "leaders"), textutil.JoinFirst(names))
	finding.advise(advice.CheckServerLog, onBrokers(leaders...), advice.Forecast{Effect: advice.ExplainsUnfetched})
	for _, id := range leaders {
		if b := f.byID[id]; b.Leaderless == 0 && !f.quorumNeeds(id) {
			finding.advise(advice.RestartBrokers, onBrokers(id),
				advice.Forecast{Condition: advice.IfStillStalled, Effect: advice.MovesLeadership, WritesPause: b.Stops})
		}
	}
	return finding
}

// checkLeaderSuspected finds leaders that have committed nothing since a follower stalled. Nothing shows then whether
// their other followers still fetch.
func checkLeaderSuspected(f *facts) *Finding {
	var leaders []int32
	if f.Hanging > 0 {
		leaders, _ = f.leadersWhere(func(p health.Partition) bool { return p.Uncommitted && p.Hangs() })
	}
	for _, r := range f.faultsWhere(isUnexplainedStall) {
		_, stoppedItself := r.partition.Stopped(r.broker)
		if !stoppedItself && r.partition.Log(r.broker).Detached && f.byID[r.broker].Behind == 0 {
			leaders = insert(leaders, r.partition.Leader)
		}
	}
	leaders = lo.Without(leaders, f.unfetched...)
	if len(leaders) == 0 {
		return nil
	}

	finding := &Finding{Nodes: leaders}
	finding.explain("This command cannot tell yet whether a follower has failed, or no replica can fetch from %s. "+
		"The ISR shows that within replica.lag.time.max.ms of a write.", textutil.Brokers(leaders))
	return finding.advise(advice.CheckServerLog, onBrokers(leaders...), advice.Forecast{Effect: advice.ExplainsUnfetched})
}

// checkLeaderIsolated finds unresponsive leaders that are alone in an ISR, although another replica responds. Such a
// leader may be cut off from clients and followers, but still reach the controller. The controller then considers it
// alive, and elects no other leader.
func checkLeaderIsolated(f *facts) *Finding {
	leaders, names := f.leadersWhere(func(p health.Partition) bool {
		return len(p.ISR) == 1 && f.snapshot.Broker(p.Leader).Unresponsive && slices.ContainsFunc(p.Replicas, f.responds)
	})
	if len(leaders) == 0 {
		return nil
	}
	finding := &Finding{Nodes: leaders, Partitions: names, Summary: "an unresponsive leader is alone in its ISR"}
	return finding.advise(advice.CheckServerLog, onBrokers(leaders...), advice.Forecast{Effect: advice.ExplainsUnfetched})
}

// checkBrokerWrittenOff finds brokers that the operator has declared permanently lost with 'salvage --write-off'. It
// advises the next step in replacing them: start new brokers, drain the lost brokers, or unregister them.
func checkBrokerWrittenOff(f *facts) *Finding {
	brokers := lo.FromPtr(f.Recovery).WrittenOff
	if len(brokers) == 0 {
		return nil
	}

	finding := &Finding{Nodes: brokers, Summary: subject("broker", brokers, "is", "are") + " written off"}
	lost, empty := lo.FilterReject(brokers, func(id int32, _ int) bool { return f.byID[id].Replicas > 0 })
	for _, id := range empty {
		finding.advise(advice.Unregister, onBrokers(id), advice.Forecast{Effect: advice.RetiresBroker})
	}
	if lo.Every(lo.FromPtr(f.Drift).Undrained, lost) { // the drain has already begun
		return finding
	}

	drain := operate.DrainRequest{Brokers: lost, To: operate.Successors(f.snapshot, lost)}
	_, err := operate.PlanDrain(f.snapshot, drain)
	if err == nil {
		return finding.advise(advice.Drain, drain.Step().Targets, advice.Forecast{Effect: advice.ReplacesLostBrokers})
	}
	if len(drain.To) > 0 {
		finding.explain("%s would be refused: %s.", drain.Step(), err)
	}
	return finding.advise(advice.ReplaceBrokers, onBrokers(lost...),
		advice.Forecast{Condition: f.Recovery.StartCondition(), Effect: advice.EnablesDrain})
}

func checkBrokerOffline(f *facts) *Finding {
	offline := f.offline()
	if len(offline) == 0 {
		return nil
	}

	finding := &Finding{Nodes: offline, Summary: subject("broker", offline, "is", "are") + " offline"}
	finding.explain("Offline: %s.", describeBrokers(f, offline))

	hasReplicas := func(id int32) bool { return f.byID[id].Replicas > 0 }
	retired, needed := lo.FilterReject(f.startable(), func(id int32, _ int) bool {
		return f.planner != nil && slices.Contains(f.planner.Drained, id) && !hasReplicas(id)
	})
	for _, id := range retired {
		finding.advise(advice.Unregister, onBrokers(id), advice.Forecast{Effect: advice.RetiresBroker})
	}
	if len(needed) > 0 {
		forecast := advice.Forecast{Condition: f.Recovery.StartCondition(), Effect: advice.HasNoReplicas}
		if slices.ContainsFunc(needed, hasReplicas) {
			forecast.Effect = advice.Replicates
		}
		finding.advise(advice.StartBrokers, onBrokers(needed...), forecast)
	}
	return adviseReplacement(f, finding, lo.Filter(needed, func(id int32, _ int) bool { return hasReplicas(id) }))
}

// adviseReplacement adds the way to replace offline brokers, unless an outage, a recovery or a drain comes first. It is
// an alternative to starting them, and the only advice if the operator has unregistered them.
func adviseReplacement(f *facts, finding *Finding, lost []int32) *Finding {
	isBusy := f.rejecting() > 0 || f.snapshot.NoController || f.hasDiverged() || f.Recovery != nil || f.switchover != nil
	if len(lost) == 0 || isBusy || f.patchErr != nil || lo.Every(lo.FromPtr(f.Drift).Undrained, lost) {
		return finding
	}

	if unlisted := lo.Intersect(lost, f.election.StillUnlisted(f.snapshot)); len(unlisted) > 0 {
		return finding.advise(advice.Demote, onBrokers(unlisted...),
			advice.Forecast{Condition: advice.IfGoneForGood, Effect: advice.KeepsRole})
	}
	drain := operate.DrainRequest{Brokers: lost, To: operate.Successors(f.snapshot, lost)}
	if len(drain.To) > 0 {
		_, refusal := operate.PlanDrain(f.snapshot, drain)
		if refusal == nil {
			forecast := advice.Forecast{Condition: advice.IfGoneForGood, Effect: advice.ReplacesLostBrokers}
			if lo.EveryBy(lost, func(id int32) bool { return f.snapshot.Broker(id).Unregistered }) {
				forecast.Condition = ""
				starts := func(s advice.Step) bool { return s.Kind == advice.StartBrokers }
				finding.Advice = slices.DeleteFunc(finding.Advice, starts)
			}
			return finding.advise(advice.Drain, drain.Step().Targets, forecast)
		}
		finding.explainRefusal(drain.Step(), refusal)
	}
	return finding.explain("If %s will not return, start %s, and run '%s --to %s'.", textutil.Brokers(lost),
		plural(len(lost), "a new broker", "new brokers"),
		operate.DrainRequest{Brokers: lost}.Step().Instruction(advice.Connection{}), plural(len(lost), "ID", "IDS"))
}

// describeBrokers groups brokers by role and rack: "brokers 1 and 2 (rack a), observer 4 (rack b)".
func describeBrokers(f *facts, brokers []int32) string {
	type place struct{ role, rack string }
	placeOf := func(id int32) place {
		b := f.byID[id]
		return place{role: roleName[b.Observer && b.listed == b.Replicas], rack: b.Rack}
	}

	return joinTruncated(lo.Map(lo.PartitionBy(brokers, placeOf), func(ids []int32, _ int) string {
		shared := placeOf(ids[0])
		if shared.rack == "" {
			return nodes(shared.role, ids)
		}
		return fmt.Sprintf("%s (rack %s)", nodes(shared.role, ids), shared.rack)
	}))
}

// checkControllerOffline is a good template for a new check. It sets a summary, a detail sentence and advice.
func checkControllerOffline(f *facts) *Finding {
	ids := lo.Without(f.Quorum.offline(), f.offline()...) // combined nodes are reported as brokers
	if len(ids) == 0 {
		return nil
	}
	finding := &Finding{Nodes: ids, Summary: subject("controller", ids, "is", "are") + " offline"}
	finding.explain("Offline: %s.", nodes("controller", ids))
	return finding.advise(advice.StartControllers, advice.Targets{Controllers: ids},
		advice.Forecast{Condition: f.Recovery.StartCondition(), Lossless: true})
}

func checkNodeUnconfirmed(f *facts) *Finding {
	ids := f.snapshot.Unconfirmed
	if len(ids) == 0 {
		return nil
	}
	return (&Finding{Nodes: ids}).explain("%s not caught up with the active controller since this command began, "+
		"and may have just stopped or started.", subject("Node", ids, "has", "have"))
}

func checkBrokerUnresponsive(f *facts) *Finding {
	ids := f.unresponsive()
	if len(ids) == 0 {
		return nil
	}

	waiting := f.partitionsWhere(health.Partition.WaitsForUnresponsive)
	finding := &Finding{Nodes: ids, Partitions: waiting, Summary: subject("broker", ids, "does", "do") + " not respond"}
	if len(waiting) > 0 {
		finding.title = writesMayFail
		finding.Summary = countOf(len(waiting), "waits", "wait") + " for an unresponsive broker"
	}
	if f.Quorum.State == QuorumLost {
		return finding.explain("%s down, or this is a network partition, and writes may continue on its other side. "+
			"Run this command there too.", subject("Broker", ids, "is", "are"))
	}
	return finding.explain("%s not respond. Kafka detects broker failures within seconds, so run this command again. "+
		"If this persists, it is a network partition that the controllers do not see.", subject("Broker", ids, "does", "do"))
}

// howToCheckQuorum bypasses the brokers (KIP-919).
const howToCheckQuorum = "To ask a controller directly (Kafka 3.7 or later), run " +
	"'kafka-metadata-quorum.sh --bootstrap-controller HOST:PORT describe --status'."

func checkControllerUnresponsive(f *facts) *Finding {
	if !f.snapshot.QuorumCommits {
		return nil
	}
	finding := &Finding{Summary: "requests to the controller time out"}
	finding.explain("The quorum is not lost, because new metadata still arrives. After the active controller has "+
		"failed, brokers can wait for it for controller.socket.timeout.ms. %s", howToCheckQuorum)
	return finding.advise(advice.Status, advice.Targets{}, advice.Forecast{Effect: advice.AwaitsController})
}

func checkQuorumLost(f *facts) *Finding {
	if f.Quorum.State != QuorumLost {
		return nil
	}

	finding := &Finding{title: noController, Summary: "writes work until the next broker fails"}
	if ids := f.unresponsive(); len(ids) > 0 {
		finding = &Finding{title: cannotReach, Summary: "any controller, or " + textutil.Brokers(ids)}
	}
	finding.explain("Until the quorum is restored, no leader can be elected, no broker can start, " +
		"and no configuration can change.")
	finding.explain("A slow election looks the same. Unless you know that most controllers are down, wait a minute, "+
		"and run this command again. %s", howToCheckQuorum)
	finding.advise(advice.StartControllers, advice.Targets{},
		advice.Forecast{Condition: advice.AfterCopyingLogs, Effect: advice.RestoresQuorum})
	return finding.advise(advice.RecoverQuorum, advice.Targets{},
		advice.Forecast{Condition: advice.IfMajorityLost, Effect: advice.ForcesQuorum})
}

func checkBrokerOutdated(f *facts) *Finding {
	ids := f.snapshot.BrokersWhere(func(b kafka.Broker) bool { return b.Outdated })
	if len(ids) == 0 {
		return nil
	}
	finding := &Finding{Nodes: ids, Summary: subject("broker", ids, "has", "have") + " an old observer configuration"}
	return finding.explain("%s not applied the latest observer configuration.", subject("Broker", ids, "has", "have"))
}

func checkFileUnreadable(f *facts) *Finding {
	o := &f.snapshot.Observers
	if !o.UsesFile() || len(o.FileProblems) == 0 {
		return nil
	}

	ids := slices.Sorted(maps.Keys(o.FileProblems))
	finding := &Finding{Nodes: ids, Summary: textutil.Brokers(ids) + " cannot read observer.ids"}
	finding.Details = o.DescribeFileProblems()
	return finding.explain("A promotion would fail. Write a valid file there, and let Kafka's user read it.")
}

// checkFilesDiffer cannot know which list was intended. It advises a demotion, unless a partition needs the broker.
func checkFilesDiffer(f *facts) *Finding {
	o := &f.snapshot.Observers
	if !o.FilesDiffer() {
		return nil
	}

	finding := &Finding{Nodes: slices.Sorted(maps.Keys(o.Files)), Summary: "the observer.ids files differ"}
	finding.Details = o.DescribeFiles()
	disputed := o.Disputed()
	if absent := lo.Without(disputed, lo.Keys(f.byID)...); len(absent) > 0 {
		return finding.advise(advice.Promote, onBrokers(absent...), advice.Forecast{Effect: advice.Unlists})
	}
	if _, err := operate.PlanDemotion(f.snapshot, operate.Request{Brokers: disputed}); err != nil {
		return finding.advise(advice.Promote, onBrokers(disputed...), advice.Forecast{Effect: advice.FinishesPromotion})
	}
	return finding.advise(advice.Demote, onBrokers(disputed...), advice.Forecast{Effect: advice.AlignsFiles})
}

func checkBrokerStateUnknown(f *facts) *Finding {
	reason := func(id int32) string { return f.snapshot.States[id].Problem }
	finding := &Finding{Nodes: f.snapshot.BrokersWhere(func(b kafka.Broker) bool { return reason(b.ID) != "" })}
	for _, alike := range lo.PartitionBy(finding.Nodes, reason) {
		finding.explain("Could not read the state of %s: %s",
			textutil.Brokers(alike), reason(alike[0]))
	}
	return ifExplained(finding)
}

// checkClockBehind finds brokers that cannot renew their leader lease (observer.lease.ms) from the controller's
// metadata, because the controller's clock is behind theirs; see [health.Clocks]. Their lease then depends on follower
// fetches alone. Restarting any broker moves leaders and interrupts those fetches, so clients would be rejected.
func checkClockBehind(f *facts) *Finding {
	clocks := health.Clocks{Behind: health.ClocksOf(f.snapshot).Behind}
	return ifExplained(&Finding{Nodes: clocks.Behind.Brokers, Details: clocks.Warnings()})
}

func checkClockAhead(f *facts) *Finding {
	clocks := health.Clocks{Ahead: health.ClocksOf(f.snapshot).Ahead}
	return ifExplained(&Finding{Nodes: clocks.Ahead.Brokers, Details: clocks.Warnings()})
}

func checkBrokerClocksDiffer(f *facts) *Finding {
	return ifExplained(&Finding{Details: health.BrokerClockWarnings(f.snapshot)})
}
