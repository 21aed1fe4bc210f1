/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;

import org.apache.kafka.server.util.MockTime;
import org.apache.kafka.storage.internals.log.LogDirFailureChannel;
import org.apache.kafka.storage.internals.log.ProducerStateManagerConfig;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.apache.kafka.storage.log.metrics.BrokerTopicStats;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

import scala.Option;

import static org.apache.kafka.metadata.LeaderRecoveryState.RECOVERED;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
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
    public void aFullDiskDoesNotEmptyALogAfterACrash(@TempDir Path logDir) throws IOException {
        var log = partition().localLogOrException();
        Path dir = Files.createDirectory(logDir.resolve(log.dir().getName()));
        Path segment = Files.copy(log.activeSegment().log().file().toPath(), dir.resolve("00000000000000000000.log"));
        Files.createFile(dir.resolve("00000000000000000000.index"));
        Files.createSymbolicLink(dir.resolve("00000000000000000011.snapshot"), Path.of("/dev/full"));
        var time = new MockTime();

        assertThrows(IOException.class, () -> UnifiedLog.create(dir.toFile(), log.config(), 0, 0, time.scheduler,
            new BrokerTopicStats(), time, 1000, new ProducerStateManagerConfig(1000, false), 1000,
            new LogDirFailureChannel(1), false, Optional.empty()));

        assertEquals(log.size(), Files.size(segment));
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
