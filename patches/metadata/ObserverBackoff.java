// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Delays a leader's next attempt to add a follower that the controller keeps rejecting; see {@link ObserverProposal}.
 * Kafka would try again at every fetch. While each attempt is pending, writes wait for that follower, and the leader
 * can neither remove a failed replica from the ISR nor add another one.
 *
 * <p>The delay equals the time since the first rejection, up to MAX_DELAY_MS, so a short disagreement costs little.
 * Any change of the partition ends the delay, because the controller may then accept the follower. All times come
 * from a monotonic clock.
 */
public final class ObserverBackoff {
    private static final long MAX_DELAY_MS = 5000;

    /** Both maps are keyed by follower, and describe the rejections in the partition epoch rejectedEpoch. */
    private final Map<Integer, Long> firstRejectedMs = new ConcurrentHashMap<>();
    private final Map<Integer, Long> retryMs = new ConcurrentHashMap<>();
    private volatile int rejectedEpoch = -1;

    /** Returns whether the follower has been rejected before. The caller must hold the partition's write lock. */
    public boolean onRejected(int follower, int partitionEpoch, long nowMs) {
        if (partitionEpoch != rejectedEpoch) {
            firstRejectedMs.clear();
            retryMs.clear();
            rejectedEpoch = partitionEpoch;
        }
        long firstMs = firstRejectedMs.computeIfAbsent(follower, id -> nowMs);
        return retryMs.put(follower, nowMs + Math.min(nowMs - firstMs, MAX_DELAY_MS)) != null;
    }

    public boolean delays(int follower, int partitionEpoch, long nowMs) {
        return partitionEpoch == rejectedEpoch && nowMs < retryMs.getOrDefault(follower, Long.MIN_VALUE);
    }
}
