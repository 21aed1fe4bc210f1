// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.io.File;

/**
 * Tracks the offset below which a leader has deleted a partition's records, by retention or DeleteRecords.
 *
 * <p>Followers delete whatever lies below their leader's log start offset. But a log can also start late because it has
 * lost files, or because a crash has brought back the start of an earlier log. So a leader passes on only a start that
 * it has moved itself, or has learned from an earlier leader.
 */
public final class ObserverLogStart {
    private final ObserverCell stored = new ObserverCell("observer-deleted");
    /** -1 until the file has been read. */
    private long deleted = -1;
    private long startAtElection;

    /** A deletion beyond the end of the log does not apply to the records that will reuse those offsets. */
    public synchronized void onElected(File dir, long start, long end) {
        startAtElection = start;
        if (get(dir) > end) set(dir, start);
    }

    /** A deletion is forgotten if an election has brought back an earlier log, and with it a lower start of this one. */
    public synchronized void onLeadersStart(File dir, long leadersStart, long start) {
        set(dir, Math.max(leadersStart, Math.min(get(dir), start)));
    }

    public synchronized void onDeleted(File dir, long offset) {
        set(dir, Math.max(get(dir), offset));
    }

    /** Returns the log start offset that this leader reports to its followers. */
    public synchronized long forFollowers(File dir, long start) {
        if (start > startAtElection) onDeleted(dir, start);
        return Math.min(get(dir), start);
    }

    public synchronized long get(File dir) {
        if (deleted < 0) deleted = Math.max(stored.get(dir), 0);
        return deleted;
    }

    private void set(File dir, long offset) {
        if (offset == get(dir)) return;
        deleted = offset;
        stored.set(dir, offset);
    }
}
