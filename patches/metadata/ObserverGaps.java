// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.io.File;

/**
 * Tracks the gaps that a compacted log has copied. A cleaner has made each of them in favor of a later record, which may
 * lie anywhere below the high watermark of that time. If that record is lost, the gap hides the key's only value.
 *
 * <p>A copy that ends below that high watermark is <em>unfinished</em>, and cannot be in the ISR.
 */
public final class ObserverGaps {
    private final ObserverCell end = new ObserverCell("observer-gaps");
    private final ObserverCell epoch = new ObserverCell("observer-gaps-epoch");

    /** Returns the offset below which records may be the reason for a gap, or 0. */
    public long end(File dir) {
        return end.get(dir);
    }

    /** Returns the epoch of the leader that had those records. */
    int epoch(File dir) {
        return (int) epoch.get(dir);
    }

    public synchronized void raiseTo(File dir, long offset, int leaderEpoch) {
        if (offset <= end.get(dir)) return;
        epoch.set(dir, leaderEpoch);
        end.set(dir, offset);
    }

    synchronized void clear(File dir) {
        if (end.get(dir) != 0) end.set(dir, 0);
    }
}
