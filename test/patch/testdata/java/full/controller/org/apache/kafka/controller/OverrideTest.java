/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.util.List;

import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.protocol.Errors;

import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;

/** Every request that can elect a leader honors the topic's override. */
class OverrideTest extends RequestTest {
    @Override
    void listRackA() {
        c.set("observer.racks", "b");
        c.set("observer.topic.foo.racks", "a");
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
    void aTopicWithoutObserversDoesNotStayOffline() {
        c.create("bar", Errors.NONE, 1, 3);
        c.fence(1);
        assertEquals(Errors.ELIGIBLE_LEADERS_NOT_AVAILABLE, c.elect("bar", ElectionType.UNCLEAN));
        c.set("observer.topic.bar.broker.ids", "");
        assertEquals(Errors.NONE, c.elect("bar", ElectionType.UNCLEAN));
        assertEquals(3, c.leader("bar"));
    }
}
