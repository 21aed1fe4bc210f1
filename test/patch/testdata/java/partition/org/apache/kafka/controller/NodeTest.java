/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicReference;

import kafka.log.LogManager;
import kafka.server.ConfigHelper;
import kafka.server.DynamicBrokerConfig;
import kafka.server.KafkaConfig;
import kafka.server.ReplicaManager;
import kafka.server.builders.ReplicaManagerBuilder;

import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.metadata.ConfigRecord;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.LogCaptureAppender;
import org.apache.kafka.common.utils.MockTime;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.loader.LoaderManifest;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.image.publisher.MetadataPublisher;
import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverHold;
import org.apache.kafka.metadata.observer.ObserverReplicas;
import org.apache.kafka.metadata.observer.ObserverWriteGate;
import org.apache.kafka.raft.Batch;
import org.apache.kafka.raft.internals.MemoryBatchReader;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.fault.MockFaultHandler;
import org.apache.logging.log4j.Level;

import org.junit.jupiter.api.Test;

import scala.Option;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.Mockito.CALLS_REAL_METHODS;
import static org.mockito.Mockito.doReturn;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.mockingDetails;
import static org.mockito.Mockito.spy;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/** When a node learns who the observers are. */
public class NodeTest {
    private static final ApiMessageAndVersion VERSION = new ApiMessageAndVersion(new FeatureLevelRecord()
        .setName(MetadataVersion.FEATURE_NAME).setFeatureLevel(MetadataVersion.latestProduction().featureLevel()), (short) 0);

    /** The controller's wall clock in every batch. */
    private static final long WRITTEN_MS = 1_000_000;

    private static void commit(MetadataLoader loader, long offset, String ids) {
        commit(loader, offset, "observer.broker.ids", ids);
    }

    private static void commit(MetadataLoader loader, long offset, String key, String value) {
        var config = new ConfigRecord().setResourceType((byte) 4).setResourceName("").setName(key).setValue(value);
        loader.handleCommit(MemoryBatchReader.of(List.of(
            Batch.data(offset, 1, WRITTEN_MS, 100, List.of(VERSION, new ApiMessageAndVersion(config, (short) 0)))),
            reader -> { }));
    }

    @Test
    public void theObserversAreKnownBeforeThePartitions() throws Exception {
        ObserverConfig.update(Map.of(), Map.of());
        BlockingQueue<Boolean> known = new LinkedBlockingQueue<>();
        MetadataPublisher partitions = new MetadataPublisher() {
            @Override
            public String name() {
                return "partitions";
            }

            @Override
            public void onMetadataUpdate(MetadataDelta delta, MetadataImage image, LoaderManifest manifest) {
                known.add(ObserverReplicas.of("foo").contains(4));
            }
        };
        AtomicReference<OptionalLong> highWatermark = new AtomicReference<>(OptionalLong.empty());
        try (MetadataLoader loader = new MetadataLoader.Builder().setFaultHandler(new MockFaultHandler("NodeTest"))
            .setHighWaterMarkAccessor(highWatermark::get).build()) {
            commit(loader, 0, "4");
            loader.installPublishers(List.of(partitions)).get(); // handled after the commit
            assertTrue(known.isEmpty(), "the node does not know yet whether this is all");
            highWatermark.set(OptionalLong.of(2)); // the loader asks again every 100 ms
            assertEquals(true, known.poll(1, MINUTES));
            commit(loader, 2, "5");
            assertEquals(false, known.poll(1, MINUTES));
            commit(loader, 4, "4");
            assertEquals(true, known.poll(1, MINUTES));
        }
    }

    @Test
    public void aHoldBeginsWithTheImageThatContainsIt() throws Exception {
        try (MetadataLoader loader = new MetadataLoader.Builder().setFaultHandler(new MockFaultHandler("NodeTest"))
            .setHighWaterMarkAccessor(() -> OptionalLong.of(2)).build()) {
            commit(loader, 0, Holds.EXPIRY, String.valueOf(System.currentTimeMillis() + 120_000));
            Reflect.call(loader, "waitForAllEventsToBeHandled");
            assertTrue(ObserverHold.isSet());
        } finally {
            Holds.end();
        }
    }

    @Test
    public void aBrokerThatStartsDoesNotForgetThem() {
        ObserverConfig.update(Map.of("observer.broker.ids", "4"), Map.of());
        KafkaConfig config = new KafkaConfig(Map.of("process.roles", "broker,controller", "node.id", "1",
            "controller.quorum.bootstrap.servers", "localhost:9093", "controller.listener.names", "CONTROLLER",
            "listeners", "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"));
        config.dynamicConfig().initialize(Option.empty());
        config.dynamicConfig().updateDefaultConfig(new Properties(), false);
        assertTrue(ObserverReplicas.of("foo").contains(4));
    }

    @Test
    public void theControllerIgnoresAnImageThatLagsBehind() throws Exception {
        Controller controller = Controller.with(4, 5);
        controller.set("observer.broker.ids", "4");
        controller.set("observer.broker.ids", "5");
        try (MetadataLoader loader = new MetadataLoader.Builder().setFaultHandler(new MockFaultHandler("NodeTest"))
            .setHighWaterMarkAccessor(() -> OptionalLong.of(2)).build()) {
            commit(loader, 0, "4");
            Reflect.call(loader, "waitForAllEventsToBeHandled");
        }
        controller.create("foo", Errors.NONE, 4, 5);
        assertEquals(List.of(4), controller.isr("foo", 0));
    }

    @Test
    public void metadataRenewsTheLeaseFromWhenItWasWritten() throws Exception {
        MockTime time = new MockTime(0, WRITTEN_MS + 700, 50_000_000_000L);
        ObserverWriteGate.Replica leader = mock(CALLS_REAL_METHODS);
        try (MetadataLoader loader = new MetadataLoader.Builder().setFaultHandler(new MockFaultHandler("NodeTest"))
            .setTime(time).setHighWaterMarkAccessor(() -> OptionalLong.of(2)).build()) {
            commit(loader, 0, "4");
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
    public void observerConfigsHaveAType() {
        KafkaConfig config = new KafkaConfig(Map.of("process.roles", "broker", "node.id", "1",
            "controller.quorum.voters", "9@localhost:9093", "controller.listener.names", "CONTROLLER",
            "observer.topic.foo.racks", "west", "observer.api.token", "the secret of a plugin"));
        var resource = new DescribeConfigsResource().setResourceType(ConfigResource.Type.BROKER.id()).setResourceName("1");
        Map<String, String> values = new HashMap<>();
        new ConfigHelper(mock(), config, mock()).describeConfigs(asScala(List.of(resource)).toList(), false, false)
            .head().configs().forEach(entry -> values.put(entry.name(), entry.value()));

        assertEquals("west", values.get("observer.topic.foo.racks"));
        assertNull(values.getOrDefault("observer.api.token", "missing"));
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
