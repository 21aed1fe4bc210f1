/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.metadata.observer;

import java.util.List;
import java.util.Map;
import java.util.Objects;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** The settings that only the full profile has. */
class FullConfigTest {
    @ParameterizedTest
    @MethodSource("org.apache.kafka.metadata.observer.ConfigTest#cases")
    void sharedCases(ConfigTest.Case c) {
        ConfigTest.check(c);
        ObserverReplicas got = ObserverReplicas.of(c.topic());
        assertEquals(Objects.requireNonNullElse(c.maxLagMs(), ObserverSettings.OFF), got.settings.maxLagMs);
        assertEquals(Objects.requireNonNullElse(c.leaseMs(), ObserverSettings.OFF), got.settings.leaseMs);
        assertEquals(c.count(), got.settings.count);
    }

    @Test
    void racksReplaceTheFile() {
        assertFalse(new ObserverConfig(Map.of("observer.racks", "unknown"), Map.of()).forTopic("foo").fromFile);
    }

    @Test
    void aReleaseNamesBrokerTopicPartitionAndEpoch() {
        String entry = "1:AAAAAAAAAAAAAAAAAAAA_g:0:7";
        assertTrue(ConfigTest.isValid("observer.release.0", (entry + ",").repeat(1000) + entry, false));
        for (String text : List.of("", "*", "1:orders:0:7", entry + ",", "1:AAAAAAAAAAAAAAAAAAAA_g:0")) {
            assertFalse(ConfigTest.isValid("observer.release.0", text, true), text);
        }
    }
}
