/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Properties;

import kafka.log.LogManager;
import kafka.server.ConfigHelper;
import kafka.server.DynamicBrokerConfig;
import kafka.server.KafkaConfig;
import kafka.server.ReplicaManager;
import kafka.server.builders.ReplicaManagerBuilder;

import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.utils.LogCaptureAppender;
import org.apache.kafka.common.utils.MockTime;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.metadata.observer.ObserverHold;
import org.apache.kafka.metadata.observer.ObserverWriteGate;
import org.apache.kafka.server.fault.MockFaultHandler;
import org.apache.logging.log4j.Level;

import org.junit.jupiter.api.Test;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.Mockito.CALLS_REAL_METHODS;
import static org.mockito.Mockito.doReturn;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.mockingDetails;
import static org.mockito.Mockito.spy;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/** What the full profile adds to {@link NodeTest}. */
public class FullNodeTest {
    @Test
    public void aHoldBeginsWithTheImageThatContainsIt() throws Exception {
        try (MetadataLoader loader = new MetadataLoader.Builder().setFaultHandler(new MockFaultHandler("NodeTest"))
            .setHighWaterMarkAccessor(() -> OptionalLong.of(2)).build()) {
            NodeTest.commit(loader, 0, Holds.EXPIRY, String.valueOf(System.currentTimeMillis() + 120_000));
            Reflect.call(loader, "waitForAllEventsToBeHandled");
            assertTrue(ObserverHold.isSet());
        } finally {
            Holds.end();
        }
    }

    @Test
    public void metadataRenewsTheLeaseFromWhenItWasWritten() throws Exception {
        MockTime time = new MockTime(0, NodeTest.WRITTEN_MS + 700, 50_000_000_000L);
        ObserverWriteGate.Replica leader = mock(CALLS_REAL_METHODS);
        try (MetadataLoader loader = new MetadataLoader.Builder().setFaultHandler(new MockFaultHandler("NodeTest"))
            .setTime(time).setHighWaterMarkAccessor(() -> OptionalLong.of(2)).build()) {
            NodeTest.commit(loader, 0, "4");
            Reflect.call(loader, "waitForAllEventsToBeHandled");
        }
        assertEquals(time.hiResClockMs() - 700, leader.metadataTimeMs());
    }

    @Test
    public void describingConfigsCopiesTheOverridesOnlyOnce() {
        KafkaConfig config = spy(new KafkaConfig(Map.of("process.roles", "broker", "node.id", "1",
            "controller.quorum.voters", "9@localhost:9093", "controller.listener.names", "CONTROLLER")));
        Properties defaults = new Properties();
        defaults.putAll(Map.of("observer.topic.a.racks", "x", "observer.topic.b.racks", "y"));
        config.dynamicConfig().initialize(Option.empty());
        config.dynamicConfig().updateDefaultConfig(defaults, false);
        DynamicBrokerConfig dynamic = spy(config.dynamicConfig());
        doReturn(dynamic).when(config).dynamicConfig();

        var resource = new DescribeConfigsResource().setResourceType(ConfigResource.Type.BROKER.id()).setResourceName("");
        var entries = new ConfigHelper(mock(), config, mock())
            .describeConfigs(asScala(List.of(resource)).toList(), true, false).head().configs();
        assertEquals(List.of("x", "y"), entries.stream().map(entry -> entry.synonyms().get(0).value()).sorted().toList());
        assertEquals(1, mockingDetails(dynamic).getInvocations().stream()
            .filter(call -> call.getMethod().getName().equals("currentDynamicDefaultConfigs")).count());
    }

    @Test
    public void staticObserverConfigsCauseAWarning() {
        String warning = "Ignoring observer.* in server.properties";
        assertTrue(startWith("observer.broker.ids").contains(warning));
        assertFalse(startWith("observer.api.token").contains(warning));
        assertFalse(startWith("other.broker.ids").contains(warning));
    }

    /** Returns the warnings of a replica manager whose static configuration has the key. */
    private static String startWith(String key) {
        KafkaConfig config = new KafkaConfig(Map.of(key, "4", "process.roles", "broker", "node.id", "1",
            "controller.quorum.voters", "9@localhost:9093", "controller.listener.names", "CONTROLLER"));
        LogManager logs = mock(LogManager.class);
        doReturn(scala.collection.immutable.Nil$.MODULE$).when(logs).liveLogDirs();
        try (LogCaptureAppender log = LogCaptureAppender.createAndRegister()) {
            log.setClassLogger(ReplicaManager.class, Level.WARN);
            new ReplicaManagerBuilder().setConfig(config).setLogManager(logs).setMetadataCache(mock())
                .setLogDirFailureChannel(mock()).setAlterPartitionManager(mock()).setQuotaManagers(mock())
                .setScheduler(mock()).build().shutdown(false);
            return log.getMessages().toString();
        }
    }
}
