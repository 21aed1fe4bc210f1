// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.NotEnoughReplicasException;
import org.apache.kafka.common.errors.NotLeaderOrFollowerException;
import org.apache.kafka.metadata.observer.ObserverFollowers.Follower;

import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;

import static org.apache.kafka.metadata.observer.ObserverSettings.OFF;

/**
 * Decides whether a partition's leader must reject writes because of one of two settings. Both are off by default.
 *
 * <p>observer.max.lag.ms limits the data loss in a failover (RPO). The leader accepts an acks=all write only if a
 * remote copy lags by at most that time. A remote copy is a replica that would take over if the leader's site were
 * lost. It is usually an observer, but can be a full replica in another rack; see {@link ObserverFollowers}.
 *
 * <p>observer.lease.ms stops an isolated leader. The lease expires when the leader's newest metadata is that old, and
 * at least one follower, which may be the new leader, has not fetched for that long. The leader then stops appending
 * client records and committing. Observers count as followers, because an isolated leader cannot know the current
 * roles. Followers on fenced or stopping brokers are ignored, which {@link ObserverFencing} takes into account.
 */
public final class ObserverWriteGate {
    /** Provides the state of the local replica. */
    public interface Replica {
        ObserverRoles roles();

        /** Negative if the partition has no leader. */
        int leaderId();

        long logEndOffset();

        /** A monotonic clock. */
        long nowMs();

        /**
         * The time, on the nowMs clock, at which the controllers wrote the newest metadata that this broker has
         * applied.
         */
        default long metadataTimeMs() {
            return ObserverLeaseClock.writtenMs;
        }

        /** The previous configuration while this broker is publishing metadata that changes it; otherwise null. */
        default ObserverConfig supersededConfig() {
            return ObserverLeaseClock.supersededConfig();
        }
    }

    public enum Refusal {
        MAX_LAG("observer.max.lag.ms"),
        LEASE("observer.lease.ms");

        public final String config;
        private final LongAdder count = new LongAdder();

        Refusal(String config) {
            this.config = config;
        }

        /** Returns how many appends this broker has rejected for this reason since it started. */
        public long count() {
            return count.sum();
        }
    }

    final TopicPartition partition;
    final Replica replica;
    final int localId;
    /** This is null until observer.max.lag.ms or observer.lease.ms has applied to the partition. */
    private volatile ObserverFollowers followers;
    private volatile AtomicLong epochPublishedMs = ObserverLeaseClock.nextPublicationMs;

    public ObserverWriteGate(TopicPartition partition, int localId, Replica replica) {
        this.partition = partition;
        this.localId = localId;
        this.replica = replica;
    }

    /** Whether any topic has a lag limit. Otherwise, {@link #onFetch} has no effect. */
    public static boolean isLagLimitUsed() {
        return ObserverConfig.current().uses(ObserverSettings.Setting.MAX_LAG_MS);
    }

    /** Call on both leaders and followers, because followers also track the lag of the remote copies. */
    public void onNewLeaderEpoch(boolean isClean) {
        epochPublishedMs = ObserverLeaseClock.nextPublicationMs;
        if (followers == null) return;
        for (Follower follower : followers(replica.roles()).all) {
            follower.onNewLeaderEpoch(isClean);
        }
    }

    public void onFetch(int brokerId, long fetchOffset) {
        ObserverRoles roles = replica.roles();
        Follower follower = roles.topic.settings.maxLagMs == OFF ? null : followers(roles).get(brokerId);
        if (follower == null) return;

        // Read the clock before the log end offset, so that the offset covers every record appended until nowMs.
        long nowMs = replica.nowMs();
        follower.onFetch(fetchOffset, nowMs, replica.logEndOffset());
    }

    /**
     * Records that a follower fetched after timeMs, which it has proven by echoing this broker's clock. The arrival of
     * a fetch proves nothing, because a network partition or a process pause may have delayed the request.
     */
    public void onFollowed(int brokerId, long timeMs) {
        ObserverRoles roles = replica.roles();
        Follower follower = roles.topic.settings.leaseMs == OFF ? null : followers(roles).get(brokerId);
        if (follower != null && timeMs > follower.followedMs && timeMs <= replica.nowMs()) follower.followedMs = timeMs;
    }

    /** Throws a retriable exception if the leader must not append. */
    public void checkAppend(boolean acksAll) {
        Refusal refusal = refusal();
        if (refusal == Refusal.LEASE) {
            refusal.count.increment();
            // Unlike NOT_ENOUGH_REPLICAS, this error makes a client look for another leader.
            throw new NotLeaderOrFollowerException("Partition " + partition + " refuses writes: its leader has heard " +
                "from neither the controllers nor all replicas within " + refusal.config);
        }
        if (refusal == Refusal.MAX_LAG && acksAll) {
            refusal.count.increment();
            throw new NotEnoughReplicasException(
                "Partition " + partition + " refuses writes: no remote copy has caught up within " + refusal.config);
        }
    }

    /** Returns the reason why an acks=all write would be rejected now, or null if it would be accepted. */
    public Refusal refusal() {
        ObserverRoles roles = replica.roles();
        Refusal refusal = isOff(roles.topic) ? null : refusalUnder(followers(roles));
        ObserverConfig superseded = replica.supersededConfig();
        if (refusal == Refusal.LEASE || superseded == null) return refusal;

        // Also check the previous settings. After a failover, one metadata batch can both relax the settings and
        // replace this leader. Configs are applied first, and the leader must not accept writes in between.
        ObserverReplicas before = superseded.forTopic(partition.topic());
        if (isOff(before)) return refusal;
        ObserverRoles rolesBefore = new ObserverRoles(before, roles.replicas, roles.adding, roles.removing);
        Refusal refusalBefore = refusalUnder(new ObserverFollowers(rolesBefore, localId, followers));
        return refusalBefore != null ? refusalBefore : refusal;
    }

    /** Whether the lease has expired, in which case the high watermark must not advance. */
    public boolean isLeaseExpired() {
        boolean mayHaveLease = replica.roles().topic.settings.leaseMs != OFF || replica.supersededConfig() != null;
        return mayHaveLease && refusal() == Refusal.LEASE;
    }

    /** Whether a lag limit or a lease has applied to the partition since the broker started. */
    public boolean hasBeenUsed() {
        return followers != null;
    }

    /** Whether this broker applied the current leader epoch before timeMs. */
    boolean isEpochOlderThan(long timeMs) {
        long publishedMs = epochPublishedMs.get();
        return publishedMs != ObserverLeaseClock.NEVER && publishedMs < timeMs;
    }

    boolean isLeader() {
        return replica.leaderId() == localId;
    }

    ObserverFollowers followers(ObserverRoles roles) {
        ObserverFollowers known = followers;
        if (known != null && known.roles == roles) return known;
        synchronized (this) {
            followers = new ObserverFollowers(roles, localId, followers);
            return followers;
        }
    }

    private Refusal refusalUnder(ObserverFollowers known) {
        ObserverSettings settings = known.roles.topic.settings;
        long nowMs = replica.nowMs();

        long leaseStartMs = nowMs - settings.leaseMs;
        boolean hasLostControllers = settings.leaseMs != OFF && replica.metadataTimeMs() < leaseStartMs;
        if (hasLostControllers && !known.haveActiveFollowedSince(leaseStartMs)) return Refusal.LEASE;

        Follower best = settings.maxLagMs == OFF ? null : known.bestRemoteCopy();
        return best != null && best.caughtUpMs < nowMs - settings.maxLagMs ? Refusal.MAX_LAG : null;
    }

    private static boolean isOff(ObserverReplicas topic) {
        return topic.settings.maxLagMs == OFF && topic.settings.leaseMs == OFF;
    }
}
