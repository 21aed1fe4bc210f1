/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.util.List;

import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.protocol.Errors;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIfSystemProperty;

import static org.junit.jupiter.api.Assertions.assertEquals;

/** Every request that can elect a leader honors the topic's override. Brokers 1 and 2 are in rack a, 3 and 4 in b. */
class OverrideTest {
    private Controller c;

    /** Topic foo is led by 1, with all replicas in sync. By default rack b observes; for foo, rack a now does. */
    @BeforeEach
    void switchOver() throws Exception {
        c = Controller.inRacks("aabbc");
        c.create("foo", Errors.NONE, 1, 2, 3, 4);
        c.set("observer.racks", "b");
        c.set("observer.topic.foo.racks", "a");
        assertEquals(1, c.leader("foo"));
    }

    @Test
    void newPartitions() {
        c.set("observer.topic.west.racks", "a");
        c.create("west", Errors.NONE, 1, 2, 3, 4);
        c.create("east", Errors.NONE, 1, 2, 3, 4);
        assertEquals(Errors.NONE, c.grow("west", 2, List.of(List.of(1, 2, 4, 3))));
        assertEquals(List.of(3, 4), c.isr("west", 0));
        assertEquals(List.of(4, 3), c.isr("west", 1));
        assertEquals(List.of(1, 2), c.isr("east", 0));
    }

    @Test
    void alterPartition() {
        assertEquals(Errors.NEW_LEADER_ELECTED, c.propose("foo", 1, 3, 4));
        assertEquals(3, c.leader("foo"));
    }

    @Test
    void fencing() {
        c.fence(1);
        assertEquals(3, c.leader("foo"));
    }

    @Test
    void controlledShutdown() {
        c.controlledShutdown(1);
        assertEquals(3, c.leader("foo"));
    }

    @Test
    void preferredElection() {
        assertEquals(Errors.NONE, c.elect("foo", ElectionType.PREFERRED));
        assertEquals(3, c.leader("foo"));
    }

    @Test
    void leaderBalancing() {
        c.propose("foo", 1, 2, 4);
        c.propose("foo", 1, 2, 3, 4);
        assertEquals(4, c.leader("foo"));
        c.balanceLeaders();
        assertEquals(3, c.leader("foo"));
    }

    @Test
    void directoryAssignment() {
        c.assignDirectory("foo", 2);
        assertEquals(3, c.leader("foo"));
    }

    @Test
    void reassignment() {
        assertEquals(Errors.NONE, c.reassign("foo", List.of(2, 3, 4)));
        assertEquals(3, c.leader("foo"));
    }

    @Test
    void cleanCancellation() {
        leadFromAddedReplica(1, 4, 5);
        assertEquals(Errors.NONE, c.reassign("foo", null));
        assertEquals(4, c.leader("foo"));
    }

    @Test
    void cancellationKeepsAnObserverThatHasEveryRecord() {
        leadFromAddedReplica(1, 5);
        assertEquals(Errors.NONE, c.reassign("foo", null));
        assertEquals(1, c.leader("foo"));
    }

    @Test
    @DisabledIfSystemProperty(named = "kafka.version", matches = "3\\.7\\..*",
        disabledReason = "this KRaft controller ignores unclean.leader.election.enable")
    void uncleanCancellation() {
        leadFromAddedReplica(5);
        c.allowUncleanElection("foo");
        assertEquals(Errors.NONE, c.reassign("foo", null));
        assertEquals(List.of(4), c.isr("foo", 0));
        assertEquals(4, c.leader("foo"));
    }

    /** Starts a reassignment from 1,4 that adds 3 and 5, and makes 5 the leader of this ISR. */
    private void leadFromAddedReplica(Integer... isr) {
        assertEquals(Errors.NONE, c.reassign("foo", List.of(1, 4)));
        assertEquals(Errors.NONE, c.reassign("foo", List.of(1, 4, 3, 5)));
        assertEquals(Errors.NONE, c.propose("foo", 4, 5));
        c.fence(4);
        c.unfence(4);
        assertEquals(Errors.NONE, c.propose("foo", isr));
        assertEquals(5, c.leader("foo"));
    }

    @Test
    void uncleanElection() {
        c.propose("foo", 1);
        c.fence(1);
        assertEquals(Errors.NONE, c.elect("foo", ElectionType.UNCLEAN));
        assertEquals(3, c.leader("foo"));
    }

    @Test
    void aTopicWithoutObserversDoesNotStayOffline() {
        c.create("bar", Errors.NONE, 1, 3);
        c.fence(1);
        assertEquals(Errors.ELIGIBLE_LEADERS_NOT_AVAILABLE, c.elect("bar", ElectionType.UNCLEAN));
        c.set("observer.topic.bar.broker.ids", "");
        assertEquals(Errors.NONE, c.elect("bar", ElectionType.UNCLEAN));
        assertEquals(3, c.leader("bar"));
    }
}
