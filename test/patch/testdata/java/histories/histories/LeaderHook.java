/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

/** The hooks in the broker, as {@link PatchedReplica} calls them. Leaving one out must break a rule. */
enum LeaderHook {
    /** An observer does not join the ISR, except by promotion. */
    ADMISSION,
    /** An observer joins as the promotion policy allows. */
    PROMOTION,
    /** A promoted observer stays for a while after a full replica has returned. */
    HOLD,
    /** An observer leaves the ISR, or hands over the leadership, when the others are enough. */
    EVICTION,
    /** A replica saves records before it truncates them. */
    SALVAGE,
    /** A replica knows which leader changes were clean. */
    SUCCESSION,
    /** An observer never truncates its log below its own high watermark. */
    LATCH,
    /** A leader refuses acks=all for observer.max.lag.ms and observer.lease.ms. */
    WRITE_GATE,
    /** A leader without a lease does not advance its high watermark. */
    LEASE
}
