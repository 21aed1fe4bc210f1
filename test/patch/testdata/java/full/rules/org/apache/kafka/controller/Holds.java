/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.zip.CRC32;

import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverHold;

/** Sets holds as observerctl does. A hold applies to the whole JVM, so each test must end it. */
final class Holds {
    static final String EXPIRY = "observer.note.hold.expiry";

    private Holds() { }

    /** Returns the cluster defaults of a hold. The entries have the form KIND=NAME, and are separated by spaces. */
    static Map<String, String> configs(Object expiry, String entries) {
        Map<String, String> configs = new HashMap<>(Map.of(EXPIRY, expiry.toString()));
        for (String entry : entries.split(" ")) {
            String[] parts = entry.split("=");
            CRC32 digest = new CRC32();
            digest.update(parts[1].getBytes(StandardCharsets.UTF_8));
            String key = "observer.note.hold." + parts[0] + ".0";
            configs.merge(key, Long.toHexString(digest.getValue()), (first, second) -> first + "," + second);
        }
        return configs;
    }

    static void apply(Time time, Map<String, String> configs) {
        ObserverConfig.update(configs, Map.of());
        ObserverHold.update(time);
    }

    /** Sets a hold for one minute. */
    static void set(Time time, String entries) {
        apply(time, configs(time.milliseconds() + 60_000, entries));
    }

    static void end() {
        apply(Time.SYSTEM, Map.of());
    }
}
