/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.List;
import java.util.Map;
import java.util.Set;

import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.metadata.Replicas;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;

/** Requests to a controller, and what they lead to. */
class ControllerTest {
    private static final String IDS = "observer.broker.ids";
    private static final ConfigResource DEFAULTS = ConfigurationControlManager.DEFAULT_NODE;

    @Test
    void aControllerTakesTheListFromItsLog() throws Exception {
        Controller c = Controller.with(1, 4);
        c.set(IDS, "4");
        c.create("foo", Errors.NONE, 4, 1);
        assertEquals(List.of(1), c.isr("foo", 0));
        c.set(IDS, "");
        c.create("bar", Errors.NONE, 4, 1);
        assertEquals(List.of(4, 1), c.isr("bar", 0));
    }

    @Test
    void newPartitionsStartWithoutObserversInTheirIsr() throws Exception {
        Controller c = Controller.with(1, 2, 3, 4);
        c.set(IDS, "4");
        c.create("assigned", Errors.NONE, 4, 1, 2);
        assertEquals(List.of(1, 2), c.isr("assigned", 0));
        assertEquals(1, c.leader("assigned"));
        assertEquals(Errors.NONE, c.grow("assigned", 2, List.of(List.of(4, 3, 1))));
        assertEquals(List.of(3, 1), c.isr("assigned", 1));
        c.place("placed", Errors.NONE, 1, 4);
        assertEquals(Set.of(1, 2, 3), Set.copyOf(c.isr("placed", 0)));
        c.fence(1, 2, 3);
        c.create("alone", Errors.NONE, 1, 4);
        assertEquals(List.of(4), c.isr("alone", 0), "nobody else is alive");
    }

    @Test
    void listingTheLeaderNeverTakesThePartitionOffline() throws Exception {
        Controller c = Controller.with(1, 2, 3);
        c.create("foo", Errors.NONE, 1, 2, 3);
        c.allowUncleanElection("foo");
        assertEquals(Errors.NONE, c.propose("foo", 1, 2));
        c.set(IDS, "1");
        c.fence(2);
        assertEquals(1, c.leader("foo"), "3 is behind");
        c.unfence(2);
        assertEquals(1, c.leader("foo"));
        assertEquals(Errors.NEW_LEADER_ELECTED, c.propose("foo", 1, 2), "it hands over as soon as 2 can lead");
        assertEquals(2, c.leader("foo"));
    }

    @Test
    void aPreferredElectionPassesOverAnObserver() throws Exception {
        Controller c = Controller.with(1, 2, 3);
        c.create("foo", Errors.NONE, 1, 2, 3);
        c.set(IDS, "1");
        assertEquals(Errors.NEW_LEADER_ELECTED, c.propose("foo", 1, 2, 3));
        assertEquals(2, c.leader("foo"));
        assertEquals(Errors.ELECTION_NOT_NEEDED, c.elect("foo", ElectionType.PREFERRED));
    }

    @Test
    void aReassignmentDoesNotWaitForAnObserverThatStays() throws Exception {
        Controller c = Controller.with(1, 2, 3, 4);
        c.set(IDS, "4");
        c.create("foo", Errors.NONE, 1, 2, 4);
        assertEquals(Errors.NONE, c.reassign("foo", List.of(2, 3, 4)));
        c.propose("foo", 1, 2, 3);
        assertEquals(List.of(2, 3, 4), Replicas.toList(c.partition("foo", 0).replicas));
        assertEquals(List.of(2, 3), c.isr("foo", 0));
    }

    @Test
    void anAddedObserverDoesNotPassThroughTheIsr() throws Exception {
        Controller c = Controller.with(1, 2, 3, 4, 5);
        c.set(IDS, "4,5");
        c.create("foo", Errors.NONE, 1, 2);
        assertEquals(List.of(), adding(c, 1, 2, 4));
        assertEquals(List.of(1, 2, 4), Replicas.toList(c.partition("foo", 0).replicas));
        assertEquals(List.of(3), adding(c, 1, 2, 3, 4, 5), "together with a full replica");
        c.propose("foo", 1, 2, 3);
        assertEquals(0, c.partition("foo", 0).addingReplicas.length, "only the full replica was awaited");
    }

    @Test
    void anObserverThatReplacesAReplicaIsAwaited() throws Exception {
        Controller c = Controller.with(1, 2, 4, 5);
        c.set(IDS, "4,5");
        c.create("foo", Errors.NONE, 1, 2, 4);
        assertEquals(List.of(5), adding(c, 1, 2, 5));
    }

    @Test
    @Tag("full")
    void theFirstObserverIsAwaitedIfWritesDependOnItsLag() throws Exception {
        Controller c = Controller.with(1, 2, 4, 5);
        c.set(IDS, "4,5");
        c.set("observer.max.lag.ms", "2000");
        c.create("foo", Errors.NONE, 1, 2);
        assertEquals(List.of(4), adding(c, 1, 2, 4));
        c.propose("foo", 1, 2, 4);
        assertEquals(List.of(), adding(c, 1, 2, 4, 5));
    }

    /** Reassigns foo, and returns the replicas that the reassignment waits for. */
    private static List<Integer> adding(Controller c, Integer... replicas) {
        assertEquals(Errors.NONE, c.reassign("foo", List.of(replicas)));
        return Replicas.toList(c.partition("foo", 0).addingReplicas);
    }

    @Test
    void aControllerThatResignsForgetsAnUncommittedList() throws Exception {
        Controller c = Controller.with(1, 4);
        c.set(IDS, "4");
        c.revertAfter(() -> {
            c.set(IDS, "1");
            c.create("foo", Errors.NONE, 4, 1);
            assertEquals(List.of(4), c.isr("foo", 0));
        });
        c.create("bar", Errors.NONE, 4, 1);
        assertEquals(List.of(1), c.isr("bar", 0));
    }

    @Test
    void theFirstFullReplicaIsPreferred() throws Exception {
        Controller c = Controller.with(1, 2, 3, 4);
        c.set(IDS, "4");
        c.create("manual", Errors.NONE, 4, 1, 2, 3);
        c.create("automatic", Errors.NONE, 4, 1, 2, 3);
        c.fence(1);
        assertEquals(Errors.PREFERRED_LEADER_NOT_AVAILABLE, c.elect("manual", ElectionType.PREFERRED));
        c.unfence(1);
        assertEquals(Errors.NONE, c.propose("manual", 1, 2, 3));
        assertEquals(Errors.NONE, c.propose("automatic", 1, 2, 3));
        assertEquals(Errors.NONE, c.elect("manual", ElectionType.PREFERRED));
        assertEquals(List.of(1, 2), List.of(c.leader("manual"), c.leader("automatic")));
        c.balanceLeaders();
        assertEquals(List.of(1, 1), List.of(c.leader("manual"), c.leader("automatic")));
    }

    @Test
    void invalidConfigsAreRejected() throws Exception {
        Controller c = Controller.with(4);
        c.create("foo", Errors.NONE, 4);
        Map.of("observer.broker.id", "4", "observer.topics", ".*", IDS, "four", "observer.topic.foo.rack", "a",
                "observer.promotion", "on")
            .forEach((key, value) -> {
                assertEquals(Errors.INVALID_CONFIG, c.alter(DEFAULTS, key, value), key);
                assertEquals(Errors.INVALID_CONFIG, c.replaceDefaults(Map.of(key, value)), key);
            });
        assertEquals(Errors.INVALID_CONFIG, c.alter(new ConfigResource(ConfigResource.Type.BROKER, "4"), IDS, "4"));
        assertEquals(Errors.INVALID_CONFIG, c.alter(new ConfigResource(ConfigResource.Type.TOPIC, "foo"), IDS, "4"));
        assertEquals(Map.of(), c.defaults());
    }

    @Test
    void aStoredInvalidKeyBlocksNothingAndCanBeDeleted() throws Exception {
        Controller c = Controller.with(4);
        c.set("observer.topics", ".*");
        assertEquals(Errors.NONE, c.alter(DEFAULTS, IDS, "4"));
        assertEquals(Errors.NONE, c.alter(DEFAULTS, "observer.topics", null));
        assertEquals(Map.of(IDS, "4"), c.defaults());
    }

    @Test
    void legacyAlterConfigsDoesNotDropTheObservers() throws Exception {
        Controller c = Controller.with(4);
        Map<String, String> unrelated = Map.of("log.cleaner.threads", "2");
        assertEquals(Errors.NONE, c.alter(DEFAULTS, IDS, "4"));
        assertEquals(Errors.INVALID_CONFIG, c.replaceDefaults(unrelated));
        assertEquals(Map.of(IDS, "4"), c.defaults());
        assertEquals(Errors.NONE, c.replaceDefaults(Map.of(IDS, "4", "log.cleaner.threads", "3")));
        assertEquals(Errors.NONE, c.alter(DEFAULTS, IDS, null), "an explicit deletion");
        assertEquals(Errors.NONE, c.replaceDefaults(unrelated));
        assertEquals(unrelated, c.defaults());
    }

    @Test
    void aStoredInvalidListKeepsTheOneThatTheNodeHasApplied() throws Exception {
        Controller c = Controller.with(1, 4);
        Defaults.apply(Map.of(IDS, "4"), Map.of());
        c.set(IDS, "1;2");
        c.create("foo", Errors.NONE, 4, 1);
        assertEquals(List.of(1), c.isr("foo", 0));
    }

    @AfterEach
    void forgetConfigs() {
        Defaults.apply(Map.of(), Map.of());
    }
}
