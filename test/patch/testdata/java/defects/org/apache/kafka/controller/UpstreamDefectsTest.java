/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.util.List;

import org.apache.kafka.common.protocol.Errors;

import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;

/** Upstream defects, shown by requests to the release's own controller. Each test fails where the defect is. */
class UpstreamDefectsTest {
    /** The reassignment is superseded while broker 4 is being added. */
    @Test
    void changedReassignmentCompletes() throws Exception {
        Controller controller = Controller.with(1, 2, 3, 4);
        controller.create("t", Errors.NONE, 1, 2, 3);
        assertEquals(Errors.NONE, controller.reassign("t", List.of(1, 2, 4)));
        assertEquals(Errors.NONE, controller.reassign("t", List.of(1, 2, 3)));
        controller.propose("t", 1, 2, 3, 4);
        assertEquals(0, controller.partition("t", 0).addingReplicas.length, controller.partition("t", 0).toString());
    }

    /** Brokers 1 and 2 leave the assignment, which deletes their copies. Broker 1 comes back while broker 3 is down. */
    @Test
    void formerReplicaIsNotElected() throws Exception {
        Controller controller = new Controller(true, 1, 2, 3);
        controller.unfence(1, 2, 3);
        controller.create("t", Errors.NONE, 1, 2, 3);
        controller.setMinIsr("t", 2);
        assertEquals(Errors.NONE, controller.reassign("t", List.of(3)));
        controller.fence(1, 3);
        assertEquals(Errors.NONE, controller.reassign("t", List.of(3, 1)));
        controller.unfence(1);
        assertEquals(-1, controller.leader("t"), controller.partition("t", 0).toString());
    }

    /** Broker 2 led uncleanly during a reassignment that was cancelled. */
    @Test
    void formerLeaderDoesNotStopTheController() throws Exception {
        Controller controller = new Controller(true, 1, 2);
        controller.unfence(1, 2);
        controller.create("t", Errors.NONE, 1);
        controller.allowUncleanElection("t");
        assertEquals(Errors.NONE, controller.reassign("t", List.of(2)));
        controller.fence(1);
        assertEquals(2, controller.leader("t"));
        assertEquals(Errors.NONE, controller.reassign("t", null));
        controller.crash(1);
    }
}
