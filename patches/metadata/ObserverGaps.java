// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.io.File;

/**
 * Tracks the gaps that a compacted log has copied. A cleaner has made each of them in favor of a later record, which may
 * lie anywhere below the high watermark of that time. If that record is given up, the gap hides the key's only value.
 */
public final class ObserverGaps {
    private final ObserverCell end = new ObserverCell("observer-gaps");

    /** Whether records at or after this offset may be the reason for a gap. */
    public boolean dependOn(File dir, long offset) {
        return offset < end.get(dir);
    }

    public synchronized void raiseTo(File dir, long offset) {
        if (offset > end.get(dir)) end.set(dir, offset);
    }
}
