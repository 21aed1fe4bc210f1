/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.Map;
import java.util.Optional;
import java.util.Set;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.server.LeaderEndPoint;
import org.apache.kafka.server.PartitionFetchState;
import org.apache.kafka.server.ReplicaFetch;
import org.apache.kafka.server.ResultWithPartitions;
import org.apache.kafka.server.common.OffsetAndEpoch;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.Mockito.when;

/** The minimal profile's truncation guard. Each test begins with 11 committed records. */
public class TruncationTest extends PartitionFixture {
    private long startOffsetOnLeader;
    /** The first offset from 10 on that the leader has. */
    private long nextOffsetOnLeader;
    private boolean isThrottled;

    @Override
    void stubRecords(LeaderEndPoint leader) {
        when(leader.fetchEarliestOffset(any(), anyInt())).thenReturn(new OffsetAndEpoch(startOffsetOnLeader, 1));
        var response = new FetchResponseData.PartitionData();
        when(leader.buildFetch(any())).thenAnswer(call -> {
            Map<TopicPartition, PartitionFetchState> states = call.getArgument(0);
            long offset = states.get(topicPartition()).fetchOffset();
            response.setRecords(isThrottled || offset < startOffsetOnLeader ? MemoryRecords.EMPTY
                : MemoryRecords.withRecords(nextOffsetOnLeader, Compression.NONE, 1, new SimpleRecord(new byte[1])));
            return new ResultWithPartitions<>(Optional.of(new ReplicaFetch(Map.of(), null)), Set.of());
        });
        when(leader.fetch(any())).thenReturn(Map.of(topicPartition(), response));
    }

    private void assertReported(String divergence) {
        withReplicaManager(replicas -> {
            assertEquals(divergence, describe("observer.state").get("diverged." + topicPartition()));
            assertEquals(divergence == null ? 0 : 1, gauges().get("DivergedCount"));
        });
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
        # list, cleanup.policy, unclean elections, end of epoch 1 on the leader, its first offset from 10 on, stops
        101, delete,  false, 10, 10, true
        101, delete,  false, 11, 11, true
        101, compact, false, 10, 11, true
        101, compact, false, 11, 11, false
        # A stale leader has a record of its own at offset 10.
        101, compact, false, 11, 10, true
        101, delete,  true,  10, 10, false
        103, delete,  false, 10, 10, false
        '',  delete,  false, 10, 10, false
        """)
    public void anObserverKeepsLostRecords(String list, String policy, boolean unclean, long leaderEnd, long nextOffset,
                                           boolean stops) {
        nextOffsetOnLeader = nextOffset;
        observeTwoEpochs(Map.of("cleanup.policy", policy, "unclean.leader.election.enable", unclean));
        configure(Map.of("observer.broker.ids", list));
        diverge(1, leaderEnd);
        assertEquals(stops ? 11 : 10, logEnd());
        assertEquals(stops, failedPartitions.contains(topicPartition()));
    }

    @Test
    public void anObserverAsksAThrottledLeaderAgain() {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        nextOffsetOnLeader = 11;
        isThrottled = true;
        diverge(1, 11);
        assertEquals(11, logEnd());
        assertFalse(failedPartitions.contains(topicPartition()));
        assertReported(null);

        isThrottled = false;
        diverge(1, 11);
        assertEquals(10, logEnd());
    }

    @Test
    public void theLeadersLogMayStartWithinTheSkippedOffsets() {
        observeTwoEpochs(Map.of("cleanup.policy", "compact,delete"));
        startOffsetOnLeader = 11;
        nextOffsetOnLeader = 400;
        diverge(1, 400);
        assertEquals(10, logEnd());
    }

    @Test
    public void aRefusalOutlastsTheCompactionOfTheLeadersLog() {
        observeTwoEpochs(Map.of("cleanup.policy", "compact"));
        nextOffsetOnLeader = 10;
        diverge(1, 11);
        follow(5, 102);
        nextOffsetOnLeader = 11;
        diverge(1, 11);
        assertEquals(11, logEnd());
    }

    @Test
    public void uncommittedRecordsAreTruncated() throws Exception {
        observeTwoEpochs(Map.of());
        partition().localLogOrException().updateHighWatermark(10);
        diverge(1, 10);
        assertEquals(10, logEnd());
    }

    @Test
    public void aLogWhoseRecordsHaveExpiredIsTruncated() {
        observeTwoEpochs(Map.of());
        partition().truncateFullyAndStartAt(11, false, Optional.empty());
        truncate();
        assertEquals(0, logEnd());
    }

    @Test
    public void aStopIsReportedUntilTheNextLeaderEpoch() {
        observeTwoEpochs(Map.of());
        diverge(1, 0);
        assertReported("4:0:unsaved");
        follow(5, 102);
        assertReported(null);
        diverge(1, 10);
        assertReported("5:10:unsaved");
    }

    @Test
    public void aPromotedReplicaKeepsRefusingUntilItsLogChanges() {
        observeTwoEpochs(Map.of());
        diverge(1, 0);
        configure(Map.of("observer.broker.ids", ""));
        follow(5, 102);
        diverge(1, 0);
        assertEquals(11, logEnd());

        elect(6, LeaderRecoveryState.RECOVERED, LEADER);
        assertReported(null);
        assertTrue(acceptsAcksAll());
        follow(7, 102);
        diverge(1, 0);
        assertEquals(0, logEnd());
    }
}
