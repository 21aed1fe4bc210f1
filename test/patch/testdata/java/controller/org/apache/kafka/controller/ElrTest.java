/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.Set;

import org.apache.kafka.common.metadata.ClearElrRecord;
import org.apache.kafka.common.protocol.Errors;
import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;

/** A failover lowers min.insync.replicas, which clears the ELR while the lost brokers are in it. */
public class ElrTest {
    @Test
    public void aFormerMemberOfAClearedElrRegistersAfterTheTopicIsDeleted() throws Exception {
        Controller c = new Controller(true, 1, 2);
        c.unfence(1, 2);
        c.create("t", Errors.NONE, 1, 2);
        c.setMinIsr("t", 2);
        c.fence(2);
        assertEquals(Set.of(1, 2), c.electable("t"));
        c.replayDirectly(new ClearElrRecord().setTopicName("t"));
        assertEquals(Set.of(1), c.electable("t"));
        c.delete("t");
        assertDoesNotThrow(() -> c.crash(2));
    }
}
