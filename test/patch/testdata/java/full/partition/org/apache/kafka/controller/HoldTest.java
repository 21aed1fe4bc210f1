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
import java.util.stream.Stream;

import kafka.server.ReplicaManager;

import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.EndTxnRequestData;
import org.apache.kafka.common.message.JoinGroupRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.EndTxnRequest;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.JoinGroupRequest;
import org.apache.kafka.common.requests.TransactionResult;
import org.apache.kafka.common.requests.WriteTxnMarkersRequest;
import org.apache.kafka.common.requests.WriteTxnMarkersRequest.TxnMarkerEntry;
import org.apache.kafka.common.requests.WriteTxnMarkersResponse;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.server.authorizer.AuthorizationResult;
import org.apache.kafka.server.storage.log.FetchIsolation;
import org.apache.kafka.server.storage.log.FetchParams;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.ArgumentMatchers.eq;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.mockingDetails;
import static org.mockito.Mockito.never;
import static org.mockito.Mockito.verify;
import static org.mockito.Mockito.when;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/** How a leader treats requests during a hold, from KafkaApis on. */
public class HoldTest extends RequestFixture {
    @BeforeEach
    public void commitRecords() {
        lead(List.of(LEADER), List.of(), List.of(), LEADER);
        assertTrue(acceptsAcksAll());
        when(metadataCache().contains(topicPartition())).thenReturn(true);
        when(metadataCache().getTopicId(any())).thenReturn(Uuid.ZERO_UUID);
    }

    @AfterEach
    public void endTheHold() {
        Holds.end();
    }

    /** Requires exactly one response. */
    private AbstractResponse respond(ReplicaManager replicas, String clientId, AbstractRequest.Builder<?> request) {
        var calls = mockingDetails(handle(replicas, clientId, request.build())).getInvocations().stream()
            .filter(call -> call.getMethod().getName().equals("sendResponse")).toList();
        assertEquals(1, calls.size(), "responses");
        return calls.get(0).getArgument(1);
    }

    private FetchRequest.Builder fetchOf(int version, int replica, long offset) {
        var data = new FetchRequest.PartitionData(Uuid.ZERO_UUID, offset, 0, 1000, Optional.empty());
        return FetchRequest.Builder.forReplica((short) version, replica, -1, 0, 1, Map.of(topicPartition(), data));
    }

    private boolean findsRecords(ReplicaManager replicas, FetchRequest.Builder fetch) {
        var response = (FetchResponse) respond(replicas, "application", fetch);
        assertEquals(Set.of(Errors.NONE), response.errorCounts().keySet());
        return FetchResponse.recordsSize(response.data().responses().get(0).partitions().get(0)) > 0;
    }

    /** Sends one request with a marker for each producer, and returns their errors. */
    private List<Errors> writeMarkers(ReplicaManager replicas, String clientId, Long... producers) {
        var markers = Stream.of(producers)
            .map(id -> new TxnMarkerEntry(id, (short) 0, 0, TransactionResult.ABORT, List.of(topicPartition())));
        var request = new WriteTxnMarkersRequest.Builder(markers.toList());
        var errors = ((WriteTxnMarkersResponse) respond(replicas, clientId, request)).errorsByProducerId();
        return Stream.of(producers).map(id -> errors.get(id).get(topicPartition())).toList();
    }

    @Test
    public void aHeldProducerCannotCommit() {
        Holds.set(time(), "transactional-ids=t");
        var commit = new EndTxnRequest.Builder(new EndTxnRequestData().setTransactionalId("t"), true);
        withReplicaManager(replicas -> assertEquals(Set.of(Errors.COORDINATOR_LOAD_IN_PROGRESS),
            respond(replicas, "application", commit).errorCounts().keySet()));
    }

    @Test
    public void aClientWithoutPermissionDoesNotLearnWhatIsHeld() {
        authorization = AuthorizationResult.DENIED;
        Holds.set(time(), "transactional-ids=t groups=g evicted=g");
        var end = new EndTxnRequest.Builder(new EndTxnRequestData().setTransactionalId("t"), true);
        var join = new JoinGroupRequest.Builder(new JoinGroupRequestData().setGroupId("g"));
        withReplicaManager(replicas -> {
            assertEquals(Set.of(Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
                respond(replicas, "stranger", end).errorCounts().keySet());
            assertEquals(Set.of(Errors.GROUP_AUTHORIZATION_FAILED),
                respond(replicas, "stranger", join).errorCounts().keySet());
        });
    }

    @Test
    public void aHeldConsumerFindsNoRecords() {
        withReplicaManager(replicas -> {
            Holds.set(time(), "partitions=" + partition().topic());
            assertFalse(findsRecords(replicas, fetchOf(12, -1, 0)));
            assertFalse(findsRecords(replicas, fetchOf(10, -1, 0)), "without client metadata");
            assertFalse(findsRecords(replicas, fetchOf(12, -1, 500)), "out of range");
            assertTrue(findsRecords(replicas, fetchOf(12, -1, 0).rackId("observer-patch")));

            Holds.end();
            assertTrue(findsRecords(replicas, fetchOf(12, -1, 0)));
        });
    }

    @Test
    public void aHeldFetchWaits() {
        Holds.set(time(), "partitions=" + partition().topic());
        // This bypasses KafkaApis, whose mock quota would lower the minimum size to zero.
        var params = new FetchParams(-1, -1, 600_000, 1, 1000, FetchIsolation.HIGH_WATERMARK, Optional.empty());
        var wanted = Map.of(new TopicIdPartition(Uuid.ZERO_UUID, topicPartition()),
            new FetchRequest.PartitionData(Uuid.ZERO_UUID, 0, 0, 1000, Optional.empty()));
        withReplicaManager(replicas -> {
            replicas.fetchMessages(params, asScala(wanted).toList(), mock(), response -> null);
            assertEquals(1, replicas.delayedFetchPurgatory().numDelayed());
        });
    }

    @Test
    public void followersAreNotHeld() {
        elect(2, LeaderRecoveryState.RECOVERED, LEADER, 102);
        Holds.set(time(), "partitions=" + partition().topic());
        withReplicaManager(replicas -> assertTrue(findsRecords(replicas, fetchOf(12, 102, 0))));
    }

    @Test
    public void aCoordinatorPausesBeforeItRepeatsHeldMarkers() {
        Holds.set(time(), "markers=7 markers=8");
        withReplicaManager(replicas -> {
            writeMarkers(replicas, "coordinator", 9L);
            verify(requestQuota, never()).throttle(any(), any(), anyInt());
            writeMarkers(replicas, "coordinator", 7L, 8L);
            verify(requestQuota).throttle(any(), any(), eq(250));
        });
    }

    @Test
    public void onlyHeldMarkersAreRejected() {
        Errors retry = Errors.NOT_LEADER_OR_FOLLOWER;
        Holds.set(time(), "markers=7");
        withReplicaManager(replicas -> {
            long end = logEnd();
            assertEquals(List.of(retry), writeMarkers(replicas, "coordinator", 7L));
            assertEquals(end, logEnd());

            assertEquals(List.of(retry, Errors.NONE), writeMarkers(replicas, "coordinator", 7L, 8L));
            assertEquals(List.of(Errors.NONE, retry), writeMarkers(replicas, "coordinator", 9L, 7L));
            assertEquals(List.of(Errors.NONE), writeMarkers(replicas, "observer-patch", 7L));
        });
    }
}
