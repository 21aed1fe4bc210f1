/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.record.ControlRecordType;
import org.apache.kafka.common.record.EndTransactionMarker;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.common.requests.LeaderAndIsrRequest;
import org.apache.kafka.storage.internals.log.Cleaner;
import org.apache.kafka.storage.internals.log.LocalLog;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogToClean;
import org.apache.kafka.storage.internals.log.SkimpyOffsetMap;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.Mockito.mock;

/** An observer of a compacted topic, whose log ends at offset 11. */
public class TombstonesTest extends PartitionFixture {
    private static final long RETENTION_MS = 60_000;
    private static final SimpleRecord RECORD = new SimpleRecord(new byte[1], new byte[1]);

    @BeforeEach
    public void observeCompactedTopic() {
        observeTwoEpochs(Map.of("cleanup.policy", "compact", "delete.retention.ms", RETENTION_MS));
    }

    /** After a pause, the fetcher receives the record at an offset. */
    private void receive(long pauseMs, long offset, long highWatermark) {
        time().sleep(pauseMs);
        receiveInEpoch(4, offset, highWatermark);
    }

    private void receiveInEpoch(int epoch, long offset, long highWatermark) {
        append(epoch, MemoryRecords.withRecords(offset, Compression.NONE, epoch, RECORD), highWatermark);
    }

    private void append(int epoch, MemoryRecords records, long highWatermark) {
        var data = new FetchResponseData.PartitionData().setRecords(records).setHighWatermark(highWatermark);
        fetcher().processPartitionData(topicPartition(), logEnd(), epoch, data.setLogStartOffset(0));
    }

    private void clean() throws Exception {
        var log = partition().localLogOrException();
        var cleaner = new Cleaner(0, new SkimpyOffsetMap(1 << 16), 1 << 16, 1 << 16, 0.9, mock(), time(), partition -> { });
        cleaner.clean(new LogToClean(log, 0, log.logEndOffset(), false));
    }

    @ParameterizedTest
    @CsvSource({"ABORT, 364, true, true", "ABORT, 366, true, false", "COMMIT, 0, true, false", "ABORT, 0, false, false"})
    public void theCleanerKeepsAnAbortMarkerForAYear(ControlRecordType type, int days, boolean hasList, boolean stays)
        throws Exception {
        var log = partition().localLogOrException();
        append(4, MemoryRecords.withTransactionalRecords(11, Compression.NONE, 7, (short) 0, 0, 3, RECORD), 12);
        var marker = new EndTransactionMarker(type, 0);
        long writtenMs = time().milliseconds() - Duration.ofDays(days).toMillis();
        append(4, MemoryRecords.withEndTransactionMarker(12, writtenMs, 3, 7, (short) 0, marker), 13);
        append(4, MemoryRecords.withIdempotentRecords(13, Compression.NONE, 7, (short) 1, 0, 3, RECORD), 14);
        log.roll();
        if (!hasList) configure(Map.of());
        withReplicaManager(replicas -> { }); // connects the cleaner to the list
        for (int pass = 0; pass < 4; pass++) {
            clean();
            time().sleep(RETENTION_MS + 1);
        }

        List<Long> offsets = new ArrayList<>();
        log.logSegments().forEach(segment -> segment.log().records().forEach(record -> offsets.add(record.offset())));
        assertEquals(stays ? List.of(12L, 13L) : List.of(13L), offsets);
    }

    @ParameterizedTest
    @CsvSource({"false, 11", "true, 12"})
    public void aLogEndsAtItsLastRecordUnlessTheGapAfterItWasFlushed(boolean isFlushed, long end) throws Exception {
        var log = partition().localLogOrException();
        log.roll();
        receive(0, 11, 12);
        var lost = log.activeSegment();
        log.roll();
        lost.truncateTo(11);
        var field = log.getClass().getDeclaredField("localLog");
        field.setAccessible(true);
        ((LocalLog) field.get(log)).updateRecoveryPoint(isFlushed ? 12 : 5);

        restart(4);
        assertEquals(end, logEnd());
    }

    @Test
    public void theCleanerKeepsTheStartOfEachEpoch() throws Exception {
        var log = partition().localLogOrException();
        for (int offset = 11; offset < 17; offset++) receiveInEpoch(offset < 14 ? 3 : 4, offset, offset + 1);
        log.roll();

        clean();
        clean();

        List<String> batches = new ArrayList<>();
        log.logSegments().forEach(segment -> segment.log().batches().forEach(batch ->
            batches.add(batch.partitionLeaderEpoch() + "@" + batch.baseOffset() + "x" + batch.countOrNull())));
        assertEquals(List.of("1@0x0", "3@10x0", "4@14x0", "4@16x1"), batches);
    }

    @Test
    public void aGapAfterALongAbsenceEmptiesTheLog() {
        receive(0, 11, 12);
        restart(4);
        receive(RETENTION_MS + 1, 12, 100);
        receive(0, 20, 100);
        assertEquals(0, logEnd());

        receive(RETENTION_MS + 1, 20, 100);
        assertEquals(21, logEnd(), "the new copy is not interrupted");
    }

    @ParameterizedTest
    @CsvSource({"1000, 21", "61000, 0"})
    public void anAbsenceThatBeganBeforeCompactionCountsFromTheLastAppend(long absenceMs, long end) throws Exception {
        partition().localLogOrException().activeSegment().setLastModified(time().milliseconds());
        receive(absenceMs, 20, 100);
        assertEquals(end, logEnd());
    }

    /** The new log catches up in the first of these leader epochs. The replica is in the second when it checks. */
    @ParameterizedTest
    @CsvSource({"4, 4, false", "4, 5, false", "5, 5, true"})
    public void onlyTheSameLeaderReplacesTheOldCopy(int caughtUpIn, int leaderEpoch, boolean stays) {
        receive(0, 11, 12);
        long size = partition().localLogOrException().size();
        receive(RETENTION_MS + 1, 20, 100);
        restart(caughtUpIn);
        receiveInEpoch(4, 99, 100);
        follow(leaderEpoch, 102);
        receiveInEpoch(leaderEpoch, 100, 101);

        partition().deleteOldCopy();
        assertEquals(stays ? size : 0, oldCopyBytes());
        withReplicaManager(replicas ->
            assertEquals(stays, describe("observer.state").containsKey("old-copy." + topicPartition())));
    }

    @Test
    public void theOldCopyStaysUntilTheNewerValuesHaveArrived() {
        receive(0, 11, 12);
        receive(RETENTION_MS + 1, 20, 100);
        receive(0, 20, 100);
        partition().deleteOldCopy();
        assertTrue(oldCopyBytes() > 0);

        receive(0, 99, 100);
        partition().deleteOldCopy();
        assertEquals(0, oldCopyBytes());
    }

    @Test
    public void theOldCopyStaysIfTheNewLogStartsLater() {
        receive(0, 11, 12);
        receive(RETENTION_MS + 1, 20, 100);
        fetcher().truncateFullyAndStartAt(topicPartition(), 5);
        receive(0, 99, 100);

        partition().deleteOldCopy();
        assertTrue(oldCopyBytes() > 0 && partition().observerOldCopy().unconfirmed != null);
    }

    @Test
    public void aMoveToAnotherDirectoryWaitsForTheOldCopy() {
        receive(0, 11, 12);
        receive(RETENTION_MS + 1, 20, 100);
        startMove();
        assertFalse(partition().maybeReplaceCurrentWithFutureReplica());
    }

    @Test
    public void aReassignmentSetsTheOldCopyAside() {
        receive(0, 11, 12);
        receive(RETENTION_MS + 1, 20, 100);
        assertTrue(removeReplica(true).endsWith("-stray"));
    }

    @Test
    public void anAnswerThatHasWaitedInTheSocketDoesNotHideAnAbsence() {
        receive(0, 11, 12);
        time().sleep(RETENTION_MS + 1);
        var stale = MemoryRecords.withRecords(12L, Compression.NONE, 4, new SimpleRecord(new byte[1], new byte[1]));
        assertFalse(partition().emptyIfTombstonesMissed(12, stale, 13, RETENTION_MS + 1));
        receive(0, 20, 100);
        assertEquals(0, logEnd());
    }

    @Test
    public void aShortAbsenceKeepsIt() {
        receive(0, 11, 12);
        receive(RETENTION_MS / 2, 20, 100);
        assertEquals(21, logEnd());
    }

    @Test
    public void soDoesAnIdleTopic() {
        receive(0, 11, 12);
        receive(RETENTION_MS + 1, 12, 13);
        receive(0, 20, 100);
        assertEquals(21, logEnd());
    }

    @Test
    public void soDoesAShortAbsenceFromAnIdleTopic() {
        receive(0, 11, 12);
        time().sleep(2 * RETENTION_MS);
        partition().renewCaughtUp(time().milliseconds(), true);
        restart(4);
        receive(RETENTION_MS, 20, 100);
        assertEquals(21, logEnd());
    }

    @Test
    public void anObserverThatIsBehindRenewsNothing() {
        receive(0, 11, 12);
        receive(0, 12, 100);
        time().sleep(2 * RETENTION_MS);
        partition().renewCaughtUp(time().milliseconds(), true);
        receive(0, 20, 100);
        assertEquals(0, logEnd());
    }

    @Test
    public void soDoesASlowFirstCopy() {
        receive(0, 11, 100);
        receive(RETENTION_MS, 20, 100);
        time().sleep(RETENTION_MS);
        partition().renewCaughtUp(time().milliseconds(), false); // it is throttled
        receive(RETENTION_MS, 30, 100);
        assertEquals(31, logEnd());
    }

    @Test
    public void aFirstCopyThatWasAbsentStartsOver() {
        receive(0, 11, 100);
        restart(4);
        time().sleep(RETENTION_MS + 1);
        partition().renewCaughtUp(time().milliseconds(), false);
        receive(0, 12, 100);
        receive(0, 20, 100);
        assertEquals(0, logEnd());
    }

    @Test
    public void keysThatTheLeaderLacksStayUntilAnOperatorDeletesThem() {
        var records = MemoryRecords.withRecords(11L, Compression.NONE, 4, new SimpleRecord(new byte[2], new byte[1]));
        var data = new FetchResponseData.PartitionData().setRecords(records).setHighWatermark(12).setLogStartOffset(0);
        fetcher().processPartitionData(topicPartition(), 11, 4, data);
        long size = partition().localLogOrException().size();
        receive(RETENTION_MS + 1, 20, 100);
        receive(0, 99, 100);
        partition().deleteOldCopy();
        restart(5);
        partition().deleteOldCopy();

        assertEquals(size, oldCopyBytes());
        withReplicaManager(replicas -> {
            assertTrue(describe("observer.state").containsKey("old-keys." + topicPartition()));
            assertFalse(describe("observer.state").containsKey("old-copy." + topicPartition()));
        });
    }

    @Test
    public void aFullReplicaBehavesAsInKafka() {
        receive(0, 11, 12);
        configure(Map.of("observer.broker.ids", "103"));
        receive(RETENTION_MS + 1, 20, 100);
        assertEquals(21, logEnd());
    }

    /** Kafka could elect the empty log, and the intact replicas would follow it. */
    @Test
    public void aFullReplicaKeepsItsLogIfUncleanElectionsAreAllowed() {
        configure(Map.of("observer.broker.ids", "103"));
        append(4, MemoryRecords.withTransactionalRecords(11, Compression.NONE, 7, (short) 0, 0, 3, RECORD), 12);
        configureTopic(RETENTION_MS, true);
        receive(RETENTION_MS + 1, 20, 100);
        assertEquals(21, logEnd());
    }

    @ParameterizedTest
    @CsvSource({"60, 600, 0", "600, 60, 0", "600, 600, 21"})
    public void theShorterRetentionCountsIfItChangesDuringAnAbsence(long secondsBefore, long secondsAfter, long end) {
        configureTopic(secondsBefore * 1000, false);
        receive(0, 11, 12);
        restart(4);
        configureTopic(secondsAfter * 1000, false);
        receive(61_000, 20, 100);
        assertEquals(end, logEnd());
    }

    private void configureTopic(long retentionMs, boolean allowsUncleanElections) {
        partition().localLogOrException().updateConfig(new LogConfig(Map.of("cleanup.policy", "compact",
            "delete.retention.ms", retentionMs, "unclean.leader.election.enable", allowsUncleanElections)));
    }

    /** A leader whose ISR has stopped fetching may have been replaced. */
    @ParameterizedTest
    @CsvSource({"true, 21", "false, 0"})
    public void aLeaderIsCaughtUpWhileItsIsrFetches(boolean isFetching, long end) {
        receive(0, 11, 12);
        partition().makeLeader(new LeaderAndIsrRequest.PartitionState().setLeader(LEADER).setLeaderEpoch(5).setPartitionEpoch(99)
            .setIsr(List.of(LEADER, 102)).setReplicas(List.of(LEADER, 102)), offsetCheckpoints(), topicId(), Option.empty());
        time().sleep(2 * RETENTION_MS);
        if (isFetching) fetch(102, 12, 0);
        partition().renewAsLeader();

        restart(6);
        receiveInEpoch(6, 20, 100);
        assertEquals(end, logEnd());
    }
}
