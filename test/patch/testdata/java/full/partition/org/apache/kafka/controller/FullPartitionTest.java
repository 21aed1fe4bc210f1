/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

import kafka.server.ReplicaFetcherThread;
import kafka.server.ReplicaQuota;

import org.apache.kafka.common.Node;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.OffsetForLeaderEpochResponseData.EpochEndOffset;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.common.replica.ClientMetadata.DefaultClientMetadata;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverTruncationGuard;
import org.apache.kafka.metadata.observer.ObserverTruncationGuard.Tail;
import org.apache.kafka.server.storage.log.FetchIsolation;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogReadInfo;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/** What the full profile adds to {@link PartitionTest}. */
public class FullPartitionTest extends FullPartitionFixture {
    @Test
    public void aTopicMayHaveNoObservers() {
        configure(Map.of("observer.broker.ids", "104", override("broker.ids"), ""));
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals());
    }

    @Test
    public void promotionRestoresTheRackThatTheIsrHasLost() {
        ObserverConfig.update(Map.of("observer.broker.ids", "103,104", "observer.promotion", "under-min-isr"), inRacks("abab"));
        lead(List.of(LEADER, 102, 103, 104), List.of(), List.of(), LEADER, 103);
        fetch(104);
        assertEquals(isr(LEADER, 103, 104), proposals(), "the local observer was faster");
    }

    @Test
    public void aSecondObserverIsNotPromotedForARackThatTheIsrHas() {
        ObserverConfig.update(Map.of("observer.broker.ids", "103,104", "observer.promotion", "under-min-isr"), inRacks("abab"));
        lead(List.of(LEADER, 102, 103, 104), List.of(), List.of(), LEADER, 104);
        fetch(103);
        assertEquals(List.of(), proposals());
    }

    @Test
    public void anUnregisteredObserverIsNoMissingFullReplica() {
        ObserverConfig.update(Map.of("observer.racks", "b", "observer.promotion", "under-replicated"), inRacks("aab "));
        lead(List.of(LEADER, 102, 103, 104), List.of(), List.of(), LEADER, 102);
        fetch(103);
        assertEquals(List.of(), proposals());
    }

    @Test
    public void clientsLearnOfRefusedWrites() {
        leadWithBound();
        withReplicaManager(replicas -> {
            assertEquals(Map.of("refused." + topicPartition(), "observer.max.lag.ms"), describe());
            fetch(104);
            assertEquals(Map.of(), describe());
            assertEquals(Set.of("generation", "time.ms"), describe("observer.state").keySet());
        });
        assertEquals(Map.of(), describe("observer.state"), "removed on shutdown");
    }

    @Test
    public void clientsLearnTheProfileWithoutTheOtherEntries() {
        leadWithBound();
        withReplicaManager(replicas -> {
            Map<String, String> node = describeAll("observer.state.node");
            node.remove("node.file");
            assertEquals(Map.of("node.profile", "full", "node.problem", ""), node);
        });
    }

    @Test
    public void clientsLearnOfCleanElectionsOnRequest() {
        String entry = "clean-since." + topicPartition();
        String[] keys = {"observer.state", "observer.state.clean-since"};
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        withReplicaManager(replicas -> {
            assertFalse(describe(keys).containsKey(entry));

            elect(3, LeaderRecoveryState.RECOVERED, LEADER, 102);
            assertEquals("1", describe(keys).get(entry));
            assertFalse(describe("observer.state").containsKey(entry));
            assertFalse(describe().containsKey(entry));

            elect(4, LeaderRecoveryState.RECOVERING, LEADER);
            assertFalse(describe(keys).containsKey(entry));
        });
    }

    @Test
    public void clientsLearnOfSavedRecords() {
        configure(Map.of("observer.broker.ids", "101"));
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        withReplicaManager(replicas -> {
            Map<String, String> state = describe();
            assertEquals("2:0:saved", state.remove("diverged." + topicPartition()));
            assertEquals(List.of(String.valueOf(savedBytes())), List.copyOf(state.values()));
            String name = state.keySet().iterator().next();
            assertTrue(name.matches("saved(\\.-?\\d+){3}\\." + topicId().get() + "\\." + topicPartition()), name);
            assertEquals(Map.of(), describe("log.retention.ms"));
        });
    }

    @Test
    public void racksFollowTheBrokerRegistrations() {
        Map<String, String> configs = Map.of("observer.racks", "a", override("racks"), "b");
        ObserverConfig.update(configs, inRacks("cccb"));
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(104);
        assertEquals(List.of(), proposals());
        ObserverConfig.update(configs, inRacks("ccca"));
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals());
    }

    @Test
    public void consumersMayFetchFromACaughtUpObserver() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        when(metadataCache().getPartitionReplicaEndpoints(any(), any()))
            .thenReturn(Map.of(104, new Node(104, "localhost", 9092, "remote")));
        var client = new DefaultClientMetadata("remote", "consumer", null, null, "PLAINTEXT");
        withReplicaManager(replicas -> {
            fetch(104);
            assertEquals(Option.apply(104), replicas.findPreferredReadReplica(partition(), client, -1, 0, 0));
            time().sleep(60_000);
            assertEquals(Option.empty(), replicas.findPreferredReadReplica(partition(), client, -1, 0, 0));
        });
    }

    @Test
    public void onlyALaggingObserverIsThrottled() {
        lead(List.of(LEADER, 102, 103, 104), List.of(), List.of(), LEADER, 102);
        ReplicaQuota quota = mock();
        when(quota.isThrottled(any())).thenReturn(true);
        when(quota.isQuotaExceeded()).thenReturn(true);
        withReplicaManager(replicas -> {
            fetch(104);
            append();
            assertTrue(replicas.shouldLeaderThrottle(quota, partition(), 103), "a full replica outside the ISR");
            assertFalse(replicas.shouldLeaderThrottle(quota, partition(), 104));
            time().sleep(60_000);
            assertTrue(replicas.shouldLeaderThrottle(quota, partition(), 104));
        });
    }

    @Test
    public void gaugesReportADivergedLog() {
        configure(Map.of("observer.broker.ids", "101"));
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        withReplicaManager(replicas -> {
            assertEquals(1, gauges().get("DivergedCount"));
            assertEquals((int) savedBytes(), gauges().get("SavedBytes"));
        });
    }

    @Test
    public void withNothingConfiguredTruncationSavesNothing() {
        configure(Map.of());
        truncateCommittedRecords();
        assertEquals(0, partition().localLogOrException().logEndOffset());
        assertEquals(0, savedBytes());
    }

    @Test
    public void anObserverSavesAndKeepsCommittedRecords() {
        configure(Map.of("observer.broker.ids", "101"));
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        assertEquals(10, partition().localLogOrException().logEndOffset());
        assertEquals(partition().localLogOrException().size(), savedBytes());
    }

    @Test
    public void aFormerObserverSavesCommittedRecordsAndTruncates() {
        configure(Map.of("observer.broker.ids", ""));
        truncateCommittedRecords();
        assertEquals(0, partition().localLogOrException().logEndOffset());
        assertTrue(savedBytes() > 0);
    }

    @Test
    public void aTruncationWaitsForTheCopiesWithoutBlockingTheFetcher() throws Exception {
        configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        follow(5, 102);
        ReplicaFetcherThread fetcher = fetcher();
        var leaderEnd = asScala(Map.of(topicPartition(), new EpochEndOffset().setLeaderEpoch(1).setEndOffset(0)));
        CompletableFuture<Void> copying = new CompletableFuture<>();
        copier().execute(copying::join);
        try {
            assertTimeoutPreemptively(Duration.ofSeconds(30), () -> fetcher.truncateOnFetchResponse(leaderEnd));
        } finally {
            copying.complete(null);
        }
        assertEquals(10, logEnd());
        assertFalse(failedPartitions.contains(topicPartition()));
        assertFalse(partition().truncationGuard().isStopped());
        awaitCopies();
        fetcher.truncateOnFetchResponse(leaderEnd);
        assertEquals(0, logEnd());
        assertTrue(savedBytes() > 0);
    }

    /** The leader's log end, where the logs diverge, moves on. Once it has passed this replica's, the fetch succeeds. */
    @Test
    public void aLossWithinTheLeaderEpochIsTruncatedAtOnce() {
        configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        follow(1, 102);
        fetcher().truncateOnFetchResponse(
            asScala(Map.of(topicPartition(), new EpochEndOffset().setLeaderEpoch(1).setEndOffset(0))));
        assertEquals(0, logEnd());
        assertTrue(savedBytes() > 0);
    }

    /** This broker has led as an observer, and has 10 records above its high watermark. Returns whether it saves them. */
    private boolean savesItsTailAfter(Runnable leaderChanges) {
        lead(List.of(LEADER, 102, 103), List.of(), List.of(), LEADER, 102);
        leaderChanges.run();
        truncate();
        assertEquals(0, logEnd());
        return savedBytes() > 0;
    }

    @Test
    public void cleanLeaderChangesSaveNothing() {
        configure(Map.of("observer.broker.ids", "101"));
        assertFalse(savesItsTailAfter(() -> {
            follow(2, 102);
            follow(3, 103);
        }));
    }

    @Test
    public void aLeaderAfterAnOutageMayHaveLostTheTail() {
        configure(Map.of("observer.broker.ids", "101"));
        assertTrue(savesItsTailAfter(() -> {
            follow(2, -1);
            follow(3, 102);
        }));
    }

    @Test
    public void aLeaderChangeThatTheObserverHasMissedMayHaveLostTheTail() {
        configure(Map.of("observer.broker.ids", "101"));
        assertTrue(savesItsTailAfter(() -> follow(3, 102)));
    }

    @Test
    public void anUncleanElectionMayHaveLostTheTail() {
        configure(Map.of("observer.broker.ids", "101"));
        assertTrue(savesItsTailAfter(() -> follow(2, 103, LeaderRecoveryState.RECOVERING)));
    }

    @Test
    public void withZooKeeperEveryLeaderChangeMayHaveLostTheTail() {
        ObserverConfig.update(Map.of("observer.broker.ids", "101"), null);
        assertTrue(savesItsTailAfter(() -> follow(2, 102)));
    }

    /** Whether this follower answers a consumer itself. Otherwise it must name its leader, 102. */
    private boolean servesConsumers() {
        var client = new DefaultClientMetadata("remote", "consumer", null, null, "PLAINTEXT");
        List<Option<Object>> preferred = new ArrayList<>();
        withReplicaManager(replicas -> preferred.add(replicas.findPreferredReadReplica(partition(), client, -1, 0, 0)));
        assertTrue(preferred.get(0).forall(id -> id.equals(102)), preferred.toString());
        return preferred.get(0).isEmpty();
    }

    /** A new fetcher sends one request. An idle partition is not in the response. */
    private void fetchFromLeader(boolean answers) {
        ReplicaFetcherThread fetcher = fetcher();
        if (!answers) {
            when(fetcher.leader().fetch(any())).thenThrow(new IllegalStateException("disconnected"));
        }
        var data = new FetchRequest.PartitionData(topicId().get(), 10, 0, 1000, Optional.of(2));
        fetcher.processFetchRequest(Map.of(topicPartition(), data), null);
    }

    @Test
    public void anObserverThatIsCutOffSendsConsumersBack() {
        configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        follow(2, 102);
        assertTrue(servesConsumers());
        time().sleep(partition().replicaLagTimeMaxMs() + 1);
        fetchFromLeader(false);
        assertFalse(servesConsumers());
        fetchFromLeader(true);
        assertTrue(servesConsumers());
        time().sleep(partition().replicaLagTimeMaxMs() + 1);
        configure(Map.of("observer.broker.ids", ""));
        assertTrue(servesConsumers(), "a full replica behaves as in stock Kafka");
    }

    @Test
    public void aDivergedObserverSendsConsumersBack() {
        configure(Map.of("observer.broker.ids", "101"));
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        assertFalse(servesConsumers());
    }

    @Test
    public void aFetchThatAShutdownAbortsIsNoAnswer() {
        configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        follow(2, 102);
        time().sleep(partition().replicaLagTimeMaxMs() + 1);

        ReplicaFetcherThread fetcher = fetcher();
        when(fetcher.leader().fetch(any())).thenThrow(new IllegalStateException("closed"));
        fetcher.initiateShutdown();
        var data = new FetchRequest.PartitionData(topicId().get(), 10, 0, 1000, Optional.of(2));
        fetcher.processFetchRequest(Map.of(topicPartition(), data), null);

        assertFalse(servesConsumers());
    }

    @Test
    public void aLateResponseOfTheFormerLeaderDoesNotEndAStop() {
        configure(Map.of("observer.broker.ids", "101"));
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);

        ReplicaFetcherThread former = fetcher();
        former.removeAllPartitions();
        var data = new FetchRequest.PartitionData(topicId().get(), 10, 0, 1000, Optional.of(1));
        former.processFetchRequest(Map.of(topicPartition(), data), null);

        assertTrue(partition().truncationGuard().isStopped());
    }

    /** The leader has had epoch 2, which this replica lacks, so finding the end of epoch 1 takes another request. */
    @Test
    public void anObserverWaitsUntilItKnowsWhereTheLogsDiverge() {
        configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        append();
        var tail = MemoryRecords.withRecords(20L, Compression.NONE, 3, new SimpleRecord(new byte[1]));
        partition().localLogOrException().appendAsFollower(tail, 3);
        fetch(102, logEnd(), 0);
        follow(4, 102);

        fetchDiverging(new EpochEndOffset().setErrorCode(Errors.NETWORK_EXCEPTION.code()));
        assertFalse(partition().truncationGuard().isStopped());
        assertEquals(21, logEnd());

        fetchDiverging(new EpochEndOffset().setLeaderEpoch(1).setEndOffset(10));
        assertEquals(10, partition().truncationGuard().stop().from);
    }

    @Test
    public void theActiveSegmentOfACopyMayHaveBeenCompacted() {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        ObserverTruncationGuard.Stop atTheStart = mock();
        assertNotEquals(Tail.COMPACTED, partition().tailOf(atTheStart));

        var records = MemoryRecords.withRecords(20L, Compression.NONE, 4, new SimpleRecord(new byte[1], new byte[1]));
        var data = new FetchResponseData.PartitionData().setRecords(records).setHighWatermark(21);
        fetcher().processPartitionData(topicPartition(), logEnd(), 4, data.setLogStartOffset(0));

        assertEquals(Tail.COMPACTED, partition().tailOf(atTheStart));
    }

    private void fetchDiverging(EpochEndOffset endOfFirstEpoch) {
        ReplicaFetcherThread fetcher = fetcher();
        var diverging = new FetchResponseData.PartitionData()
            .setDivergingEpoch(new FetchResponseData.EpochEndOffset().setEpoch(2).setEndOffset(30));
        when(fetcher.leader().fetch(any())).thenReturn(Map.of(topicPartition(), diverging));
        when(fetcher.leader().fetchEpochEndOffsets(any())).thenReturn(Map.of(topicPartition(), endOfFirstEpoch));

        var data = new FetchRequest.PartitionData(topicId().get(), logEnd(), 0, 1000, Optional.of(4));
        fetcher.processFetchRequest(Map.of(topicPartition(), data), null);
        awaitCopies();
    }

    /** Each failover is LEADER_EPOCH:OFFSET. */
    private void noteFailovers(String observers, String... failovers) {
        String entry = "," + topicId().get() + ":0:";
        String list = "malformed" + entry + String.join(entry, failovers);
        configure(Map.of("observer.broker.ids", observers, "observer.note.failovers.0", list));
    }

    @Test
    public void afterAFailoverAnObserverKeepsWhatItsCheckpointMissed() {
        noteFailovers("101", "2:0");
        assertThrows(IllegalStateException.class, () -> savesItsTailAfter(() -> follow(3, 102)));
        assertEquals(10, logEnd());
    }

    @Test
    public void anElectionAfterAFailoverStopsNoObserver() {
        noteFailovers("101", "0:0");
        assertTrue(savesItsTailAfter(() -> follow(3, 102)));
    }

    @Test
    public void retentionSparesWhatAFailoverHasLost() throws Exception {
        noteFailovers("101", "1:0");
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        partition().localLogOrException().updateConfig(new LogConfig(Map.of("retention.bytes", "0")));
        assertEquals(0, partition().localLogOrException().deleteOldSegments());
    }

    /** Returns where the leader tells a follower that its log has diverged, or -1. */
    private long divergenceOf(int lastEpoch, long logEnd) {
        var log = partition().localLogOrException();
        var read = assertDoesNotThrow(() -> (LogReadInfo) Reflect.call(partition(), "readRecords", log,
            Optional.of(lastEpoch), logEnd, Optional.empty(), 1000, FetchIsolation.LOG_END, true));
        return read.divergingEpoch.map(epoch -> epoch.endOffset()).orElse(-1L);
    }

    @Test
    public void aLeaderKnowsWhereAnExpiredEpochWasCut() {
        noteFailovers("104", "0:3", "1:6");
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(102);
        elect(2, LeaderRecoveryState.RECOVERED, LEADER, 102);
        assertEquals(10, divergenceOf(1, 12), "the log takes precedence while it has the epoch");

        partition().deleteRecordsOnLeader(10);
        for (long logEnd : List.of(8, 10, 12)) {
            assertEquals(3, divergenceOf(0, logEnd));
            assertEquals(6, divergenceOf(1, logEnd));
        }

        noteFailovers("104", "0:6", "1:3");
        assertEquals(6, divergenceOf(0, 8), "a reversed failover has restored the older log");
        assertEquals(3, divergenceOf(1, 8));
    }

    /** Leads with offsets 0 to 9 in epoch 1, and one more record after a hole that compaction has left. */
    private void leadCompactedCopy(int epochOfOffset25) {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        var batch = MemoryRecords.withRecords(25L, Compression.NONE, epochOfOffset25, new SimpleRecord(new byte[1]));
        partition().localLogOrException().appendAsFollower(batch, 3);
        elect(4, LeaderRecoveryState.RECOVERED, LEADER, 102);
    }

    @Test
    public void aLeaderThatCopiedACompactedLogKnowsWhereItWasCut() {
        noteFailovers("104", "2:10");
        leadCompactedCopy(3);
        assertEquals(-1, divergenceOf(1, 10));
        assertEquals(-1, divergenceOf(3, 26));
        for (long logEnd : List.of(11, 25, 30)) {
            assertEquals(10, divergenceOf(1, logEnd));
        }
    }

    @Test
    public void anElectionThatNeverHappenedTruncatesNothing() {
        noteFailovers("104", "2:10");
        leadCompactedCopy(1);
        assertEquals(-1, divergenceOf(1, 20));
        assertEquals(-1, divergenceOf(1, 26));
        assertEquals(26, divergenceOf(2, 26), "a follower that has led without writing loses only that epoch");
    }

    @Test
    public void aRecordOfAnyEpochBeforeTheElectionRefutesIt() {
        noteFailovers("104", "2:10");
        leadCompactedCopy(2);
        assertEquals(-1, divergenceOf(1, 15));
    }

    /** observerctl reads the epochs of a follower by fetching beyond its log end. */
    @Test
    public void aReturningReplicaReportsItsOwnEpochs() {
        noteFailovers("101", "2:3");
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        follow(3, 102);
        assertEquals(10, divergenceOf(1, Long.MAX_VALUE));
    }

    @Test
    public void afterAReversedFailoverTheLeaderKeepsItsWholeEpoch() {
        noteFailovers("104", "1:10", "2:3");
        leadCompactedCopy(3);
        assertEquals(10, divergenceOf(2, Long.MAX_VALUE));
    }

    @Test
    public void withoutObserversAFailedSaveStopsNothing() {
        configure(Map.of("observer.broker.ids", "104", "observer.saved.max.bytes", "1"));
        truncateCommittedRecords();
        assertEquals(0, logEnd());
        assertFalse(partition().truncationGuard().isStopped());
    }

    /** Makes a save fail with this limit, and then lifts the limit. */
    private void failAndRetry(String limit, Map<String, String> configs) {
        Map<String, String> limited = new HashMap<>(configs);
        limited.put("observer.saved.max.bytes", limit);
        configure(limited);
        assertThrows(RuntimeException.class, this::truncateCommittedRecords);
        retryTwice();
        assertEquals(10, logEnd());

        configure(configs);
        retryTwice();
    }

    private void retryTwice() {
        for (int i = 0; i < 2; i++) {
            partition().truncationGuard().retry();
            awaitCopies();
        }
    }

    @Test
    public void aFullReplicaFollowsAgainOnceItCanSave() {
        failAndRetry("1", Map.of("observer.broker.ids", "103"));
        assertEquals(0, logEnd());
        assertTrue(savedBytes() > 0);
    }

    @Test
    public void anObserverKeepsItsLogAfterASuccessfulRetry() {
        failAndRetry("1", Map.of("observer.broker.ids", "101"));
        assertEquals(10, logEnd());
        assertTrue(truncatesAfterRelease(LEADER, topicId().get(), 2));
    }

    @Test
    public void theWinnerOfAFailoverKeepsItsLogUntilItsElection() {
        noteFailovers("104", "1:10:" + LEADER);
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        retryTwice();
        assertEquals(10, logEnd());

        elect(3, LeaderRecoveryState.RECOVERING, LEADER);
        follow(4, 102);
        truncate();
        assertEquals(0, logEnd());
    }

    @Test
    public void soDoTheOtherReplicas() {
        noteFailovers("104", "1:10:103");
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
    }

    @Test
    public void aReplicaTruncatesToMatchTheWinner() {
        noteFailovers("104", "1:10:102");
        truncateCommittedRecords();
        assertEquals(0, logEnd());
    }

    @Test
    public void aLogGetsItsEpochsBackFromItsBatches() {
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        var log = partition().localLogOrException();
        log.appendAsFollower(MemoryRecords.withRecords(10L, Compression.NONE, 3, new SimpleRecord(new byte[1])), 3);
        var cache = log.leaderEpochCache();
        var epochs = cache.epochEntries();

        for (Runnable forget : List.<Runnable>of(cache::clearAndFlush, () -> cache.truncateFromStartAsyncFlush(10))) {
            forget.run();
            partition().createLog(false, false, offsetCheckpoints(), topicId(), Option.empty());
            assertEquals(epochs, cache.epochEntries());
        }
    }

    /** Returns whether the diverged replica drops its records after this release. */
    private boolean truncatesAfterRelease(int broker, Uuid topic, int leaderEpoch) {
        configure(Map.of("observer.broker.ids", "101", "observer.release.0", broker + ":" + topic + ":0:" + leaderEpoch));
        withReplicaManager(replicas -> Reflect.call(replicas, "releaseDivergedReplicas"));
        return logEnd() == 0;
    }

    @Test
    public void aReleaseAppliesOnlyToTheLossThatItNames() {
        configure(Map.of("observer.broker.ids", "101"));
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        long saved = savedBytes();

        assertFalse(truncatesAfterRelease(102, topicId().get(), 2));
        assertFalse(truncatesAfterRelease(LEADER, Uuid.randomUuid(), 2));
        assertFalse(truncatesAfterRelease(LEADER, topicId().get(), 1));
        assertTrue(truncatesAfterRelease(LEADER, topicId().get(), 2));
        assertFalse(partition().truncationGuard().isStopped());
        assertEquals(saved, savedBytes());
    }

    @Test
    public void aTailThatCouldNotBeSavedIsNotReleased() {
        configure(Map.of("observer.broker.ids", "101", "observer.saved.max.bytes", "1"));
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        assertFalse(truncatesAfterRelease(LEADER, topicId().get(), 2));
    }

    @Test
    public void aTailThatTheCleanerMayHaveReadIsNotReleased() throws Exception {
        configure(Map.of("observer.broker.ids", "101"));
        assertThrows(IllegalStateException.class, this::truncateCommittedRecords);
        partition().localLogOrException().updateConfig(new LogConfig(Map.of("cleanup.policy", "compact")));
        partition().localLogOrException().roll();
        assertFalse(truncatesAfterRelease(LEADER, topicId().get(), 2));
    }

    @ParameterizedTest
    @CsvSource({"compact, 11, 10", "compact, 10, 11", "delete, 11, 11"})
    public void onlyCompactionExplainsAMissingEpoch(String cleanupPolicy, long leaderEnd, long remaining) {
        observeTwoEpochs(Map.of("cleanup.policy", cleanupPolicy));
        diverge(1, leaderEnd);
        awaitCopies();
        diverge(1, leaderEnd);
        assertEquals(remaining, logEnd());
    }
}
