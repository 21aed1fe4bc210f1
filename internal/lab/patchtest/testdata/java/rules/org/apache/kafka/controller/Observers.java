/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for upstream Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.Arrays;
import java.util.Collection;
import java.util.Map;
import java.util.stream.Collectors;

/** Lists brokers as observers, as kafka-configs does. */
final class Observers {
    private Observers() { }

    static void are(Collection<Integer> brokers) {
        ObserverReplicas.configure(Map.of("observer.broker.ids", brokers.stream().map(String::valueOf).collect(Collectors.joining(","))));
    }

    static void are(Integer... brokers) {
        are(Arrays.asList(brokers));
    }
}
