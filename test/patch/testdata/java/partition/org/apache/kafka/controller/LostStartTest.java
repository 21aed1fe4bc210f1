/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.IntFunction;

import kafka.server.metadata.KRaftMetadataCache;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.errors.ReplicaNotAvailableException;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.server.storage.log.FetchIsolation;
import org.apache.kafka.server.storage.log.FetchParams;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogReadInfo;
import org.apache.kafka.storage.internals.log.LogStartOffsetIncrementReason;
import org.apache.kafka.storage.internals.log.TimeIndex;
import org.apache.kafka.storage.internals.log.TimestampOffset;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.Mockito.RETURNS_DEEP_STUBS;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

/** A leader whose log has the offsets 5 to 9. */
public class LostStartTest extends PartitionFixture {
    private static final int FOLLOWER = 102;

    @BeforeEach
    public void deleteTheFirstRecords() {
        lead(List.of(LEADER, FOLLOWER), List.of(), List.of(), LEADER, FOLLOWER);
        fetch(FOLLOWER);
        partition().localLogOrException().maybeIncrementLogStartOffset(5, LogStartOffsetIncrementReason.SegmentDeletion);
    }

    /** Restores the leader epochs, which is how a log looks whose first segment was removed from the disk. */
    private void pretendALoss() {
        var epochs = partition().localLogOrException().leaderEpochCache();
        epochs.clearAndFlush();
        epochs.assign(1, 0);
    }

    private long startSeenBy(int replica, long fetchOffset) {
        return read(replica, fetchOffset, 0).logStartOffset;
    }

    private LogReadInfo read(int replica, long fetchOffset, long logStart) {
        var isolation = replica == FOLLOWER ? FetchIsolation.LOG_END : FetchIsolation.HIGH_WATERMARK;
        var params = new FetchParams(replica, 1, 0, 1, 1 << 20, isolation, Optional.empty());
        var request = new FetchRequest.PartitionData(Uuid.ZERO_UUID, fetchOffset, logStart, 1 << 20, Optional.empty());
        return partition().fetchRecords(params, request, 0, 1 << 20, true, false);
    }

    @Test
    public void followersKeepWhatTheLeaderHasLost() {
        pretendALoss();
        assertEquals(0, startSeenBy(FOLLOWER, 10));
        assertThrows(ReplicaNotAvailableException.class, () -> startSeenBy(FOLLOWER, 4));
        assertEquals(5, startSeenBy(FetchRequest.CONSUMER_REPLICA_ID, 10));
        assertThrows(OffsetOutOfRangeException.class, () -> startSeenBy(FetchRequest.CONSUMER_REPLICA_ID, 4));
        withReplicaManager(replicas -> assertEquals("0", describe("observer.state").get("lost-start." + topicPartition())));
    }

    @Test
    public void deleteRecordsGivesThemUp() {
        pretendALoss();
        partition().deleteRecordsOnLeader(3);
        assertEquals(3, startSeenBy(FOLLOWER, 10));
        partition().deleteRecordsOnLeader(5);
        assertEquals(5, startSeenBy(FOLLOWER, 10));
        assertFalse(partition().lostStart().isDefined());
    }

    @Test
    public void deletedRecordsAreNotLost() {
        assertEquals(5, startSeenBy(FOLLOWER, 10));
        assertThrows(OffsetOutOfRangeException.class, () -> startSeenBy(FOLLOWER, 4));
    }

    @Test
    public void aStartThatNoLeaderHasDecidedIsNotPassedOn() {
        leadAgain(2);
        assertEquals(0, startSeenBy(FOLLOWER, 10));
        assertEquals(5, startSeenBy(FetchRequest.CONSUMER_REPLICA_ID, 10));
        partition().deleteRecordsOnLeader(3);
        assertEquals(3, startSeenBy(FOLLOWER, 10));
    }

    @Test
    public void aDeletionIsPassedOnAfterARestart() {
        assertEquals(5, startSeenBy(FOLLOWER, 10));
        replacePartition();
        leadAgain(2);
        assertEquals(5, startSeenBy(FOLLOWER, 10));
    }

    @Test
    public void aFollowerPassesOnADeletionUntilItsOwnStartIsLowered() {
        follow(2, FOLLOWER);
        receiveStart(5);
        receiveStart(2); // a crash has undone the leader's deletion
        leadAgain(3);
        assertEquals(5, startSeenBy(FOLLOWER, 10));

        follow(4, FOLLOWER);
        partition().truncateFullyAndStartAt(0, false, Optional.empty());
        receiveStart(0);
        partition().truncateFullyAndStartAt(5, false, Optional.empty());
        leadAgain(5);
        assertEquals(0, startSeenBy(FOLLOWER, 5));
    }

    @Test
    public void aFollowerKeepsWhatItSkipsUntilALeaderHasDeletedIt() {
        long size = partition().localLogOrException().size();
        follow(2, FOLLOWER);
        fetcher().truncateFullyAndStartAt(topicPartition(), 20);
        assertFalse(reportsOldCopy(), "the leader has not answered yet");

        receiveStart(9);
        assertTrue(reportsOldCopy());
        assertEquals(size, oldCopyBytes());

        receiveStart(10);
        assertFalse(reportsOldCopy());
        assertEquals(0, oldCopyBytes());
    }

    @Test
    public void whatAFollowerHasSkippedStaysIfItsLogGoesBackToTheStart() {
        follow(2, FOLLOWER);
        fetcher().truncateFullyAndStartAt(topicPartition(), 20);
        receiveStart(0);
        partition().truncateFullyAndStartAt(0, false, Optional.empty());
        assertTrue(reportsOldCopy());
    }

    @Test
    public void aFollowerWithANewerEpochBelowTheStartHasDiverged() {
        leadAgain(3);
        var params = new FetchParams(FOLLOWER, 1, 0, 1, 1 << 20, FetchIsolation.LOG_END, Optional.empty());
        IntFunction<LogReadInfo> fetchAfter = epoch -> partition().fetchRecords(params,
            new FetchRequest.PartitionData(Uuid.ZERO_UUID, 4, 0, 1 << 20, Optional.empty(), Optional.of(epoch)),
            0, 1 << 20, true, false);

        assertEquals(1, fetchAfter.apply(2).divergingEpoch.get().epoch());
        assertThrows(OffsetOutOfRangeException.class, () -> fetchAfter.apply(1));
    }

    /** A starting broker has yet to apply its dynamic defaults. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    public void aFollowerKeepsNothingThatHasExpired(boolean isStarting) throws IOException {
        this.isStarting = isStarting;
        partition().localLogOrException().updateConfig(new LogConfig(Map.of("retention.ms", "1000")));
        partition().localLogOrException().activeSegment().setLastModified(time().milliseconds() - 5000);
        follow(2, FOLLOWER);
        fetcher().truncateFullyAndStartAt(topicPartition(), 20);
        assertEquals(isStarting, oldCopyBytes() > 0);
    }

    private boolean reportsOldCopy() {
        partition().deleteOldCopy();
        return partition().observerOldCopy().unconfirmed != null;
    }

    @Test
    public void aPaddedTimeIndexGetsTheTimeOfItsSegment() throws IOException {
        var file = Path.of(partition().localLogOrException().parentDir(), "00000000000000000100.timeindex");
        var segment = Files.createFile(file.resolveSibling("00000000000000000100.log")).toFile();
        byte[] padded = ByteBuffer.allocate(1200).putLong(time().milliseconds()).putInt(9).array();
        for (byte[] content : List.of(padded, new byte[12])) {
            try (var index = new TimeIndex(Files.write(file, content).toFile(), 100, 1200)) {
                assertEquals(new TimestampOffset(segment.lastModified(), 100), index.lastEntry());
            }
        }
    }

    @Test
    public void aDeletionIsStoredWhileNoFollowerFetches() {
        partition().storeDeletions();
        replacePartition();
        leadAgain(2);
        assertEquals(5, startSeenBy(FOLLOWER, 10));
    }

    private void receiveStart(long start) {
        var data = new FetchResponseData.PartitionData().setRecords(MemoryRecords.EMPTY).setHighWatermark(logEnd());
        fetcher().processPartitionData(topicPartition(), logEnd(), partition().getLeaderEpoch(), data.setLogStartOffset(start));
    }

    @Test
    public void anEmptyFollowerGoesBackToTheStart() {
        assertFalse(read(FOLLOWER, 8, 8).divergingEpoch.isPresent(), "it is in the ISR");
        elect(2, LeaderRecoveryState.RECOVERED, LEADER);
        assertEquals(5, read(FOLLOWER, 8, 8).divergingEpoch.get().endOffset());
        assertEquals(5, read(FOLLOWER, 20, 20).divergingEpoch.get().endOffset());
        assertFalse(read(FOLLOWER, 5, 5).divergingEpoch.isPresent());
        assertFalse(read(FOLLOWER, 8, 7).divergingEpoch.isPresent());
    }

    @Test
    public void anEligibleLeaderReplicaKeepsItsOffsets() throws IOException {
        KRaftMetadataCache cache = mock(RETURNS_DEEP_STUBS);
        var eligible = topicsWith(new PartitionRecord().setEligibleLeaderReplicas(List.of(FOLLOWER)));
        when(cache.currentImage().topics()).thenReturn(eligible);
        when(cache.getAliveBrokerEpoch(anyInt())).thenReturn(Optional.of(1L));
        replacePartition(cache);
        elect(2, LeaderRecoveryState.RECOVERED, LEADER);
        partition().localLogOrException().updateHighWatermark(10);
        assertFalse(read(FOLLOWER, 10, 10).divergingEpoch.isPresent());
        assertEquals(5, read(FOLLOWER, 11, 11).divergingEpoch.get().endOffset(), "it has had records that this log lost");
    }

    @Test
    public void anEmptyFollowerDoesNotCopyRecordsThatACrashHasBroughtBack() {
        partition().deleteRecordsOnLeader(10);
        partition().truncateFullyAndStartAt(0, false, Optional.empty());
        append();
        elect(2, LeaderRecoveryState.RECOVERED, LEADER);
        assertFalse(read(FOLLOWER, 10, 10).divergingEpoch.isPresent());

        partition().truncateTo(0, false); // now the crash has also lost them, and their offsets will be reused
        elect(3, LeaderRecoveryState.RECOVERED, LEADER);
        assertEquals(0, read(FOLLOWER, 10, 10).divergingEpoch.get().endOffset());
    }

    @Test
    public void aLowerStartIsCheckpointedAtOnce() throws IOException {
        var checkpoint = Path.of(partition().localLogOrException().parentDir(), "log-start-offset-checkpoint");
        logManager().checkpointLogStartOffsets();
        assertTrue(Files.readString(checkpoint).contains(" 5"));
        follow(2, FOLLOWER);
        partition().truncateTo(0, false);
        assertFalse(Files.readString(checkpoint).contains(" 5"));
    }

    @Test
    public void soIsThatOfACopyForAnotherLogDirectory() throws IOException {
        startMove();
        var copy = partition().futureLocalLogOrException();
        copy.truncateFullyAndStartAt(3, Optional.of(5L));
        var checkpoint = Path.of(copy.parentDir(), "log-start-offset-checkpoint");
        logManager().checkpointLogStartOffsets();
        assertTrue(Files.readString(checkpoint).contains(" 5"));
        partition().truncateTo(0, true);
        assertFalse(Files.readString(checkpoint).contains(" 5"));
    }

    private void leadAgain(int leaderEpoch) {
        elect(leaderEpoch, LeaderRecoveryState.RECOVERED, LEADER, FOLLOWER);
    }

    @Test
    public void withoutAListKafkaIsUnchanged() {
        pretendALoss();
        configure(Map.of());
        assertEquals(5, startSeenBy(FOLLOWER, 10));
    }
}
