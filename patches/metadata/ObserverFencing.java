// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.BrokerRegistration;

import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;

import static org.apache.kafka.metadata.observer.ObserverLeaseClock.NEVER;
import static org.apache.kafka.metadata.observer.ObserverSettings.OFF;

/**
 * Reports when all former leaders of a leaderless partition have stopped committing writes. A failover waits for that.
 *
 * <p>A former leader stops observer.lease.ms after this replica has stopped fetching, provided that it knows the same
 * lease length and assignment (the "terms") as this broker. Any replica may be a former leader, so each must have
 * confirmed the terms: it has reported, through {@link ObserverGossip}, a metadata offset at or after their last
 * change. That offset must also cover its latest broker registration, because it may have restarted without this patch.
 *
 * <p>A leader does not stop for a broker that it knows to be inactive. So this broker must be active, and the others
 * must have confirmed that too.
 */
public final class ObserverFencing {
    private final ObserverWriteGate gate;
    private int leaderEpoch = -1;
    /** When the metadata that removed the leader had taken effect, which stops the fetcher. Null if there is a leader. */
    private AtomicLong leaderlessSinceMs;

    public ObserverFencing(ObserverWriteGate gate) {
        this.gate = gate;
    }

    public synchronized void onNewLeaderEpoch(int newEpoch, boolean hasLeader) {
        // Epochs that this broker has skipped may have had a leader, whose metadata was fresh until just now.
        boolean staysLeaderless = leaderlessSinceMs != null && newEpoch == leaderEpoch + 1;
        if (hasLeader) {
            leaderlessSinceMs = null;
        } else if (!staysLeaderless) {
            leaderlessSinceMs = ObserverLeaseClock.nextPublicationMs;
        }
        leaderEpoch = newEpoch;
    }

    /**
     * Returns the value of observer.state.fencing.TOPIC-PARTITION: LEADER_EPOCH:REMAINING_MS:UNCONFIRMED. The time is -1
     * while there is a leader. Returns null without a lease, and if there is a leader and all replicas have confirmed.
     */
    public synchronized String describe(ObserverGossip gossip) {
        ObserverRoles roles = gate.replica.roles();
        int leaseMs = roles.topic.settings.leaseMs;
        if (leaseMs == OFF) return null;

        boolean isActive = ObserverLeaseTerms.isActive(roles.topic.config, gate.localId);
        long termsOffset = ObserverLeaseTerms.unchangedSince(gate.partition.topic(), gate.localId);
        String unconfirmed = Arrays.stream(gate.followers(roles).all)
            .map(follower -> follower.brokerId)
            .filter(id -> !isActive || !hasConfirmed(roles.topic.config.brokers.get(id), termsOffset, gossip))
            .map(String::valueOf)
            .collect(Collectors.joining(","));
        if (leaderlessSinceMs == null) return unconfirmed.isEmpty() ? null : leaderEpoch + ":-1:" + unconfirmed;

        long sinceMs = leaderlessSinceMs.get();
        long elapsedMs = sinceMs == NEVER ? 0 : gate.replica.nowMs() - sinceMs;
        // A lease includes its last millisecond.
        return leaderEpoch + ":" + Math.max(0, leaseMs + 1 - elapsedMs) + ":" + unconfirmed;
    }

    private static boolean hasConfirmed(BrokerRegistration broker, long termsOffset, ObserverGossip gossip) {
        // A broker's epoch is the offset of its registration.
        return broker != null && gossip.appliedOffset(broker.id()) >= Math.max(termsOffset, broker.epoch());
    }
}
