/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.Map;

import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;

/** An observer of a compacted topic, whose log ends at offset 11. */
public class TombstonesTest extends PartitionFixture {
    private static final long RETENTION_MS = 60_000;

    @BeforeEach
    public void observeCompactedTopic() {
        observeTwoEpochs(Map.of("cleanup.policy", "compact", "delete.retention.ms", RETENTION_MS));
    }

    /** After a pause, the fetcher receives the record at an offset. */
    private void receive(long pauseMs, long offset, long highWatermark) {
        time().sleep(pauseMs);
        var records = MemoryRecords.withRecords(offset, Compression.NONE, 4, new SimpleRecord(new byte[1], new byte[1]));
        var data = new FetchResponseData.PartitionData().setRecords(records).setHighWatermark(highWatermark);
        fetcher().processPartitionData(topicPartition(), logEnd(), 4, data.setLogStartOffset(0));
    }

    @Test
    public void aGapAfterALongAbsenceEmptiesTheLog() {
        receive(0, 11, 12);
        restart(4);
        receive(RETENTION_MS + 1, 12, 100);
        receive(0, 20, 100);
        assertEquals(0, logEnd());

        receive(RETENTION_MS + 1, 20, 100);
        assertEquals(21, logEnd(), "the new copy is not interrupted");
    }

    @Test
    public void aShortAbsenceKeepsIt() {
        receive(0, 11, 12);
        receive(RETENTION_MS, 20, 100);
        assertEquals(21, logEnd());
    }

    @Test
    public void soDoesAnIdleTopic() {
        receive(0, 11, 12);
        receive(RETENTION_MS + 1, 12, 13);
        receive(0, 20, 100);
        assertEquals(21, logEnd());
    }

    @Test
    public void soDoesASlowFirstCopy() {
        receive(0, 11, 100);
        receive(RETENTION_MS + 1, 20, 100);
        assertEquals(21, logEnd());
    }

    @Test
    public void aFullReplicaBehavesAsInKafka() {
        receive(0, 11, 12);
        configure(Map.of("observer.broker.ids", "103"));
        receive(RETENTION_MS + 1, 20, 100);
        assertEquals(21, logEnd());
    }
}
