/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.Map;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import scala.Option;

import static org.apache.kafka.metadata.LeaderRecoveryState.RECOVERED;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** What the truncation guards of both profiles have in common. Each test begins with 11 committed records. */
public class GuardTest extends PartitionFixture {
    @BeforeEach
    public void twoEpochsAreCommitted() {
        observeTwoEpochs(Map.of());
    }

    /** Whether this broker stops as a full replica whose leader has lost all records. Broker 103 is the observer. */
    private boolean refusesEmptyLeader(int leaderEpoch, int leader, Integer... isr) {
        configure(Map.of("observer.broker.ids", "103"));
        follow(leaderEpoch, leader, RECOVERED, isr);
        diverge(1, 0);
        return isStopped() && logEnd() == 11;
    }

    @Test
    public void theFollowerOfAnObserverKeepsLostRecords() {
        assertTrue(refusesEmptyLeader(5, 103, 103));
    }

    @Test
    public void soDoesTheFollowerOfItsSuccessor() {
        assertTrue(refusesEmptyLeader(5, 102, 102, 103));
    }

    @Test
    public void aFullReplicaKeepsRefusingAfterTheObserverHasLeft() {
        assertTrue(refusesEmptyLeader(5, 102, 102, 103));
        assertTrue(refusesEmptyLeader(6, 102, 102));
    }

    @Test
    @Tag("full")
    public void withoutAPromotionAFullReplicaFollowsAnyLeader() {
        assertFalse(refusesEmptyLeader(5, 102, 102));
    }

    @Test
    public void aLogWithoutEpochsGetsThemBackFromItsBatches() {
        var cache = partition().localLogOrException().leaderEpochCache();
        var epochs = cache.epochEntries();
        cache.clearAndFlush();
        partition().createLog(false, false, offsetCheckpoints(), topicId(), Option.empty());
        assertEquals(epochs, cache.epochEntries());
    }

    /** Kafka would fetch again at the end of the diverged log, and succeed once the leader's log is as long. */
    @Test
    public void aLogThatCannotHaveEpochsIsTruncated() {
        partition().localLogOrException().leaderEpochCache().clearAndFlush();
        assertDoesNotThrow(this::truncate);
        assertEquals(0, logEnd());
    }
}
