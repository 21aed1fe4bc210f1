// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.EndTransactionMarker;
import org.apache.kafka.common.record.internal.MemoryRecords;

import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;

/**
 * Lets an uncleanly elected leader skip offsets, so that new records do not reuse the offsets of lost records.
 *
 * <p>A gap consists of two abort markers, which consumers ignore. The second marker advances the log end offset. The
 * first makes the new leader epoch start at the beginning of the gap on every replica. Without it, a follower that
 * later becomes leader would assign the gap to the previous epoch, and the old leader would not detect its divergence.
 */
public final class ObserverOffsetGap {
    /** This id is never assigned to a producer, so the markers abort nothing. Tools use it to recognize a gap. */
    private static final long PRODUCER_ID = Long.MAX_VALUE;
    /** These topics get no gap, because some of the broker components that read them cannot handle the markers. */
    private static final List<String> EXEMPT_TOPICS =
        Arrays.asList("__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata");

    /** The cleaner keeps the markers until this date (KIP-534), which still fits in a 64-bit nanosecond timestamp. */
    private static final long DELETE_HORIZON_MS = Instant.parse("2200-01-01T00:00:00Z").toEpochMilli();
    // This flag in the attributes of a batch header marks the base timestamp as the delete horizon.
    private static final int ATTRIBUTES_POSITION = 21;
    private static final int DELETE_HORIZON_FLAG = 0x40;

    private ObserverOffsetGap() { }

    /** Returns the markers to append at the log end, in one write. Returns null if the topic gets no gap. */
    public static MemoryRecords markers(String topic, long logEndOffset, int leaderEpoch, long nowMs) {
        int size = ObserverReplicas.of(topic).settings.offsetGap;
        if (size == ObserverSettings.OFF || EXEMPT_TOPICS.contains(topic)) return null;

        ByteBuffer first = marker(logEndOffset, leaderEpoch, nowMs);
        ByteBuffer last = marker(logEndOffset + size - 1, leaderEpoch, nowMs);
        ByteBuffer both = ByteBuffer.allocate(first.remaining() + last.remaining()).put(first).put(last);
        return MemoryRecords.readableRecords(ByteBuffer.wrap(both.array()));
    }

    private static ByteBuffer marker(long offset, int leaderEpoch, long nowMs) {
        MemoryRecords marker = MemoryRecords.withEndTransactionMarker(offset, DELETE_HORIZON_MS, leaderEpoch,
            PRODUCER_ID, (short) 0, new EndTransactionMarker(ControlRecordType.ABORT, 0));
        ByteBuffer bytes = marker.buffer();
        bytes.putShort(ATTRIBUTES_POSITION, (short) (bytes.getShort(ATTRIBUTES_POSITION) | DELETE_HORIZON_FLAG));

        // Make retention and consumers see the current time instead of the horizon. This also updates the checksum.
        marker.batches().forEach(batch -> batch.setMaxTimestamp(TimestampType.LOG_APPEND_TIME, nowMs));
        return bytes;
    }
}
