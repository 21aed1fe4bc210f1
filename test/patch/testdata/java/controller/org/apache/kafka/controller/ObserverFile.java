/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;

/** Sets the ids that this JVM has read from observer.ids, until it is closed. */
final class ObserverFile implements AutoCloseable {
    private final Field last;
    private final Object before;

    ObserverFile(Integer... ids) throws Exception {
        Class<?> reader = Class.forName("org.apache.kafka.metadata.observer.ObserverIds");
        synchronized (reader) { // without a file, the reader leaves the ids alone
            Files.deleteIfExists(Path.of(System.getenv("KAFKA_OBSERVER_IDS_FILE")));
        }
        last = reader.getDeclaredField("last");
        last.setAccessible(true);
        before = last.get(null);
        list(ids);
    }

    void list(Integer... ids) {
        set(Set.of(ids));
    }

    @Override
    public void close() {
        set(before);
    }

    private void set(Object ids) {
        Reflect.invoke(() -> {
            last.set(null, ids);
            return null;
        });
    }
}
