// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;
import java.util.function.IntPredicate;

/** Decides, on a partition's leader, which replicas may be in the ISR. A "full replica" is any non-observer. */
public class ObserverIsr {
    /** Provides the leader's state of the partition. */
    public interface Leader {
        int minIsr();

        int isrSize();

        boolean isInIsr(int brokerId);

        /** Whether a follower lags by no more than replica.lag.time.max.ms. */
        boolean isCaughtUp(int brokerId);
    }

    private static final int[] NOBODY = {};

    final Leader leader;
    private final int leaderId;

    public ObserverIsr(int leaderId, Leader leader) {
        this.leaderId = leaderId;
        this.leader = leader;
    }

    /** Whether a follower that is in sync may join the ISR. The high watermark waits only for followers that may. */
    public boolean mayJoin(ObserverRoles roles, int follower) {
        if (roles.isObserver(follower)) return admits(roles, follower);

        // If the leader is an observer, this follower will replace it, so it must not lag behind on acks=1 records.
        return !roles.topic.contains(leaderId) || leader.isCaughtUp(follower);
    }

    /** Returns the followers to demote: all observers in the ISR, once it is large enough without them. */
    public int[] surplus(ObserverRoles roles) {
        int fullReplicas = countFullInIsr(roles, id -> id == leaderId || leader.isCaughtUp(id));
        if (keepsObservers(roles, fullReplicas)) return NOBODY;

        return Arrays.stream(roles.observers()).filter(id -> id != leaderId && leader.isInIsr(id)).toArray();
    }

    /** Whether this leader is an observer that should step down. Any AlterPartition request triggers the election. */
    public boolean shouldHandOver(ObserverRoles roles) {
        return roles.isObserver(leaderId) &&
            countFullInIsr(roles, id -> !roles.topic.contains(id) && leader.isCaughtUp(id)) > 0;
    }

    /** Whether an observer that has caught up may join the ISR. */
    boolean admits(ObserverRoles roles, int observer) {
        return writesDependOnObservers(roles);
    }

    /** Whether observers stay in an ISR that has this many caught-up full replicas. */
    boolean keepsObservers(ObserverRoles roles, int fullReplicas) {
        return fullReplicas < leader.minIsr() || writesDependOnObservers(roles);
    }

    /** Whether the assignment has too few full replicas to ever accept an acks=all write. */
    boolean writesDependOnObservers(ObserverRoles roles) {
        return roles.fullReplicas() < leader.minIsr();
    }

    private int countFullInIsr(ObserverRoles roles, IntPredicate condition) {
        int count = 0;
        for (int id : roles.replicas) {
            if (!roles.isObserver(id) && leader.isInIsr(id) && condition.test(id)) count++;
        }
        return count;
    }
}
