/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.io.File;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Stream;

import kafka.cluster.AbstractPartitionTest;
import kafka.server.FailedPartitions;
import kafka.server.HostedPartition;
import kafka.server.KafkaConfig;
import kafka.server.OffsetTruncationState;
import kafka.server.ReplicaFetcherThread;
import kafka.server.ReplicaManager;
import kafka.server.ReplicaQuota;
import kafka.server.builders.ReplicaManagerBuilder;

import com.yammer.metrics.core.Gauge;

import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.OffsetForLeaderEpochResponseData.EpochEndOffset;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.common.replica.ClientMetadata.DefaultClientMetadata;
import org.apache.kafka.common.replica.RackAwareReplicaSelector;
import org.apache.kafka.common.requests.LeaderAndIsrRequest;
import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.server.LeaderEndPoint;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.server.network.BrokerEndPoint;
import org.apache.kafka.server.replica.Replica;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogOffsetMetadata;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

/** What the leader of a partition does. The leader is 101, min.insync.replicas is 2, and the log has 10 records. */
public class PartitionTest extends AbstractPartitionTest {
    private static final int LEADER = 101;

    @BeforeEach
    public void brokersAreAlive() {
        when(metadataCache().getAliveBrokerEpoch(anyInt())).thenReturn(Optional.of(1L));
        when(metadataCache().hasAliveBroker(anyInt())).thenReturn(true);
        configure(Map.of("observer.broker.ids", "104,105"));
    }

    private static void configure(Map<String, String> configs) {
        ObserverConfig.update(configs, Map.of());
    }

    private static Map<Integer, BrokerRegistration> inRack(int broker, String rack) {
        return Map.of(broker,
            BrokerRegistration.fromRecord(new RegisterBrokerRecord().setBrokerId(broker).setRack(rack)));
    }

    private String override(String setting) {
        return "observer.topic." + partition().topic() + "." + setting;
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
        configure(Map.of("observer.broker.ids", ""));
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals(), "promoted by hand");
    }

    @Test
    public void anObserverJoinsWhileTheIsrIsTooSmall() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER);
        fetch(104);
        assertEquals(List.of(), proposals(), "promotion is off");
        configure(Map.of("observer.broker.ids", "104", "observer.promotion", "under-min-isr"));
        fetch(104);
        assertEquals(isr(LEADER, 104), proposals());
    }

    @Test
    public void aTopicMayHaveNoObservers() {
        configure(Map.of("observer.broker.ids", "104", override("broker.ids"), ""));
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
        configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102, 103), List.of(), List.of(), LEADER, 102, 103);
        fetch(102);
        fetch(103);
        partition().maybeShrinkIsr();
        assertEquals(isr(LEADER, 102, 103), proposals(), "the controller sees that another replica can lead");
    }

    @Test
    public void nobodyTakesOverFromAnObserverWithoutAllRecords() {
        configure(Map.of("observer.broker.ids", "101"));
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

    @Test
    public void allObserversJoinIfFullReplicasAreTooFew() {
        lead(List.of(LEADER, 104, 105), List.of(), List.of(), LEADER);
        fetch(104);
        assertEquals(isr(LEADER, 104), proposals());
        alterPartitionManager().completeIsrUpdate(2);
        fetch(105);
        assertEquals(isr(LEADER, 104, 105), proposals());
        alterPartitionManager().completeIsrUpdate(3);
        fetch(104);
        partition().maybeShrinkIsr();
        assertEquals(List.of(), proposals());
    }

    @Test
    public void observersJoinWhileASecondFullReplicaIsBeingAdded() {
        lead(List.of(LEADER, 102, 104), List.of(102), List.of(), LEADER);
        fetch(104);
        assertEquals(isr(LEADER, 104), proposals());
    }

    @Test
    public void observersJoinBeforeTheSecondFullReplicaIsRemoved() {
        lead(List.of(LEADER, 104, 105, 102), List.of(105), List.of(102), LEADER, 102);
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals());
        alterPartitionManager().completeIsrUpdate(2);
        fetch(104);
        partition().maybeShrinkIsr();
        assertEquals(List.of(), proposals());
    }

    @Test
    public void observersStayOutWhileAFullReplicaIsReplaced() {
        lead(List.of(LEADER, 103, 104, 102), List.of(103), List.of(102), LEADER);
        fetch(104);
        assertEquals(List.of(), proposals());
    }

    @Test
    public void underReplicatedReplacesEachMissingFullReplica() {
        configure(Map.of("observer.broker.ids", "104,105", override("promotion"), "under-replicated"));
        lead(List.of(LEADER, 102, 103, 104, 105), List.of(), List.of(), LEADER, 102);
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals());
        alterPartitionManager().completeIsrUpdate(2);
        fetch(104);
        fetch(105);
        partition().maybeShrinkIsr();
        assertEquals(List.of(), proposals());
        fetch(103);
        alterPartitionManager().completeIsrUpdate(3);
        fetch(104);
        assertEquals(isr(LEADER, 102, 103), proposals());
    }

    @Test
    public void underReplicatedIgnoresReplicasThatAreBeingAdded() {
        configure(Map.of("observer.broker.ids", "104,105", override("promotion"), "under-replicated"));
        lead(List.of(LEADER, 102, 103, 104), List.of(103), List.of(), LEADER, 102);
        fetch(104);
        assertEquals(List.of(), proposals());
    }

    @Test
    public void aSurplusObserverLeavesAtItsNextFetch() {
        lead(List.of(LEADER, 102, 104), List.of(104), List.of(), LEADER, 102, 104);
        fetch(104);
        assertEquals(List.of(), proposals());
        partition().makeLeader(new LeaderAndIsrRequest.PartitionState().setLeader(LEADER).setLeaderEpoch(1)
            .setPartitionEpoch(2).setIsr(List.of(LEADER, 102, 104)).setReplicas(List.of(LEADER, 102, 104)),
            offsetCheckpoints(), topicId(), Option.empty()); // the reassignment completes
        fetch(104);
        assertEquals(isr(LEADER, 102), proposals());
    }

    @Test
    public void racksFollowTheBrokerRegistrations() {
        Map<String, String> configs = Map.of("observer.racks", "a", override("racks"), "b");
        ObserverConfig.update(configs, inRack(104, "b"));
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(104);
        assertEquals(List.of(), proposals());
        ObserverConfig.update(configs, inRack(104, "a"));
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals());
    }

    @Test
    public void aDeadObserverOfAnIdlePartitionIsMissing() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(104);
        assertFalse(partition().isUnderReplicated());
        time().sleep(60_000);
        assertTrue(partition().isUnderReplicated(), "it stopped fetching");
        fetch(104);
        assertFalse(partition().isUnderReplicated());
        when(metadataCache().hasAliveBroker(104)).thenReturn(false);
        assertTrue(partition().isUnderReplicated(), "it is fenced");
    }

    @Test
    public void lagIsMeasuredInRecordsAndTime() {
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        time().sleep(500);
        assertEquals(List.of(10L, 500L), List.of(partition().lagRecords(104), partition().lagMs(104)));
        fetch(104);
        time().sleep(500);
        assertEquals(List.of(0L, 0L), List.of(partition().lagRecords(104), partition().lagMs(104)));
    }

    /** Runs a test with a replica manager that hosts the partition. */
    private void withReplicaManager(Consumer<ReplicaManager> test) {
        KafkaConfig config = new KafkaConfig(Map.of("process.roles", "broker", "node.id", LEADER,
            "controller.quorum.voters", "9@localhost:9093", "controller.listener.names", "CONTROLLER",
            "replica.selector.class", RackAwareReplicaSelector.class.getName()));
        ReplicaManager replicas = new ReplicaManagerBuilder().setConfig(config).setLogManager(logManager())
            .setMetadataCache(metadataCache()).setLogDirFailureChannel(mock()).setQuotaManagers(mock())
            .setAlterPartitionManager(alterPartitionManager()).setScheduler(mock()).build();
        try {
            replicas.allPartitions().put(topicPartition(), new HostedPartition.Online(partition()));
            test.accept(replicas);
        } finally {
            replicas.shutdown(false);
        }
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

    /** Returns the Observer* gauges, without that prefix. */
    private static Map<String, Integer> gauges() {
        Map<String, Integer> values = new HashMap<>();
        KafkaYammerMetrics.defaultRegistry().allMetrics().forEach((name, metric) -> {
            if (name.getName().startsWith("Observer") && metric instanceof Gauge<?> gauge) {
                values.put(name.getName().substring("Observer".length()), ((Number) gauge.value()).intValue());
            }
        });
        return values;
    }

    @Test
    public void gaugesReportTheObservers() {
        configure(Map.of("observer.broker.ids", "104,105,106"));
        lead(List.of(LEADER, 102, 104, 105, 106), List.of(), List.of(), LEADER, 104);
        time().sleep(60_000);
        fetch(104);
        fetch(105);
        fetch(106, 3, 0);
        withReplicaManager(replicas -> assertEquals(Map.of("Count", 3, "InIsrCount", 1, "CaughtUpCount", 2,
            "MaxLagRecords", 7, "MaxLagMs", 60_000, "DivergedCount", 0, "SavedBytes", 0,
            "PatchGeneration", Integer.getInteger("observer.generation")),
            gauges()));
        assertEquals(Map.of(), gauges(), "removed on shutdown");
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
    public void withNothingConfiguredAllFollowersAreEqual() {
        configure(Map.of());
        lead(List.of(LEADER, 102, 104), List.of(), List.of(), LEADER, 102);
        fetch(102);
        fetch(104, 5, -1);
        assertEquals(-1, partition().lowWatermarkIfLeader());
        assertTrue(partition().isUnderReplicated());
        fetch(104);
        assertEquals(isr(LEADER, 102, 104), proposals());
        alterPartitionManager().completeIsrUpdate(2);
        fetch(104);
        partition().maybeShrinkIsr();
        assertEquals(List.of(), proposals());
        assertFalse(partition().isCaughtUpObserver(104));
        assertTrue(partition().observers().isEmpty());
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

    /** Commits 10 records; then this broker's fetcher learns that a new leader has none. */
    private void truncateCommittedRecords() {
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        fetch(102);
        ReplicaManager replicas = mock(ReplicaManager.class);
        when(replicas.getPartitionOrException(any(TopicPartition.class))).thenReturn(partition());
        when(replicas.localLogOrException(any())).thenReturn(partition().localLogOrException());
        when(replicas.savedSegments(any())).thenCallRealMethod();
        LeaderEndPoint leader = mock(LeaderEndPoint.class);
        when(leader.brokerEndPoint()).thenReturn(new BrokerEndPoint(102, "localhost", 9092));
        // As after a failed request: the epoch and its end offset are undefined.
        when(leader.fetchEpochEndOffsets(any())).thenReturn(Map.of(topicPartition(), new EpochEndOffset()));
        KafkaConfig config = new KafkaConfig(Map.of("process.roles", "broker", "node.id", LEADER,
            "controller.quorum.bootstrap.servers", "localhost:9093", "controller.listener.names", "CONTROLLER"));
        new ReplicaFetcherThread("fetcher", leader, config, new FailedPartitions(), replicas, null, "")
            .truncate(topicPartition(), new OffsetTruncationState(0, false));
    }

    private long savedBytes() {
        return Stream.of(partition().localLogOrException().parentDirFile().listFiles())
            .filter(file -> file.getName().endsWith(".saved.log")).mapToLong(File::length).sum();
    }
}
