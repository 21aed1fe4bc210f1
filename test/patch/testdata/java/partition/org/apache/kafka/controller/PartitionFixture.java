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
import kafka.cluster.Partition;
import kafka.server.BlockingSend;
import kafka.server.ConfigHelper;
import kafka.server.FailedPartitions;
import kafka.server.HostedPartition;
import kafka.server.InitialFetchState;
import kafka.server.KafkaConfig;
import kafka.server.OffsetTruncationState;
import kafka.server.RemoteLeaderEndPoint;
import kafka.server.ReplicaFetcherThread;
import kafka.server.ReplicaManager;
import kafka.server.builders.ReplicaManagerBuilder;

import com.yammer.metrics.core.Gauge;

import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.NotEnoughReplicasException;
import org.apache.kafka.common.errors.NotLeaderOrFollowerException;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.message.OffsetForLeaderEpochResponseData.EpochEndOffset;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.common.replica.RackAwareReplicaSelector;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.LeaderAndIsrRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.image.TopicsDelta;
import org.apache.kafka.image.TopicsImage;
import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.MetadataCache;
import org.apache.kafka.metadata.observer.ObserverStoredConfigs;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.server.common.StopPartition;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.server.network.BrokerEndPoint;
import org.apache.kafka.server.replica.Replica;
import org.apache.kafka.storage.internals.log.AppendOrigin;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogDirFailureChannel;
import org.apache.kafka.storage.internals.log.LogOffsetMetadata;
import org.apache.kafka.storage.internals.log.VerificationGuard;

import org.junit.jupiter.api.BeforeEach;

import scala.Option;

import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.ArgumentMatchers.anyLong;
import static org.mockito.Mockito.RETURNS_MOCKS;
import static org.mockito.Mockito.doAnswer;
import static org.mockito.Mockito.doReturn;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.verifyNoInteractions;
import static org.mockito.Mockito.when;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/** A real partition on broker 101. Once it leads, min.insync.replicas is 2, and the log has 10 records. */
abstract class PartitionFixture extends AbstractPartitionTest {
    final LogDirFailureChannel logDirFailures = mock();
    static final int LEADER = 101;

    final FailedPartitions failedPartitions = new FailedPartitions();
    /** The offset of the batch with which the leader answers a probe. -1 stands for no batch. */
    long leadersFirstOffset = 10;
    /** Whether the broker of a fetcher has yet to apply its first metadata. */
    boolean isStarting;
    /** Null if that broker has applied all configs. */
    ObserverStoredConfigs storedConfigs;

    @BeforeEach
    public void brokersAreAlive() {
        when(metadataCache().getAliveBrokerEpoch(anyInt())).thenReturn(Optional.of(1L));
        when(metadataCache().hasAliveBroker(anyInt())).thenReturn(true);
        configure(Map.of("observer.broker.ids", "104,105"));
    }

    void configure(Map<String, String> configs) {
        Defaults.apply(configs, active(LEADER, 102, 103, 104, 105));
    }

    /** Registers brokers without a rack, and unfences them. */
    static Map<Integer, BrokerRegistration> active(int... ids) {
        Map<Integer, BrokerRegistration> brokers = new HashMap<>();
        for (int id : ids) {
            brokers.put(id, BrokerRegistration.fromRecord(new RegisterBrokerRecord().setBrokerId(id).setFenced(false)));
        }
        return brokers;
    }

    void lead(List<Integer> replicas, List<Integer> adding, List<Integer> removing, Integer... isr) {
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
    void append() {
        SimpleRecord[] records = new SimpleRecord[10];
        java.util.Arrays.setAll(records, i -> new SimpleRecord(("record " + i).getBytes()));
        try {
            partition().localLogOrException().appendAsLeader(MemoryRecords.withRecords(Compression.NONE, records), 1);
        } catch (java.io.IOException e) {
            throw new IllegalStateException(e);
        }
    }

    /** A follower has everything below an offset. */
    void fetch(int follower, long offset, long logStart) {
        Replica replica = partition().getReplica(follower).get();
        partition().updateFollowerFetchState(replica, new LogOffsetMetadata(offset), logStart, time().milliseconds(),
            partition().localLogOrException().logEndOffset(), -1);
    }

    void fetch(int follower) {
        fetch(follower, 10, 0);
    }

    /** The periodic check of the replica manager. */
    void checkIsr() {
        withReplicaManager(replicas -> Reflect.call(replicas, "maybeShrinkIsr"));
    }

    /** The ISRs that the leader proposed to the controller. */
    List<Set<Integer>> proposals() {
        List<Set<Integer>> all = new ArrayList<>();
        scala.jdk.javaapi.CollectionConverters.asJava(alterPartitionManager().isrUpdates())
            .forEach(item -> all.add(new TreeSet<>(((LeaderAndIsr) item.leaderAndIsr()).isr())));
        return all;
    }

    static List<Set<Integer>> isr(Integer... isr) {
        return List.of(new TreeSet<>(List.of(isr)));
    }

    /** Appends one record as a request does. Returns whether the leader has accepted it. */
    boolean accepts(AppendOrigin origin, int acks) {
        try {
            partition().appendRecordsToLeader(MemoryRecords.withRecords(Compression.NONE, new SimpleRecord(new byte[1])),
                origin, acks, RequestLocal.noCaching(), VerificationGuard.SENTINEL);
            return true;
        } catch (NotEnoughReplicasException | NotLeaderOrFollowerException e) {
            return false;
        }
    }

    boolean acceptsAcksAll() {
        return accepts(AppendOrigin.CLIENT, -1);
    }

    long logEnd() {
        return partition().localLogOrException().logEndOffset();
    }

    /** Like {@link #describeAll}, but omits the entries about the node, which are always present. */
    Map<String, String> describe(String... keys) {
        Map<String, String> entries = describeAll(keys);
        entries.keySet().removeIf(name -> name.startsWith("node."));
        return entries;
    }

    /** Returns the observer.state entries in this broker's answer to DescribeConfigs. */
    Map<String, String> describeAll(String... keys) {
        var resource = new DescribeConfigsResource().setResourceType(ConfigResource.Type.BROKER.id())
            .setResourceName(String.valueOf(LEADER)).setConfigurationKeys(List.of(keys));
        Map<String, String> entries = new HashMap<>();
        new ConfigHelper(metadataCache(), brokerConfig(), mock())
            .describeConfigs(asScala(List.of(resource)).toList(), false, false).head().configs().stream()
            .filter(entry -> entry.name().startsWith("observer.state.") && entry.readOnly())
            .forEach(entry -> entries.put(entry.name().substring("observer.state.".length()), entry.value()));
        return entries;
    }

    KafkaConfig brokerConfig() {
        return new KafkaConfig(Map.of("process.roles", "broker", "node.id", LEADER, "log.dirs", logDir1() + "," + logDir2(),
            "controller.quorum.voters", "9@localhost:9093", "controller.listener.names", "CONTROLLER",
            "replica.selector.class", RackAwareReplicaSelector.class.getName()));
    }

    /** Runs a test with a replica manager that hosts the partition. */
    void withReplicaManager(Consumer<ReplicaManager> test) {
        KafkaConfig config = brokerConfig();
        ReplicaManager replicas = new ReplicaManagerBuilder().setConfig(config).setLogManager(logManager())
            .setMetadataCache(metadataCache()).setLogDirFailureChannel(logDirFailures).setQuotaManagers(mock())
            .setAlterPartitionManager(alterPartitionManager()).setScheduler(mock()).setTime(time()).build();
        try {
            replicas.allPartitions().put(topicPartition(), new HostedPartition.Online(partition()));
            test.accept(replicas);
        } finally {
            replicas.shutdown(false);
        }
    }

    void follow(int leaderEpoch, int leader) {
        follow(leaderEpoch, leader, LeaderRecoveryState.RECOVERED);
    }

    void follow(int leaderEpoch, int leader, LeaderRecoveryState recovery, Integer... isr) {
        partition().makeFollower(new LeaderAndIsrRequest.PartitionState().setLeader(leader).setLeaderEpoch(leaderEpoch)
            .setIsr(List.of(isr))
            .setPartitionEpoch(leaderEpoch).setLeaderRecoveryState(recovery.value()).setReplicas(List.of(LEADER, 102, 103)),
            offsetCheckpoints(), topicId(), Option.empty());
    }

    /** Commits 10 records; then this broker's fetcher learns that a new leader has none. */
    void truncateCommittedRecords() {
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        fetch(102);
        follow(2, 102);
        truncate();
    }

    /** Truncates the whole log. */
    void truncate() {
        fetcher().truncate(topicPartition(), new OffsetTruncationState(0, false));
    }

    /** Returns a fetcher for the partition, whose leader is a mock. */
    ReplicaFetcherThread fetcher() {
        ReplicaManager replicas = mock(ReplicaManager.class, RETURNS_MOCKS);
        doReturn(partition()).when(replicas).getPartitionOrException(any(TopicPartition.class));
        doReturn(Option.apply(partition())).when(replicas).onlinePartition(any());
        doReturn(partition().localLogOrException()).when(replicas).localLogOrException(any());
        doReturn(isStarting).when(replicas).isStarting();
        doAnswer(call -> storedConfigs != null && partition().awaitsConfigs(storedConfigs, call.getArgument(1)))
            .when(replicas).awaitsConfigs(any(), any());
        RemoteLeaderEndPoint leader = mock(RemoteLeaderEndPoint.class);
        doAnswer(call -> askLeader(call.getArgument(2), call.getArgument(3))).when(leader).hasRecords(any(), anyInt(), anyLong(), anyLong());
        BrokerEndPoint endPoint = new BrokerEndPoint(102, "localhost", 9092);
        when(leader.brokerEndPoint()).thenReturn(endPoint);
        when(leader.isTruncationOnFetchSupported()).thenReturn(true);
        // As after a failed request: the epoch and its end offset are undefined.
        when(leader.fetchEpochEndOffsets(any())).thenReturn(Map.of(topicPartition(), new EpochEndOffset()));
        var fetcher = new ReplicaFetcherThread("fetcher", leader, brokerConfig(), failedPartitions, replicas, mock(), "");
        var state = new InitialFetchState(topicId(), endPoint, partition().getLeaderEpoch(), logEnd());
        fetcher.addPartitions(asScala(Map.of(topicPartition(), state)));
        return fetcher;
    }

    /** Asks a real end point twice, as the fetcher does. Only its connection is a mock. */
    private Optional<Boolean> askLeader(long from, long until) {
        var start = new ListOffsetsResponseData().setTopics(List.of(ListOffsetsResponse.singletonListOffsetsTopicResponse(
            topicPartition(), Errors.NONE, -1, 0, 1)));
        var batch = leadersFirstOffset < 0 ? MemoryRecords.EMPTY
            : MemoryRecords.withRecords(leadersFirstOffset, Compression.NONE, 1, new SimpleRecord(new byte[1]));
        var fetched = new FetchResponseData().setResponses(List.of(new FetchResponseData.FetchableTopicResponse()
            .setPartitions(List.of(new FetchResponseData.PartitionData().setRecords(batch)))));
        ClientResponse response = mock();
        when(response.responseBody()).thenReturn(new ListOffsetsResponse(start), FetchResponse.of(fetched));
        BlockingSend sender = mock();
        when(sender.sendRequest(any())).thenReturn(response);

        var leader = new RemoteLeaderEndPoint("", sender, mock(), brokerConfig(), mock(), mock(),
            MetadataVersion::latestTesting, () -> 1L);
        leader.hasRecords(topicPartition(), 4, from, until);
        verifyNoInteractions(sender);
        leader.fetchEpochEndOffsets(Map.of());
        return leader.hasRecords(topicPartition(), 4, from, until);
    }

    /** This broker is elected, with replicas on 102 and 104. */
    void elect(int leaderEpoch, LeaderRecoveryState recovery, Integer... isr) {
        partition().makeLeader(new LeaderAndIsrRequest.PartitionState().setLeader(LEADER).setLeaderEpoch(leaderEpoch)
            .setPartitionEpoch(leaderEpoch).setLeaderRecoveryState(recovery.value()).setIsr(List.of(isr))
            .setReplicas(List.of(LEADER, 102, 104)), offsetCheckpoints(), topicId(), Option.empty());
    }

    /** Returns the Observer* gauges, without that prefix. Those that count refusals outlive a test. */
    static Map<String, Integer> gauges() {
        Map<String, Integer> values = new HashMap<>();
        KafkaYammerMetrics.defaultRegistry().allMetrics().forEach((name, metric) -> {
            if (name.getName().startsWith("Observer") && !name.getName().endsWith("RefusedCount") && metric instanceof Gauge<?> gauge) {
                values.put(name.getName().substring("Observer".length()), ((Number) gauge.value()).intValue());
            }
        });
        return values;
    }

    /** This broker observes 102 in epoch 4. It has committed offsets 0 to 9 in epoch 1, and offset 10 in epoch 3. */
    void observeTwoEpochs(Map<String, Object> topicConfigs) {
        configure(Map.of("observer.broker.ids", "101"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        var log = partition().localLogOrException();
        log.appendAsFollower(MemoryRecords.withRecords(10L, Compression.NONE, 3, new SimpleRecord(new byte[1])), 3);
        fetch(102, logEnd(), 0);
        log.updateConfig(new LogConfig(topicConfigs));
        follow(4, 102);
    }

    /** Appends one record that is not committed. */
    void appendAsFollower(long offset, int epoch) {
        var records = MemoryRecords.withRecords(offset, Compression.NONE, epoch, new SimpleRecord(new byte[1]));
        partition().localLogOrException().appendAsFollower(records, epoch);
    }

    /** Replaces the partition with one that has only the files, and no checkpoint. */
    void replacePartition() {
        replacePartition(metadataCache());
    }

    /** Returns the metadata of a cluster with only this partition. */
    TopicsImage topicsWith(PartitionRecord partition) {
        var delta = new TopicsDelta(TopicsImage.EMPTY);
        delta.replay(new TopicRecord().setName(topicPartition().topic()).setTopicId(topicId().get()));
        delta.replay(partition.setTopicId(topicId().get()).setPartitionId(topicPartition().partition()));
        return delta.apply();
    }

    void replacePartition(MetadataCache cache) {
        partition_$eq(new Partition(topicPartition(), 30_000, LEADER, () -> 1L, time(), alterPartitionListener(),
            delayedOperations(), cache, logManager(), alterPartitionManager(), Option.empty()));
    }

    void restart(int leaderEpoch) {
        replacePartition();
        follow(leaderEpoch, 102);
    }

    /** Returns the size of the segments that the log has kept from before it started over. */
    long oldCopyBytes() {
        var copies = partition().localLogOrException().dir().listFiles(file -> file.getName().startsWith("observer-old-copy"));
        return Stream.of(copies).flatMap(copy -> Stream.of(copy.listFiles())).mapToLong(File::length).sum();
    }

    /** Starts to move the log, with a copy that has caught up. Returns the other log directory. */
    String startMove() {
        var log = partition().localLogOrException();
        String other = (log.parentDir().equals(logDir1().getAbsolutePath()) ? logDir2() : logDir1()).getAbsolutePath();
        logManager().maybeUpdatePreferredLogDir(topicPartition(), other);
        partition().maybeCreateFutureReplica(other, offsetCheckpoints(), topicId());
        partition().invalidatesCopy();
        partition().truncateFullyAndStartAt(logEnd(), true, Optional.empty());
        return other;
    }

    /** Removes the replica from this broker. Returns the new name of its directory. */
    String removeReplica(boolean topicRemains) {
        when(metadataCache().contains(topicPartition().topic())).thenReturn(topicRemains);
        var log = partition().localLogOrException();
        var removal = asScala(Set.of(new StopPartition(topicPartition(), true, false, false))).toSet();
        withReplicaManager(replicas -> Reflect.call(replicas, "stopPartitions", removal));
        return log.dir().getName();
    }

    boolean isStopped() {
        return partition().divergence().isDefined();
    }

    /** The leader answers a fetch with the end of the last epoch that it shares with this replica. */
    void diverge(int epoch, long endOffset) {
        var answer = new EpochEndOffset().setLeaderEpoch(epoch).setEndOffset(endOffset);
        fetcher().truncateOnFetchResponse(asScala(Map.of(topicPartition(), answer)));
    }
}
