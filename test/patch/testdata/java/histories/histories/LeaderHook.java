/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

/** The hooks in the broker. The histories cannot drive those, so the model does what they do. */
enum LeaderHook {
    /** An observer does not join the ISR, except by promotion. */
    ADMISSION,
    /** An observer joins while the ISR is smaller than ObserverReplicas.promoteBelow. */
    PROMOTION,
    /** A replica saves records before it truncates them. */
    SALVAGE,
    /** An observer leaves the ISR, or hands over the leadership, when the others are enough. */
    EVICTION,
    /** An observer never truncates its log below its own high watermark. */
    LATCH
}
