// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;

import static org.apache.kafka.metadata.observer.ObserverLeaseClock.NEVER;

/**
 * Tracks the progress of a partition's other replicas, so that {@link ObserverWriteGate} can enforce the lag limit
 * (observer.max.lag.ms) and the lease. An instance is valid for one assignment and configuration.
 *
 * <p>Kafka's own follower state is unsuitable, because it uses the wall clock, and because a new leader assumes that
 * all ISR members have just caught up.
 */
final class ObserverFollowers {
    static final class Follower {
        final int brokerId;
        /** The follower has every record that was appended up to this time. */
        volatile long caughtUpMs = NEVER;
        /** The follower is known to have fetched from this leader after this time. */
        volatile long followedMs = NEVER;
        // The leader's time and log end offset at the follower's previous fetch.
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

        /** Keeps caughtUpMs only after a clean election, because an unclean one may lose committed records. */
        void onNewLeaderEpoch(boolean isClean) {
            if (!isClean) caughtUpMs = NEVER;
            lastFetchMs = NEVER;
            logEndAtLastFetch = Long.MAX_VALUE;
        }
    }

    final ObserverRoles roles;
    /** Every replica but the local one. */
    final Follower[] all;
    /**
     * The followers whose brokers are registered, and neither fenced nor shutting down. A leader without recent
     * metadata keeps its lease only while all of these followers fetch from it.
     */
    final Follower[] active;
    /** The leader requires one of these replicas to be within the lag limit. Empty if the limit does not apply. */
    private final Follower[] remoteCopies;

    /** @param previous the instance whose follower state is carried over, or null */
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
        int[] observers = roles.observers;
        int[] inStandbyRacks = Arrays.stream(observers)
            .filter(id -> !roles.topic.isBesideFullReplica(roles, id))
            .toArray();
        if (inStandbyRacks.length > 0 || observers.length == 0) return inStandbyRacks;

        // Every observer shares a rack with a full replica (a stretched cluster). Exclude the leader's own rack.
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

    /** Returns the remote copy that has caught up most recently, or null if the lag limit does not apply. */
    Follower bestRemoteCopy() {
        Follower best = null;
        for (Follower follower : remoteCopies) {
            if (best == null || follower.caughtUpMs > best.caughtUpMs) best = follower;
        }
        return best;
    }
}
