// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.utils.Time;

import java.util.concurrent.atomic.AtomicLong;

/** How recent the metadata is that has taken effect on this node. Times are those of a monotonic clock. */
public final class ObserverLeaseClock {
    /** Long ago, without an overflow in differences. */
    static final long NEVER = Long.MIN_VALUE / 2;

    /** When the controllers wrote the newest published metadata, and its offset. */
    static volatile long writtenMs = NEVER;
    static volatile long offset = -1;
    /** Receives the time at which the metadata that is being published has taken effect. NEVER until then. */
    static volatile AtomicLong nextPublicationMs = new AtomicLong(NEVER);
    private static volatile ObserverConfig publishedConfig;
    /** How old that metadata looked when it took effect. This includes the difference between two wall clocks. */
    private static volatile long delayMs;

    private ObserverLeaseClock() { }

    /**
     * Call once metadata has taken effect. An idle quorum writes some every metadata.max.idle.interval.ms.
     *
     * @param lastTimestamp the controller's wall clock at its last record. A backlog that arrives when a network
     *                      partition heals must not renew a lease, because the rest of it may depose the leader.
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

    /** Reports observer.state.metadata.* while a lease is set. The delay tells a wrong clock from a broken link. */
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
