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

import kafka.server.ConfigHelper;
import kafka.server.KafkaConfig;

import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.metadata.ConfigRecord;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.LogCaptureAppender;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.loader.LoaderManifest;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.image.publisher.MetadataPublisher;
import org.apache.kafka.metadata.observer.ObserverReplicas;
import org.apache.kafka.raft.Batch;
import org.apache.kafka.raft.internals.MemoryBatchReader;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.fault.MockFaultHandler;
import org.apache.logging.log4j.Level;
import org.apache.logging.log4j.core.config.Configurator;

import org.junit.jupiter.api.Test;

import scala.Option;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.Mockito.mock;
import static scala.jdk.javaapi.CollectionConverters.asScala;

/** When a node learns who the observers are. */
public class NodeTest {
    private static final ApiMessageAndVersion VERSION = new ApiMessageAndVersion(new FeatureLevelRecord()
        .setName(MetadataVersion.FEATURE_NAME).setFeatureLevel(MetadataVersion.latestProduction().featureLevel()), (short) 0);

    /** The controller's wall clock in every batch. */
    static final long WRITTEN_MS = 1_000_000;

    static void commit(MetadataLoader loader, long offset, String ids) {
        commit(loader, offset, "observer.broker.ids", ids);
    }

    static void commit(MetadataLoader loader, long offset, String key, String value) {
        var config = new ConfigRecord().setResourceType((byte) 4).setResourceName("").setName(key).setValue(value);
        loader.handleCommit(MemoryBatchReader.of(List.of(
            Batch.data(offset, 1, WRITTEN_MS, 100, List.of(VERSION, new ApiMessageAndVersion(config, (short) 0)))),
            reader -> { }));
    }

    @Test
    public void theObserversAreKnownBeforeThePartitions() throws Exception {
        Defaults.apply(Map.of(), Map.of());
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
    public void aBrokerThatStartsDoesNotForgetThem() {
        Defaults.apply(Map.of("observer.broker.ids", "4"), Map.of());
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
    public void observerConfigsHaveAType() {
        KafkaConfig config = new KafkaConfig(Map.of("process.roles", "broker", "node.id", "1",
            "controller.quorum.voters", "9@localhost:9093", "controller.listener.names", "CONTROLLER",
            "observer.broker.ids", "4", "observer.promotion", "always", "observer.note.layout", "{}",
            "observer.api.token", "the secret of a plugin"));
        var resource = new DescribeConfigsResource().setResourceType(ConfigResource.Type.BROKER.id()).setResourceName("1");
        Map<String, String> values = new HashMap<>();
        new ConfigHelper(mock(), config, mock()).describeConfigs(asScala(List.of(resource)).toList(), false, false)
            .head().configs().forEach(entry -> values.put(entry.name(), entry.value()));

        assertEquals("4", values.get("observer.broker.ids"));
        assertEquals("always", values.get("observer.promotion"));
        assertEquals("{}", values.get("observer.note.layout"));
        assertNull(values.getOrDefault("observer.api.token", "missing"));
    }

    @Test
    public void anInvalidValueIsLoggedOnceWithoutSecrets() {
        try (LogCaptureAppender log = LogCaptureAppender.createAndRegister()) {
            Configurator.setLevel("kafka.observers", Level.ERROR);
            Defaults.apply(Map.of("observer.broker.ids", "4;5"), Map.of());
            Defaults.apply(Map.of("observer.broker.ids", "4;5", "observer.api.token", "hunter2"), Map.of());
            assertEquals(1, log.getMessages().stream().filter(message -> message.contains("4;5")).count());
            assertFalse(log.getMessages().toString().contains("hunter2"));
        }
    }
}
