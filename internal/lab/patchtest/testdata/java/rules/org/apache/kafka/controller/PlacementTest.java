/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for upstream Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.metadata.placement.ClusterDescriber;
import org.apache.kafka.metadata.placement.PartitionAssignment;
import org.apache.kafka.metadata.placement.PlacementSpec;
import org.apache.kafka.metadata.placement.StripedReplicaPlacer;
import org.apache.kafka.metadata.placement.UsableBroker;

import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** Where automatic placement puts 100 partitions. Each broker has a rack of its own. */
class PlacementTest {
    /** How many of a partition's replicas are on listed brokers. */
    private record Row(int brokers, List<Integer> listed, List<Integer> fenced, int replicationFactor, int observers) { }

    private static final List<Row> TABLE = List.of(
        new Row(4, List.of(4), List.of(), 3, 0),
        new Row(4, List.of(4), List.of(), 4, 1),
        new Row(4, List.of(4), List.of(), 1, 0),
        new Row(6, List.of(4, 5), List.of(), 4, 1),
        new Row(6, List.of(4, 5), List.of(), 5, 2),
        new Row(6, List.of(4, 5), List.of(), 6, 2),
        new Row(3, List.of(2, 3), List.of(), 2, 1),
        new Row(3, List.of(2, 3), List.of(), 3, 2),
        new Row(4, List.of(4), List.of(1), 3, 0),
        new Row(4, List.of(9), List.of(), 4, 0));

    private static List<List<Integer>> place(Row row) {
        List<UsableBroker> brokers = new ArrayList<>();
        for (int id = 1; id <= row.brokers(); id++) {
            brokers.add(new UsableBroker(id, Optional.of("rack" + id), row.fenced().contains(id)));
        }
        ClusterDescriber cluster = (ClusterDescriber) Proxy.newProxyInstance(PlacementTest.class.getClassLoader(),
            new Class<?>[] {ClusterDescriber.class},
            (proxy, method, args) -> method.getName().equals("usableBrokers") ? brokers.iterator() : new Uuid(11, 13));
        return new StripedReplicaPlacer(new Random(4711)).place(new PlacementSpec(0, 100, (short) row.replicationFactor()), cluster)
            .assignments().stream().map(PartitionAssignment::replicas).toList();
    }

    @Test
    void observersComeLast() {
        for (Row row : TABLE) {
            Observers.are(row.listed());
            Set<Integer> used = new HashSet<>();
            for (List<Integer> replicas : place(row)) {
                assertEquals(row.replicationFactor(), Set.copyOf(replicas).size(), row + ": " + replicas);
                int others = row.replicationFactor() - row.observers();
                assertTrue(replicas.subList(0, others).stream().noneMatch(row.listed()::contains), row + ": " + replicas);
                assertTrue(row.listed().containsAll(replicas.subList(others, replicas.size())), row + ": " + replicas);
                used.addAll(replicas.subList(others, replicas.size()));
            }
            assertTrue(row.observers() == 0 || used.containsAll(row.listed()), row + ": all observers get their share, not only " + used);
        }
    }

    @Test
    void withoutOthersThatAreAliveObserversAreBrokersLikeAll() {
        for (Row row : List.of(new Row(3, List.of(3), List.of(1, 2), 2, 0), new Row(3, List.of(1, 2, 3), List.of(), 2, 0))) {
            Observers.are(row.listed());
            Set<Integer> first = new HashSet<>();
            place(row).forEach(replicas -> first.add(replicas.get(0)));
            Observers.are();
            Set<Integer> upstream = new HashSet<>();
            place(row).forEach(replicas -> upstream.add(replicas.get(0)));
            assertEquals(upstream, first, row.toString());
        }
    }
}
