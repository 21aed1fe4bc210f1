// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;

import static org.apache.kafka.metadata.observer.ObserverLeaseClock.NEVER;

/**
 * What the local replica of a partition knows about the progress of the others, under one assignment and configuration.
 *
 * <p>Kafka's own record of a follower does not serve here. It uses the wall clock, and a new leader assumes that the
 * ISR has just caught up.
 */
final class ObserverFollowers {
    static final class Follower {
        final int brokerId;
        /** The follower has every record that was appended until this time. */
        volatile long caughtUpMs = NEVER;
        /** The follower still followed this leader after this time. */
        volatile long followedMs = NEVER;
        // Only the follower's next fetch reads these two.
        private long lastFetchMs = NEVER;
        private long logEndAtLastFetch = Long.MAX_VALUE;

        private Follower(int brokerId) {
            this.brokerId = brokerId;
        }

        void onFetch(long fetchOffset, long nowMs, long logEnd) {
            if (fetchOffset >= logEnd) {
                onCaughtUp(nowMs);
            } else if (fetchOffset >= logEndAtLastFetch) {
                onCaughtUp(lastFetchMs);
            }
            lastFetchMs = nowMs;
            logEndAtLastFetch = logEnd;
        }

        void onCaughtUp(long timeMs) {
            if (timeMs > caughtUpMs) caughtUpMs = timeMs;
        }

        /** A clean election preserves the committed records, so what the follower has of them still counts. */
        void onNewLeaderEpoch(boolean isClean) {
            if (!isClean) caughtUpMs = NEVER;
            lastFetchMs = NEVER;
            logEndAtLastFetch = Long.MAX_VALUE;
        }
    }

    final ObserverRoles roles;
    /** Every replica but the local one. */
    final Follower[] all;
    /** Those on active brokers. Together, they renew the lease of a leader without recent metadata. */
    final Follower[] active;
    /** One of these must be within observer.max.lag.ms while the local replica leads. Empty if no bound applies. */
    private final Follower[] remoteCopies;

    /** @param previous has what is known so far, or is null */
    ObserverFollowers(ObserverRoles roles, int localId, ObserverFollowers previous) {
        this.roles = roles;
        all = Arrays.stream(roles.replicas)
            .filter(id -> id != localId)
            .mapToObj(id -> previous == null || previous.get(id) == null ? new Follower(id) : previous.get(id))
            .toArray(Follower[]::new);
        active = Arrays.stream(all)
            .filter(follower -> ObserverLeaseTerms.isActive(roles.topic.config, follower.brokerId))
            .toArray(Follower[]::new);

        int[] remote = remoteCopies(roles, localId);
        boolean isRemoteItself = Arrays.stream(remote).anyMatch(id -> id == localId);
        remoteCopies = isRemoteItself
            ? new Follower[0]
            : Arrays.stream(remote).mapToObj(this::get).toArray(Follower[]::new);
    }

    /** Returns the replicas to which a partition with observers would fail over if the leader's site were lost. */
    private static int[] remoteCopies(ObserverRoles roles, int leaderId) {
        int[] observers = roles.observers();
        int[] inStandbyRacks = Arrays.stream(observers)
            .filter(id -> !roles.topic.isBesideFullReplica(roles, id))
            .toArray();
        if (inStandbyRacks.length > 0 || observers.length == 0) return inStandbyRacks;

        // In a stretched cluster every rack has a full replica, and an observer beside the leader is lost with it.
        int[] inOtherRacks = Arrays.stream(roles.replicas)
            .filter(id -> id != leaderId && !roles.topic.shareRack(id, leaderId))
            .toArray();
        // Racks with an observer are preferred, because another rack may be in the same site as the leader.
        int[] besideObservers = Arrays.stream(inOtherRacks)
            .filter(id -> Arrays.stream(observers).anyMatch(observer -> roles.topic.shareRack(id, observer)))
            .toArray();
        if (besideObservers.length > 0) return besideObservers;
        return inOtherRacks.length > 0 ? inOtherRacks : observers;
    }

    /** Returns null if the broker has no replica. */
    Follower get(int brokerId) {
        for (Follower follower : all) {
            if (follower.brokerId == brokerId) return follower;
        }
        return null;
    }

    boolean haveActiveFollowedSince(long timeMs) {
        for (Follower follower : active) {
            if (follower.followedMs < timeMs) return false;
        }
        return true;
    }

    /** Returns the remote copy that has caught up most recently, or null if no bound applies. */
    Follower bestRemoteCopy() {
        Follower best = null;
        for (Follower follower : remoteCopies) {
            if (best == null || follower.caughtUpMs > best.caughtUpMs) best = follower;
        }
        return best;
    }
}
