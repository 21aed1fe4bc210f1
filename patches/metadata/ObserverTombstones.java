// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;

import java.io.File;

/**
 * Notices that an observer may have missed tombstones of a compacted partition:
 *
 * <ol>
 * <li>The observer has the value of a key, and then stops fetching.
 * <li>The key is deleted. After delete.retention.ms, the leader's cleaner removes the tombstone.
 * <li>The observer returns, and keeps the value for good. The key reappears if it becomes the leader.
 * </ol>
 *
 * <p>The marker of an aborted transaction expires in the same way, and the producer's next commit then covers its records.
 *
 * <p>That takes both an absence of delete.retention.ms and a gap in the fetched offsets. The cleaner makes gaps only
 * below the high watermark, so a replica that fetches one is neither in the ISR nor eligible for a clean election.
 */
public final class ObserverTombstones {
    /** The local log. */
    public interface Log {
        File dir();
        long deleteRetentionMs();
        long endOffset();
        long lastStableOffset();
    }

    /** A first copy would never end if the pauses of a throttle, usually up to 11 s, counted as an absence. */
    private static final long MIN_ABSENCE_MS = 60_000;

    private final Log log;
    /**
     * The wall-clock time at which the replica last fetched up to the high watermark. A first copy can take longer than
     * delete.retention.ms. Until it has been absent, it has the negated time of its last fetch instead, or of one before
     * its open transactions began.
     */
    private final ObserverCell caughtUpMs = new ObserverCell("observer-caught-up");
    /** Whether the last response that included the partition has brought it up to the high watermark. */
    private volatile boolean isCaughtUp;
    /** A moment of a first copy, which counts once the transactions that were open then have ended. */
    private long pendingMs;
    private long pendingEnd;

    public ObserverTombstones(Log log) {
        this.log = log;
    }

    /**
     * Call before appending fetched records. If it returns true, empty the log and call {@link #onEmptied}.
     *
     * @param ageMs how long ago they were requested; a response can wait in the socket while the process is frozen
     */
    public synchronized boolean mayHaveMissed(long fetchOffset, MemoryRecords records, long highWatermark, long nowMs,
                                              long ageMs) {
        long next = fetchOffset;
        for (RecordBatch batch : records.batches()) next = batch.nextOffset();

        renewFirstCopy(nowMs);
        long lastMs = caughtUpMs.get(log.dir());
        boolean mayHaveMissed = lastMs > 0 && nowMs - lastMs > log.deleteRetentionMs() && hasGap(fetchOffset, records);
        isCaughtUp = !mayHaveMissed && next >= highWatermark;
        if (isCaughtUp) caughtUpMs.set(log.dir(), Math.max(lastMs, nowMs - ageMs));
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
     * Call periodically, because fetch responses omit an idle or throttled partition.
     *
     * @param answeredMs when the leader last answered a fetch for the partition, or 0
     * @param hasNoLag whether the fetcher knows that the partition has nothing more to fetch
     */
    public synchronized void renew(long answeredMs, boolean hasNoLag) {
        long lastMs = caughtUpMs.get(log.dir());
        if (lastMs < 0) renewFirstCopy(answeredMs);
        else if (isCaughtUp && hasNoLag && answeredMs > lastMs) caughtUpMs.set(log.dir(), answeredMs);
    }

    private void renewFirstCopy(long timeMs) {
        long lastMs = -caughtUpMs.get(log.dir());
        if (lastMs < 0 || timeMs <= lastMs) return;
        long end = log.endOffset();
        long stable = log.lastStableOffset();
        if (lastMs > 0 && timeMs - lastMs > Math.max(log.deleteRetentionMs(), MIN_ABSENCE_MS)) {
            caughtUpMs.set(log.dir(), lastMs);
        } else if (stable >= Math.min(pendingEnd, end)) {
            caughtUpMs.set(log.dir(), -(lastMs > 0 && stable < end ? Math.max(lastMs, pendingMs) : timeMs));
            pendingMs = timeMs;
            pendingEnd = end;
        }
    }

    public synchronized void onEmptied() {
        caughtUpMs.set(log.dir(), 0);
    }
}
