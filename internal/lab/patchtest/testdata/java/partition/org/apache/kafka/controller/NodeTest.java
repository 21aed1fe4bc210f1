/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for upstream Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicReference;

import kafka.server.KafkaConfig;

import org.apache.kafka.common.metadata.ConfigRecord;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.loader.LoaderManifest;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.image.publisher.MetadataPublisher;
import org.apache.kafka.raft.Batch;
import org.apache.kafka.raft.internals.MemoryBatchReader;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.fault.MockFaultHandler;

import org.junit.jupiter.api.Test;

import scala.Option;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** When a node learns who the observers are. */
public class NodeTest {
    private static final ApiMessageAndVersion VERSION = new ApiMessageAndVersion(new FeatureLevelRecord()
        .setName(MetadataVersion.FEATURE_NAME).setFeatureLevel(MetadataVersion.latestProduction().featureLevel()), (short) 0);

    private static void commit(MetadataLoader loader, long offset, String ids) {
        ConfigRecord list = new ConfigRecord().setResourceType((byte) 4).setResourceName("").setName("observer.broker.ids").setValue(ids);
        loader.handleCommit(MemoryBatchReader.of(List.of(
            Batch.data(offset, 1, 0, 100, List.of(VERSION, new ApiMessageAndVersion(list, (short) 0)))), reader -> { }));
    }

    @Test
    public void theObserversAreKnownBeforeThePartitions() throws Exception {
        ObserverReplicas.configure(Map.of());
        BlockingQueue<Boolean> known = new LinkedBlockingQueue<>();
        MetadataPublisher partitions = new MetadataPublisher() {
            @Override
            public String name() {
                return "partitions";
            }

            @Override
            public void onMetadataUpdate(MetadataDelta delta, MetadataImage image, LoaderManifest manifest) {
                known.add(ObserverReplicas.contains(4));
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
    public void aBrokerThatStartsDoesNotMakeItsControllerForgetThem() {
        ObserverReplicas.configure(Map.of("observer.broker.ids", "4"));
        KafkaConfig config = new KafkaConfig(Map.of("process.roles", "broker,controller", "node.id", "1",
            "controller.quorum.bootstrap.servers", "localhost:9093", "controller.listener.names", "CONTROLLER",
            "listeners", "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"));
        config.dynamicConfig().initialize(Option.empty());
        config.dynamicConfig().updateDefaultConfig(new Properties(), false);
        assertTrue(ObserverReplicas.contains(4));
    }
}
