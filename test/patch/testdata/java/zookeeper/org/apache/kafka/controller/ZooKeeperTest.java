/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Stream;

import kafka.api.LeaderAndIsr;
import kafka.cluster.Broker;
import kafka.controller.AdminClientTriggered$;
import kafka.controller.AlterPartitionReceived;
import kafka.controller.ControllerBrokerRequestBatch;
import kafka.controller.ControllerContext;
import kafka.controller.KafkaController;
import kafka.controller.LeaderIsrAndControllerEpoch;
import kafka.controller.NewPartition$;
import kafka.controller.OnlinePartition$;
import kafka.controller.OnlineReplica$;
import kafka.controller.PartitionAndReplica;
import kafka.controller.ReplicaAssignment;
import kafka.controller.ReplicaLeaderElection;
import kafka.controller.StateChangeLogger;
import kafka.controller.ZkPartitionStateMachine;
import kafka.server.KafkaConfig;
import kafka.server.MetadataCache;
import kafka.server.UnboundedControllerMutationQuota$;
import kafka.server.ZkAdminManager;
import kafka.zk.AdminZkClient;
import kafka.zk.KafkaZkClient;
import kafka.zk.TopicPartitionStateZNode;
import kafka.zookeeper.CreateResponse;
import kafka.zookeeper.GetDataResponse;
import kafka.zookeeper.SetDataResponse;

import org.apache.kafka.admin.BrokerMetadata;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.message.AlterPartitionRequestData;
import org.apache.kafka.common.message.CreateTopicsRequestData.CreatableTopic;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AlterConfigsRequest;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.observer.ObserverReplicas;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.data.Stat;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.mockito.ArgumentCaptor;

import scala.Option;
import scala.collection.Seq;
import scala.util.Right;

import static kafka.controller.PartitionLeaderElectionAlgorithms.controlledShutdownPartitionLeaderElection;
import static kafka.controller.PartitionLeaderElectionAlgorithms.offlinePartitionLeaderElection;
import static kafka.controller.PartitionLeaderElectionAlgorithms.reassignPartitionLeaderElection;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyBoolean;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.Mockito.doAnswer;
import static org.mockito.Mockito.doReturn;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.verify;
import static scala.jdk.javaapi.CollectionConverters.asJava;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/** The ZooKeeper controller, with a mock client. The partition's replicas are the observer 4, then 1 and 2. */
public class ZooKeeperTest {
    private static final TopicPartition PARTITION = new TopicPartition("foo", 0);
    private static final Seq<Object> REPLICAS = seq(4, 1, 2);
    private static final Seq<BrokerMetadata> BROKERS = brokers("124");

    private final KafkaConfig config = new KafkaConfig(
        Map.of("broker.id", "1", "zookeeper.connect", "unused:2181", "listeners", "PLAINTEXT://localhost:9092"));
    private final KafkaZkClient zk = mock();
    private final MetadataCache cache = mock();
    private final ZkAdminManager admin = new ZkAdminManager(config, new Metrics(), cache, zk);
    private final KafkaController controller =
        new KafkaController(config, zk, Time.SYSTEM, new Metrics(), null, 1, null, null, null, Option.empty());
    private final ControllerContext context = controller.controllerContext();
    /** The partition's state in ZooKeeper. */
    private LeaderIsrAndControllerEpoch stored;
    private final Stat stat = new Stat();

    @SafeVarargs
    private static <T> scala.collection.immutable.List<T> seq(T... items) {
        return asScala(List.of(items)).toList();
    }

    private static <K, V> scala.collection.immutable.Map<K, V> map(Map<K, V> entries) {
        return scala.collection.immutable.Map.from(asScala(entries));
    }

    @BeforeEach
    void activateController() {
        Defaults.apply(Map.of("observer.broker.ids", "4"), null);
        config.dynamicConfig().initialize(Option.empty(), Option.empty());
        controller.activeControllerId_$eq(1);
        Map<Broker, Object> epochs = new HashMap<>();
        BROKERS.foreach(broker -> epochs.put(Broker.apply(broker.id, config.listeners(), Option.empty()), 1L));
        context.setLiveBrokers(map(epochs));
        context.setAllTopics(seq("foo").toSet());
        context.updatePartitionFullReplicaAssignment(PARTITION, ReplicaAssignment.apply(REPLICAS));

        doAnswer(call -> map(Map.of(PARTITION, stored))).when(zk).getTopicPartitionStates(any());
        doAnswer(call -> seq(new GetDataResponse(Code.OK, "", Option.apply(PARTITION),
            TopicPartitionStateZNode.encode(stored), stat, null))).when(zk).getTopicPartitionStatesRaw(any());
        doReturn(new scala.Tuple2<>(map(Map.of()), map(Map.of()))).when(zk).getLogConfigs(any(), any());
        doAnswer(call -> {
            scala.collection.Map<TopicPartition, LeaderAndIsr> updates = call.getArgument(0);
            updates.values().foreach(state -> stored = new LeaderIsrAndControllerEpoch(state, 0));
            return new KafkaZkClient.UpdateLeaderAndIsrResult(
                map(updates.isEmpty() ? Map.of() : Map.of(PARTITION, new Right<>(stored.leaderAndIsr()))), seq());
        }).when(zk).updateLeaderAndIsr(any(), anyInt(), anyInt());
    }

    @AfterEach
    void shutDown() {
        admin.shutdown();
    }

    private void setState(int leader, Object... isr) {
        stored = new LeaderIsrAndControllerEpoch(LeaderAndIsr.apply(leader, seq(isr)), 0);
        context.putPartitionLeadershipInfo(PARTITION, stored);
        context.putPartitionState(PARTITION, OnlinePartition$.MODULE$);
    }

    /** Brings a new partition online, and returns the recipients of LeaderAndIsr. */
    private Set<Object> initializePartition() {
        doReturn(seq(new CreateResponse(Code.OK, "", Option.apply(PARTITION), "", null)))
            .when(zk).createTopicPartitionStatesRaw(any(), anyInt());
        ControllerBrokerRequestBatch batch = mock();
        context.putPartitionState(PARTITION, NewPartition$.MODULE$);
        new ZkPartitionStateMachine(config, new StateChangeLogger(1, true, Option.empty()), context, zk, batch)
            .handleStateChanges(seq(PARTITION), OnlinePartition$.MODULE$);
        ArgumentCaptor<Seq<Object>> recipients = ArgumentCaptor.captor();
        verify(batch).addLeaderAndIsrRequestForBrokers(recipients.capture(), any(), any(), any(), anyBoolean());
        return Set.copyOf(asJava(recipients.getValue()));
    }

    @Test
    void theInitialIsrExcludesObservers() {
        initializePartition();
        assertEquals(LeaderAndIsr.apply(1, seq(1, 2)), context.partitionLeadershipInfo(PARTITION).get().leaderAndIsr());
    }

    @Test
    void observersLearnOfNewPartitions() {
        assertEquals(Set.of(1, 2, 4), initializePartition());
    }

    @Test
    void aFullReplicaThatIsShuttingDownIsNotNotified() {
        context.shuttingDownBrokerIds().add(2);
        assertEquals(Set.of(1, 4), initializePartition());
    }

    @Test
    void cleanElectionsRankObserversLast() {
        var live = REPLICAS.toSet();
        Map.<Seq<Object>, Option<Object>>of(seq(4, 2), Option.apply(2), seq(4), Option.apply(4)).forEach((isr, id) -> {
            assertEquals(id, offlinePartitionLeaderElection(REPLICAS, isr, live, false, context));
            assertEquals(id, reassignPartitionLeaderElection(REPLICAS, isr, live));
            assertEquals(id, controlledShutdownPartitionLeaderElection(REPLICAS, isr, live, seq(1).toSet()));
        });
    }

    @Test
    void uncleanElectionsSkipObservers() {
        assertEquals(Option.apply(2),
            offlinePartitionLeaderElection(REPLICAS, seq(1), seq(4, 2).toSet(), true, context));
        assertEquals(Option.empty(), offlinePartitionLeaderElection(REPLICAS, seq(1), seq(4).toSet(), true, context));
    }

    @Test
    void theFirstFullReplicaIsPreferred() {
        setState(4, 4, 1, 2);
        controller.process(new ReplicaLeaderElection(Option.apply(seq(PARTITION).toSet()), ElectionType.PREFERRED,
            AdminClientTriggered$.MODULE$, results -> null));
        assertEquals(1, stored.leaderAndIsr().leader(), "on request");
        setState(4, 4, 1, 2);
        Reflect.call(controller, "checkAndTriggerAutoLeaderRebalance");
        assertEquals(1, stored.leaderAndIsr().leader(), "by automatic rebalancing");
    }

    /** Adds a follower to an ISR that has only the leader, and returns the leader afterwards. */
    private int expandIsr(int leader, int follower) {
        setState(leader, leader);
        var partition = new AlterPartitionRequestData.PartitionData().setNewIsr(List.of(leader, follower));
        var topic = new AlterPartitionRequestData.TopicData().setTopicName("foo").setPartitions(List.of(partition));
        var request = new AlterPartitionRequestData().setBrokerId(leader).setBrokerEpoch(1).setTopics(List.of(topic));
        controller.process(new AlterPartitionReceived(request, (short) 1, response -> null));
        assertEquals(seq(leader, follower), stored.leaderAndIsr().isr());
        return stored.leaderAndIsr().leader();
    }

    @Test
    void anObserverHandsOverLeadership() {
        assertEquals(2, expandIsr(2, 1), "a full replica remains the leader");
        assertEquals(2, expandIsr(4, 2));
    }

    /** The brokers have registered in transaction 1, and the partition's state was written in the given one. */
    @ParameterizedTest
    @CsvSource({"0, 1", "2, 0"})
    void aLeaderThatHasRestartedGetsANewEpoch(long written, int epoch) {
        setState(1, 1, 2);
        stat.setMzxid(written);
        Reflect.call(controller, "updateLeaderAndIsrCache", seq(PARTITION));
        assertEquals(epoch, context.partitionLeadershipInfo(PARTITION).get().leaderAndIsr().leaderEpoch());
    }

    private boolean isReassignmentComplete(Seq<Object> adding, Seq<Object> removing, Object... isr) {
        setState(1, isr);
        return (boolean) Reflect.call(controller, "isReassignmentComplete", PARTITION,
            ReplicaAssignment.apply(REPLICAS, adding, removing));
    }

    @Test
    void reassignmentsWaitOnlyForObserversThatReplaceAReplica() {
        assertFalse(isReassignmentComplete(seq(2), seq(), 1));
        assertTrue(isReassignmentComplete(seq(2), seq(), 1, 2));
        assertTrue(isReassignmentComplete(seq(4), seq(), 1, 2));
        assertFalse(isReassignmentComplete(seq(4), seq(2), 1, 2));
        assertTrue(isReassignmentComplete(seq(4), seq(2), 1, 2, 4));
    }

    @Test
    void anAddedObserverIsOnlineAtOnce() {
        context.updatePartitionFullReplicaAssignment(PARTITION, ReplicaAssignment.apply(seq(1, 2)));
        setState(1, 1, 2);
        doReturn(new SetDataResponse(Code.OK, "", Option.empty(), new Stat(), null))
            .when(zk).setTopicAssignmentRaw(any(), any(), any(), anyInt());
        Reflect.call(controller, "onPartitionReassignment", PARTITION, ReplicaAssignment.apply(seq(1, 2, 4), seq(4), seq()));
        assertEquals(ReplicaAssignment.apply(seq(1, 2, 4)), context.partitionFullReplicaAssignment(PARTITION));
        assertEquals(OnlineReplica$.MODULE$, context.replicaState(new PartitionAndReplica(PARTITION, 4)));
    }

    /** Each digit is the id of a broker. */
    private static Seq<Object> ids(String digits) {
        return seq(digits.chars().mapToObj(Character::getNumericValue).toArray());
    }

    private static Seq<BrokerMetadata> brokers(String digits) {
        return ids(digits).toList().map(id -> new BrokerMetadata((int) id, Optional.empty()));
    }

    /** Returns the distinct numbers of full replicas in the assignments, if brokers 4 and 5 are observers. */
    private static List<Long> fullReplicas(Stream<Seq<Object>> assignments) {
        return assignments.map(replicas -> asJava(replicas).stream().filter(id -> (int) id < 4).count()).distinct().toList();
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
        # running brokers, brokers with replicas, replication factor, full replicas or nothing if rejected
        12345, 123, 1, 1
        12345, 123, 2, 2
        12345, 123, 3, 3
        12345, 123, 4, 3
        12345, 123, 5, 3
        12345, 123, 6,
        1245,  123, 2, 2
        1245,  123, 3,
        1245,  123, 4,
        1245,  124, 3, 2
        1235,  124, 4, 3
        45,    123, 1,
        45,    45,  1, 0
        """)
    void observersOnlyFillUpANewTopic(String running, String assigned, short replicationFactor, Long full) {
        applyObserverIds("4,5");
        doReturn(brokers(running)).when(cache).getAliveBrokers();
        doReturn(seq("foo").toSet()).when(zk).getAllTopicsInCluster(anyBoolean());
        doReturn(map(Map.of(PARTITION, ids(assigned)))).when(zk).getReplicaAssignmentForTopics(any());
        List<Seq<Object>> created = new ArrayList<>();
        doAnswer(call -> created.addAll(asJava(call.<scala.collection.Map<?, Seq<Object>>>getArgument(2)).values()))
            .when(zk).createTopicAssignment(any(), any(), any());

        var topic = new CreatableTopic().setName("bar").setNumPartitions(10).setReplicationFactor(replicationFactor);
        List<Errors> errors = new ArrayList<>();
        admin.createTopics(0, false, map(Map.of("bar", topic)), map(Map.of()), UnboundedControllerMutationQuota$.MODULE$,
            results -> {
                errors.add(results.apply("bar").error());
                return null;
            });
        assertEquals(full == null, errors.contains(Errors.INVALID_REPLICATION_FACTOR));
        assertEquals(Stream.ofNullable(full).toList(), fullReplicas(created.stream()));
    }

    private List<Long> addPartitions(String running, String firstPartition) {
        var added = new AdminZkClient(zk, Option.empty()).createNewPartitionsAssignment("bar",
            map(Map.of(0, ReplicaAssignment.apply(ids(firstPartition)))), brokers(running), 11, Option.empty());
        return fullReplicas(asJava(added).values().stream().map(ReplicaAssignment::replicas));
    }

    @Test
    void anAddedPartitionGetsAtLeastAsManyFullReplicasAsTheFirst() {
        applyObserverIds("4,5");
        assertEquals(List.of(2L), addPartitions("12345", "12"));
        assertEquals(List.of(3L), addPartitions("12345", "124"));
        assertEquals(List.of(3L), addPartitions("12345", "5123"));
        assertEquals(List.of(2L), addPartitions("1245", "134"));
        assertEquals(List.of(3L), addPartitions("1245", "1234"), "a full replica is down");
        assertEquals(List.of(3L), addPartitions("123", "1234"), "the observer is down");
        assertThrows(InvalidReplicationFactorException.class, () -> addPartitions("1245", "123"), "as in Kafka");
        assertThrows(InvalidReplicationFactorException.class, () -> addPartitions("45", "1234"), "nobody could lead");
    }

    private void applyObserverIds(String ids) {
        Properties defaults = new Properties();
        defaults.put("observer.broker.ids", ids);
        config.dynamicConfig().updateDefaultConfig(defaults, false);
    }

    @Test
    void clusterDefaultsSelectTheObservers() {
        applyObserverIds("2");
        assertEquals(List.of(1, 4), ObserverReplicas.of("foo").fullReplicasOrAll(List.of(1, 2, 4)));
        applyObserverIds("one");
        assertTrue(ObserverReplicas.of("foo").contains(2), "an invalid value was written directly to ZooKeeper");
    }

    private boolean accepts(String broker, String key, String value) {
        var resource = new ConfigResource(ConfigResource.Type.BROKER, broker);
        var entries = new AlterConfigsRequest.Config(List.of(new AlterConfigsRequest.ConfigEntry(key, value)));
        return admin.alterConfigs(map(Map.of(resource, entries)), true).apply(resource).isSuccess();
    }

    @Test
    void invalidConfigsAreRejected() {
        assertTrue(accepts("", "observer.broker.ids", "4"));
        assertFalse(accepts("", "observer.broker.ids", "four"));
        assertTrue(accepts("", "observer.promotion", "under-min-isr"));
        assertFalse(accepts("", "observer.promotion", "on"));
        assertFalse(accepts("", "observer.racks", "a"), "requires KRaft");
        assertFalse(accepts("1", "observer.broker.ids", "4"), "not a cluster default");
        assertTrue(accepts("", "log.retention.ms", "1000"));
        applyObserverIds("4");
        assertFalse(accepts("", "log.retention.ms", "1000"), "legacy AlterConfigs would delete the observers");
    }
}
