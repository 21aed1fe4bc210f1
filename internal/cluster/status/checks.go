// Package status turns a snapshot of a cluster into a report for operators, in three steps:
//
//  1. facts.go derives the facts that several checks need. They never change afterwards.
//  2. Each function in check_*.go looks for one problem, and returns a [Finding]. checks.go lists them.
//  3. report.go takes the verdict from the worst finding, and chooses the advice to give now. restart.go decides from
//     the same findings whether a node may be restarted.
//
// The full profile adds its own checks and advice through an [Extension].
//
// To add a check, copy checkControllerOffline into the file of its stage. Then add a row to checks.go, checks_test.go
// and docs/reference/status.md. A check can use the counts in [Summary], and the searches in queries.go.
package status

import (
	"slices"
)

// A Check looks for one kind of problem. It reads only the facts, and knows nothing of other checks.
type Check struct {
	ID       ID
	Severity Severity
	// Run returns nil if the cluster does not have the problem. It need not set the finding's ID and severity.
	Run    func(*Facts) *Finding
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

// The stages, in the order in which their findings are printed.
const (
	NodeStage      stage = iota // brokers and controllers
	OutageStage                 // rejected writes and lost records
	ReplicaStage                // replicas on running brokers
	RecoveryStage               // unfinished commands
	PlacementStage              // where the replicas are; only one finding of this stage gives advice
	ConfigStage                 // settings
)

// checks lists all checks by stage. Findings are printed in this order, so a cause must precede its symptoms.
var checks = [][]Check{
	NodeStage: {
		{permissionMissing, Unknown, checkPermissionMissing, allRestarts},
		{topicsHidden, Unknown, checkTopicsHidden, allRestarts},
		{topicsExcluded, Note, checkTopicsExcluded, noRestart},
		{"logs-unread", Risk, checkLogsUnread, noRestart},
		{"patch-missing", Degraded, checkPatchMissing, noRestart},
		{"observers-hidden", Unknown, checkObserversHidden, allRestarts},
		{"roles-hidden", Unknown, checkRolesHidden, allRestarts},
		{RolesAmbiguous, Degraded, checkRolesAmbiguous, allRestarts},
		{"snapshot-incomplete", Unknown, checkSnapshotIncomplete, allRestarts},
		{"no-partitions", Unknown, checkNoPartitions, allRestarts},
		{LeaderNotFetched, Degraded, checkLeaderNotFetched, otherRestarts},
		{"leader-suspected", Note, checkLeaderSuspected, noRestart},
		{LeaderIsolated, Note, checkLeaderIsolated, noRestart},
		{"broker-offline", Degraded, checkBrokerOffline, otherRestarts},
		{ElectionSuspect, Note, checkElectionSuspect, noRestart},
		{BrokerWithoutRack, Degraded, checkBrokerWithoutRack, otherRestarts},
		{"controller-offline", Degraded, checkControllerOffline, otherRestarts},
		{"node-unconfirmed", Unknown, checkNodeUnconfirmed, otherRestarts},
		{"broker-unresponsive", Degraded, checkBrokerUnresponsive, otherRestarts},
		{ControllerUnresponsive, Degraded, checkControllerUnresponsive, allRestarts},
		{NoQuorum, Failing, checkQuorumLost, allRestarts},
		{"broker-outdated", Degraded, checkBrokerOutdated, noRestart},
		{"file-unreadable", Degraded, checkFileUnreadable, allRestarts},
		{"files-differ", Degraded, checkFilesDiffer, allRestarts},
		{"guard-missing", Note, checkGuardMissing, noRestart},
		{"guard-off", Degraded, checkGuardOff, noRestart},
		{"broker-state-unknown", Unknown, checkBrokerStateUnknown, otherRestarts},
		{ClockBehind, Note, checkClockBehind, brokerRestarts},
		{ClockAhead, Note, checkClockAhead, noRestart},
		{"broker-clocks-differ", Note, checkBrokerClocksDiffer, noRestart},
	},
	OutageStage: {
		{BelowMinISR, Failing, checkBelowMinISR, noRestart},
		{NoLeader, Failing, checkNoLeader, noRestart},
		{MaxLagExceeded, Failing, checkMaxLagExceeded, noRestart},
		{LeaseExpired, Failing, checkLeaseExpired, allRestarts},
		{"writes-hanging", Failing, checkWritesHanging, otherRestarts},
		{"records-lost", Failing, checkRecordsLost, noRestart},
		{ReplicaDiverged, Degraded, checkReplicaDiverged, allRestarts},
		{"restore-blocked", Note, checkRestoreBlocked, noRestart},
		{"loss-uncertain", Note, checkLossUncertain, noRestart},
	},
	ReplicaStage: {
		{OwnThrottle, Note, checkOwnThrottle, noRestart},
		{LogDirectoryFailed, Degraded, checkLogDirectoryFailed, otherRestarts},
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
	RecoveryStage: {
		{ElectionOpen, Degraded, checkElectionOpen, noRestart},
		{AcceptanceOpen, Degraded, checkAcceptanceOpen, noRestart},
		{"note-unreadable", Unknown, checkNoteUnreadable, noRestart},
	},
	PlacementStage: {
		{DrainOpen, Note, checkDrainOpen, noRestart},
		{"rack-not-listed", Note, checkRackNotListed, noRestart},
		{"unprotected", Degraded, checkUnprotected, noRestart},
		{"replicas-missing", Degraded, checkReplicasMissing, noRestart},
		{"layout-drift", Note, checkLayoutDrift, noRestart},
		{"no-spare-replica", Risk, checkNoSpareReplica, noRestart},
		{"one-full-replica", Degraded, checkOneFullReplica, noRestart},
		{PromotionOpen, Note, checkPromotionOpen, noRestart},
	},
	ConfigStage: {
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
		{QuorumPlacement, Risk, checkQuorumPlacement, noRestart},
		{"promotion-ineffective", Risk, checkPromotionIneffective, noRestart},
		{"small-socket-buffers", Risk, checkSocketBuffers, noRestart},
		{"max-lag-one-copy", Risk, checkMaxLagOneCopy, noRestart},
		{"no-lease", Risk, checkNoLease, noRestart},
		{"unclean-election", Risk, checkUncleanElection, noRestart},
		{"tiered-storage", Risk, checkTieredStorage, noRestart},
		{"leftover-throttle", Risk, checkLeftoverThrottle, noRestart},
	},
}

// The IDs that other code refers to. Other findings need no constant.
const (
	AcceptanceOpen         ID = "acceptance-open"
	BelowMinISR            ID = "below-min-isr"
	BrokerWithoutRack      ID = "broker-without-rack"
	BrokerWrittenOff       ID = "broker-written-off"
	ClockAhead             ID = "controller-clock-ahead"
	ClockBehind            ID = "controller-clock-behind"
	ControllerUnresponsive ID = "controller-unresponsive"
	DrainOpen              ID = "drain-open"
	ElectionDue            ID = "election-due"
	ElectionOpen           ID = "election-open"
	ElectionSuspect        ID = "election-suspect"
	LeaderIsolated         ID = "leader-isolated"
	LeaderNotFetched       ID = "leader-not-fetched"
	LeaseExpired           ID = "lease-expired"
	LogDirectoryFailed     ID = "log-directory-failed"
	MaxLagExceeded         ID = "max-lag-exceeded"
	NoLeader               ID = "no-leader"
	PromotionOpen          ID = "promotion-open"
	OwnThrottle            ID = "own-throttle"
	NoQuorum               ID = "quorum-lost"
	QuorumPlacement        ID = "quorum-placement"
	ReplicaDiverged        ID = "replica-diverged"
	RolesAmbiguous         ID = "roles-ambiguous"
	SwitchoverOpen         ID = "switchover-open"
)

// runChecks runs all checks. If a broker lacks the patch, the observers are unknown, and the stages that depend on
// them are skipped.
func runChecks(f *Facts) Findings {
	findings := Findings{}
	for i := range stage(len(checks)) {
		if !f.knowsRoles() && slices.Contains([]stage{ReplicaStage, PlacementStage, ConfigStage}, i) {
			continue
		}
		for _, c := range f.Extension.checksOf(i) {
			if finding := c.Run(f); finding != nil {
				finding.ID = c.ID
				finding.Severity = c.Severity
				finding.stage = i
				finding.blocks = c.blocks
				if advise := f.advisor.Advice[c.ID]; advise != nil {
					advise(finding)
				}
				findings = append(findings, *finding)
			}
		}
	}
	return findings
}
