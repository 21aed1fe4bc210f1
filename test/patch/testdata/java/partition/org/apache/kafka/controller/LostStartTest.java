/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.List;
import java.util.Map;
import java.util.Optional;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.errors.ReplicaNotAvailableException;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.server.storage.log.FetchIsolation;
import org.apache.kafka.server.storage.log.FetchParams;
import org.apache.kafka.storage.internals.log.LogStartOffsetIncrementReason;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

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
        var isolation = replica == FOLLOWER ? FetchIsolation.LOG_END : FetchIsolation.HIGH_WATERMARK;
        var params = new FetchParams(replica, 1, 0, 1, 1 << 20, isolation, Optional.empty());
        var request = new FetchRequest.PartitionData(Uuid.ZERO_UUID, fetchOffset, 0, 1 << 20, Optional.empty());
        return partition().fetchRecords(params, request, 0, 1 << 20, true, false).logStartOffset;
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
    public void aFollowerPassesOnTheStartOfItsLastLeader() {
        follow(2, FOLLOWER);
        for (long start : List.of(5L, 2L)) {
            var data = new FetchResponseData.PartitionData().setRecords(MemoryRecords.EMPTY).setHighWatermark(10);
            fetcher().processPartitionData(topicPartition(), 10, 2, data.setLogStartOffset(start));
        }
        leadAgain(3);
        assertEquals(2, startSeenBy(FOLLOWER, 10));
    }

    @Test
    public void anEmptyFollowerComparesItsLogWithTheLeaders() {
        partition().truncateFullyAndStartAt(20, false, Optional.empty());
        follow(2, FOLLOWER);
        assertEquals(Optional.of(0), fetcher().fetchState(topicPartition()).get().lastFetchedEpoch());
        assertEquals(Optional.empty(), partition().localLogOrException().latestEpoch());
        diverge(0, 0);
        assertEquals(0, logEnd());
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
