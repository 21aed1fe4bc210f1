/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

import org.apache.kafka.metadata.observer.ObserverReplicas;

import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

/**
 * Who leads a partition with three replicas: every ISR and its successor, every leader, every set of live brokers and of
 * observers, every type of election, ELR off and on. Without observers the classes do what upstream's do.
 */
class ElectionTest {
    private static final List<Integer> REPLICAS = List.of(1, 2, 3);

    private final List<String> wrong = new ArrayList<>();
    private int cases;

    @Test
    void everyElectionFollowsTheRules() {
        List<Change.Outcome> upstream = new ArrayList<>();
        for (List<Integer> listed : subsets(REPLICAS)) {
            ObserverReplicas observers = Change.observers(listed);
            each(change -> {
                Change.Outcome got = change.outcome(observers);
                if (listed.isEmpty()) {
                    upstream.add(got);
                }
                Change.Outcome stock = upstream.get(cases++ % upstream.size());
                if (listed.size() == REPLICAS.size()) {
                    check(got.equals(stock), "with all brokers listed, nobody is an observer", listed, change, got);
                } else {
                    checker(listed, change, stock, got);
                }
            });
        }
        assertTrue(cases > 20000, "only " + cases + " cases");
        assertEquals(List.of(), wrong.subList(0, Math.min(5, wrong.size())), wrong.size() + " of " + cases + " are wrong");
    }

    private void checker(List<Integer> listed, Change change, Change.Outcome stock, Change.Outcome got) {
        boolean clean = stock.leader() >= 0 && !stock.recovering();
        check(!clean || got.leader() >= 0 && !got.recovering(), "the list never costs a partition its clean leader", listed, change, got);
        check(stock.leader() >= 0 || got.leader() < 0, "the list never makes a leader", listed, change, got);
        if (!listed.contains(got.leader())) {
            check(!got.recovering() || stock.recovering(), "the list never makes an election unclean", listed, change, got);
            return;
        }
        Set<Integer> eligible = new HashSet<>(change.targetIsr());
        if (eligible.isEmpty()) {
            eligible.addAll(change.elr());
            eligible.addAll(change.elrEnabled() ? change.isr() : List.of());
            eligible.removeAll(change.unclean());
        }
        check(eligible.contains(got.leader()) || change.lastKnown().equals(List.of(got.leader())),
            "an observer leads only from the ISR or the ELR, or as the last known leader", listed, change, got);
        eligible.removeAll(listed);
        eligible.retainAll(change.alive());
        check(got.recovering() || eligible.isEmpty(), "an observer leads only while no other can", listed, change, got);
    }

    private void check(boolean ok, String rule, List<Integer> listed, Change change, Change.Outcome got) {
        if (!ok) {
            wrong.add(rule + ": listed " + listed + ", " + change + ", got " + got);
        }
    }

    private static void each(Consumer<Change> use) {
        for (List<Integer> isr : subsets(REPLICAS)) {
            for (List<Integer> target : subsets(REPLICAS)) {
                for (int leader : new int[] {-1, 1, 2, 3}) {
                    for (List<Integer> alive : subsets(REPLICAS)) {
                        // A leader is in the ISR, and leaves it only when it is gone.
                        if (leader >= 0 && (!isr.contains(leader) || !target.contains(leader) && alive.contains(leader))) {
                            continue;
                        }
                        for (String election : new String[] {"ONLINE", "PREFERRED", "UNCLEAN"}) {
                            Change change = Change.of(REPLICAS, isr, leader, target, alive.toArray(new Integer[0])).withElection(election);
                            if (!isr.isEmpty()) {
                                use.accept(change);
                            }
                            if (Change.HAS_ELR) {
                                withElr(change, use);
                            }
                        }
                    }
                }
            }
        }
    }

    private static void withElr(Change change, Consumer<Change> use) {
        for (List<Integer> elr : subsets(REPLICAS)) {
            // The ELR has members while the ISR is below the minimum, and nobody is in both.
            if (change.isr().stream().anyMatch(elr::contains) || change.isr().size() >= 2 && !elr.isEmpty()) {
                continue;
            }
            for (List<Integer> unclean : List.of(List.<Integer>of(), List.of(1), List.of(2))) {
                if (unclean.stream().anyMatch(r -> change.alive().contains(r) || change.targetIsr().contains(r))) {
                    continue;
                }
                use.accept(change.withElr(2, elr, List.of(), unclean));
                if (change.leader() < 0) {
                    use.accept(change.withElr(2, elr, List.of(2), unclean));
                }
            }
        }
    }

    static List<List<Integer>> subsets(List<Integer> of) {
        List<List<Integer>> all = new ArrayList<>();
        for (int bits = 0; bits < 1 << of.size(); bits++) {
            List<Integer> subset = new ArrayList<>();
            for (int i = 0; i < of.size(); i++) {
                if ((bits & 1 << i) != 0) {
                    subset.add(of.get(i));
                }
            }
            all.add(subset);
        }
        return all;
    }
}
