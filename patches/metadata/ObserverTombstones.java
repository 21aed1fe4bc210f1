// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;

import java.io.File;
import java.util.function.LongSupplier;

/**
 * Notices that an observer may have missed tombstones of a compacted partition:
 *
 * <ol>
 * <li>The observer has the value of a key, and then stops fetching.
 * <li>The key is deleted. After delete.retention.ms, the leader's cleaner removes the tombstone.
 * <li>The observer returns, and keeps the value for good. The key reappears if it becomes the leader.
 * </ol>
 *
 * <p>That takes both an absence of delete.retention.ms and a gap in the fetched offsets. The cleaner makes gaps only
 * below the high watermark, so a replica that fetches one is neither in the ISR nor eligible for a clean election.
 */
public final class ObserverTombstones {
    /** The wall-clock time at which the replica last fetched up to the high watermark. 0 during its first copy. */
    private final ObserverCell caughtUpMs = new ObserverCell("observer-caught-up");
    /** Whether the last response that included the partition has brought it up to the high watermark. */
    private volatile boolean isCaughtUp;

    /** Call before appending fetched records. If it returns true, empty the log and call {@link #onEmptied}. */
    public boolean mayHaveMissed(File dir, long retentionMs, long fetchOffset, MemoryRecords records, long highWatermark,
                                 long nowMs) {
        long next = fetchOffset;
        for (RecordBatch batch : records.batches()) next = batch.nextOffset();

        long lastMs = caughtUpMs.get(dir);
        boolean mayHaveMissed = lastMs != 0 && nowMs - lastMs > retentionMs && hasGap(fetchOffset, records);
        isCaughtUp = !mayHaveMissed && next >= highWatermark;
        if (isCaughtUp) caughtUpMs.set(dir, nowMs);
        return mayHaveMissed;
    }

    public static boolean hasGap(long fetchOffset, MemoryRecords records) {
        long next = fetchOffset;
        for (RecordBatch batch : records.batches()) {
            if (batch.countOrNull() != null && batch.countOrNull() < batch.nextOffset() - next) return true;
            next = batch.nextOffset();
        }
        return false;
    }

    /**
     * Call periodically, because fetch responses omit an idle partition.
     *
     * @param answeredMs when the leader last answered a fetch for the partition, or 0
     */
    public void renew(File dir, LongSupplier answeredMs) {
        long timeMs = isCaughtUp ? answeredMs.getAsLong() : 0;
        if (isCaughtUp && timeMs > caughtUpMs.get(dir)) caughtUpMs.set(dir, timeMs);
    }

    public void onEmptied(File dir) {
        caughtUpMs.set(dir, 0);
    }
}
