// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.utils.Time;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Tracks the age of the metadata that this node has applied. Recent metadata shows that the node can reach the
 * controllers, and renews its leader lease (observer.lease.ms). All stored times come from a monotonic clock.
 */
public final class ObserverLeaseClock {
    /** A time in the distant past that can be subtracted without overflow. */
    static final long NEVER = Long.MIN_VALUE / 2;

    /** The time at which the controllers wrote the newest published metadata, and the offset of that metadata. */
    static volatile long writtenMs = NEVER;
    static volatile long offset = -1;
    /**
     * Tells a partition when the metadata image that gave it a new leader epoch has taken full effect:
     * 1. While the broker applies the image, the partition keeps a reference to this object, which holds NEVER.
     * 2. After the whole image has been applied, onPublished stores the time in the object.
     * 3. It then puts a new object here, so that later images do not overwrite the time that the partition reads.
     */
    static volatile AtomicLong nextPublicationMs = new AtomicLong(NEVER);
    private static volatile ObserverConfig publishedConfig;
    /** The age of the newest metadata when it was published, including any clock skew against the controller. */
    private static volatile long delayMs;

    private ObserverLeaseClock() { }

    /**
     * Call after publishing a metadata image. Even idle controllers write a record every metadata.max.idle.interval.ms.
     *
     * @param lastTimestamp the controller's wall clock time of the last record. The lease counts from this time,
     *     because old records that arrive after a network partition may be followed by a leader change.
     */
    public static void onPublished(Time time, long lastOffset, long lastTimestamp) {
        long nowMs = time.hiResClockMs();
        delayMs = time.milliseconds() - lastTimestamp;
        writtenMs = nowMs - Math.max(0, delayMs);
        offset = lastOffset;
        publishedConfig = ObserverConfig.current();
        nextPublicationMs.set(nowMs);
        nextPublicationMs = new AtomicLong(NEVER);
    }

    /** Reports observer.state.metadata.* if a lease is set. The delay distinguishes clock skew from an outage. */
    public static void describe(Time time, ObserverState.Entries entries) {
        if (writtenMs == NEVER || !ObserverConfig.current().uses(ObserverSettings.Setting.LEASE_MS)) return;

        entries.add("age.ms", time.hiResClockMs() - writtenMs);
        entries.add("delay.ms", delayMs);
    }

    /** Returns the previous configuration while metadata that changes it is being published, and otherwise null. */
    static ObserverConfig supersededConfig() {
        ObserverConfig current = ObserverConfig.current();
        ObserverConfig published = publishedConfig;
        return current != published && current.isKRaft() ? published : null;
    }
}
