/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.util.AbstractMap.SimpleEntry;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData;
import org.apache.kafka.common.message.AlterPartitionReassignmentsResponseData;
import org.apache.kafka.common.message.AlterPartitionRequestData;
import org.apache.kafka.common.message.AlterPartitionResponseData;
import org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsTopic;
import org.apache.kafka.common.message.CreatePartitionsResponseData.CreatePartitionsTopicResult;
import org.apache.kafka.common.metadata.BrokerRegistrationChangeRecord;
import org.apache.kafka.common.metadata.ConfigRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.metadata.observer.ObserverProposal;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.TopicIdPartition;

/** A KRaft controller without a quorum, on top of the context of upstream's tests, which is private there. */
final class Controller {
    private static final String CONTEXT = "org.apache.kafka.controller.ReplicationControlManagerTest$ReplicationControlTestContext";

    /** The min.insync.replicas that leaders send with their proposals, or null if they are unpatched. */
    Integer leaderMinIsr = 1;

    private final Object context;
    private final ReplicationControlManager manager;
    private final ConfigurationControlManager configs;

    Controller(boolean elr, Integer... brokers) throws Exception {
        Constructor<?> constructor = Stream.of(Class.forName(CONTEXT + "$Builder").getDeclaredConstructors())
            .filter(c -> c.getParameterCount() == 0).findFirst().orElseThrow();
        constructor.setAccessible(true);
        Object builder = constructor.newInstance();
        Reflect.call(builder, "setIsElrEnabled", elr);
        context = Reflect.call(builder, "build");
        manager = (ReplicationControlManager) field("replicationControl");
        configs = (ConfigurationControlManager) field("configurationControl");
        Reflect.call(context, "registerBrokers", (Object) brokers);
    }

    private Object field(String name) throws ReflectiveOperationException {
        Field field = context.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(context);
    }

    /** A controller with live brokers 1, 2, ... Each letter names the rack of one. */
    static Controller inRacks(String racks) throws Exception {
        Controller controller = new Controller(false);
        for (int id = 1; id <= racks.length(); id++) {
            RegisterBrokerRecord broker = new RegisterBrokerRecord().setBrokerId(id).setBrokerEpoch(100 + id)
                .setRack(racks.substring(id - 1, id)).setLogDirs(List.of(new Uuid(id, 1), new Uuid(id, 2)));
            controller.replay(List.of(new ApiMessageAndVersion(broker, (short) 3)));
            controller.unfence(id);
        }
        return controller;
    }

    /** A controller whose brokers are all alive. */
    static Controller with(Integer... brokers) throws Exception {
        Controller controller = new Controller(false, brokers);
        controller.unfence(brokers);
        return controller;
    }

    void unfence(Integer... brokers) {
        Reflect.call(context, "unfenceBrokers", (Object) brokers);
    }

    void fence(Integer... brokers) {
        Reflect.call(context, "fenceBrokers", Set.of(brokers));
    }

    /** Create a topic with one partition on these replicas; the answer has to be this one. */
    void create(String topic, Errors answer, Integer... replicas) {
        Reflect.call(context, "createTestTopic", topic, new int[][] {Replicas.toArray(List.of(replicas))}, answer.code());
    }

    /** Create a topic whose partitions the controller places. */
    void place(String topic, Errors answer, int partitions, int replicationFactor) {
        Reflect.call(context, "createTestTopic", topic, partitions, (short) replicationFactor, answer.code());
    }

    private long epoch(int broker) {
        return (long) Reflect.call(context, "currentBrokerEpoch", broker);
    }

    private void replay(List<ApiMessageAndVersion> records) {
        Reflect.call(context, "replay", records);
    }

    PartitionRegistration partition(String topic, int id) {
        return manager.getPartition(manager.getTopicId(topic), id);
    }

    List<Integer> isr(String topic, int id) {
        return Replicas.toList(partition(topic, id).isr);
    }

    /** Members of ISR and ELR: who may be elected without loss. */
    Set<Integer> electable(String topic) {
        PartitionRegistration partition = partition(topic, 0);
        List<Integer> all = new ArrayList<>(Replicas.toList(partition.isr));
        all.addAll(Replicas.toList(partition.elr));
        return Set.copyOf(all);
    }

    int leader(String topic) {
        return partition(topic, 0).leader;
    }

    /** What the leader of partition 0 sends when its ISR changes. */
    Errors propose(String topic, Integer... isr) {
        PartitionRegistration partition = partition(topic, 0);
        AlterPartitionRequestData.PartitionData data = new AlterPartitionRequestData.PartitionData().setPartitionIndex(0)
            .setPartitionEpoch(partition.partitionEpoch).setLeaderEpoch(partition.leaderEpoch)
            .setLeaderRecoveryState(LeaderRecoveryState.RECOVERED.value());
        for (int broker : isr) {
            data.newIsrWithEpochs().add(new AlterPartitionRequestData.BrokerState().setBrokerId(broker).setBrokerEpoch(epoch(broker)));
        }
        if (leaderMinIsr != null) ObserverProposal.addMinIsr(data.newIsrWithEpochs().get(0), leaderMinIsr);
        Uuid topicId = manager.getTopicId(topic);
        ControllerResult<AlterPartitionResponseData> result = manager.alterPartition(
            ControllerRequestContextUtil.anonymousContextFor(ApiKeys.ALTER_PARTITION, (short) 3),
            new AlterPartitionRequestData().setBrokerId(partition.leader).setBrokerEpoch(epoch(partition.leader))
                .setTopics(List.of(new AlterPartitionRequestData.TopicData().setTopicId(topicId).setPartitions(List.of(data)))));
        replay(result.records());
        return Errors.forCode(result.response().topics().get(0).partitions().get(0).errorCode());
    }

    Errors elect(String topic, ElectionType type) {
        List<ApiMessageAndVersion> records = new ArrayList<>();
        Errors error = manager.electLeader(topic, 0, type, records).error();
        replay(records);
        return error;
    }

    /** Add partitions; without assignments they are placed. */
    Errors grow(String topic, int count, List<List<Integer>> assignments) {
        CreatePartitionsTopic request = new CreatePartitionsTopic().setName(topic).setCount(count).setAssignments(null);
        if (!assignments.isEmpty()) {
            request.setAssignments(new ArrayList<>());
            assignments.forEach(brokers -> request.assignments().add(
                new org.apache.kafka.common.message.CreatePartitionsRequestData.CreatePartitionsAssignment().setBrokerIds(brokers)));
        }
        ControllerResult<List<CreatePartitionsTopicResult>> result = manager.createPartitions(
            ControllerRequestContextUtil.anonymousContextFor(ApiKeys.CREATE_PARTITIONS), List.of(request));
        replay(result.records());
        return Errors.forCode(result.response().get(0).errorCode());
    }

    /** Reassign partition 0; null cancels. */
    Errors reassign(String topic, List<Integer> replicas) {
        ControllerResult<AlterPartitionReassignmentsResponseData> result = manager.alterPartitionReassignments(
            new AlterPartitionReassignmentsRequestData().setTopics(List.of(
                new AlterPartitionReassignmentsRequestData.ReassignableTopic().setName(topic).setPartitions(List.of(
                    new AlterPartitionReassignmentsRequestData.ReassignablePartition().setPartitionIndex(0).setReplicas(replicas))))));
        replay(result.records());
        return Errors.forCode(result.response().responses().get(0).partitions().get(0).errorCode());
    }

    void controlledShutdown(int broker) {
        List<ApiMessageAndVersion> records = new ArrayList<>();
        manager.handleBrokerInControlledShutdown(broker, epoch(broker), records);
        replay(records);
    }

    /** Like {@link #controlledShutdown}, but also removes the broker from those that get new replicas. */
    void askToShutDown(int broker) throws ReflectiveOperationException {
        controlledShutdown(broker);
        ((ClusterControlManager) field("clusterControl")).heartbeatManager().maybeUpdateControlledShutdownOffset(broker, 1);
    }

    /** Reads a config of the whole cluster from the log. */
    void set(String name, String value) {
        configs.replay(new ConfigRecord()
            .setResourceType(ConfigResource.Type.BROKER.id()).setResourceName("").setName(name).setValue(value));
    }

    /** Sends IncrementalAlterConfigs; a null value deletes the key. */
    Errors alter(ConfigResource resource, String key, String value) {
        Map.Entry<OpType, String> operation = new SimpleEntry<>(value == null ? OpType.DELETE : OpType.SET, value);
        return alter("incrementalAlterConfigs", resource, Map.of(key, operation));
    }

    /** Sends the legacy AlterConfigs, which replaces all cluster defaults. */
    Errors replaceDefaults(Map<String, String> defaults) {
        return alter("legacyAlterConfigs", ConfigurationControlManager.DEFAULT_NODE, defaults);
    }

    private Errors alter(String method, ConfigResource resource, Map<String, ?> changes) {
        Object[] arguments = {Map.of(resource, changes), false, false}; // older releases take only the first two
        int count = Stream.of(ConfigurationControlManager.class.getDeclaredMethods())
            .filter(m -> m.getName().equals(method)).findFirst().orElseThrow().getParameterCount();
        ControllerResult<?> result =
            (ControllerResult<?>) Reflect.call(configs, method, Arrays.copyOf(arguments, count));
        replay(result.records());
        return ((ApiError) ((Map<?, ?>) result.response()).get(resource)).error();
    }

    Map<String, String> defaults() {
        return Map.copyOf(configs.getConfigs(ConfigurationControlManager.DEFAULT_NODE));
    }

    void balanceLeaders() {
        replay(manager.maybeBalancePartitionLeaders().records());
    }

    /** A broker of {@link #inRacks} moves its replica of partition 0 to its second log directory. */
    void assignDirectory(String topic, int broker) {
        Reflect.call(context, "assignReplicasToDirs", broker,
            Map.of(new TopicIdPartition(manager.getTopicId(topic), 0), new Uuid(broker, 2)));
    }

    void allowUncleanElection(String topic) {
        Reflect.call(context, "alterTopicConfig", topic, "unclean.leader.election.enable", "true");
    }

    /** Brokers register again after a crash. */
    void crash(Integer... brokers) {
        Reflect.call(context, "handleBrokersShutdown", false, brokers);
    }

    /** Replays a record that upstream's test context does not know. */
    void replayDirectly(Object record) throws ReflectiveOperationException {
        ReplicationControlManager.class.getMethod("replay", record.getClass()).invoke(manager, record);
    }

    void delete(String topic) {
        List<ApiMessageAndVersion> records = new ArrayList<>();
        manager.deleteTopic(ControllerRequestContextUtil.anonymousContextFor(ApiKeys.DELETE_TOPICS),
            manager.getTopicId(topic), records);
        replay(records);
    }

    void setMinIsr(String topic, int count) {
        Reflect.call(context, "alterTopicConfig", topic, "min.insync.replicas", String.valueOf(count));
    }

    /** Creates a topic with an assignment for each partition. */
    void create(String topic, int[][] assignments) {
        Reflect.call(context, "createTestTopic", topic, assignments, Errors.NONE.code());
    }

    /** Returns the records that would fence a broker, without applying them. */
    List<ApiMessageAndVersion> planFencing(int broker) {
        List<ApiMessageAndVersion> records = new ArrayList<>();
        manager.handleBrokerFenced(broker, records);
        return records;
    }

    /** A broker of {@link #inRacks} cordons both its log directories (KIP-1066). */
    void cordon(int broker) {
        var change = new BrokerRegistrationChangeRecord().setBrokerId(broker).setBrokerEpoch(100 + broker);
        Reflect.call(change, "setCordonedLogDirs", List.of(new Uuid(broker, 1), new Uuid(broker, 2)));
        replay(List.of(new ApiMessageAndVersion(change, (short) 3)));
    }

    /** Makes changes that are never committed, as a controller does that then loses its leadership. */
    void revertAfter(Runnable changes) throws ReflectiveOperationException {
        Object snapshots = field("snapshotRegistry");
        Reflect.call(snapshots, "getOrCreateSnapshot", 1000L);
        changes.run();
        Reflect.call(snapshots, "revertToSnapshot", 1000L);
    }
}
