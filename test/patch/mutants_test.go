package patch_test

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/maventest"
)

// mutant is a deliberate defect in one hook (a named change that the patch makes to Kafka), which a test must detect.
// By default, the defect is that the hook is omitted.
type mutant struct {
	hook string
	// test is the Java test that must fail, as Class#method, or as Class#method(qualified types) if it has parameters.
	test string
	// If from is set, the mutant replaces it with to in the hook's code. This is for hooks that cannot be omitted because
	// the patch would not compile.
	from, to string
}

// mutants lists the mutants for each Kafka version. 'make mutation' runs them.
var mutants = map[string][]mutant{
	zooKeeperVersion: {
		{hook: "zk-config", test: "ZooKeeperTest#clusterDefaultsSelectTheObservers"},
		{hook: "zk-config-check", test: "ZooKeeperTest#invalidConfigsAreRejected"},
		{hook: "zk-handover", test: "ZooKeeperTest#anObserverHandsOverLeadership"},
		{hook: "zk-hold-config", test: "ZooKeeperTest#clusterDefaultsSetAndEndAHold"},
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
		{hook: "zk-placement", test: "ZooKeeperTest#placementAvoidsObserverBrokers"},
		{hook: "zk-reassignment", test: "ZooKeeperTest#reassignmentsWaitOnlyForObserversThatReplaceAReplica"},
		{hook: "zk-reassignment-add", test: "ZooKeeperTest#anAddedObserverIsOnlineAtOnce"},
		{hook: "reassignment", test: "ReassignmentTest#aReassignmentWaitsForTheReplicasThatItAdds"},
	},
	brokerVersion: {
		{hook: "read-replica", test: "PartitionTest#consumersMayFetchFromACaughtUpObserver"},
		{hook: "throttle", test: "PartitionTest#onlyALaggingObserverIsThrottled"},
		{
			hook: "gauges",
			test: "PartitionTest#gaugesReportTheObservers",
			from: "partition.isCaughtUpObserver(id)",
			to:   "partition.isObserver(id)",
		},
		{hook: "truncation-guard", test: "PartitionTest#anObserverSavesAndKeepsCommittedRecords"},
		{
			hook: "salvage",
			test: "PartitionTest#aFormerObserverSavesCommittedRecordsAndTruncates",
			from: "segments, from, cut",
			to:   "segments, Long.MaxValue, cut",
		},
		{
			hook: "salvage-wait",
			test: "PartitionTest#aTruncationWaitsForTheCopiesWithoutBlockingTheFetcher",
			from: "!isReadyToTruncate(topicPartition, truncationState)",
			to:   "truncationState.offset < 0",
		},
		{
			hook: "succession",
			test: "PartitionTest#aLeaderAfterAnOutageMayHaveLostTheTail",
			from: "leaderReplicaIdOpt.exists(_ >= 0)",
			to:   "true",
		},
		{
			hook: "read-stopped",
			test: "PartitionTest#anObserverThatIsCutOffSendsConsumersBack",
			from: "time.hiResClockMs - leaderAnsweredMs > replicaLagTimeMaxMs",
			to:   "false",
		},
		{hook: "isr-check", test: "ProposalTest#anObserverIsRejectedUntilTheFilesAgree"},
		{hook: "isr-check-min-isr", test: "PartitionTest#aProposalIncludesTheMinIsrOfTheLeader"},
		{hook: "isr-backoff", test: "PartitionTest#aRejectedFollowerIsProposedAgainAfterAtMostFiveSeconds"},
		{
			hook: "isr-hold",
			test: "PartitionTest#aPromotedObserverStaysForAWhileAfterAFullReplicaHasReturned",
			from: "observerIsr.onJoin(observerRoles, newInSyncReplicaId)",
			to:   "",
		},
		{
			hook: "write-gate",
			test: "WriteGateTest#writesNeedAnObserverWithinTheBound",
			from: "requiredAcks == -1",
			to:   "false",
		},
		{hook: "write-gate-state", test: "PartitionTest#clientsLearnOfRefusedWrites"},
		{
			hook: "failover-offset",
			test: "PartitionTest#aLeaderKnowsWhereAnExpiredEpochWasCut",
			from: "lostFrom(fetchEpoch) < fetchOffset",
			to:   "lostFrom(fetchEpoch) < 0",
		},
		{hook: "restore-epochs", test: "PartitionTest#aLogGetsItsEpochsBackFromItsBatches"},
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
		{hook: "guard-state", test: "PartitionTest#clientsLearnOfSavedRecords"},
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
			test: "PartitionTest#anObserverWaitsUntilItKnowsWhereTheLogsDiverge",
			from: "divergingEndOffsets --= postponed",
			to:   "",
		},
		{
			hook: "release",
			test: "PartitionTest#aReleaseAppliesOnlyToTheLossThatItNames",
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
		{hook: "isolation-metadata", test: "IsolationTest#anIsolatedBrokerNamesNoLeaderOfATopicWithALease"},
		{hook: "isolation-read", test: "IsolationTest#consumersLeaveButFollowersMayStillFetch"},
		{hook: "hold", test: "HoldTest#aHeldProducerCannotCommit"},
		{hook: "hold-config", test: "NodeTest#aHoldBeginsWithTheImageThatContainsIt"},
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
		{hook: "lease-clock", test: "NodeTest#metadataRenewsTheLeaseFromWhenItWasWritten"},
		{hook: "state", test: "PartitionTest#clientsLearnOfRefusedWrites"},
		{hook: "config-describe", test: "NodeTest#describingConfigsCopiesTheOverridesOnlyOnce"},
		{
			hook: "config-cache",
			test: "ControllerTest#aControllerTakesTheListFromItsLog",
			from: "observerConfig.set(Optional.empty())",
			to:   "observerConfig.get()",
		},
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
		{hook: "config-static", test: "NodeTest#staticObserverConfigsCauseAWarning"},
		{hook: "config-check", test: "ControllerTest#invalidConfigsAreRejected"},
		{hook: "config", test: "NodeTest#theObserversAreKnownBeforeThePartitions"},
		{
			hook: "controller-config",
			test: "OverrideTest#fencing",
			from: "this.observers = observers",
			to:   "this.observers = ObserverReplicas.NONE",
		},
		{hook: "leader-preferred", test: "ControllerTest#theFirstFullReplicaIsPreferred"},
		{hook: "leader", test: "ElectionTest#everyElectionFollowsTheRules"},
		{hook: "leader-unclean", test: "ElectionTest#everyElectionFollowsTheRules"},
		{hook: "initial-isr", test: "ControllerTest#newPartitionsStartWithoutObserversInTheirIsr"},
		{hook: "elr-assignment", test: "ReassignmentTest#whoLeavesTheAssignmentIsNoLongerEligible"},
		{hook: "reassignment-cancel", test: "OverrideTest#uncleanCancellation"},
		{hook: "placement", test: "PlacementTest#observersComeLast"},
		{hook: "isr-admission", test: "PartitionTest#anObserverStaysOutOfTheIsr"},
		{hook: "hw-wait", test: "PartitionTest#theHighWatermarkDoesNotWaitForAnObserver"},
		{hook: "under-replicated", test: "PartitionTest#aCaughtUpObserverIsNotMissing"},
		{hook: "delete-records", test: "PartitionTest#deletingRecordsDoesNotWaitForAnObserver"},
	},
	"4.3.1": {{hook: "reassignment", test: "ReassignmentTest#aReassignmentWaitsForTheReplicasThatItAdds"}},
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
	require.Positive(t, changes, "mutant %+v changes nothing in %s", m, plan.Target)
	files := slices.Clone(plan.Tree.Files)
	for i, f := range files {
		if f.Before != nil {
			var err error
			files[i].After, files[i].Edits, err = patch.Apply(f.Before, matches[f.Path])
			require.NoError(t, err)
		}
	}
	return files
}

// on returns the key under which the mutant's result for a Kafka version is stored.
func (m mutant) on(version string) evidence.Mutant {
	return evidence.Mutant{Hook: m.hook, Release: version, From: m.from, To: m.to, Test: m.test}
}

// everyMutant returns a result for each mutant, sorted by hook and Kafka version. A mutant that is missing from known
// gets the outcome NotRun.
func everyMutant(known []evidence.MutantResult) []evidence.MutantResult {
	var results []evidence.MutantResult
	for version, list := range mutants {
		for _, m := range list {
			result, found := lo.Find(known, func(r evidence.MutantResult) bool { return r.Mutant == m.on(version) })
			if !found {
				result = evidence.MutantResult{Mutant: m.on(version), Outcome: evidence.NotRun}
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

func TestEveryHookHasAMutant(t *testing.T) {
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	uncovered := map[string]bool{}
	for version := range maventest.Lock(t).Releases {
		for _, f := range catalog.For(maventest.Target(t, version)) {
			for _, hook := range f.Hooks {
				if hook.Place.Op != anchor.Import {
					uncovered[hook.ID] = true
				}
			}
		}
	}
	for version, list := range mutants {
		plan, _ := planOf(t, version)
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
			delete(uncovered, m.hook)
		}
	}
	assert.Empty(t, slices.Sorted(maps.Keys(uncovered)), "add a mutant for each hook, then run 'make update'")
}
