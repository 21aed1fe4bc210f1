/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.io.File;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.stream.Stream;

import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.observer.ObserverLeaseClock;
import org.apache.kafka.metadata.observer.ObserverSavedRecords;

/** Adds the racks, the lease and the saved records of the full profile. */
abstract class FullPartitionFixture extends PartitionFixture {
    @Override
    void configure(Map<String, String> configs) {
        super.configure(configs);
        applyMetadata(0);
    }

    @Override
    void truncate() {
        try {
            super.truncate();
        } finally {
            awaitCopies();
        }
    }

    /** Registers brokers 101, 102, ... Each letter names the rack of one; a blank leaves it unregistered. */
    static Map<Integer, BrokerRegistration> inRacks(String racks) {
        Map<Integer, BrokerRegistration> brokers = new HashMap<>();
        for (int i = 0; i < racks.length(); i++) {
            if (racks.charAt(i) != ' ') {
                var record = new RegisterBrokerRecord().setBrokerId(LEADER + i).setRack(racks.substring(i, i + 1));
                brokers.put(LEADER + i, BrokerRegistration.fromRecord(record));
            }
        }
        return brokers;
    }

    String override(String setting) {
        return "observer.topic." + partition().topic() + "." + setting;
    }

    void leadWithBound() {
        configure(Map.of("observer.broker.ids", "104,105", override("max.lag.ms"), "2000"));
        lead(List.of(LEADER, 102, 104, 105), List.of(), List.of(), LEADER, 102);
    }

    /** The broker applies metadata that the controllers wrote some time ago. */
    void applyMetadata(long ageMs) {
        ObserverLeaseClock.onPublished(time(), 0, time().milliseconds() - ageMs);
    }

    void leadWithLease() {
        configure(Map.of("observer.broker.ids", "104,105", "observer.lease.ms", "9000"));
        lead(List.of(LEADER, 102, 104, 105), List.of(), List.of(), LEADER, 102);
    }

    static Executor copier() {
        return (Executor) Reflect.invoke(() -> {
            var field = ObserverSavedRecords.class.getDeclaredField("COPIER");
            field.setAccessible(true);
            return field.get(null);
        });
    }

    static void awaitCopies() {
        CompletableFuture.runAsync(() -> { }, copier()).join();
    }

    long savedBytes() {
        return Stream.of(partition().localLogOrException().parentDirFile().listFiles())
            .filter(file -> file.getName().endsWith(".saved.log")).mapToLong(File::length).sum();
    }
}
