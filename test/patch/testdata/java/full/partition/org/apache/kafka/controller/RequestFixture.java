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
import java.util.Optional;
import java.util.stream.Stream;

import kafka.network.RequestChannel;
import kafka.server.ClientRequestQuotaManager;
import kafka.server.FetchManager;
import kafka.server.FetchSessionCacheShard;
import kafka.server.KafkaApis;
import kafka.server.QuotaFactory;
import kafka.server.ReplicaManager;

import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.memory.MemoryPool;
import org.apache.kafka.common.network.ClientInformation;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.RequestContext;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.server.ApiVersionManager;
import org.apache.kafka.server.authorizer.AuthorizationResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.RequestLocal;

import scala.Option;

import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyShort;
import static org.mockito.Mockito.RETURNS_MOCKS;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.mockingDetails;
import static org.mockito.Mockito.when;

/** Sends requests for the partition through a real KafkaApis. */
abstract class RequestFixture extends FullPartitionFixture {
    AuthorizationResult authorization = AuthorizationResult.ALLOWED;
    final ClientRequestQuotaManager requestQuota = mock(RETURNS_MOCKS);

    /** Handles a request with mocks for all but replication. Returns the mock that receives the outcome. */
    RequestChannel handle(ReplicaManager replicas, String clientId, AbstractRequest body) {
        RequestChannel channel = mock(RETURNS_MOCKS);
        ApiVersionManager versions = mock();
        when(versions.isApiEnabled(any(), anyShort())).thenReturn(true);
        Authorizer authorizer = mock();
        when(authorizer.authorize(any(), any())).thenReturn(List.of(authorization));
        QuotaFactory.QuotaManagers quotas = mock(RETURNS_MOCKS);
        when(quotas.request()).thenReturn(requestQuota);
        List<Object> collaborators = List.of(channel, versions, replicas, brokerConfig(), metadataCache(), time(), quotas,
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
            KafkaPrincipal.ANONYMOUS, new ListenerName("PLAINTEXT"), SecurityProtocol.PLAINTEXT,
            ClientInformation.EMPTY, false);
        apis.handle(new RequestChannel.Request(0, context, 0, MemoryPool.NONE, bytes, mock(), Option.empty()),
            RequestLocal.noCaching());
        return channel;
    }

    /** Returns the second argument of the call, if there was one. */
    static Optional<Object> call(RequestChannel channel, String method) {
        return mockingDetails(channel).getInvocations().stream()
            .filter(call -> call.getMethod().getName().equals(method)).findFirst().map(call -> call.getArgument(1));
    }
}
