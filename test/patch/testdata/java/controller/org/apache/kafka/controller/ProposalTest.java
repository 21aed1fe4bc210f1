/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.List;

import org.apache.kafka.common.protocol.Errors;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;

/** The controller's check of a proposed ISR. Its observer.ids file lists broker 4, and the ISR starts as 1, 2, 3. */
class ProposalTest {
    private Controller c;
    private ObserverFile file;

    @BeforeEach
    void createTopic() throws Exception {
        file = new ObserverFile(4);
        c = Controller.with(1, 2, 3, 4);
        c.leaderMinIsr = 2;
        c.create("foo", Errors.NONE, 1, 2, 3, 4);
    }

    @AfterEach
    void restoreFile() {
        file.close();
    }

    @Test
    void anObserverIsRejectedUntilTheFilesAgree() {
        assertEquals(Errors.INELIGIBLE_REPLICA, c.propose("foo", 1, 2, 3, 4));
        assertEquals(List.of(1, 2, 3), c.isr("foo", 0));
        file.list();
        assertEquals(Errors.NONE, c.propose("foo", 1, 2, 3, 4));
    }

    @Test
    void observersThatAreInTheIsrDoNotBlockOtherChanges() {
        file.list(1, 2);
        assertEquals(Errors.NONE, c.propose("foo", 1, 2));
        assertEquals(Errors.NEW_LEADER_ELECTED, c.propose("foo", 1, 2, 3), "the full replica joins, and takes over");
    }

    @Test
    void anAutomaticPromotionIsAccepted() {
        c.propose("foo", 1);
        assertEquals(Errors.INELIGIBLE_REPLICA, c.propose("foo", 1, 4), "promotion is manual");
        c.set("observer.promotion", "under-min-isr");
        assertEquals(Errors.NONE, c.propose("foo", 1, 4));

        c.propose("foo", 1, 2);
        assertEquals(Errors.INELIGIBLE_REPLICA, c.propose("foo", 1, 2, 4), "the ISR is large enough");
        c.set("observer.promotion", "under-replicated");
        assertEquals(Errors.NONE, c.propose("foo", 1, 2, 4));
    }

    @Test
    void theMinIsrOfTheLeaderDecidesWhetherWritesNeedTheObserver() {
        c.leaderMinIsr = 3;
        assertEquals(Errors.INELIGIBLE_REPLICA, c.propose("foo", 1, 2, 3, 4));
        c.leaderMinIsr = 4;
        assertEquals(Errors.NONE, c.propose("foo", 1, 2, 3, 4));
    }

    @Test
    void aReplicaThatAReassignmentAddsIsAccepted() {
        c.create("bar", Errors.NONE, 1, 2, 3);
        c.reassign("bar", List.of(1, 2, 4));
        assertEquals(Errors.NONE, c.propose("bar", 1, 2, 3, 4));
    }

    @Test
    void aListInTheMetadataIsNotChecked() {
        c.set("observer.broker.ids", "4");
        assertEquals(Errors.NONE, c.propose("foo", 1, 2, 3, 4));
    }

    @Test
    void anUnpatchedLeaderIsNotChecked() {
        c.leaderMinIsr = null;
        assertEquals(Errors.NONE, c.propose("foo", 1, 2, 3, 4));
    }
}
