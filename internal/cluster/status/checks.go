// Package status turns a snapshot of a cluster into a report for operators, in three steps:
//
//  1. facts.go derives the facts that several checks need. They never change afterwards.
//  2. Each function in check_*.go looks for one problem, and returns a [Finding]. checks.go lists them.
//  3. report.go takes the verdict from the worst finding, and chooses the advice to give now. restart.go decides from
//     the same findings whether a node may be restarted.
//
// To add a check, copy checkControllerOffline into the file of its stage. Then add a row to checks.go, checks_test.go
// and docs/reference/status.md. A check can use the counts in [Summary], and the searches in queries.go.
package status

import (
	"slices"
)

// A check looks for one kind of problem. It reads only the facts, and knows nothing of other checks.
type check struct {
	id       ID
	severity Severity
	// run returns nil if the cluster does not have the problem. It need not set the finding's ID and severity.
	run    func(*facts) *Finding
	blocks restarts
}

// restarts selects the restarts that a finding blocks.
type restarts int

const (
	noRestart restarts = iota
	// otherRestarts blocks a node's restart if [Finding.Nodes] contains any other node. It does not block a restart that
	// the finding itself advises.
	otherRestarts
	brokerRestarts
	allRestarts
)

// A stage groups the checks whose advice is equally urgent. [chooseAdvice] decides which stages apply now.
type stage int

const (
	nodeStage      stage = iota // brokers and controllers
	outageStage                 // rejected writes and lost records
	replicaStage                // replicas on running brokers
	recoveryStage               // unfinished commands
	placementStage              // where the replicas are; only one finding of this stage gives advice
	configStage                 // settings
)

// checks lists all checks by stage. Findings are printed in this order, so a cause must precede its symptoms.
var checks = [][]check{
	nodeStage: {
		{permissionMissing, Unknown, checkPermissionMissing, allRestarts},
		{topicsHidden, Unknown, checkTopicsHidden, allRestarts},
		{topicsExcluded, Note, checkTopicsExcluded, noRestart},
		{"logs-unread", Risk, checkLogsUnread, noRestart},
		{"patch-missing", Degraded, checkPatchMissing, noRestart},
		{"observers-hidden", Unknown, checkObserversHidden, allRestarts},
		{"roles-hidden", Unknown, checkRolesHidden, allRestarts},
		{rolesAmbiguous, Degraded, checkRolesAmbiguous, allRestarts},
		{"snapshot-incomplete", Unknown, checkSnapshotIncomplete, allRestarts},
		{"no-partitions", Unknown, checkNoPartitions, allRestarts},
		{leaderNotFetched, Degraded, checkLeaderNotFetched, otherRestarts},
		{"leader-suspected", Note, checkLeaderSuspected, noRestart},
		{leaderIsolated, Note, checkLeaderIsolated, noRestart},
		{brokerWrittenOff, Note, checkBrokerWrittenOff, noRestart},
		{"broker-offline", Degraded, checkBrokerOffline, otherRestarts},
		{electionSuspect, Note, checkElectionSuspect, noRestart},
		{brokerWithoutRack, Degraded, checkBrokerWithoutRack, otherRestarts},
		{"controller-offline", Degraded, checkControllerOffline, otherRestarts},
		{"node-unconfirmed", Unknown, checkNodeUnconfirmed, otherRestarts},
		{"broker-unresponsive", Degraded, checkBrokerUnresponsive, otherRestarts},
		{controllerUnresponsive, Degraded, checkControllerUnresponsive, allRestarts},
		{quorumLost, Failing, checkQuorumLost, allRestarts},
		{"broker-outdated", Degraded, checkBrokerOutdated, noRestart},
		{"file-unreadable", Degraded, checkFileUnreadable, allRestarts},
		{"files-differ", Degraded, checkFilesDiffer, allRestarts},
		{"guard-missing", Note, checkGuardMissing, noRestart},
		{"guard-off", Degraded, checkGuardOff, noRestart},
		{"broker-state-unknown", Unknown, checkBrokerStateUnknown, otherRestarts},
		{clockBehind, Note, checkClockBehind, brokerRestarts},
		{clockAhead, Note, checkClockAhead, noRestart},
		{"broker-clocks-differ", Note, checkBrokerClocksDiffer, noRestart},
	},
	outageStage: {
		{belowMinISR, Failing, checkBelowMinISR, noRestart},
		{noLeader, Failing, checkNoLeader, noRestart},
		{maxLagExceeded, Failing, checkMaxLagExceeded, noRestart},
		{leaseExpired, Failing, checkLeaseExpired, allRestarts},
		{"writes-hanging", Failing, checkWritesHanging, otherRestarts},
		{"records-lost", Failing, checkRecordsLost, noRestart},
		{replicaDiverged, Degraded, checkReplicaDiverged, allRestarts},
		{"restore-blocked", Note, checkRestoreBlocked, noRestart},
		{"loss-uncertain", Note, checkLossUncertain, noRestart},
	},
	replicaStage: {
		{ownThrottle, Note, checkOwnThrottle, noRestart},
		{logDirectoryFailed, Degraded, checkLogDirectoryFailed, otherRestarts},
		{"under-replicated", Degraded, checkUnderReplicated, noRestart},
		{"follower-behind", Degraded, checkFollowerBehind, otherRestarts},
		{"follower-copying", Note, checkFollowerCopying, noRestart},
		{"observer-behind", Degraded, checkObserverBehind, otherRestarts},
		{"observer-copying", Degraded, checkObserverCopying, noRestart},
		{"retention-shorter", Degraded, checkRetentionShorter, noRestart},
		{"write-rules-differ", Degraded, checkWriteRulesDiffer, noRestart},
		{"old-copy-kept", Degraded, checkOldCopyKept, noRestart},
		{"old-keys-kept", Note, checkOldKeysKept, noRestart},
		{"leader-starts-late", Degraded, checkLeaderStartsLate, noRestart},
		{"replica-starts-late", Degraded, checkReplicaStartsLate, noRestart},
		{"replica-unreadable", Unknown, checkReplicaUnreadable, otherRestarts},
		{"max-lag-near", Degraded, checkMaxLagNear, noRestart},
		{"observer-in-isr", Note, checkObserverInISR, noRestart},
		{"protection-unknown", Unknown, checkProtectionUnknown, noRestart},
		{"replicas-moving", Note, checkReplicasMoving, noRestart},
		{"reassignment-stuck", Note, checkReassignmentStuck, noRestart},
	},
	recoveryStage: {
		{"clients-held", Degraded, checkClientsHeld, noRestart},
		{"commits-rejected", Note, checkCommitsRejected, noRestart},
		{"recovery-open", Degraded, checkRecoveryOpen, noRestart},
		{electionDue, Note, checkElectionDue, noRestart},
		{electionOpen, Degraded, checkElectionOpen, noRestart},
		{"acceptance-open", Note, checkAcceptanceOpen, noRestart},
		{"records-unsaved", Degraded, checkRecordsUnsaved, noRestart},
		{switchoverOpen, Degraded, checkSwitchoverOpen, noRestart},
		{"quorum-reduced", Degraded, checkQuorumReduced, noRestart},
		{"note-unreadable", Unknown, checkNoteUnreadable, noRestart},
	},
	placementStage: {
		{drainOpen, Note, checkDrainOpen, noRestart},
		{"standby-site-leads", Note, checkStandbySiteLeads, noRestart},
		{"rack-not-listed", Note, checkRackNotListed, noRestart},
		{"unprotected", Degraded, checkUnprotected, noRestart},
		{"replicas-missing", Degraded, checkReplicasMissing, noRestart},
		{"layout-drift", Note, checkLayoutDrift, noRestart},
		{"no-spare-replica", Risk, checkNoSpareReplica, noRestart},
		{"one-full-replica", Degraded, checkOneFullReplica, noRestart},
		{promotionOpen, Note, checkPromotionOpen, noRestart},
	},
	configStage: {
		{"settings-ignored", Degraded, checkSettingsIgnored, noRestart},
		{"listed-broker-absent", Note, checkListedBrokerAbsent, noRestart},
		{"listed-rack-empty", Degraded, checkListedRackEmpty, noRestart},
		{"role-unknown", Unknown, checkRoleUnknown, noRestart},
		{"override-without-topic", Note, checkOverrideWithoutTopic, noRestart},
		{"setting-invalid", Degraded, checkSettingInvalid, noRestart},
		{"min-isr-overridden", Degraded, checkMinISROverridden, noRestart},
		{"min-isr-not-stored", Note, checkMinISRNotStored, noRestart},
		{"max-lag-ineffective", Note, checkMaxLagIneffective, noRestart},
		{"election-too-large", Risk, checkElectionTooLarge, noRestart},
		{"rack-loss", Risk, checkRackLoss, noRestart},
		{"quorum-placement", Risk, checkQuorumPlacement, noRestart},
		{"promotion-ineffective", Risk, checkPromotionIneffective, noRestart},
		{"small-socket-buffers", Risk, checkSocketBuffers, noRestart},
		{"max-lag-one-copy", Risk, checkMaxLagOneCopy, noRestart},
		{"no-lease", Risk, checkNoLease, noRestart},
		{"unclean-election", Risk, checkUncleanElection, noRestart},
		{"tiered-storage", Risk, checkTieredStorage, noRestart},
		{"leftover-throttle", Risk, checkLeftoverThrottle, noRestart},
	},
}

// The IDs that report.go and restart.go refer to. Other findings need no constant.
const (
	belowMinISR            ID = "below-min-isr"
	brokerWithoutRack      ID = "broker-without-rack"
	brokerWrittenOff       ID = "broker-written-off"
	clockAhead             ID = "controller-clock-ahead"
	clockBehind            ID = "controller-clock-behind"
	controllerUnresponsive ID = "controller-unresponsive"
	drainOpen              ID = "drain-open"
	electionDue            ID = "election-due"
	electionOpen           ID = "election-open"
	electionSuspect        ID = "election-suspect"
	leaderIsolated         ID = "leader-isolated"
	leaderNotFetched       ID = "leader-not-fetched"
	leaseExpired           ID = "lease-expired"
	logDirectoryFailed     ID = "log-directory-failed"
	maxLagExceeded         ID = "max-lag-exceeded"
	noLeader               ID = "no-leader"
	promotionOpen          ID = "promotion-open"
	ownThrottle            ID = "own-throttle"
	quorumLost             ID = "quorum-lost"
	replicaDiverged        ID = "replica-diverged"
	rolesAmbiguous         ID = "roles-ambiguous"
	switchoverOpen         ID = "switchover-open"
)

// runChecks runs all checks. If a broker lacks the patch, the observers are unknown, and the stages that depend on
// them are skipped.
func runChecks(f *facts) Findings {
	findings := Findings{}
	for i, group := range checks {
		if !f.knowsRoles() && slices.Contains([]stage{replicaStage, placementStage, configStage}, stage(i)) {
			continue
		}
		for _, c := range group {
			if finding := c.run(f); finding != nil {
				finding.ID = c.id
				finding.Severity = c.severity
				finding.stage = stage(i)
				finding.blocks = c.blocks
				if f.minimal {
					finding.Advice = withoutFullCommands(finding.Advice)
				}
				findings = append(findings, *finding)
			}
		}
	}
	return findings
}
