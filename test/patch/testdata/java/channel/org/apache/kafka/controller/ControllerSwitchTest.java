/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

// The request thread has moved from the first package to the second in Kafka 4.3.
import kafka.server.*;
import org.apache.kafka.server.*;

import org.apache.kafka.clients.ApiVersions;
import org.apache.kafka.clients.ManualMetadataUpdater;
import org.apache.kafka.clients.MetadataRecoveryStrategy;
import org.apache.kafka.clients.NetworkClient;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.network.NetworkSend;
import org.apache.kafka.common.network.Selectable;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.common.utils.MockTime;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.ArgumentMatchers.anyInt;
import static org.mockito.ArgumentMatchers.anyLong;
import static org.mockito.Mockito.doAnswer;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

/** A broker's request thread with a real NetworkClient. Controller 1 never answers, and is then replaced by 2. */
public class ControllerSwitchTest {
    private static final long REPLACED_MS = 2100;
    private static final int TIMEOUT_MS = 30_000;

    private final MockTime time = new MockTime(0, 0, 0);
    private final Set<String> reachable = new HashSet<>(Set.of("1", "2"));
    /** The controllers that have been sent the request. */
    private final List<String> recipients = new ArrayList<>();
    private NodeToControllerRequestThread thread;

    @BeforeEach
    void createThread() throws Exception {
        Defaults.apply(Map.of("observer.broker.ids", "4"), Map.of());
        var nodes = new ManualMetadataUpdater();
        var client = new NetworkClient(network(), nodes, "broker", 1, 50, 50, -1, -1, TIMEOUT_MS, TIMEOUT_MS, TIMEOUT_MS,
            time, false, new ApiVersions(), new LogContext(), MetadataRecoveryStrategy.NONE);
        var config = new KafkaConfig(Map.of("process.roles", "broker", "node.id", "3",
            "controller.quorum.voters", "1@localhost:9093", "controller.listener.names", "CONTROLLER"));
        thread = new NodeToControllerRequestThread(client, nodes, this::controller, config, time, "test", Long.MAX_VALUE);
        var started = NodeToControllerRequestThread.class.getDeclaredField("started");
        started.setAccessible(true);
        started.set(thread, true);
    }

    private ControllerInformation controller() {
        Node node = new Node(time.milliseconds() < REPLACED_MS ? 1 : 2, "127.0.0.1", 9093);
        var constructor = ControllerInformation.class.getConstructors()[0];
        Object present = constructor.getParameterTypes()[0] == Optional.class ? Optional.of(node) : Option.apply(node);
        return (ControllerInformation) Reflect.invoke(() -> constructor.newInstance(present, null, null, ""));
    }

    /** Returns a network in which a poll uses up its timeout, unless a connection has been established. */
    private Selectable network() throws Exception {
        Selectable network = mock();
        List<String> connecting = new ArrayList<>();
        doAnswer(call -> connecting.add(call.getArgument(0))).when(network).connect(any(), any(), anyInt(), anyInt());
        doAnswer(call -> recipients.add(call.<NetworkSend>getArgument(0).destinationId())).when(network).send(any());
        doAnswer(call -> {
            connecting.retainAll(reachable);
            time.sleep(connecting.isEmpty() ? Math.max(1, call.<Long>getArgument(0)) : 1);
            return null;
        }).when(network).poll(anyLong());
        when(network.isChannelReady(any())).thenReturn(true);
        when(network.connected()).thenAnswer(call -> {
            List<String> connected = List.copyOf(connecting);
            connecting.clear();
            return connected;
        });
        return network;
    }

    private void send() {
        thread.enqueue(new NodeToControllerQueueItem(time.milliseconds(), MetadataRequest.Builder.allTopics(), mock()));
    }

    private void runUntil(long timeMs) {
        while (time.milliseconds() < timeMs) {
            assertDoesNotThrow(thread::doWork);
        }
    }

    @Test
    void anUnansweredRequestGoesToTheNewControllerWithinASecond() {
        send();
        runUntil(REPLACED_MS + 1000);
        assertEquals(List.of("1", "2"), recipients);
    }

    @Test
    void soDoesARequestThatWaitsForAConnection() {
        reachable.remove("1");
        send();
        runUntil(REPLACED_MS + 1000);
        assertEquals(List.of("2"), recipients);
    }

    @Test
    void aThreadThatHasNeverConnectedSurvivesTheChange() {
        runUntil(REPLACED_MS + 1000);
        send();
        runUntil(REPLACED_MS + 2000);
        assertEquals(List.of("2"), recipients);
    }

    @Test
    void withoutAListTheRequestWaitsForItsTimeout() {
        Defaults.apply(Map.of(), Map.of());
        send();
        runUntil(TIMEOUT_MS);
        assertEquals(List.of("1"), recipients);
    }
}
