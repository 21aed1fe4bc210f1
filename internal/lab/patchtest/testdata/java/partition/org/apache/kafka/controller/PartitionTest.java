/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for upstream Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

import kafka.cluster.AbstractPartitionTest;

import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.common.requests.LeaderAndIsrRequest;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.server.replica.Replica;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogOffsetMetadata;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.Mockito.when;

/** What the leader of a partition does. The leader is 101, min.insync.replicas is 2, and the log has 10 records. */
public class PartitionTest extends AbstractPartitionTest {
    private static final int LEADER = 101;

    @BeforeEach
    public void brokersAreAlive() {
        when(metadataCache().getAliveBrokerEpoch(anyInt())).thenReturn(Optional.of(1L));
        when(metadataCache().hasAliveBroker(anyInt())).thenReturn(true);
        ObserverReplicas.configure(Map.of("observer.broker.ids", "104,105"));
    }

    private void lead(List<Integer> replicas, List<Integer> adding, List<Integer> removing, Integer... isr) {
        partition().createLogIfNotExists(true, false, offsetCheckpoints(), topicId(), Option.empty());
        Map<String, Object> configs = new java.util.HashMap<>(logConfig().originals());
        configs.put("min.insync.replicas", "2");
        partition().localLogOrException().updateConfig(new LogConfig(configs));
        partition().makeLeader(new LeaderAndIsrRequest.PartitionState().setControllerEpoch(0).setLeader(LEADER).setLeaderEpoch(1)
            .setPartitionEpoch(1).setIsr(List.of(isr)).setReplicas(replicas).setAddingReplicas(adding).setRemovingReplicas(removing).setIsNew(true),
            offsetCheckpoints(), topicId(), Option.empty());
        append();
    }

    /** Appends 10 records. */
    private void append() {
        SimpleRecord[] records = new SimpleRecord[10];
        java.util.Arrays.setAll(records, i -> new SimpleRecord(("record " + i).getBytes()));
        try {
            partition().localLogOrException().appendAsLeader(MemoryRecords.withRecords(Compression.NONE, records), 1);
        } catch (java.io.IOException e) {
            throw new IllegalStateException(e);
        }
    }

    /** A follower has everything below an offset. */
    private void fetch(int follower, long offset, long logStart) {
        Replica replica = partition().getReplica(follower).get();
        partition().updateFollowerFetchState(replica, new LogOffsetMetadata(offset), logStart, time().milliseconds(),
            partition().localLogOrException().logEndOffset(), -1);
    }

    private void fetch(int follower) {
        fetch(follower, 10, 0);
    }

    /** The ISRs that the leader proposed to the controller. */
    private List<Set<Integer>> proposals() {
        List<Set<Integer>> all = new ArrayList<>();
        scala.jdk.javaapi.CollectionConverters.asJava(alterPartitionManager().isrUpdates())
            .forEach(item -> all.add(new TreeSet<>(((LeaderAndIsr) item.leaderAndIsr()).isr())));
        return all;
    }

    private static List<Set<Integer>> isr(Integer... isr) {
        return List.of(new TreeSet<>(List.of(isr)));
    }

    @Test
    public void anObserverStaysOutOfTheIsr() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(104);
        assertEquals(List.of(), proposals());
        ObserverReplicas.configure(Map.of("observer.broker.ids", ""));
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals(), "promoted by hand");
    }

    @Test
    public void anObserverJoinsWhileTheIsrIsTooSmall() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER);
        fetch(104);
        assertEquals(List.of(), proposals(), "promotion is off");
        ObserverReplicas.configure(Map.of("observer.broker.ids", "104", "observer.promotion", "under-min-isr"));
        fetch(104);
        assertEquals(isr(LEADER, 104), proposals());
    }

    @Test
    public void aTopicMayHaveNoObservers() {
        ObserverReplicas.configure(Map.of("observer.broker.ids", "104", "observer.topics", "other"));
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals());
    }

    @Test
    public void aReplicaThatIsAddedIsNoObserverYet() {
        lead(List.of(LEADER, 102, 105, 104), List.of(105), List.of(104), LEADER, 102);
        fetch(104);
        assertEquals(List.of(), proposals());
        fetch(105);
        assertEquals(isr(LEADER, 102, 105), proposals());
    }

    @Test
    public void aPartitionThatKeepsListedBrokersOnlyHasNoObservers() {
        lead(List.of(104, 105, LEADER), List.of(105), List.of(LEADER), LEADER);
        fetch(104);
        assertEquals(isr(LEADER, 104), proposals());
    }

    @Test
    public void observersLeaveTheIsrWhenTheOthersAreEnough() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102, 104);
        fetch(102);
        fetch(104);
        partition().maybeShrinkIsr();
        assertEquals(isr(LEADER, 102), proposals());
    }

    @Test
    public void anObserverStaysInTheIsrWhileItIsNeeded() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 104);
        fetch(104);
        partition().maybeShrinkIsr();
        assertEquals(List.of(), proposals());
    }

    @Test
    public void anObserverIsNeededWhenAnotherReplicaLeaves() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102, 104);
        time().sleep(60_000);
        fetch(104);
        partition().maybeShrinkIsr();
        assertEquals(isr(LEADER, 104), proposals(), "102 is out of sync");
    }

    @Test
    public void anObserverThatLeadsAsksForAnotherLeader() {
        ObserverReplicas.configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102, 103), List.of(), List.of(), LEADER, 102, 103);
        fetch(102);
        fetch(103);
        partition().maybeShrinkIsr();
        assertEquals(isr(LEADER, 102, 103), proposals(), "the controller sees that another replica can lead");
    }

    @Test
    public void nobodyTakesOverFromAnObserverWithoutAllRecords() {
        ObserverReplicas.configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER); // below min.insync.replicas, so acks=1 writes only
        fetch(102, 5, 0);
        assertEquals(List.of(), proposals(), "the controller would make it the leader, and the last 5 records were lost");
        fetch(102);
        assertEquals(isr(LEADER, 102), proposals());
    }

    @Test
    public void theHighWatermarkDoesNotWaitForAnObserver() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(102);
        fetch(104);
        append();
        fetch(102, 20, 0);
        assertEquals(20, partition().localLogOrException().highWatermark(), "104 was caught up a moment ago");
    }

    @Test
    public void aCaughtUpObserverIsNotMissing() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        time().sleep(60_000);
        assertTrue(partition().isUnderReplicated(), "it is behind");
        assertFalse(partition().isCaughtUpObserver(104));
        fetch(104);
        assertFalse(partition().isUnderReplicated());
        assertTrue(partition().isCaughtUpObserver(104));
    }

    @Test
    public void deletingRecordsDoesNotWaitForAnObserver() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(102, 10, 0);
        fetch(104, 10, -1);
        assertEquals(0, partition().lowWatermarkIfLeader());
    }
}
