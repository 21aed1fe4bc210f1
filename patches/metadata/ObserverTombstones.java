// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;

import java.io.File;
import java.util.function.LongSupplier;

/**
 * Notices that a replica may have missed tombstones of a compacted partition:
 *
 * <ol>
 * <li>The replica has the value of a key, and then stops fetching.
 * <li>The key is deleted. After delete.retention.ms, the leader's cleaner removes the tombstone.
 * <li>The replica returns, and keeps the value for good. The key reappears if it becomes the leader.
 * </ol>
 *
 * <p>That takes both an absence of delete.retention.ms and a gap in the fetched offsets. The cleaner makes gaps only
 * below the high watermark, so a replica that fetches one is neither in the ISR nor eligible for a clean election.
 */
public final class ObserverTombstones {
    /** A first copy would never end if the pauses of a throttle, usually up to 11 s, counted as an absence. */
    private static final long MIN_ABSENCE_MS = 60_000;

    /**
     * The wall-clock time at which the replica last fetched up to the high watermark. A first copy can take longer than
     * delete.retention.ms, so it has the negated time of its last fetch instead, until it has been absent.
     */
    private final ObserverCell caughtUpMs = new ObserverCell("observer-caught-up");
    /** The delete.retention.ms of that time. Raising it during an absence does not bring back what has expired. */
    private final ObserverCell lastRetentionMs = new ObserverCell("observer-retention");
    /** Whether the last response that included the partition has brought it up to the high watermark. */
    private volatile boolean isCaughtUp;

    /**
     * Call before appending fetched records. If it returns true, empty the log and call {@link #onEmptied}.
     *
     * @param ageMs how long ago they were requested; a response can wait in the socket while the process is frozen
     */
    public synchronized boolean mayHaveMissed(File dir, long retentionMs, long fetchOffset, MemoryRecords records,
                                              long highWatermark, long nowMs, long ageMs) {
        long next = fetchOffset;
        for (RecordBatch batch : records.batches()) next = batch.nextOffset();

        renewFirstCopy(dir, retentionMs, nowMs);
        long lastMs = caughtUpMs.get(dir);
        boolean mayHaveMissed = lastMs > 0 && nowMs - lastMs > shortest(dir, retentionMs) && hasGap(fetchOffset, records);
        isCaughtUp = !mayHaveMissed && next >= highWatermark;
        if (isCaughtUp) onCaughtUp(dir, retentionMs, nowMs - ageMs);
        return mayHaveMissed;
    }

    /** A log has no time yet if its topic became compacted, or the list was stored, during the replica's absence. */
    public synchronized void startIfNew(File dir, LongSupplier lastAppendMs) {
        if (caughtUpMs.get(dir) == 0) caughtUpMs.set(dir, -lastAppendMs.getAsLong());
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
     * Call periodically, because fetch responses omit an idle or throttled partition.
     *
     * @param answeredMs when the leader last answered a fetch for the partition, or 0
     * @param hasNoLag whether the fetcher knows that the partition has nothing more to fetch
     */
    public synchronized void renew(File dir, long retentionMs, long answeredMs, boolean hasNoLag) {
        if (caughtUpMs.get(dir) < 0) renewFirstCopy(dir, retentionMs, answeredMs);
        else if (isCaughtUp && hasNoLag) onCaughtUp(dir, retentionMs, answeredMs);
    }

    public synchronized void onCaughtUp(File dir, long retentionMs, long timeMs) {
        if (timeMs > Math.max(caughtUpMs.get(dir), 0)) store(dir, retentionMs, timeMs);
    }

    private void renewFirstCopy(File dir, long retentionMs, long timeMs) {
        long lastMs = -caughtUpMs.get(dir);
        if (lastMs < 0 || timeMs <= lastMs) return;
        boolean wasAbsent = lastMs > 0 && timeMs - lastMs > Math.max(shortest(dir, retentionMs), MIN_ABSENCE_MS);
        if (wasAbsent) caughtUpMs.set(dir, lastMs);
        else store(dir, retentionMs, -timeMs);
    }

    private void store(File dir, long retentionMs, long timeMs) {
        caughtUpMs.set(dir, timeMs);
        lastRetentionMs.set(dir, Math.max(retentionMs, 1)); // 0 stands for a missing file
    }

    private long shortest(File dir, long retentionMs) {
        long lastMs = lastRetentionMs.get(dir);
        return lastMs > 0 ? Math.min(lastMs, retentionMs) : retentionMs;
    }

    public synchronized void onEmptied(File dir) {
        caughtUpMs.set(dir, 0);
    }
}
