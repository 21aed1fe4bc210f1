/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.metadata.Replicas;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** Where automatic placement puts 100 partitions. */
class PlacementTest {
    /** How many of a partition's replicas are on listed brokers. */
    private record Row(int brokers, List<Integer> listed, List<Integer> fenced,
        int replicationFactor, int observers) { }

    private static final List<Row> TABLE = List.of(
        new Row(4, List.of(4), List.of(), 3, 0),
        new Row(4, List.of(4), List.of(), 4, 1),
        new Row(4, List.of(4), List.of(), 1, 0),
        new Row(4, List.of(4), List.of(), 2, 0),
        new Row(5, List.of(4, 5), List.of(), 4, 1),
        new Row(5, List.of(4, 5), List.of(), 5, 2),
        new Row(5, List.of(4, 5), List.of(1), 4, 1),
        new Row(5, List.of(4, 5), List.of(1, 2), 3, 0),
        new Row(6, List.of(4, 5), List.of(), 4, 0),
        new Row(6, List.of(4, 5), List.of(), 5, 1),
        new Row(6, List.of(4, 5), List.of(), 6, 2),
        new Row(3, List.of(2, 3), List.of(), 2, 1),
        new Row(3, List.of(2, 3), List.of(), 3, 2),
        new Row(3, List.of(1, 2, 3), List.of(), 2, 2),
        new Row(4, List.of(4), List.of(1), 3, 0),
        new Row(4, List.of(4), List.of(4), 4, 1),
        new Row(5, List.of(4, 5), List.of(4), 5, 2),
        new Row(4, List.of(9), List.of(), 4, 0));

    /** Each broker has a rack of its own. */
    private static List<List<Integer>> place(Row row) throws Exception {
        Controller c = Controller.inRacks("abcdef".substring(0, row.brokers()));
        c.set("observer.broker.ids", row.listed().stream().map(String::valueOf).collect(Collectors.joining(",")));
        c.fence(row.fenced().toArray(new Integer[0]));
        return place(c, "foo", row.replicationFactor());
    }

    /** Half of the partitions come from CreateTopics, the others from CreatePartitions. */
    private static List<List<Integer>> place(Controller c, String topic, int replicationFactor) {
        c.place(topic, Errors.NONE, 50, replicationFactor);
        assertEquals(Errors.NONE, c.grow(topic, 100, List.of()));
        return IntStream.range(0, 100).mapToObj(id -> Replicas.toList(c.partition(topic, id).replicas)).toList();
    }

    /** Returns the distinct sets of brokers that the assignments have from this position on. */
    private static Set<Set<Integer>> tails(List<List<Integer>> assignments, int from) {
        return assignments.stream().map(r -> Set.copyOf(r.subList(from, r.size()))).collect(Collectors.toSet());
    }

    @Test
    void observersOnlyFillUp() throws Exception {
        for (Row row : TABLE) {
            for (List<Integer> replicas : place(row)) {
                assertEquals(row.replicationFactor(), Set.copyOf(replicas).size(), row + ": " + replicas);
                long observers = replicas.stream().filter(row.listed()::contains).count();
                assertEquals(row.observers(), observers, row + ": " + replicas);
            }
        }
    }

    @Test
    void liveObserversComeFirst() throws Exception {
        assertEquals(Set.of(Set.of(1, 2, 3, 5)), tails(place(new Row(5, List.of(4, 5), List.of(4), 4, 1)), 0));
    }

    @Test
    void topicsAreSpreadOverTheObservers() throws Exception {
        Controller c = Controller.inRacks("abcde");
        c.set("observer.broker.ids", "4,5");
        Set<Integer> used = new HashSet<>();
        for (int i = 0; i < 64; i++) {
            c.place("topic" + i, Errors.NONE, 1, 4);
            used.addAll(Replicas.toList(c.partition("topic" + i, 0).replicas));
        }
        assertEquals(Set.of(1, 2, 3, 4, 5), used);
    }

    @Test
    @Tag("full")
    void listingAllBrokersChangesNothing() throws Exception {
        assertEquals(place(new Row(3, List.of(), List.of(), 2, 0)), place(new Row(3, List.of(1, 2, 3), List.of(), 2, 0)));
    }

    @Test
    void anObserverDoesNotReplaceABrokerThatIsShuttingDown() throws Exception {
        Controller c = Controller.inRacks("abcde");
        c.set("observer.broker.ids", "4,5");
        c.create("three-full", Errors.NONE, 1, 2, 3, 4);
        c.create("two-full", Errors.NONE, 1, 2, 4);
        c.askToShutDown(1);

        c.place("new", Errors.INVALID_REPLICATION_FACTOR, 1, 3);
        assertEquals(Errors.INVALID_REPLICATION_FACTOR, c.grow("three-full", 2, List.of()));
        assertEquals(Errors.NONE, c.grow("two-full", 2, List.of()));
        assertEquals(Set.of(2, 3), Set.copyOf(c.isr("two-full", 1)));
    }

    @Test
    @EnabledIfSystemProperty(named = "kafka.version", matches = "4\\.[3-9]\\..*", disabledReason = "no cordons before 4.3")
    void fullReplicasAvoidObserverBrokersWhateverIsCordoned() throws Exception {
        Controller c = Controller.inRacks("abcdd");
        c.set("observer.broker.ids", "4,5");
        c.cordon(4);
        assertEquals(Set.of(Set.of(1, 2, 3, 5)), tails(place(c, "one-left", 4), 0));
        c.cordon(5);
        assertEquals(Set.of(Set.of(1, 2, 3)), tails(place(c, "none-left", 3), 0));
        c.place("too-wide", Errors.INVALID_REPLICATION_FACTOR, 1, 4);

        c = Controller.inRacks("abdd");
        c.set("observer.broker.ids", "3,4");
        c.cordon(1);
        c.place("one-full-left", Errors.INVALID_REPLICATION_FACTOR, 1, 2);
        c.cordon(2);
        c.place("only-observers-left", Errors.INVALID_REPLICATION_FACTOR, 1, 2);
    }

    @Test
    @EnabledIfSystemProperty(named = "kafka.version", matches = "4\\.[4-9]\\..*", disabledReason = "not checked before 4.4")
    void aCordonedBrokerKeepsItsReplicasButGetsNoMore() throws Exception {
        Controller c = Controller.inRacks("abcd");
        c.create("t", new int[][] {{1, 2, 3}});
        c.cordon(1);
        c.cordon(4);
        assertEquals(Errors.NONE, c.reassign("t", List.of(3, 1, 2)));
        assertEquals(Errors.INVALID_REPLICA_ASSIGNMENT, c.reassign("t", List.of(3, 1, 2, 4)));
    }

    /** Returns the number of full replicas of a partition that is added to one with two, and an observer. */
    private static int fullReplicasOfAddedPartition() throws Exception {
        Controller c = Controller.inRacks("abcd");
        c.set("observer.broker.ids", "4");
        c.create("foo", Errors.NONE, 1, 2, 4);
        assertEquals(Errors.NONE, c.grow("foo", 2, List.of()));
        return c.isr("foo", 1).size();
    }

    @Test
    @Tag("minimal")
    void anAddedPartitionGetsAnObserverOnlyToFillUp() throws Exception {
        assertEquals(3, fullReplicasOfAddedPartition());
    }

    @Test
    @Tag("full")
    void anAddedPartitionGetsAsManyObserversAsTheFirst() throws Exception {
        assertEquals(2, fullReplicasOfAddedPartition());
    }

    @Test
    @Tag("minimal")
    void withoutOthersThatAreAlivePlacementFails() throws Exception {
        Controller c = Controller.inRacks("abc");
        c.set("observer.broker.ids", "3");
        c.fence(1, 2);
        c.place("foo", Errors.INVALID_REPLICATION_FACTOR, 1, 2);
    }

    @Test
    @Tag("full")
    void withoutOthersThatAreAliveObserversAreBrokersLikeAll() throws Exception {
        assertEquals(place(new Row(3, List.of(), List.of(1, 2), 2, 0)), place(new Row(3, List.of(3), List.of(1, 2), 2, 0)));
    }

    @Test
    @Tag("full")
    void observersComeLast() throws Exception {
        for (Row row : TABLE) {
            Set<Integer> used = new HashSet<>();
            for (List<Integer> replicas : place(row)) {
                int others = row.replicationFactor() - row.observers();
                assertTrue(replicas.subList(0, others).stream().noneMatch(row.listed()::contains),
                    row + ": " + replicas);
                assertTrue(row.listed().containsAll(replicas.subList(others, replicas.size())), row + ": " + replicas);
                used.addAll(replicas.subList(others, replicas.size()));
            }
            assertTrue(row.observers() == 0 || used.containsAll(row.listed()),
                row + ": all observers get their share, not only " + used);
        }
    }

    @Test
    @Tag("full")
    void observersAreSpreadOverRacks() throws Exception {
        Controller c = Controller.inRacks("abcddee");
        c.set("observer.broker.ids", "4,5,6,7");
        for (Set<Integer> observers : tails(place(c, "foo", 5), 3)) {
            assertTrue(Set.of(Set.of(4, 6), Set.of(4, 7), Set.of(5, 6), Set.of(5, 7)).contains(observers),
                observers.toString());
        }
    }

    @Test
    @Tag("full")
    void theCountDecidesHowManyReplicasAreObservers() throws Exception {
        Controller c = Controller.inRacks("aaaabb");
        c.set("observer.broker.ids", "5,6");
        c.set("observer.count", "2");
        assertEquals(Set.of(Set.of(5, 6)), tails(place(c, "two-and-two", 4), 2));
        assertEquals(Set.of(Set.of(1), Set.of(2), Set.of(3), Set.of(4)), tails(place(c, "single", 1), 0));
        c.set("observer.topic.local.count", "0");
        assertEquals(Set.of(Set.of(1, 2, 3, 4)), tails(place(c, "local", 4), 0));
        c.set("observer.topic.west.broker.ids", "1,2");
        assertEquals(Set.of(Set.of(1, 2)), tails(place(c, "west", 4), 2));
        c.place("too-wide", Errors.INVALID_REPLICATION_FACTOR, 1, 7);
    }

    @Test
    @Tag("full")
    void theCountLeavesTwoFullReplicas() throws Exception {
        Controller c = Controller.inRacks("aabb");
        c.set("observer.racks", "b");
        c.set("observer.count", "2");
        assertEquals(Set.of(Set.of(3), Set.of(4)), tails(place(c, "three", 3), 2));
        assertEquals(Set.of(Set.of(1, 2)), heads(place(c, "also-three", 3), 2));
        assertEquals(Set.of(Set.of(1, 2)), heads(place(c, "two", 2), 2));
        c.set("observer.count", "9");
        assertEquals(Set.of(Set.of(1, 2)), heads(place(c, "four", 4), 2));
    }

    private static Set<Set<Integer>> heads(List<List<Integer>> assignments, int length) {
        return assignments.stream().map(r -> Set.copyOf(r.subList(0, length))).collect(Collectors.toSet());
    }
}
