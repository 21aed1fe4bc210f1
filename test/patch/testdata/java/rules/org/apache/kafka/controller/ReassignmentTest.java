/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.ArrayList;
import java.util.List;

import org.apache.kafka.metadata.observer.ObserverReplicas;

import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

/** When a reassignment ends. 4 and 5 are observers, 6 and 7 as well. */
class ReassignmentTest {
    private record Row(String what, List<Integer> from, List<Integer> to, List<Integer> isr, boolean complete) { }

    private static final List<Row> TABLE = List.of(
        new Row("add an observer: not before it is complete", List.of(1, 2, 3), List.of(1, 2, 3, 4), List.of(1, 2, 3), false),
        new Row("add an observer", List.of(1, 2, 3), List.of(1, 2, 3, 4), List.of(1, 2, 3, 4), true),
        new Row("move a replica: it is not complete", List.of(1, 2, 4), List.of(1, 3, 4), List.of(1, 2), false),
        new Row("move a replica: nobody waits for the observer", List.of(1, 2, 4), List.of(1, 3, 4), List.of(1, 2, 3), true),
        new Row("replace an observer: the old one stays until the new one is complete", List.of(1, 2, 4), List.of(1, 2, 5), List.of(1, 2), false),
        new Row("replace an observer", List.of(1, 2, 4), List.of(1, 2, 5), List.of(1, 2, 5), true),
        new Row("remove a replica: nobody waits for the observer", List.of(1, 2, 3, 4), List.of(1, 2, 4), List.of(1, 2, 3), true),
        new Row("remove an observer", List.of(1, 2, 4), List.of(1, 2), List.of(1, 2), true),
        new Row("move to listed brokers only: one is not complete", List.of(1, 2), List.of(4, 5), List.of(1, 2, 4), false),
        new Row("move to listed brokers only", List.of(1, 2), List.of(4, 5), List.of(1, 2, 4, 5), true),
        new Row("move between listed brokers", List.of(4, 5), List.of(6, 7), List.of(4, 5, 6), false),
        new Row("no observer: not complete", List.of(1, 2), List.of(2, 3), List.of(1, 2), false),
        new Row("no observer", List.of(1, 2), List.of(2, 3), List.of(1, 2, 3), true));

    private static List<Integer> without(List<Integer> list, List<Integer> others) {
        return list.stream().filter(r -> !others.contains(r)).toList();
    }

    @Test
    void aReassignmentWaitsForTheReplicasThatItAdds() {
        ObserverReplicas observers = Change.observers(List.of(4, 5, 6, 7));
        for (Row row : TABLE) {
            List<Integer> removing = without(row.from(), row.to());
            List<Integer> replicas = new ArrayList<>(row.to());
            replicas.addAll(removing);
            Change.Outcome got = Change.of(replicas, row.isr(), row.isr().get(0), row.isr(), replicas.toArray(new Integer[0]))
                .reassigning(removing, without(row.to(), row.from())).outcome(observers);
            assertEquals(row.complete() ? row.to() : replicas, got.replicas(), row.what());
            if (row.complete()) {
                assertEquals(without(row.isr(), removing), got.isr(), row.what());
            }
        }
    }

    @Test
    void aReassignmentWaitsForAnObserverThatWritesWillDependOn() {
        boolean stockWaits = !System.getProperty("kafka.version").matches("3\\.[67]\\..*");
        List<Integer> replicas = List.of(1, 4, 2);
        for (List<Integer> isr : List.of(List.of(1, 2), replicas)) {
            Change.Outcome got = Change.of(replicas, isr, 1, isr, 1, 2, 4).withMinIsr(2)
                .reassigning(List.of(2), List.of()).outcome(Change.observers(List.of(4)));
            assertEquals(stockWaits && !isr.contains(4) ? replicas : List.of(1, 4), got.replicas(), "ISR " + isr);
        }
    }

    /** Upstream's own defect: a replica that left the assignment stayed eligible, also after it was emptied. */
    @Test
    void whoLeavesTheAssignmentIsNoLongerEligible() {
        if (Integer.parseInt(System.getProperty("kafka.version").substring(0, 1)) < 4) {
            return; // the ELR cannot be turned on
        }
        ObserverReplicas observers = Change.observers(List.of());
        Change.Outcome got = Change.of(List.of(3, 2, 1), List.of(1, 2, 3), 2, List.of(1, 2, 3), 1, 2, 3)
            .withElr(3, List.of(), List.of(), List.of()).reassigning(List.of(1), List.of(3)).outcome(observers);
        assertEquals(List.of(3, 2), got.replicas());
        assertFalse(got.elr().contains(1), "ELR " + got.elr());
    }
}
