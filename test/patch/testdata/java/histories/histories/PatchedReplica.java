/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.Arrays;
import java.util.List;
import java.util.Set;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.NotEnoughReplicasException;
import org.apache.kafka.common.errors.NotLeaderOrFollowerException;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.metadata.observer.ObserverTruncationGuard;
import org.apache.kafka.metadata.observer.ObserverTruncationGuard.Truncation;
import org.apache.kafka.metadata.observer.ObserverIsr;
import org.apache.kafka.metadata.observer.ObserverLineage;
import org.apache.kafka.metadata.observer.ObserverPromotion;
import org.apache.kafka.metadata.observer.ObserverRoles;
import org.apache.kafka.metadata.observer.ObserverWriteGate;

/** The patch's own classes for the replica on one broker, called where the hunks call them. A restart replaces it. */
final class PatchedReplica implements ObserverIsr.Leader, ObserverWriteGate.Replica {
    private final Broker broker;
    private final Settings settings;
    private final Set<LeaderHook> hooks;
    private final ObserverPromotion isr;
    private final ObserverWriteGate gate;
    private final ObserverTruncationGuard follower = new ObserverTruncationGuard();

    private ObserverRoles roles;
    private PartitionRegistration rolesOf;

    PatchedReplica(Broker broker, Settings settings, Set<LeaderHook> hooks) {
        this.broker = broker;
        this.settings = settings;
        this.hooks = hooks;
        isr = new ObserverPromotion(broker.id, this, this::nowMs, Cluster.REPLICA_LAG_TIME_MAX_MS);
        gate = new ObserverWriteGate(new TopicPartition(ObserverConfig.TOPIC, 0), broker.id, this);
    }

    @Override
    public int leaderId() {
        return broker.partition.leader;
    }

    @Override
    public ObserverRoles roles() {
        PartitionRegistration partition = broker.partition;
        if (roles == null || roles.topic != broker.observers.resolved.topic() || !Cluster.sameAssignment(rolesOf, partition)) {
            roles = new ObserverRoles(broker.observers.resolved.topic(),
                partition.replicas, partition.addingReplicas, partition.removingReplicas);
            rolesOf = partition;
        }
        return roles;
    }

    void onPartitionState(boolean newEpoch) {
        PartitionRegistration partition = broker.partition;
        if (hooks.contains(LeaderHook.SUCCESSION)) {
            follower.onPartitionState(partition.leaderEpoch, partition.leader >= 0,
                partition.leaderRecoveryState == LeaderRecoveryState.RECOVERING, partition.leader == broker.id);
        }
        if (newEpoch) {
            gate.onNewLeaderEpoch(follower.isCleanSuccession());
        }
    }

    void onFetch(int replica, int offset) {
        gate.onFetch(replica, offset);
        gate.onFollowed(replica, nowMs());
    }

    boolean acceptsAcksAll() {
        try {
            if (hooks.contains(LeaderHook.WRITE_GATE)) {
                gate.checkAppend(true);
            }
            return true;
        } catch (NotEnoughReplicasException | NotLeaderOrFollowerException e) {
            return false;
        }
    }

    boolean mayCommit() {
        return !hooks.contains(LeaderHook.LEASE) || !gate.isLeaseExpired();
    }

    boolean mayJoin(int replica) {
        if (!hooks.contains(LeaderHook.PROMOTION) && roles().isObserver(replica)) {
            return false;
        }
        return !hooks.contains(LeaderHook.ADMISSION) || isr.mayJoin(roles(), replica);
    }

    void onJoin(int replica) {
        if (hooks.contains(LeaderHook.HOLD)) {
            isr.onJoin(roles(), replica);
        }
    }

    /** Returns the ISR that the periodic check proposes, or null. */
    List<Integer> demotion() {
        int[] surplus = isr.surplus(roles());
        if (!hooks.contains(LeaderHook.EVICTION) || surplus.length == 0 && !isr.shouldHandOver(roles())) {
            return null;
        }
        return Arrays.stream(broker.partition.isr).filter(id -> !Replicas.contains(surplus, id)).boxed().toList();
    }

    /** Applies the truncation guard. Returns whether the replica stops instead of truncating. */
    boolean guard(int end, int lastEpoch) {
        Truncation action = follower.onDivergence(roles(), broker.id, end < broker.highWatermark, lastEpoch,
            settings.uncleanElection(), false, ObserverLineage.Verdict.UNKNOWN); // see LineageRulesTest
        if (action != Truncation.DISCARD && hooks.contains(LeaderHook.SALVAGE)) {
            broker.savedRecords.addAll(broker.log.subList(end, broker.log.size()));
        }
        return action == Truncation.SAVE_AND_STOP && hooks.contains(LeaderHook.LATCH);
    }

    @Override
    public int minIsr() {
        return settings.minIsr();
    }

    @Override
    public int isrSize() {
        return broker.partition.isr.length;
    }

    @Override
    public boolean isInIsr(int replica) {
        return Replicas.contains(broker.partition.isr, replica);
    }

    @Override
    public boolean isCaughtUp(int replica) {
        return broker.isCaughtUp(replica);
    }

    @Override
    public long logEndOffset() {
        return broker.log.size();
    }

    @Override
    public long nowMs() {
        return broker.cluster.nowMs;
    }

    @Override
    public long metadataTimeMs() {
        return broker.metadataTimeMs;
    }

    @Override
    public org.apache.kafka.metadata.observer.ObserverConfig supersededConfig() {
        return broker.superseded == null ? null : broker.superseded.resolved.config();
    }
}
