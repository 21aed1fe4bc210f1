/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.Map;
import java.util.Properties;

import kafka.server.KafkaConfig;

import org.apache.kafka.metadata.observer.ObserverHold;

import org.junit.jupiter.api.Test;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** With ZooKeeper, a hold arrives as a dynamic config. */
public class ZooKeeperHoldTest {
    @Test
    void clusterDefaultsSetAndEndAHold() {
        KafkaConfig config = new KafkaConfig(Map.of("broker.id", "1", "zookeeper.connect", "unused:2181"));
        config.dynamicConfig().initialize(Option.empty(), Option.empty());
        Properties defaults = new Properties();
        defaults.putAll(Holds.configs(System.currentTimeMillis() + 120_000, "groups=g"));
        config.dynamicConfig().updateDefaultConfig(defaults, false);
        assertTrue(ObserverHold.isSet());
        config.dynamicConfig().updateDefaultConfig(new Properties(), false);
        assertFalse(ObserverHold.isSet());
    }
}
