/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

import kafka.network.RequestChannel;
import kafka.server.FetchManager;
import kafka.server.FetchSessionCacheShard;
import kafka.server.KafkaApis;
import kafka.server.ReplicaManager;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.memory.MemoryPool;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.network.ClientInformation;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.RequestContext;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.observer.ObserverGossip;
import org.apache.kafka.server.ApiVersionManager;
import org.apache.kafka.server.authorizer.AuthorizationResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.RequestLocal;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyBoolean;
import static org.mockito.ArgumentMatchers.anyShort;
import static org.mockito.Mockito.RETURNS_MOCKS;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.mockingDetails;
import static org.mockito.Mockito.when;

/** How a leader that has lost the controllers treats requests, from KafkaApis on. */
public class IsolationTest extends PartitionFixture {
    private AuthorizationResult authorization = AuthorizationResult.ALLOWED;

    @BeforeEach
    public void loseTheControllers() {
        configure(Map.of("observer.lease.ms", "9000", "observer.topic.exempt.lease.ms", "-1"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        when(metadataCache().contains(topicPartition())).thenReturn(true);
        applyMetadata(0);
        time().sleep(9001);
    }

    /** Handles a request with mocks for all but replication. Returns the mock that receives the outcome. */
    private RequestChannel handle(ReplicaManager replicas, String clientId, AbstractRequest body) {
        RequestChannel channel = mock(RETURNS_MOCKS);
        ApiVersionManager versions = mock();
        when(versions.isApiEnabled(any(), anyShort())).thenReturn(true);
        Authorizer authorizer = mock();
        when(authorizer.authorize(any(), any())).thenReturn(List.of(authorization));
        List<Object> collaborators = List.of(channel, versions, replicas, brokerConfig(), metadataCache(), time(),
            Option.apply(Plugin.wrapInstance(authorizer, null, "authorizer")), "cluster",
            new FetchManager(time(), new FetchSessionCacheShard(1, 0, Integer.MAX_VALUE, 0)));

        var constructor = KafkaApis.class.getConstructors()[0];
        Object[] arguments = Stream.of(constructor.getParameterTypes())
            .map(type -> collaborators.stream().filter(type::isInstance).findFirst()
                .orElseGet(() -> type == int.class ? (Object) LEADER : mock(type, RETURNS_MOCKS)))
            .toArray();
        KafkaApis apis = (KafkaApis) Reflect.invoke(() -> constructor.newInstance(arguments));

        ByteBuffer bytes = body.serializeWithHeader(new RequestHeader(body.apiKey(), body.version(), clientId, 0));
        var context = new RequestContext(RequestHeader.parse(bytes), "1", InetAddress.getLoopbackAddress(),
            KafkaPrincipal.ANONYMOUS, new ListenerName("PLAINTEXT"), SecurityProtocol.PLAINTEXT, ClientInformation.EMPTY, false);
        apis.handle(new RequestChannel.Request(0, context, 0, MemoryPool.NONE, bytes, mock(), Option.empty()),
            RequestLocal.noCaching());
        return channel;
    }

    /** Returns the second argument of the call, if there was one. */
    private static Optional<Object> call(RequestChannel channel, String method) {
        return mockingDetails(channel).getInvocations().stream()
            .filter(call -> call.getMethod().getName().equals(method)).findFirst().map(call -> call.getArgument(1));
    }

    /** Sends a request twice on one connection. */
    private boolean closes(ReplicaManager replicas, String clientId, AbstractRequest.Builder<?> request) {
        assertEquals(Optional.empty(), call(handle(replicas, clientId, request.build()), "closeConnection"));
        return call(handle(replicas, clientId, request.build()), "closeConnection").isPresent();
    }

    private static MetadataRequest.Builder metadata(String... topics) {
        return new MetadataRequest.Builder(List.of(topics), false);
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
            assertTrue(closes(replicas, "application", new FindCoordinatorRequest.Builder(new FindCoordinatorRequestData())));

            assertFalse(closes(replicas, "application", metadata("exempt")));
            assertFalse(closes(replicas, "application", metadata()), "kafka-configs needs only the brokers");
            assertFalse(closes(replicas, "observer-patch", MetadataRequest.Builder.allTopics()));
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
