// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.BrokerRegistration;

import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;

import static org.apache.kafka.metadata.observer.ObserverLeaseClock.NEVER;
import static org.apache.kafka.metadata.observer.ObserverSettings.OFF;

/**
 * Reports when all former leaders of a leaderless partition have stopped committing writes. A failover waits for this
 * before it elects a new leader.
 *
 * <p>A former leader stops observer.lease.ms after this replica has stopped fetching, provided that it knows the same
 * lease length and assignment (the "terms") as this broker. Any replica may be a former leader, so each must confirm
 * the terms. A broker confirms them by reporting, through {@link ObserverGossip}, that it has applied the metadata up
 * to their last change. It must also have applied its latest registration, as it may have restarted without this patch.
 *
 * <p>Leaders ignore followers on inactive (fenced or shutting down) brokers. This broker must therefore be active, and
 * the other replicas must have applied the metadata that says so.
 */
public final class ObserverFencing {
    private final ObserverWriteGate gate;
    private int leaderEpoch = -1;
    /** When this broker applied the removal of the leader, and stopped fetching. Null if there is a leader. */
    private AtomicLong leaderlessSinceMs;

    public ObserverFencing(ObserverWriteGate gate) {
        this.gate = gate;
    }

    public synchronized void onNewLeaderEpoch(int newEpoch, boolean hasLeader) {
        // Restart the countdown if this broker skipped an epoch, because that epoch may have had a leader.
        boolean staysLeaderless = leaderlessSinceMs != null && newEpoch == leaderEpoch + 1;
        if (hasLeader) {
            leaderlessSinceMs = null;
        } else if (!staysLeaderless) {
            leaderlessSinceMs = ObserverLeaseClock.nextPublicationMs;
        }
        leaderEpoch = newEpoch;
    }

    /**
     * Returns the value of observer.state.fencing.TOPIC-PARTITION, which is LEADER_EPOCH:REMAINING_MS:UNCONFIRMED.
     * REMAINING_MS is -1 while there is a leader. UNCONFIRMED lists the brokers that have not confirmed the terms.
     * Returns null if the topic has no lease, or if there is a leader and all replicas have confirmed.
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
        // Add 1, because a lease is still valid in its last millisecond.
        return leaderEpoch + ":" + Math.max(0, leaseMs + 1 - elapsedMs) + ":" + unconfirmed;
    }

    private static boolean hasConfirmed(BrokerRegistration broker, long termsOffset, ObserverGossip gossip) {
        // A broker's epoch is the offset of its registration.
        return broker != null && gossip.appliedOffset(broker.id()) >= Math.max(termsOffset, broker.epoch());
    }
}
