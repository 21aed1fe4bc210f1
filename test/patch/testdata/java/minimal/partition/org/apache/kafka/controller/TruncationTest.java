/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

import kafka.server.InitialFetchState;
import kafka.server.ReplicaAlterLogDirsThread;
import kafka.server.ReplicaFetcherThread;
import kafka.server.ReplicaManager;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.errors.KafkaStorageException;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData.OffsetForLeaderPartition;
import org.apache.kafka.common.message.OffsetForLeaderEpochResponseData.EpochEndOffset;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.record.ControlRecordType;
import org.apache.kafka.common.record.EndTransactionMarker;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.image.TopicsImage;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.observer.ObserverOldCopy;
import org.apache.kafka.server.LeaderEndPoint;
import org.apache.kafka.server.PartitionFetchState;
import org.apache.kafka.server.ResultWithPartitions;
import org.apache.kafka.server.common.DirectoryEventHandler;
import org.apache.kafka.server.network.BrokerEndPoint;
import org.apache.kafka.storage.internals.log.LogConfig;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.doAnswer;
import static org.mockito.Mockito.doReturn;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/**
 * The minimal profile's truncation guard. Most tests begin with the committed offsets 0 to 9 in epoch 1, and offset 10
 * in epoch 3. Broker 102 leads epoch 4.
 */
public class TruncationTest extends PartitionFixture {
    private void assertReported(String divergence) {
        withReplicaManager(replicas -> {
            assertEquals(divergence, describe("observer.state").get("diverged." + topicPartition()));
            assertEquals(divergence == null ? null : "11", describe("observer.state").get("committed." + topicPartition()));
            assertEquals(divergence == null ? 0 : 1, gauges().get("DivergedCount"));
        });
    }

    private Path refusal() {
        return partition().localLogOrException().dir().toPath().resolve("observer-refusal");
    }

    /** Stores a list, and a note in which ID stands for the topic's id. */
    private void decide(String note, String entries) {
        String value = entries.replace("ID", topicId().get().toString());
        configure(Map.of("observer.broker.ids", "", "observer.note." + note + ".0", value));
    }

    private void stopAt(long fork, Map<String, Object> topicConfigs) {
        observeTwoEpochs(topicConfigs);
        diverge(1, fork);
        assertTrue(isStopped());
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
        # list, cleanup.policy, unclean elections, end of epoch 1 on the leader, stops
        101,     delete,  false, 10, true
        101,     delete,  false, 11, true
        101,     compact, false, 10, true
        101,     compact, false, 11, true
        101,     delete,  true,  10, false
        103,     delete,  false, 10, true
        '',      delete,  false, 10, true
        invalid, delete,  false, 10, true
        ,        delete,  false, 10, false
        """)
    public void aListKeepsLostRecords(String list, String policy, boolean unclean, long leaderEnd, boolean stops) {
        observeTwoEpochs(Map.of("cleanup.policy", policy, "unclean.leader.election.enable", unclean));
        Map<String, String> configs = new HashMap<>();
        if (list != null) configs.put("observer.broker.ids", list);
        configure(Map.of());
        configure(configs);
        assertEquals(String.valueOf(list != null), describeAll("observer.state").get("node.guarded"));

        diverge(1, leaderEnd);
        assertEquals(stops ? 11 : 10, logEnd());
        assertEquals(stops, isStopped());
        assertEquals(stops, Files.exists(refusal()));
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
        # cleanup.policy, the leader's first offset from 10 on (-1: throttled), end of the log, stops
        compact, 10, 11, true
        compact, 19, 11, true
        compact, 20,  0, false
        delete,  20, 11, true
        compact, -1, 11, false
        """)
    public void theLeaderIsAskedWhetherItHasAGap(String policy, long leadersOffset, long end, boolean stops) {
        observeTwoEpochs(Map.of("cleanup.policy", policy));
        leadersFirstOffset = leadersOffset;
        diverge(1, 20);
        assertEquals(end, logEnd());
        assertEquals(stops, isStopped());
    }

    private void copy(long offset, long highWatermark) {
        var records = MemoryRecords.withRecords(offset, Compression.NONE, 3, new SimpleRecord(new byte[1], new byte[1]));
        var data = new FetchResponseData.PartitionData().setRecords(records).setHighWatermark(highWatermark);
        fetcher().processPartitionData(topicPartition(), logEnd(), 4, data.setLogStartOffset(0));
    }

    @Test
    public void aCopyWithAGapIsUnfinished() {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        copy(20, 22);
        assertTrue(fetcher().fetchState(topicPartition()).get().isTruncating());
        copy(21, 50);
        assertTrue(fetcher().fetchState(topicPartition()).get().isReadyForFetch());
    }

    /** Lets a new fetcher compare epochs with a leader whose epochs 3 and 4 end at the given offsets. */
    private void compareEpochs(long endOf3, long endOf4) {
        ReplicaFetcherThread fetcher = fetcher();
        doAnswer(call -> {
            int epoch = call.<Map<?, OffsetForLeaderPartition>>getArgument(0).get(topicPartition()).leaderEpoch();
            return Map.of(topicPartition(), new EpochEndOffset().setLeaderEpoch(epoch).setEndOffset(epoch == 3 ? endOf3 : endOf4));
        }).when(fetcher.leader()).fetchEpochEndOffsets(any());
        doReturn(new ResultWithPartitions<>(Optional.empty(), Set.of())).when(fetcher.leader()).buildFetch(any());
        for (int round = 0; round < 2 && !fetcher.fetchState(topicPartition()).get().isReadyForFetch(); round++) {
            fetcher.removePartitions(asScala(Set.of(topicPartition())));
            var state = new InitialFetchState(topicId(), fetcher.leader().brokerEndPoint(), partition().getLeaderEpoch(), logEnd());
            fetcher.addPartitions(asScala(Map.of(topicPartition(), state)));
            fetcher.doWork();
        }
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
        # the fetched offset, the high watermark then, the next leader's end of epochs 3 and 4, end of the log, stops
        20, 50, 30, 49,  0, false
        20, 50, 21, 21,  0, false
        20, 50, 30, 50, 21, false
        # the copy has records that the leader has lost
        20, 50, 15, 15, 21, true
        # no gap, and a finished copy
        11, 50, 30, 30, 12, false
        20, 21, 21, 21, 21, false
        """)
    public void anUnfinishedCopyStartsOverIfItsLeaderLacksTheLaterRecords(long offset, long highWatermark, long endOf3,
                                                                          long endOf4, long end, boolean stops) {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        copy(offset, highWatermark);
        restart(5);
        String unfinished = offset == 20 && highWatermark == 50 ? "50" : null;
        withReplicaManager(replicas -> assertEquals(unfinished, describe("observer.state").get("unfinished." + topicPartition())));

        compareEpochs(endOf3, endOf4);

        assertEquals(end, logEnd());
        assertEquals(stops, isStopped());
        assertEquals(end == 0, oldCopyBytes() > 0);
        assertEquals(unfinished != null && end > 0, partition().truncationGuard().isUnfinished());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    public void aCopyIsNoLongerUnfinishedOnceItIsElectedOrEmpty(boolean isElected) {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        copy(20, 50);
        if (isElected) partition().truncationGuard().onElected();
        else partition().truncateFullyAndStartAt(0, false, Optional.empty());
        restart(5);

        compareEpochs(21, 21);

        assertFalse(partition().truncationGuard().isUnfinished());
        assertEquals(isElected ? 21 : 0, logEnd());
    }

    @Test
    public void uncommittedRecordsAreTruncated() {
        observeTwoEpochs(Map.of());
        appendAsFollower(11, 3);
        diverge(3, 11);
        assertEquals(11, logEnd());
        assertFalse(isStopped());
    }

    @Test
    public void aLeaderCannotMakeRecordsUncommitted() throws IOException {
        observeTwoEpochs(Map.of());
        partition().localLogOrException().maybeUpdateHighWatermark(0);
        diverge(1, 10);
        assertEquals(11, logEnd());
    }

    @Test
    public void norCanACrashBeforeTheCheckpoint() {
        observeTwoEpochs(Map.of());
        restart(5);
        assertEquals(0, partition().localLogOrException().highWatermark());
        diverge(1, 10);
        assertEquals(11, logEnd());
    }

    @Test
    public void removingOnlyAGapLosesNothing() throws IOException {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        appendAsFollower(20, 4);
        partition().localLogOrException().maybeUpdateHighWatermark(20);
        follow(6, 102);
        diverge(3, 11);
        assertEquals(11, logEnd());
        assertFalse(isStopped());
    }

    @Test
    public void aLogWhoseRecordsHaveExpiredIsTruncated() {
        observeTwoEpochs(Map.of());
        partition().truncateFullyAndStartAt(11, false, Optional.empty());
        truncate();
        assertEquals(0, logEnd());
    }

    @Test
    public void aStartingBrokerPostponesTruncations() {
        observeTwoEpochs(Map.of("unclean.leader.election.enable", true));
        withReplicaManager(replicas -> assertTrue(replicas.isStarting()));
        isStarting = true;
        diverge(1, 10);
        assertEquals(11, logEnd());
        assertFalse(isStopped());
        isStarting = false;
        diverge(1, 10);
        assertEquals(10, logEnd());
    }

    @Test
    public void aTruncationWithoutEpochsIsRefusedToo() {
        observeTwoEpochs(Map.of());
        assertThrows(IllegalStateException.class, this::truncate);
        assertReported("4:0:unsaved");
    }

    @Test
    public void aRefusalOutlastsLeadersCompactionARestartAndTheList() {
        stopAt(10, Map.of("cleanup.policy", "compact"));
        follow(5, -1);
        assertReported("5:10:unsaved");

        configure(Map.of());
        restart(6);
        diverge(3, 100);
        assertReported("6:10:unsaved");
        assertEquals(11, logEnd());
    }

    /** With ZooKeeper, a broker only creates the log of a partition that has no leader. */
    @Test
    public void aRefusalIsLoadedWithTheLog() {
        stopAt(10, Map.of());
        replacePartition();
        partition().createLogIfNotExists(false, false, offsetCheckpoints(), topicId(), Option.empty());
        assertTrue(isStopped());
    }

    @Test
    public void aStoppedReplicaDoesNotFetch() {
        stopAt(10, Map.of());
        follow(5, 102);
        assertTrue(fetcher().fetchState(topicPartition()).get().isTruncating());
    }

    @Test
    public void aStoppedReplicaFindsTheForkInSeveralRounds() {
        observeTwoEpochs(Map.of());
        ReplicaFetcherThread fetcher = fetcher();
        doAnswer(call -> {
            Map<?, OffsetForLeaderPartition> asked = call.getArgument(0);
            boolean asksForTheFirst = asked.get(topicPartition()).leaderEpoch() == 1;
            var answer = new EpochEndOffset().setLeaderEpoch(asksForTheFirst ? 1 : 2).setEndOffset(asksForTheFirst ? 4 : 50);
            return Map.of(topicPartition(), answer);
        }).when(fetcher.leader()).fetchEpochEndOffsets(any());
        doReturn(new ResultWithPartitions<>(Optional.empty(), Set.of())).when(fetcher.leader()).buildFetch(any());

        diverge(2, 50);
        assertReported("4:10:unsaved");
        fetcher.markPartitionsForTruncation(topicPartition(), Long.MAX_VALUE);
        fetcher.doWork();
        assertReported("4:4:unsaved");
        assertEquals(11, logEnd());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "4:1", "4:10:3", "\0\0\0\0\0\0\0", "4:99999999999999999999:3\n", "-1:-1:-1\n"})
    public void aDamagedRefusalStillStopsTheReplica(String content) throws IOException {
        stopAt(10, Map.of());
        Files.writeString(refusal(), content);
        restart(5);
        assertReported("5:0:unsaved");

        diverge(1, 10);
        assertEquals("5:10:unsaved", partition().divergence().get());
        restart(6);
        assertReported("6:10:unsaved");
    }

    @Test
    public void aRefusalIsWrittenAsSoonAsThatIsPossible() throws IOException {
        observeTwoEpochs(Map.of());
        Files.createDirectory(refusal());
        diverge(1, 10);
        assertEquals(11, logEnd());

        Files.delete(refusal());
        diverge(1, 10);
        assertTrue(Files.isRegularFile(refusal()));
    }

    @Test
    public void aRefusalIsObsoleteIfOtherJarsHaveFollowedTheLeader() {
        stopAt(10, Map.of());
        partition().truncateTo(10, false);
        appendAsFollower(10, 4);
        restart(5);
        assertFalse(isStopped());
        assertFalse(Files.exists(refusal()));
    }

    @Test
    public void aRefusalIsObsoleteIfTheRecordsHaveExpired() {
        stopAt(10, Map.of());
        partition().truncateFullyAndStartAt(11, false, Optional.empty());
        restart(5);
        assertFalse(isStopped());
    }

    @Test
    public void aRefusalThatEndsDuringAMoveDoesNotReturn() {
        stopAt(10, Map.of());
        startMove();
        assertTrue(partition().runCallbackIfFutureReplicaCaughtUp(future -> scala.runtime.BoxedUnit.UNIT));
        partition().truncationGuard().onElected();

        assertTrue(partition().maybeReplaceCurrentWithFutureReplica());
        assertFalse(Files.exists(refusal()));
    }

    @Test
    public void aMoveThatWaitsForAnOldCopyBacksOff() throws IOException {
        observeTwoEpochs(Map.of());
        new ObserverOldCopy().keep(partition().localLogOrException().dir(), 5, 1, ObserverOldCopy.Check.NONE);
        startMove();
        assertTrue(answerMove().isDelayed());
    }

    @Test
    public void aRefusalMovesToAnotherDirectory() {
        stopAt(10, Map.of());
        String other = startMove();

        // The broker tells the controller about the move in this callback.
        assertTrue(partition().runCallbackIfFutureReplicaCaughtUp(future -> {
            assertTrue(Files.exists(future.dir().toPath().resolve("observer-refusal")));
            return scala.runtime.BoxedUnit.UNIT;
        }));
        assertTrue(partition().maybeReplaceCurrentWithFutureReplica());
        assertTrue(refusal().startsWith(other) && Files.exists(refusal()));
    }

    /** Starts a move, and returns the metadata in which the controller has heard of it, or has not. */
    @SuppressWarnings("unchecked")
    private TopicsImage interruptMove(boolean isAssigned) {
        observeTwoEpochs(Map.of());
        Uuid directory = Uuid.randomUuid();
        ((scala.collection.mutable.Map<String, Uuid>) Reflect.call(logManager(), "directoryIds")).put(startMove(), directory);
        return topicsWith(new PartitionRecord().setReplicas(List.of(LEADER))
            .setDirectories(List.of(isAssigned ? directory : Uuid.randomUuid())));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    public void aCopyIsSetAsideInsteadOfReplacingTheLog(boolean isAssigned) throws IOException {
        TopicsImage topics = interruptMove(isAssigned);
        var copy = logManager().getLog(topicPartition(), true).get();

        withReplicaManager(replicas -> replicas.cancelIncompleteMoves(topics));

        assertEquals(!isAssigned, logManager().getLog(topicPartition(), true).isDefined());
        assertEquals(isAssigned, copy.dir().getName().endsWith("-stray") && ObserverOldCopy.existsIn(copy.dir()));
    }

    @Test
    public void aMoveFromAFailedDirectoryIsLeftAlone() {
        TopicsImage topics = interruptMove(true);
        when(logDirFailures.hasOfflineLogDir(partition().localLogOrException().parentDir())).thenReturn(true);

        withReplicaManager(replicas -> assertThrows(KafkaStorageException.class, () -> replicas.cancelIncompleteMoves(topics)));

        assertTrue(logManager().getLog(topicPartition(), true).isDefined());
    }

    @Test
    public void aMoveStartsAgainAfterARestart() {
        observeTwoEpochs(Map.of());
        String target = startMove();
        var copy = partition().futureLocalLogOrException();
        assertEquals(11, copy.logEndOffset());

        restart(4);
        partition().maybeCreateFutureReplica(target, offsetCheckpoints(), topicId());
        answerMove();

        assertEquals(0, copy.logEndOffset());
    }

    @ParameterizedTest
    @CsvSource({"0, 0", "10, 0", "11, 11"})
    public void aMoveStartsAgainIfItHasReadTruncatedRecords(long truncatedTo, long endOfCopy) {
        observeTwoEpochs(Map.of());
        startMove();
        var copy = partition().futureLocalLogOrException();
        appendAsFollower(11, 3);

        partition().truncateTo(truncatedTo, false);
        if (truncatedTo < 11) appendAsFollower(10, 4);
        assertFalse(partition().maybeReplaceCurrentWithFutureReplica());
        answerMove();

        assertEquals(endOfCopy, copy.logEndOffset());
    }

    /** The thread of the move gets a response without records. Returns its state afterwards. */
    private PartitionFetchState answerMove() {
        ReplicaManager replicas = mock();
        doReturn(partition()).when(replicas).getPartitionOrException(topicPartition());
        var copy = partition().futureLocalLogOrException();
        doReturn(copy).when(replicas).futureLocalLogOrException(topicPartition());
        doReturn(true).when(replicas).futureLogExists(topicPartition());
        var leader = mock(LeaderEndPoint.class);
        var endPoint = new BrokerEndPoint(LEADER, "localhost", -1);
        when(leader.brokerEndPoint()).thenReturn(endPoint);
        var thread = new ReplicaAlterLogDirsThread("move", leader, failedPartitions, replicas, mock(), mock(), 60_000,
            DirectoryEventHandler.NOOP);
        thread.addPartitions(asScala(Map.of(topicPartition(), new InitialFetchState(topicId(), endPoint, 4, copy.logEndOffset()))));
        thread.processPartitionData(topicPartition(), copy.logEndOffset(), 4,
            new FetchResponseData.PartitionData().setRecords(MemoryRecords.EMPTY));
        return thread.fetchState(topicPartition()).get();
    }

    @Test
    public void recordsFromBeforeTheFirstListAreKeptAfterACrash() throws IOException {
        observeTwoEpochs(Map.of());
        configure(Map.of());
        appendAsFollower(11, 3);
        partition().localLogOrException().updateHighWatermark(12);
        configure(Map.of("observer.broker.ids", "103"));
        restart(5);
        diverge(3, 11);
        assertTrue(isStopped());
    }

    @Test
    public void aCommittedOffsetAboveTheHighWatermarkIsReported() {
        observeTwoEpochs(Map.of());
        restart(5);
        withReplicaManager(replicas -> assertEquals("11", describe("observer.state").get("committed." + topicPartition())));
    }

    @Test
    public void theCommittedOffsetIsStoredOnceThatIsPossibleAgain() throws IOException {
        observeTwoEpochs(Map.of());
        Path file = refusal().resolveSibling("observer-committed");
        Files.delete(file);
        Files.createDirectory(file);
        restart(4);
        appendAsFollower(11, 3);
        partition().localLogOrException().updateHighWatermark(12);

        Files.delete(file);
        appendAsFollower(12, 3);
        partition().localLogOrException().updateHighWatermark(13);

        assertEquals(13, ByteBuffer.wrap(Files.readAllBytes(file)).getLong());
    }

    @Test
    public void anElectedReplicaIsNoLongerStopped() {
        stopAt(0, Map.of());
        elect(6, LeaderRecoveryState.RECOVERED, LEADER);
        assertReported(null);
        assertFalse(Files.exists(refusal()));
    }

    /** Answers each question of the guard as a leader whose log has these pairs of EPOCH:END. */
    private void compareWith(String epochs) {
        var ends = new TreeMap<Integer, Long>();
        for (String pair : epochs.split(" ")) ends.put(Integer.valueOf(pair.split(":")[0]), Long.valueOf(pair.split(":")[1]));
        for (int round = 0; round < 8 && logEnd() > 0; round++) {
            int lastEpoch = partition().localLogOrException().latestEpoch().get();
            int asked = partition().truncationGuard().epochToCompare(partition().getLeaderEpoch(), lastEpoch);
            var answer = Optional.ofNullable(ends.floorEntry(asked)).orElse(Map.entry(asked, 0L));
            diverge(answer.getKey(), answer.getValue());
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        # stops first | elections          | the leader's epochs | end of the log, or -1 if it is stopped
        false | ID/0:3:10@1                | 1:10      | 10
        false | ID/0:3:10@1:102            | 1:10      | 10
        false | ID/1:3:10@1/0:x/0:3:10@1   | 1:10      | 10
        false | ID/0:3:10@1/0:4:20@4       | 1:10 4:20 | 10
        false | ID/:3:10@1/:3:5@1          | 1:10      | 10
        false | ID/:3:5@1/:3:10@1          | 1:10      | -1
        false | ID/0:3:0                   | 5:20      | 0
        # another broker has become the leader
        false | ID/0:3:10@1:103            | 1:10      | -1
        false | ID/0:3:10@1/0:4:5@1:103    | 1:10      | 10
        # the winner has caught up with an old leader instead
        false | ID/0:3:5@1:102             | 1:10      | -1
        false | ID/0:3:5@1:102             | 1:5 2:10  | -1
        # Kafka's own election has brought back a longer log, which has lost records since
        false | ID/0:3:5@1                 | 1:5 2:10  | -1
        # the replica has stopped under an old leader, which has returned instead
        true  | ID/0:3:10@1:102            | 1:10      | -1
        # the winner has lost records since
        false | ID/0:3:10@1                | 1:5       | -1
        false | ID/0:4:20@4                | 1:10 4:19 | -1
        # a stale leader with a longer log has replaced the winner
        false | ID/0:3:11@3                | 1:30      | -1
        # or one with a log of the same length, whose last epoch is earlier or later
        false | ID/0:3:11@3                | 1:11      | -1
        false | ID/0:3:11@1                | 1:5 2:11  | -1
        false | ID/0:3:11                  | 1:11      | -1
        false | ID/0:3:11@1                | 1:11      | 10
        # the records are newer than the election
        false | ID/0:2:10@1                | 1:10      | -1
        false | AAAAAAAAAAAAAAAAAAAAAA/0:3:10@1 | 1:10 | -1
        false | ID/0:3:-1,/,ID,ID/0:3:10@1: | 1:10     | -1
        # the winner had the same records, or more
        true  | ID/0:4:11@3                | 1:10 3:11 | 11
        true  | ID/0:4:50@4                | 1:10 3:20 4:50 | 11
        true  | ID/0:4:10@1                | 1:10      | 10
        # the entry has arrived after the replica had stopped because of that election
        true  | ID/0:3:10@1                | 1:10      | 10
        # the replica has stopped after the election, and compaction hides that the winner has lost records
        true  | ID/0:3:11@3                | 3:11      | -1
        """)
    public void anElectionGivesUpOlderRecords(boolean stopsFirst, String entries, String leadersEpochs, long end) {
        observeTwoEpochs(Map.of());
        if (stopsFirst) diverge(1, 10);
        decide("elected", entries);
        follow(5, 102);
        compareWith(leadersEpochs);
        assertEquals(end < 0, isStopped());
        assertEquals(end < 0 ? 11 : end, logEnd());
    }

    /** The first round removes only the uncommitted record, and leaves a log that is as long as the elected one. */
    @Test
    public void theReplicasOwnEndIsNotTakenForTheLeaders() {
        observeTwoEpochs(Map.of());
        follow(7, 102);
        appendAsFollower(11, 5);
        decide("elected", "ID/0:6:11");
        compareWith("1:5 4:30");
        assertTrue(isStopped());
        assertEquals(11, logEnd());
    }

    @ParameterizedTest
    @CsvSource({"ID/0:4:20@4, 1:10 4:20, 10", "ID/0:4:20@2, 1:5 2:20, 5"})
    public void anOldCopyNeedsNoRecordThatWasGivenUp(String entry, String leadersEpochs, long fork) {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        decide("elected", entry);
        follow(5, 102);
        compareWith(leadersEpochs);
        assertEquals(1, partition().localLogOrException().dir().list((dir, name) -> name.startsWith("observer-old-copy-" + fork + "-")).length);
    }

    @ParameterizedTest
    @CsvSource({"a b, 6, 11, a b, true", "-a -b, 6, 12, c, true", "-a -b, 3, 11, c d, true", "a b, 6, 13, a b, false"})
    public void theOldCopyStaysIfItsOffsetsHaveAnotherEpoch(String before, int epoch, long offset, String now, boolean stays)
        throws IOException {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        receiveKeys(11, before);
        follow(6, 102);
        partition().observerOldCopy().keep(partition().localLogOrException().dir(), logEnd(), 6, ObserverOldCopy.Check.KEYS);
        partition().truncateFullyAndStartAt(0, false, Optional.empty());

        receiveKeys(epoch, offset, now);
        partition().deleteOldCopy();
        assertEquals(stays, oldCopyBytes() > 0);
    }

    @ParameterizedTest
    @CsvSource({"ID/0:4:5@1, 7, 7", "ID/0:4:5@1, 4, 11", "ID/0:4:5@1:102, 7, 11"})
    public void theElectedLogMayHaveExpired(String entry, long leadersStart, long end) {
        observeTwoEpochs(Map.of());
        decide("elected", entry);
        follow(5, 102);
        for (int asked : new int[] {3, 4, 3}) diverge(asked, leadersStart);
        assertEquals(end, logEnd());
    }

    @Test
    public void aNewerValueReplacesNoOldCopyOnceCompactionIsOff() throws IOException {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        receiveKeys(11, "a");
        partition().observerOldCopy().keep(partition().localLogOrException().dir(), logEnd(), 4, ObserverOldCopy.Check.KEYS);
        partition().truncateFullyAndStartAt(0, false, Optional.empty());
        partition().localLogOrException().updateConfig(new LogConfig(Map.of()));

        receiveKeys(30, "a");
        partition().deleteOldCopy();
        assertTrue(oldCopyBytes() > 0 && partition().observerOldCopy().unconfirmed != null);
    }

    /**
     * The old log has its keys from offset 11 on. "-a" is a tombstone, and "a?" and "a!" are aborted and committed.
     * "a(" is in an open transaction, which ")" commits.
     */
    @ParameterizedTest
    @CsvSource(textBlock = """
        # the old keys, the offset of the new ones, the new keys, the old copy stays
        a b,    30, b a,  false
        a b,    30, b c,  true
        a b -a, 30, b,    false
        a b,    30, -a b, false
        a -a a, 30, b,    true
        # the new log has only an older value
        a a,    11, a,    true
        a -a,   11, a,    true
        a,      30, a?,   true
        a,      30, a!,   false
        a? b,   30, b,    true
        a? b,   11, c? b, false
        a! b,   30, b,    true
        # a transaction's record does not replace a later one, although its marker comes after that
        a( a ), 11, a( b ), true
        a( a ), 12, a,    false
        # the leader has lost an abort marker, and has committed the record
        a a?,   12, a!,   true
        a a?,   11, a a!, true
        a a?,   11, a a(, true
        a a?,   11, a a?, false
        # the old log ends inside a transaction
        a(,     30, b,    true
        a(,     11, a(,   false
        a(,     30, a,    false
        a( a(,  11, a(,   true
        a -a(,  30, b,    true
        a -a(,  30, -a,   false
        a( -a,  30, b,    false
        a( -a,  11, a(,   true
        """)
    public void theOldCopyStaysIfTheNewLogLacksAKey(String before, long offset, String now, boolean stays) throws IOException {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        follow(6, 102);
        receiveKeys(11, before);
        var lastSegment = partition().localLogOrException().activeSegment().log().file().toPath().getFileName();
        partition().observerOldCopy().keep(partition().localLogOrException().dir(), logEnd(), 6, ObserverOldCopy.Check.KEYS);
        partition().truncateFullyAndStartAt(0, false, Optional.empty());
        var oldCopy = partition().localLogOrException().dir().listFiles(File::isDirectory)[0].toPath();
        Files.write(oldCopy.resolve(lastSegment), new byte[100], StandardOpenOption.APPEND); // as with preallocate=true

        receiveKeys(offset, now);
        receiveKeys(50, "z");
        partition().deleteOldCopy();

        assertEquals(stays, oldCopyBytes() > 0);
        assertEquals(stays, partition().observerOldCopy().unconfirmed != null);
    }

    @Test
    public void onlyAnOperatorDeletesRecordsThatLieInALeadersGap() {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        receiveKeys(11, "a");
        follow(6, 102);
        leadersFirstOffset = 30;
        diverge(3, 30);
        assertEquals(0, logEnd());

        receiveKeys(30, "a");
        partition().deleteOldCopy();
        assertTrue(oldCopyBytes() > 0 && partition().observerOldCopy().unconfirmed != null);
    }

    @ParameterizedTest
    @CsvSource({"20, 10", "19, 11"})
    public void aReplicaAsksForAnElectedLogThatEndsInALaterEpoch(long endOf4, long end) {
        observeTwoEpochs(Map.of());
        decide("elected", "ID/0:5:20@4");
        follow(6, 102);
        ReplicaFetcherThread fetcher = fetcher();
        doAnswer(call -> {
            int epoch = call.<Map<?, OffsetForLeaderPartition>>getArgument(0).get(topicPartition()).leaderEpoch();
            return Map.of(topicPartition(), new EpochEndOffset().setLeaderEpoch(epoch > 3 ? 4 : 1).setEndOffset(epoch > 3 ? endOf4 : 10));
        }).when(fetcher.leader()).fetchEpochEndOffsets(any());
        doReturn(new ResultWithPartitions<>(Optional.empty(), Set.of())).when(fetcher.leader()).buildFetch(any());

        diverge(1, 10);
        assertTrue(fetcher().fetchState(topicPartition()).get().isTruncating(), "a fetch would ask about another epoch");
        fetcher.markPartitionsForTruncation(topicPartition(), Long.MAX_VALUE);
        fetcher.doWork();
        assertEquals(11, logEnd(), "that answer does not show the fork");

        diverge(1, 10);
        assertEquals(end, logEnd());
        assertEquals(end == 11, isStopped());
    }

    private void receiveKeys(long offset, String keys) {
        receiveKeys(partition().getLeaderEpoch(), offset, keys);
    }

    private void receiveKeys(int epoch, long offset, String keys) {
        for (String key : keys.split(" ")) {
            var record = new SimpleRecord(key.replaceAll("\\W", "").getBytes(), key.startsWith("-") ? null : new byte[1]);
            var marker = new EndTransactionMarker(key.endsWith("?") ? ControlRecordType.ABORT : ControlRecordType.COMMIT, 0);
            if (key.matches(".*\\w")) receive(MemoryRecords.withRecords(offset++, Compression.NONE, epoch, record));
            if (key.matches(".*[(?!]"))
                receive(MemoryRecords.withTransactionalRecords(offset++, Compression.NONE, 7, (short) 0, 0, epoch, record));
            if (key.matches(".*[)?!]")) receive(MemoryRecords.withEndTransactionMarker(offset++, 0, epoch, 7, (short) 0, marker));
        }
    }

    private void receive(MemoryRecords records) {
        var data = new FetchResponseData.PartitionData().setRecords(records).setLogStartOffset(0)
            .setHighWatermark(records.firstBatch().nextOffset());
        fetcher().processPartitionData(topicPartition(), logEnd(), partition().getLeaderEpoch(), data);
    }

    @Test
    public void anElectionResumesAReplicaWhoseCommittedRecordsTheWinnerHas() {
        observeTwoEpochs(Map.of());
        appendAsFollower(11, 3);
        diverge(1, 10);
        decide("elected", "ID/0:4:50@4");
        follow(5, 102);
        compareWith("1:10 3:11 4:50");
        assertFalse(isStopped());
        assertEquals(11, logEnd());
    }

    /** The replica has stopped under another leader. The winner has its records, but loses them before it has sent them. */
    @ParameterizedTest
    @ValueSource(longs = {0, 10})
    public void anElectionDoesNotGiveUpTheRecordsAfterAnEarlierFork(long fork) {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        copy(11, 12);
        diverge(1, fork);
        decide("elected", "ID/0:4:50@4");
        follow(5, 102);
        compareWith("1:10 3:12 4:50");
        assertEquals(0, logEnd());

        follow(6, 102);
        receiveKeys(9, "other");
        partition().deleteOldCopy();
        assertTrue(oldCopyBytes() > 0 && partition().observerOldCopy().unconfirmed != null);
    }

    @Test
    public void anUncommittedRecordDoesNotReleaseTheCommittedOnesBeforeIt() {
        observeTwoEpochs(Map.of());
        appendAsFollower(11, 4);
        diverge(1, 5);
        decide("elected", "ID/0:4:11@3");
        follow(6, 102);
        compareWith("1:10 3:50");
        assertTrue(isStopped());
        assertEquals(12, logEnd());
    }

    @Test
    public void anUnconfirmedElectionDoesNotCoverALaterTermOfItsWinner() {
        observeTwoEpochs(Map.of());
        decide("elected", "ID/0:3:10@1:102");
        follow(6, 102);
        compareWith("1:10");
        assertEquals(11, logEnd());
    }

    @ParameterizedTest
    @CsvSource({"true, true, true", "true, false, false", "false, true, false"})
    public void aReassignmentSetsAStoppedReplicaAside(boolean stops, boolean topicRemains, boolean isKept) throws IOException {
        observeTwoEpochs(Map.of());
        var log = partition().localLogOrException();
        if (isKept) new ObserverOldCopy().keep(log.dir(), 5, 1, ObserverOldCopy.Check.NONE);
        if (stops) diverge(1, 10);
        String directory = removeReplica(topicRemains);
        assertTrue(directory.endsWith(isKept ? "-stray" : "-delete"), directory);
        withReplicaManager(replicas -> Reflect.call(replicas, "protectSetAside"));
        assertEquals(isKept ? 2 : 0, log.dir().list((dir, name) -> name.startsWith("observer-old-copy")).length);
        withReplicaManager(replicas ->
            assertEquals(isKept, describe("observer.state").getOrDefault("old-copy." + topicPartition(), "").endsWith(directory)));
    }

    @Test
    public void anElectionCoversAllRoundsOfATruncation() {
        observeTwoEpochs(Map.of());
        decide("elected", "ID/0:3:50@2");
        compareWith("1:0 2:50");
        assertEquals(0, logEnd());
    }

    @ParameterizedTest
    @CsvSource({"101:ID:0:4, 10", "102:ID:0:4, 11", "101:ID:1:4, 11", "101:ID:0:3, 11", "101:ID:0, 11"})
    public void anAcceptedLossIsThatOfOneReplicaInOneEpoch(String entry, long end) {
        stopAt(10, Map.of());
        decide("accepted", entry);
        diverge(1, 10);
        assertEquals(end, logEnd());
        assertEquals(end == 11, Files.exists(refusal()));

        follow(5, 102);
        diverge(1, 0);
        assertEquals(end, logEnd());
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
        # cleanup.policy, the leader's answer, end of the log
        compact, 1, 10, 0
        delete,  1, 10, 10
        # the leader has copied a compacted log, and no longer knows the fork
        compact, 3, 50, 0
        """)
    public void aCompactedLogStartsOver(String policy, int epoch, long leaderEnd, long end) throws IOException {
        stopAt(10, Map.of("cleanup.policy", policy));
        decide("accepted", "101:ID:0:4");
        diverge(epoch, leaderEnd);
        assertEquals(end, logEnd());
        assertFalse(isStopped());
        assertEquals(end == 0, oldCopyBytes() > 0);
    }

    @ParameterizedTest
    @CsvSource({"103, 61, 0", "103, 30, 21", ", 61, 21"})
    public void aFullReplicaStartsOverIfItMayHaveMissedACommit(String list, long absentSeconds, long end) {
        observeTwoEpochs(Map.of("cleanup.policy", "compact", "delete.retention.ms", 60_000L));
        configure(list == null ? Map.of() : Map.of("observer.broker.ids", list));
        var record = new SimpleRecord(new byte[1], new byte[1]);
        var open = MemoryRecords.withTransactionalRecords(11, Compression.NONE, 7, (short) 0, 0, 3, record);
        var data = new FetchResponseData.PartitionData().setLogStartOffset(0);
        fetcher().processPartitionData(topicPartition(), 11, 4, data.setRecords(open).setHighWatermark(12));

        time().sleep(absentSeconds * 1000);
        var afterGap = MemoryRecords.withRecords(20L, Compression.NONE, 4, record);
        fetcher().processPartitionData(topicPartition(), 12, 4, data.setRecords(afterGap).setHighWatermark(100));
        assertEquals(end, logEnd());
    }
}
