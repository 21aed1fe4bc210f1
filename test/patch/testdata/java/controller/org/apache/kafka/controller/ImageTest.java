/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.util.Set;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.ClearElrRecord;
import org.apache.kafka.common.metadata.RemoveTopicRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.image.TopicsDelta;
import org.apache.kafka.image.TopicsImage;

import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;

/** A node that starts replays the whole metadata log into one delta. For releases with ClearElrRecord. */
class ImageTest {
    /** A change of the cluster's min.insync.replicas writes this record. */
    @Test
    void theElrIsClearedAfterATopicWasCreatedAndDeleted() {
        TopicsDelta delta = new TopicsDelta(TopicsImage.EMPTY);
        delta.replay(new TopicRecord().setName("deleted").setTopicId(new Uuid(1, 1)));
        delta.replay(new TopicRecord().setName("kept").setTopicId(new Uuid(2, 2)));
        delta.replay(new RemoveTopicRecord().setTopicId(new Uuid(1, 1)));
        assertDoesNotThrow(() -> delta.replay(new ClearElrRecord()));
        assertEquals(Set.of("kept"), delta.apply().topicsByName().keySet());
    }
}
