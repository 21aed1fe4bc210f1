package patch_test

import (
	"cmp"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/maventest"
)

// mutant is a deliberate defect in one hook (a named change that the patch makes to Kafka), which a test must detect.
// By default, the defect is that the hook is omitted.
type mutant struct {
	// hook is the name of a hook, or of a class that the patch adds.
	hook string
	// test is the Java test that must fail, as Class#method, or as Class#method(qualified types) if it has parameters.
	test string
	// If from is set, the mutant replaces it with to in the hook's code. This is for hooks that cannot be omitted because
	// the patch would not compile.
	from, to string
}

// mutants lists the mutants for each build. A hook that is the same in both profiles is mutated only in the minimal
// one. 'make mutation' runs them.
var mutants = map[build][]mutant{
	minimal(brokerVersion): {
		{
			hook: "gauges",
			test: "PartitionTest#gaugesReportTheObservers",
			from: "partition.isCaughtUpObserver(id)",
			to:   "partition.isObserver(id)",
		},
		{hook: "isr-check", test: "ProposalTest#anObserverIsRejectedUntilTheFilesAgree"},
		{hook: "isr-check-min-isr", test: "PartitionTest#aProposalIncludesTheMinIsrOfTheLeader"},
		{hook: "isr-backoff", test: "PartitionTest#aRejectedFollowerIsProposedAgainAfterAtMostFiveSeconds"},
		{hook: "reassignment-add", test: "ControllerTest#anAddedObserverDoesNotPassThroughTheIsr"},
		{hook: "elr-index", test: "ElrTest#aFormerMemberOfAClearedElrRegistersAfterTheTopicIsDeleted"},
		{hook: "elr-deleted-topic", test: "ImageTest#theElrIsClearedAfterATopicWasCreatedAndDeleted"},
		{
			hook: "lag",
			test: "PartitionTest#lagIsMeasuredInRecordsAndTime",
			from: "epochStartMs = currentTimeMs",
			to:   "epochStartMs = 0L",
		},
		{
			hook: "isr",
			test: "PartitionTest#aReplicaThatIsAddedIsNoObserverYet",
			from: "replicas.filter(assignment.isAddingReplica)",
			to:   "Array.empty[Int]",
		},
		{hook: "isr-eviction", test: "PartitionTest#observersLeaveTheIsrWhenTheOthersAreEnough"},
		{hook: "isr-prompt-eviction", test: "PartitionTest#aSurplusObserverLeavesAtItsNextFetch"},
		{hook: "config-type", test: "NodeTest#observerConfigsHaveAType"},
		{hook: "config-check", test: "ControllerTest#invalidConfigsAreRejected"},
		{hook: "config", test: "NodeTest#theObserversAreKnownBeforeThePartitions"},
		{
			hook: "controller-config",
			test: "RequestTest#fencing",
			from: "this.observers = observers",
			to:   "this.observers = ObserverReplicas.ofCluster()",
		},
		{hook: "leader-preferred", test: "ControllerTest#theFirstFullReplicaIsPreferred"},
		{hook: "leader", test: "ElectionTest#everyElectionFollowsTheRules"},
		{hook: "leader-unclean", test: "ElectionTest#everyElectionFollowsTheRules"},
		{hook: "initial-isr", test: "ControllerTest#newPartitionsStartWithoutObserversInTheirIsr"},
		{hook: "elr-assignment", test: "ReassignmentTest#whoLeavesTheAssignmentIsNoLongerEligible"},
		{hook: "reassignment-cancel", test: "RequestTest#uncleanCancellation"},
		{hook: "isr-admission", test: "PartitionTest#anObserverStaysOutOfTheIsr"},
		{hook: "hw-wait", test: "PartitionTest#theHighWatermarkDoesNotWaitForAnObserver"},
		{hook: "under-replicated", test: "PartitionTest#aCaughtUpObserverIsNotMissing"},
		{hook: "delete-records", test: "PartitionTest#deletingRecordsDoesNotWaitForAnObserver"},
		{hook: "isr-hold", test: "PartitionTest#aPromotedObserverStaysForAWhileAfterAFullReplicaHasReturned"},
		{hook: "state", test: "PartitionTest#clientsLearnTheProfileAndTheFile"},
		{
			hook: "refusal",
			test: "TruncationTest#aStoppedReplicaDoesNotFetch",
			from: "if (mustCompareEpochs(tp))",
			to:   "if (mustCompareEpochs(tp) && tp.partition < 0)",
		},
		{
			hook: "refusal",
			test: "TruncationTest#aStoppedReplicaFindsTheForkInSeveralRounds",
			from: "epochToCompare(tp, epoch)",
			to:   "epoch",
		},
		{
			hook: "ObserverTruncationGuard",
			test: "TruncationTest#anElectionDoesNotGiveUpTheRecordsAfterAnEarlierFork(long)",
			from: "log.empty(isAccepted &&",
			to:   "log.empty(isGivenUp &&",
		},
		{
			hook: "ObserverTruncationGuard",
			test: "TruncationTest#anOldCopyNeedsNoRecordThatWasGivenUp(java.lang.String,java.lang.String,long)",
			from: "if (isGivenUp && hasEarlierRound)",
			to:   "if (isAccepted && hasEarlierRound)",
		},
		{
			hook: "ObserverReleases",
			test: "TruncationTest#anElectionGivesUpOlderRecords(boolean,java.lang.String,java.lang.String,long)",
			from: "answerEpoch == lastEpoch",
			to:   "answerEpoch >= lastEpoch",
		},
		{
			hook: "ObserverTruncationGuard",
			test: "TruncationTest#anElectionGivesUpOlderRecords(boolean,java.lang.String,java.lang.String,long)",
			from: "askNext(leaderEpoch, election.epoch)",
			to:   "askNext(leaderEpoch, 1)",
		},
		{
			hook: "stored-configs",
			test: "StoredConfigsTest#anElectionWasReplacedOrRemoved(java.lang.String,boolean)",
			from: " || ObserverStoredConfigs.hasElections",
			to:   "",
		},
		{
			hook: "ObserverKeys",
			test: "TruncationTest#theOldCopyStaysIfItsOffsetsHaveAnotherEpoch" +
				"(java.lang.String,int,long,java.lang.String,boolean)",
			from: "epoch != old.epochAt(offset)",
			to:   "epoch > old.epochAt(offset)",
		},
		{
			hook: "ObserverOldCopy",
			test: "TruncationTest#aNewerValueReplacesNoOldCopyOnceCompactionIsOff",
			from: " || !isCompacted",
			to:   "",
		},
		{
			hook: "stored-configs",
			test: "StoredConfigsTest#theFirstRoundWaitsAlthoughItRemovesNoCommittedRecord",
			from: "answer.endOffset >= 0",
			to:   "answer.endOffset < -1",
		},
		{
			hook: "ObserverTombstones",
			test: "TombstonesTest#anAbsenceThatBeganBeforeCompactionCountsFromTheLastAppend(long,long)",
			from: "-lastAppendMs.getAsLong()",
			to:   "0",
		},
		{
			hook: "stored-configs",
			test: "StoredConfigsTest#aFetcherWaitsForTheFirstList",
			from: "!isPending.isDone || isPending.get",
			to:   "!isPending.isDone",
		},
		{
			hook: "probe",
			test: "TruncationTest#theLeaderIsAskedWhetherItHasAGap(java.lang.String,long,long,boolean)",
			from: "baseOffset < until",
			to:   "baseOffset <= until",
		},
		{
			hook: "tombstones",
			test: "TombstonesTest#aFullReplicaBehavesAsInKafka",
			from: "(isObserver(localBrokerId) ||",
			to:   "(true ||",
		},
		{
			hook: "tombstones",
			test: "TruncationTest#aFullReplicaStartsOverIfItMayHaveMissedACommit(java.lang.String,long,long)",
			from: "log.producerStateManager.firstUndecidedOffset.isPresent",
			to:   "false",
		},
		{
			hook: "tombstones",
			test: "TombstonesTest#aFullReplicaKeepsItsLogIfUncleanElectionsAreAllowed",
			from: "!log.config.uncleanLeaderElectionEnable &&",
			to:   "",
		},
		{
			hook: "start-over",
			test: "TombstonesTest#theOldCopyStaysUntilTheNewerValuesHaveArrived",
			from: "truncateFullyAndStartAt(0,",
			to:   "truncateTo(0,",
		},
		{hook: "set-aside", test: "TruncationTest#aReassignmentSetsAStoppedReplicaAside(boolean,boolean,boolean)"},
		{
			hook: "lost-start",
			test: "LostStartTest#followersKeepWhatTheLeaderHasLost",
			from: "first.min(start)",
			to:   "first.max(start)",
		},
		{hook: "recovery-error", test: "GuardTest#aFullDiskDoesNotEmptyALogAfterACrash(java.nio.file.Path)"},
		{
			hook: "lost-start",
			test: "LostStartTest#aFollowerKeepsWhatItSkipsUntilALeaderHasDeletedIt",
			from: "log.logEndOffset, getLeaderEpoch",
			to:   "0, getLeaderEpoch",
		},
		{hook: "time-index", test: "LostStartTest#aPaddedTimeIndexGetsTheTimeOfItsSegment"},
		{hook: "empty-log", test: "LostStartTest#anEmptyFollowerGoesBackToTheStart"},
		{hook: "move-restart", test: "TruncationTest#aMoveStartsAgainAfterARestart"},
		{hook: "epoch-starts", test: "TombstonesTest#theCleanerKeepsTheStartOfEachEpoch"},
		{
			hook: "abort-markers",
			test: "TombstonesTest#theCleanerKeepsAnAbortMarkerForAYear(org.apache.kafka.common.record.ControlRecordType," +
				"int,boolean,boolean)",
			from: "ofDays(365)",
			to:   "ofDays(0)",
		},
		{hook: "empty-tail", test: "TombstonesTest#aLogEndsAtItsLastRecordUnlessTheGapAfterItWasFlushed(boolean,long)"},
		{hook: "gaps", test: "TruncationTest#aCopyWithAGapIsUnfinished"},
		{hook: "move-files", test: "TruncationTest#aRefusalMovesToAnotherDirectory"},
		{
			hook: "placer",
			test: "PlacementTest#anObserverDoesNotReplaceABrokerThatIsShuttingDown",
			from: "limit(replicationFactor)",
			to:   "limit(0)",
		},
		{hook: "controller-switch", test: "ControllerSwitchTest#anUnansweredRequestGoesToTheNewControllerWithinASecond"},
		{
			hook: "controller-switch",
			test: "ControllerSwitchTest#aThreadThatHasNeverConnectedSurvivesTheChange",
			from: "scala.util.Try",
			to:   "identity",
		},

		// The code that the full profile replaces.
		{
			hook: "config-cache",
			test: "NodeTest#theControllerIgnoresAnImageThatLagsBehind",
			from: "new ObserverReplicas(new ObserverConfig(configurationControl.clusterConfig()))",
			to:   "ObserverReplicas.ofCluster()",
		},
		{
			hook: "placement",
			test: "PlacementTest#observersOnlyFillUp",
			from: "? listed : chosen",
			to:   "? chosen : chosen",
		},
		{hook: "placement", test: "PlacementTest#topicsAreSpreadOverTheObservers", from: "shuffle", to: "reverse"},
		{
			hook: "isr-rules",
			test: "PartitionTest#anObserverThatLeadsAsksForAnotherLeader",
			from: "localBrokerId",
			to:   "-1",
		},
		{
			hook: "succession",
			test: "TruncationTest#anElectedReplicaIsNoLongerStopped",
			from: "truncationGuard.onElected()",
			to:   "truncationGuard.isStopped()",
		},
		{
			hook: "succession",
			test: "TruncationTest#removingOnlyAGapLosesNothing",
			from: "_.baseOffset < until",
			to:   "_.baseOffset >= 0",
		},
		{hook: "restore-epochs", test: "GuardTest#aLogWithoutEpochsGetsThemBackFromItsBatches"},
		{hook: "truncation-guard", test: "TruncationTest#aTruncationWithoutEpochsIsRefusedToo"},
		{hook: "state-registry", test: "TruncationTest#aRefusalOutlastsLeadersCompactionARestartAndTheList"},
		{
			hook: "ObserverTruncationGuard",
			test: "GuardTest#aLogThatCannotHaveEpochsIsTruncated",
			from: " && log.lastEpoch() >= 0",
			to:   "",
		},
		{
			hook: "ObserverTruncationGuard",
			test: "TruncationTest#norCanACrashBeforeTheCheckpoint",
			from: "Math.max(storedCommitted.get(log.dir()), log.highWatermark())",
			to:   "log.highWatermark()",
		},
		{
			hook: "ObserverReleases",
			test: "TruncationTest#anElectionCoversAllRoundsOfATruncation",
			from: "entries.forEach(this::addElections)",
			to:   "accepted.addAll(entries)",
		},
		{
			hook: "ObserverConfig",
			test: "ConfigTest#aStoredInvalidValueKeepsTheLastValidOne",
			from: "current.brokerIds",
			to:   "null",
		},
		{
			hook: "ObserverReplicas",
			test: "PartitionTest#anObserverStaysOutOfTheIsr",
			from: "config == ObserverConfig.current && ",
			to:   "",
		},
		{
			hook: "ObserverState",
			test: "TruncationTest#aRefusalOutlastsLeadersCompactionARestartAndTheList",
			from: "replicas.accept(entries);",
			to:   "",
		},
	},
	minimal(zooKeeperVersion): {
		{hook: "zk-config", test: "ZooKeeperTest#clusterDefaultsSelectTheObservers"},
		{hook: "zk-config-check", test: "ZooKeeperTest#invalidConfigsAreRejected"},
		{hook: "zk-handover", test: "ZooKeeperTest#anObserverHandsOverLeadership"},
		{hook: "zk-initial-isr", test: "ZooKeeperTest#theInitialIsrExcludesObservers"},
		{
			hook: "zk-leader",
			test: "ZooKeeperTest#cleanElectionsRankObserversLast",
			from: `replicas.sortBy(ObserverReplicas.ofCluster.contains)`,
			to:   "replicas",
		},
		{hook: "zk-leader-preferred", test: "ZooKeeperTest#theFirstFullReplicaIsPreferred"},
		{hook: "zk-leader-unclean", test: "ZooKeeperTest#uncleanElectionsSkipObservers"},
		{hook: "zk-notify", test: "ZooKeeperTest#observersLearnOfNewPartitions"},
		{hook: "zk-placement", test: "ZooKeeperTest#anAddedPartitionGetsAtLeastAsManyFullReplicasAsTheFirst"},
		{hook: "zk-reassignment", test: "ZooKeeperTest#reassignmentsWaitOnlyForObserversThatReplaceAReplica"},
		{hook: "zk-reassignment-add", test: "ZooKeeperTest#anAddedObserverIsOnlineAtOnce"},
		{hook: "zk-restart", test: "ZooKeeperTest#aLeaderThatHasRestartedGetsANewEpoch(long, int)"},
		{hook: "reassignment", test: "ReassignmentTest#aReassignmentWaitsForTheReplicasThatItAdds"},
	},
	minimal("4.3.1"): {
		{hook: "reassignment", test: "ReassignmentTest#aReassignmentWaitsForTheReplicasThatItAdds"},
		{hook: "controller-switch", test: "ControllerSwitchTest#anUnansweredRequestGoesToTheNewControllerWithinASecond"},
		{
			hook: "controller-switch",
			test: "ControllerSwitchTest#aThreadThatHasNeverConnectedSurvivesTheChange",
			from: "IllegalStateException",
			to:   "ArithmeticException",
		},
	},
	minimal("4.4.0"): {{hook: "cordon", test: "PlacementTest#aCordonedBrokerKeepsItsReplicasButGetsNoMore"}},
	full(brokerVersion): {
		{
			hook: "epoch-ends",
			test: "FullPartitionTest#onlyCompactionExplainsAMissingEpoch(java.lang.String,long,long)",
			from: "leaderEpochEnds = fetchedEpochs",
			to:   "leaderEpochEnds = Map.empty",
		},
		{hook: "read-replica", test: "FullPartitionTest#consumersMayFetchFromACaughtUpObserver"},
		{hook: "throttle", test: "FullPartitionTest#onlyALaggingObserverIsThrottled"},
		{hook: "truncation-guard", test: "FullPartitionTest#anObserverSavesAndKeepsCommittedRecords"},
		{
			hook: "salvage",
			test: "FullPartitionTest#aFormerObserverSavesCommittedRecordsAndTruncates",
			from: "segments, from, cut",
			to:   "segments, Long.MaxValue, cut",
		},
		{
			hook: "salvage-wait",
			test: "FullPartitionTest#aTruncationWaitsForTheCopiesWithoutBlockingTheFetcher",
			from: "!isReadyToTruncate(topicPartition, truncationState)",
			to:   "truncationState.offset < 0",
		},
		{
			hook: "succession",
			test: "FullPartitionTest#aLeaderAfterAnOutageMayHaveLostTheTail",
			from: "leaderReplicaIdOpt.exists(_ >= 0)",
			to:   "true",
		},
		{
			hook: "read-stopped",
			test: "FullPartitionTest#anObserverThatIsCutOffSendsConsumersBack",
			from: "time.hiResClockMs - leaderAnsweredMs > replicaLagTimeMaxMs",
			to:   "false",
		},
		{
			hook: "write-gate",
			test: "WriteGateTest#writesNeedAnObserverWithinTheBound",
			from: "requiredAcks == -1",
			to:   "false",
		},
		{hook: "write-gate-state", test: "FullPartitionTest#clientsLearnOfRefusedWrites"},
		{
			hook: "failover-offset",
			test: "FullPartitionTest#aLeaderKnowsWhereAnExpiredEpochWasCut",
			from: "lostFrom(fetchEpoch) < fetchOffset",
			to:   "lostFrom(fetchEpoch) < 0",
		},
		{
			hook: "succession",
			test: "GuardTest#soDoesTheFollowerOfItsSuccessor",
			from: "partitionState.isr.contains(id)",
			to:   "id < 0",
		},
		{
			hook: "truncation-guard",
			test: "GuardTest#aLogThatCannotHaveEpochsIsTruncated",
			from: "lastEpoch >= 0",
			to:   "true",
		},
		{hook: "restore-epochs", test: "FullPartitionTest#aLogGetsItsEpochsBackFromItsBatches"},
		{
			hook: "lineage",
			test: "LineageTest#anUncleanElectionStartsANewLineage",
			from: "isUncleanElection || ",
			to:   "",
		},
		{hook: "lineage-fetch", test: "LineageTest#aCleanElectionContinuesTheLineage"},
		{hook: "lineage-report", test: "LineageTest#aCleanElectionContinuesTheLineage"},
		{hook: "lineage-session", test: "LineageTest#anUnansweredSessionEndsTheLineage"},
		{hook: "lineage-truncate", test: "LineageTest#aTruncationEndsTheLineage"},
		{hook: "guard-state", test: "FullPartitionTest#clientsLearnOfSavedRecords"},
		{hook: "write-gate-fetch", test: "WriteGateTest#anObserverThatIsOneFetchBehindIsWithinTheBound"},
		{hook: "write-gate-epoch", test: "WriteGateTest#aMissedElectionNeedsNewEvidenceOfTheLag"},
		{
			hook: "recovery-commit",
			test: "WriteGateTest#aRecoveryCommitsWithoutAFetch",
			from: "inRecovery = true",
			to:   "inRecovery = false",
		},
		{
			hook: "lease-commit",
			test: "WriteGateTest#aLeaderWithoutALeaseCommitsNothing",
			from: "if (observerWriteGate.isLeaseExpired) return leaderLog.highWatermark < leaderLog.logEndOffset",
			to:   "",
		},
		{hook: "lease-pending", test: "WriteGateTest#aWriteThatWaitsFailsWhenTheLeaseExpires"},
		{
			hook: "divergence",
			test: "FullPartitionTest#anObserverWaitsUntilItKnowsWhereTheLogsDiverge",
			from: "divergingEndOffsets --= postponed",
			to:   "",
		},
		{
			hook: "release",
			test: "FullPartitionTest#aReleaseAppliesOnlyToTheLossThatItNames",
			from: "isReleased &&",
			to:   "",
		},
		{hook: "fencing", test: "FencingTest#theLeaseRunsFromWhenTheFetcherHasStopped"},
		{
			hook: "gossip",
			test: "IsolationTest#onlyABrokerTakesPartInTheGossip",
			from: " && isFromBroker",
			to:   "",
		},
		{hook: "lease-terms", test: "FencingTest#aNewLeaseNeedsANewConfirmation"},
		{hook: "lease-terms-config", test: "FencingTest#aLeaseThatIsLiftedAndRestoredInOneBatchNeedsANewConfirmation"},
		{hook: "lease-terms-assignment", test: "FencingTest#aReplicaThatIsRemovedAndAddedInOneBatchNeedsANewConfirmation"},
		{
			hook: "isolation",
			test: "IsolationTest#anIsolatedBrokerDisconnectsAClientThatAsksAgain",
			from: "if ObserverIsolation.isPossible",
			to:   "if !ObserverIsolation.isPossible",
		},
		{
			hook: "isolation",
			test: "IsolationTest#aTransactionalProducerIsSentToAnotherLeader",
			from: "NOT_LEADER_OR_FOLLOWER",
			to:   "NOT_ENOUGH_REPLICAS",
		},
		{
			hook: "isolation",
			test: "IsolationTest#aTransactionalProducerIsSentToAnotherCoordinator",
			from: "COORDINATOR_NOT_AVAILABLE",
			to:   "CONCURRENT_TRANSACTIONS",
		},
		{hook: "isolation-metadata", test: "IsolationTest#anIsolatedBrokerNamesNoLeaderOfATopicWithALease"},
		{hook: "isolation-read", test: "IsolationTest#consumersLeaveButFollowersMayStillFetch"},
		{hook: "hold", test: "HoldTest#aHeldProducerCannotCommit"},
		{hook: "hold-config", test: "FullNodeTest#aHoldBeginsWithTheImageThatContainsIt"},
		{
			hook: "hold-fence",
			test: "HoldCoordinatorTest#fencingAnIdleProducerUsesUpItsEpochs",
			from: `if (ObserverHold.isSet)`,
			to:   `if (!ObserverHold.isSet)`,
		},
		{hook: "hold-fenced-error", test: "HoldCoordinatorTest#theOldProducerLearnsThatItIsFenced"},
		{hook: "hold-fetch", test: "HoldTest#aHeldConsumerFindsNoRecords"},
		{hook: "hold-markers", test: "HoldTest#onlyHeldMarkersAreRejected"},
		{hook: "hold-markers", test: "HoldTest#onlyHeldMarkersAreRejected", from: "== 0 &&", to: "< 0 &&"},
		{
			hook: "hold-timeout",
			test: "HoldCoordinatorTest#aHeldTransactionTimesOutInTheLastEpoch" +
				"(org.apache.kafka.server.common.TransactionVersion)",
		},
		{hook: "lease-clock", test: "FullNodeTest#metadataRenewsTheLeaseFromWhenItWasWritten"},
		{hook: "config", test: "NodeTest#theObserversAreKnownBeforeThePartitions"},
		{hook: "reassignment-add", test: "ControllerTest#anAddedObserverDoesNotPassThroughTheIsr"},
		{hook: "config-describe", test: "FullNodeTest#describingConfigsCopiesTheOverridesOnlyOnce"},
		{
			hook: "config-cache",
			test: "ControllerTest#aControllerTakesTheListFromItsLog",
			from: "observerConfig.set(Optional.empty())",
			to:   "observerConfig.get()",
		},
		{hook: "config-static", test: "FullNodeTest#staticObserverConfigsCauseAWarning"},
		{
			hook: "placement",
			test: "PlacementTest#observersComeLast",
			from: "placement.isLeftToKafka()",
			to:   "true",
		},
		{
			hook: "isr-rules",
			test: "FullPartitionTest#promotionRestoresTheRackThatTheIsrHasLost",
			from: "ObserverPromotion(",
			to:   "ObserverIsr(",
		},
		{hook: "state-registry", test: "PartitionTest#clientsLearnTheProfileAndTheFile"},
	},
	full(zooKeeperVersion): {
		{hook: "zk-config", test: "ZooKeeperTest#clusterDefaultsSelectTheObservers"},
		{hook: "zk-reassignment", test: "ZooKeeperTest#reassignmentsWaitOnlyForObserversThatReplaceAReplica"},
		{hook: "zk-hold-config", test: "ZooKeeperHoldTest#clusterDefaultsSetAndEndAHold"},
	},
}

// apply returns the files of plan with the defect, in the same order. It leaves plan unchanged.
func (m mutant) apply(t testing.TB, plan *patch.Plan) []patch.File {
	t.Helper()
	matches := map[string][]anchor.Match{}
	changes := 0
	for _, match := range plan.Matches {
		if match.Hook == m.hook && strings.Contains(match.Body, m.from) {
			changes++
			if m.from == "" {
				continue
			}
			match.Body = strings.ReplaceAll(match.Body, m.from, m.to)
		}
		matches[match.Path] = append(matches[match.Path], match)
	}
	files := slices.Clone(plan.Tree.Files)
	for i, f := range files {
		if f.Before != nil {
			var err error
			files[i].After, files[i].Edits, err = patch.Apply(f.Before, matches[f.Path])
			require.NoError(t, err)
		} else if className(f.Path) == m.hook {
			changes += strings.Count(string(f.After), m.from)
			files[i].After = []byte(strings.ReplaceAll(string(f.After), m.from, m.to))
		}
	}
	require.Positive(t, changes, "mutant %+v changes nothing in %s", m, plan.Target)
	return files
}

func className(file string) string { return strings.TrimSuffix(path.Base(file), ".java") }

// mutatedBuilds returns the keys of mutants in a fixed order.
func mutatedBuilds() []build {
	return slices.SortedFunc(maps.Keys(mutants), func(a, b build) int {
		return cmp.Or(cmp.Compare(a.version, b.version), cmp.Compare(a.profile, b.profile))
	})
}

// on returns the key under which the mutant's result for a build is stored.
func (m mutant) on(b build) evidence.Mutant {
	return evidence.Mutant{Hook: m.hook, Release: b.version, Profile: b.profile, From: m.from, To: m.to, Test: m.test}
}

// everyMutant returns a result for each mutant, sorted by hook and Kafka version. A mutant that is missing from known
// gets the outcome NotRun.
func everyMutant(known []evidence.MutantResult) []evidence.MutantResult {
	var results []evidence.MutantResult
	for _, b := range mutatedBuilds() {
		for _, m := range mutants[b] {
			result, found := lo.Find(known, func(r evidence.MutantResult) bool { return r.Mutant == m.on(b) })
			if !found {
				result = evidence.MutantResult{Mutant: m.on(b), Outcome: evidence.NotRun}
			}
			results = append(results, result)
		}
	}
	slices.SortStableFunc(results, func(a, b evidence.MutantResult) int {
		return cmp.Or(cmp.Compare(a.Hook, b.Hook), cmp.Compare(a.Release, b.Release))
	})
	return results
}

// 'make update' stores a new mutant as not run, and all mutants after a change to the Java tests. That appears in the
// documentation, and blocks a release of this project.
func TestStoredResultListsEveryMutant(t *testing.T) {
	var stored evidence.Mutation
	require.NoError(t, evidence.LoadSuite(evidenceDir, &stored))
	forgetIfTestsChanged(t, &stored)
	stored.Results = everyMutant(stored.Results)
	text, err := evidence.MarshalSuite(stored)
	require.NoError(t, err)
	golden.Assert(t, evidence.SuitePath(evidenceDir, stored), string(text))
}

// needMutants returns, by profile, the names that need a mutant on a Kafka version. For the minimal profile, those are
// all hooks and replaced classes. For the full profile, they are the hooks with any other code.
func needMutants(t *testing.T, catalog *anchor.Catalog, version string) map[versions.Profile][]string {
	names := map[versions.Profile][]string{}
	type hunk struct{ path, id, code string }
	seen := map[hunk]bool{}
	classes := map[string]string{}
	for _, b := range []build{minimal(version), full(version)} {
		target := b.target(t)
		for _, f := range catalog.For(target) {
			if replaced, found := classes[f.Path]; found && replaced != string(f.New) {
				names[versions.Minimal] = append(names[versions.Minimal], className(f.Path))
			}
			classes[f.Path] = string(f.New)

			for _, hook := range f.Hooks {
				key := hunk{f.Path, hook.ID, hook.PlaceIn(target).Body}
				if hook.Place.Op != anchor.Import && !seen[key] {
					names[b.profile] = append(names[b.profile], hook.ID)
				}
				seen[key] = true
			}
		}
	}
	return names
}

func TestEveryHookHasAMutant(t *testing.T) {
	catalog := readCatalog(t)
	uncovered := map[string]bool{}
	for version := range maventest.Lock(t).Releases {
		for profile, names := range needMutants(t, catalog, version) {
			for _, name := range names {
				uncovered[string(profile)+"/"+name] = true
			}
		}
	}
	for b, list := range mutants {
		plan, _ := planOf(t, b)
		for _, m := range list {
			m.apply(t, plan)
			class, method, _ := strings.Cut(m.test, "#")
			file, _ := findTestClass(t, class)
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			name, _, listsTypes := strings.Cut(method, "(")
			assert.Equal(t, 1, strings.Count(string(text), "void "+name+"("), "no test %s", m.test)
			hasParameters := !strings.Contains(string(text), "void "+name+"()")
			assert.Equal(t, hasParameters, listsTypes, "JUnit finds %s only with the types of its parameters", m.test)
			delete(uncovered, string(b.profile)+"/"+m.hook)
		}
	}
	assert.Empty(t, slices.Sorted(maps.Keys(uncovered)), "add a mutant for each hook, then run 'make update'")
}
