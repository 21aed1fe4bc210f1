// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;
import java.util.function.LongSupplier;

/** Applies the observer.promotion policy, which lets observers join the ISR while too few other replicas are in it. */
public final class ObserverPromotion extends ObserverIsr {
    /** The result of {@link #wantedIsrSize} if all observers belong in the ISR. */
    private static final int ALL = Integer.MAX_VALUE;

    private final LongSupplier clockMs;
    private final long holdMs;
    /** The observers that stay in the ISR until heldUntilMs, unless the operator changes their roles. */
    private volatile int[] held = {};
    private volatile long heldUntilMs;

    /**
     * @param clockMs a monotonic clock
     * @param holdMs how long promoted observers stay after a full replica has returned
     */
    public ObserverPromotion(int leaderId, Leader leader, LongSupplier clockMs, long holdMs) {
        super(leaderId, leader);
        this.clockMs = clockMs;
        this.holdMs = holdMs;
    }

    @Override
    boolean admits(ObserverRoles roles, int observer) {
        int wanted = wantedIsrSize(roles);
        return leader.isrSize() < wanted || lacksFullReplicas(roles, wanted) && restoresRack(roles, observer);
    }

    @Override
    boolean keepsObservers(ObserverRoles roles, int fullReplicas) {
        boolean isHeld = Arrays.equals(held, roles.observers()) && clockMs.getAsLong() < heldUntilMs;
        return isHeld || fullReplicas < wantedIsrSize(roles) || super.keepsObservers(roles, fullReplicas);
    }

    /**
     * Call before a follower joins the ISR. If the follower is a returning full replica, promoted observers stay in the
     * ISR for holdMs, in case that replica drops out again.
     */
    public void onJoin(ObserverRoles roles, int follower) {
        int wanted = wantedIsrSize(roles);
        if (roles.isObserver(follower) || wanted == ALL || !lacksFullReplicas(roles, wanted)) return;

        heldUntilMs = clockMs.getAsLong() + holdMs;
        held = roles.observers();
    }

    /** Returns the ISR size below which observers join. */
    private int wantedIsrSize(ObserverRoles roles) {
        if (writesDependOnObservers(roles)) return ALL;

        switch (roles.topic.settings.promotion) {
            case ALWAYS: return ALL;
            case UNDER_REPLICATED: return roles.fullReplicas();
            case UNDER_MIN_ISR: return leader.minIsr();
            default: return 0;
        }
    }

    /** Whether the observer's rack contains a full replica of the partition, but currently no ISR member. */
    private boolean restoresRack(ObserverRoles roles, int observer) {
        return roles.topic.isBesideFullReplica(roles, observer) &&
            Arrays.stream(roles.replicas).noneMatch(id -> leader.isInIsr(id) && roles.topic.shareRack(id, observer));
    }

    /** Whether the ISR has fewer full replicas than wanted. This runs on every observer fetch, so it must be cheap. */
    private boolean lacksFullReplicas(ObserverRoles roles, int wanted) {
        int fullReplicas = leader.isrSize();
        for (int observer : roles.observers()) {
            if (leader.isInIsr(observer)) fullReplicas--;
        }
        return fullReplicas < wanted;
    }
}
