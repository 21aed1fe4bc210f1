// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;
import java.util.function.IntPredicate;

/** When the leader of a partition promotes observers into the ISR, and demotes them again. */
public final class ObserverIsr {
    /** What the leader knows. */
    public interface Leader {
        int minIsr();

        int isrSize();

        boolean isInIsr(int brokerId);

        /** Whether a follower lags by no more than replica.lag.time.max.ms. */
        boolean isCaughtUp(int brokerId);

        /** A monotonic clock. */
        long nowMs();
    }

    private static final int[] NOBODY = {};

    private final int leaderId;
    private final Leader leader;
    private final long holdMs;
    /** The observers that stay in the ISR until heldUntilMs, unless the operator changes their roles. */
    private volatile int[] held = NOBODY;
    private volatile long heldUntilMs;

    /** @param holdMs how long promoted observers stay after a full replica has returned */
    public ObserverIsr(int leaderId, Leader leader, long holdMs) {
        this.leaderId = leaderId;
        this.leader = leader;
        this.holdMs = holdMs;
    }

    /** Whether a follower that is in sync may join the ISR. The high watermark waits only for those that may. */
    public boolean mayJoin(ObserverRoles roles, int follower) {
        if (roles.isObserver(follower)) {
            int promoteBelow = roles.promoteBelow(leader.minIsr());
            return leader.isrSize() < promoteBelow || restoresRack(roles, follower, promoteBelow);
        }
        // While an observer leads, the first full replica to join takes over, so it needs the acks=1 records as well.
        return !roles.topic.contains(leaderId) || leader.isCaughtUp(follower);
    }

    /** An observer stands in for the full replica that its rack has lost, even if one in another rack was faster. */
    private boolean restoresRack(ObserverRoles roles, int observer, int promoteBelow) {
        return roles.isBesideFullReplica(observer) &&
            countFullInIsr(roles, id -> true) < promoteBelow &&
            Arrays.stream(roles.replicas).noneMatch(id -> leader.isInIsr(id) && roles.shareRack(id, observer));
    }

    /** Call before a follower joins. A full replica that returns may drop out again, so its stand-ins stay a while. */
    public void onJoin(ObserverRoles roles, int follower) {
        int promoteBelow = roles.promoteBelow(leader.minIsr());
        boolean wasMissing = promoteBelow != ObserverRoles.ALWAYS && countFullInIsr(roles, id -> true) < promoteBelow;
        if (wasMissing && !roles.isObserver(follower)) {
            heldUntilMs = leader.nowMs() + holdMs;
            held = roles.observers();
        }
    }

    /** Returns the followers to demote: all observers in the ISR, once it is large enough without them. */
    public int[] surplus(ObserverRoles roles) {
        if (Arrays.equals(held, roles.observers()) && leader.nowMs() < heldUntilMs) return NOBODY;
        int needed = Math.max(leader.minIsr(), roles.promoteBelow(leader.minIsr()));
        if (countFullInIsr(roles, id -> id == leaderId || leader.isCaughtUp(id)) < needed) return NOBODY;
        return Arrays.stream(roles.observers()).filter(id -> id != leaderId && leader.isInIsr(id)).toArray();
    }

    /** Whether the leader is an observer that a full replica can replace. Any AlterPartition request then does that. */
    public boolean shouldHandOver(ObserverRoles roles) {
        return roles.isObserver(leaderId) &&
            countFullInIsr(roles, id -> !roles.topic.contains(id) && leader.isCaughtUp(id)) > 0;
    }

    private int countFullInIsr(ObserverRoles roles, IntPredicate condition) {
        int count = 0;
        for (int id : roles.replicas) {
            if (!roles.isObserver(id) && leader.isInIsr(id) && condition.test(id)) count++;
        }
        return count;
    }
}
