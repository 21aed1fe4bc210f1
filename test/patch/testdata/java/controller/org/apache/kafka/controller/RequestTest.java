/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.util.List;
import java.util.Map;

import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.protocol.Errors;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIfSystemProperty;

import static org.junit.jupiter.api.Assertions.assertEquals;

/**
 * Every request that can elect a leader uses the controller's own list, although the node's image still lists rack b.
 * Brokers 1 and 2 are in rack a, 3 and 4 in b.
 */
class RequestTest {
    Controller c;

    /** Topic foo is led by 1, with all replicas in sync. Its replicas in rack a then become observers. */
    @BeforeEach
    void switchOver() throws Exception {
        Defaults.apply(Map.of("observer.broker.ids", "3,4"), Map.of());
        c = Controller.inRacks("aabbc");
        c.create("foo", Errors.NONE, 1, 2, 3, 4);
        listRackA();
        assertEquals(1, c.leader("foo"));
    }

    void listRackA() {
        c.set("observer.broker.ids", "1,2");
    }

    @AfterEach
    void forgetConfigs() {
        Defaults.apply(Map.of(), Map.of());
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
}
