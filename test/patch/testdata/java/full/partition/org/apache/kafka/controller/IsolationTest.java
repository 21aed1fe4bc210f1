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
import java.util.Set;

import kafka.network.RequestChannel;
import kafka.server.ReplicaManager;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.AddOffsetsToTxnRequestData;
import org.apache.kafka.common.message.AddPartitionsToTxnRequestData;
import org.apache.kafka.common.message.EndTxnRequestData;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.InitProducerIdRequestData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.AddOffsetsToTxnRequest;
import org.apache.kafka.common.requests.AddPartitionsToTxnRequest;
import org.apache.kafka.common.requests.EndTxnRequest;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.FindCoordinatorRequest.CoordinatorType;
import org.apache.kafka.common.requests.InitProducerIdRequest;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.TxnOffsetCommitRequest;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.observer.ObserverGossip;
import org.apache.kafka.server.authorizer.AuthorizationResult;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyBoolean;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

/** How a leader that has lost the controllers treats requests, from KafkaApis on. */
public class IsolationTest extends RequestFixture {
    @BeforeEach
    public void loseTheControllers() {
        configure(Map.of("observer.lease.ms", "9000", "observer.topic.exempt.lease.ms", "-1"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        when(metadataCache().contains(topicPartition())).thenReturn(true);
        applyMetadata(0);
        time().sleep(9001);
    }

    /** Sends a request twice on one connection. */
    private boolean closes(ReplicaManager replicas, String clientId, AbstractRequest.Builder<?> request) {
        assertEquals(Optional.empty(), call(handle(replicas, clientId, request.build()), "closeConnection"));
        return call(handle(replicas, clientId, request.build()), "closeConnection").isPresent();
    }

    private static MetadataRequest.Builder metadata(String... topics) {
        return new MetadataRequest.Builder(List.of(topics), false);
    }

    private static FindCoordinatorRequest.Builder findCoordinator(CoordinatorType type) {
        return new FindCoordinatorRequest.Builder(new FindCoordinatorRequestData().setKeyType(type.id()));
    }

    /** The fetch of a follower, or of a consumer for -1. Version 12 still has topic names. */
    private FetchRequest.Builder fetchOf(int replica) {
        var data = new FetchRequest.PartitionData(Uuid.ZERO_UUID, 10, 0, 1000, Optional.of(1));
        return FetchRequest.Builder.forReplica((short) 12, replica, 1, 0, 0, Map.of(topicPartition(), data));
    }

    private FetchResponse respond(ReplicaManager replicas, AbstractRequest.Builder<FetchRequest> fetch) {
        return (FetchResponse) call(handle(replicas, "fetcher", fetch.build()), "sendResponse").get();
    }

    /** The follower fetches twice, and the network delays the second request. */
    private void replicate(ReplicaManager replicas, long delayMs) {
        ObserverGossip.Broker remote = mock();
        when(remote.nowMs()).thenAnswer(call -> time().hiResClockMs());
        var follower = new ObserverGossip(102, remote).newFetcher(LEADER);
        follower.onResponse(respond(replicas, follower.ask(fetchOf(102))));
        time().sleep(500);
        var second = follower.ask(fetchOf(102));
        time().sleep(delayMs);
        respond(replicas, second);
    }

    @Test
    public void anIsolatedBrokerNamesNoLeaderOfATopicWithALease() {
        for (String topic : List.of(partition().topic(), "exempt")) {
            var known = new MetadataResponsePartition().setLeaderId(LEADER);
            when(metadataCache().getTopicMetadata(any(), any(), anyBoolean(), anyBoolean()))
                .thenReturn(List.of(new MetadataResponseTopic().setName(topic).setPartitions(List.of(known))));

            withReplicaManager(replicas -> handle(replicas, "application", metadata(topic).build()));
            assertEquals(topic.equals("exempt") ? LEADER : -1, known.leaderId());
        }
    }

    @Test
    public void anIsolatedBrokerDisconnectsAClientThatAsksAgain() {
        withReplicaManager(replicas -> {
            assertTrue(closes(replicas, "application", metadata("exempt", partition().topic())));
            assertTrue(closes(replicas, "application", MetadataRequest.Builder.allTopics()));
            assertTrue(closes(replicas, "application", findCoordinator(CoordinatorType.GROUP)));

            assertFalse(closes(replicas, "application", metadata("exempt")));
            assertFalse(closes(replicas, "application", metadata()), "kafka-configs needs only the brokers");
            assertFalse(closes(replicas, "observer-patch", MetadataRequest.Builder.allTopics()));
        });
    }

    @Test
    public void aTransactionalProducerIsSentToAnotherLeader() {
        var data = new ProduceRequestData().setTransactionalId("payments").setAcks((short) -1);
        var records = new ProduceRequestData.PartitionProduceData().setRecords(MemoryRecords.EMPTY);
        data.topicData().add(new ProduceRequestData.TopicProduceData().setName("t").setPartitionData(List.of(records)));
        withReplicaManager(replicas -> {
            RequestChannel channel = handle(replicas, "application", new ProduceRequest(data, (short) 9));
            var response = (AbstractResponse) call(channel, "sendResponse").get();
            assertEquals(Set.of(Errors.NOT_LEADER_OR_FOLLOWER), response.errorCounts().keySet());
        });
    }

    private static AbstractRequest initProducerId(String transactionalId) {
        var data = new InitProducerIdRequestData().setTransactionalId(transactionalId).setTransactionTimeoutMs(1);
        return new InitProducerIdRequest.Builder(data).build();
    }

    private Optional<Set<Errors>> errorsFor(ReplicaManager replicas, AbstractRequest request) {
        return call(handle(replicas, "application", request), "sendResponse")
            .map(response -> ((AbstractResponse) response).errorCounts().keySet());
    }

    @Test
    public void aTransactionalProducerIsSentToAnotherCoordinator() {
        var partitions = new AddPartitionsToTxnRequestData().setV3AndBelowTransactionalId("payments");
        partitions.v3AndBelowTopics().add(
            new AddPartitionsToTxnRequestData.AddPartitionsToTxnTopic().setName("t").setPartitions(List.of(0)));
        var offset = new TxnOffsetCommitRequestData.TxnOffsetCommitRequestPartition();
        var offsets = new TxnOffsetCommitRequestData().setTransactionalId("payments").setTopics(List.of(
            new TxnOffsetCommitRequestData.TxnOffsetCommitRequestTopic().setName("t").setPartitions(List.of(offset))));
        List<AbstractRequest> requests = List.of(
            initProducerId("payments"),
            new AddPartitionsToTxnRequest(partitions, (short) 3),
            new AddPartitionsToTxnRequest(new AddPartitionsToTxnRequestData(), (short) 4), // from another broker
            new TxnOffsetCommitRequest(offsets, (short) 3),
            new AddOffsetsToTxnRequest(new AddOffsetsToTxnRequestData().setTransactionalId("payments"), (short) 3),
            new EndTxnRequest.Builder(new EndTxnRequestData().setTransactionalId("payments"), true).build());
        var unavailable = Optional.of(Set.of(Errors.COORDINATOR_NOT_AVAILABLE));
        withReplicaManager(replicas -> {
            for (AbstractRequest request : requests) {
                assertEquals(unavailable, errorsFor(replicas, request), request.apiKey().name);
            }
            assertNotEquals(unavailable, errorsFor(replicas, initProducerId(null)), "an idempotent producer");
        });
    }

    @Test
    public void eachCoordinatorFollowsTheLeaseOfItsOwnTopic() {
        configure(Map.of("observer.lease.ms", "9000", "observer.topic.__consumer_offsets.lease.ms", "-1"));
        time().sleep(9001);
        withReplicaManager(replicas -> {
            assertTrue(closes(replicas, "application", findCoordinator(CoordinatorType.TRANSACTION)));
            assertFalse(closes(replicas, "application", findCoordinator(CoordinatorType.GROUP)));
        });
    }

    @Test
    public void consumersLeaveButFollowersMayStillFetch() {
        withReplicaManager(replicas -> {
            assertTrue(respond(replicas, fetchOf(-1)).errorCounts().containsKey(Errors.NOT_LEADER_OR_FOLLOWER));
            assertEquals(Set.of(Errors.NONE), respond(replicas, fetchOf(102)).errorCounts().keySet());
        });
    }

    @Test
    public void theDiagnosticClientMayStillRead() {
        withReplicaManager(replicas -> {
            RequestChannel channel = handle(replicas, "observer-patch", fetchOf(-1).build());
            var response = (FetchResponse) call(channel, "sendResponse").get();
            assertEquals(Set.of(Errors.NONE), response.errorCounts().keySet());

            response = respond(replicas, fetchOf(-1).rackId("observer-patch"));
            assertEquals(Set.of(Errors.NONE), response.errorCounts().keySet());
        });
    }

    @Test
    public void replicationUnderANewLeaderHasALeaseToStart() {
        elect(2, LeaderRecoveryState.RECOVERED, LEADER, 102);
        withReplicaManager(replicas -> {
            time().sleep(20_000);
            assertFalse(closes(replicas, "application", MetadataRequest.Builder.allTopics()), "still publishing");

            applyMetadata(20_000);
            time().sleep(9000);
            assertFalse(closes(replicas, "application", MetadataRequest.Builder.allTopics()));
            assertFalse(acceptsAcksAll(), "the partition itself has no lease yet");

            time().sleep(1000);
            assertTrue(closes(replicas, "application", MetadataRequest.Builder.allTopics()));
        });
    }

    @Test
    public void clientsStayIfOnlyTheControllersAreDown() {
        withReplicaManager(replicas -> {
            replicate(replicas, 0);
            assertTrue(acceptsAcksAll());
            assertFalse(closes(replicas, "application", MetadataRequest.Builder.allTopics()));
            assertEquals(Set.of(Errors.NONE), respond(replicas, fetchOf(-1)).errorCounts().keySet());
        });
    }

    @Test
    public void oneReplicaThatDoesNotFetchStopsOnlyItsOwnPartition() {
        when(metadataCache().contains(topicPartition())).thenReturn(false);
        withReplicaManager(replicas -> {
            replicate(replicas, 0);
            assertFalse(acceptsAcksAll());
            assertFalse(closes(replicas, "application", MetadataRequest.Builder.allTopics()));
        });
    }

    @Test
    public void aDelayedFetchRenewsNoLease() {
        withReplicaManager(replicas -> replicate(replicas, 9000));
        assertFalse(acceptsAcksAll());
    }

    @Test
    public void onlyABrokerTakesPartInTheGossip() {
        authorization = AuthorizationResult.DENIED;
        var forged = new ObserverGossip(102, mock()).newFetcher(LEADER).ask(fetchOf(102));
        withReplicaManager(replicas -> assertEquals(List.of(), respond(replicas, forged).data().unknownTaggedFields()));
    }
}
