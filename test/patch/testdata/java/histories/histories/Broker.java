/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;

import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;

/**
 * A broker with its replica of the partition. It knows what the controller last told it. This class models stock
 * Kafka, and asks {@link PatchedReplica} where the patch has hooks.
 */
final class Broker {
    private static final int UNKNOWN = -1;

    final int id;
    final Cluster cluster;
    /** Null on an unpatched release. */
    private PatchedReplica patch;
    private final Settings settings;
    private final Set<LeaderHook> hooks;
    private final boolean avoidsStaleOffsets;

    boolean running = true;
    /** Whether the broker reaches the controller. */
    boolean connected = true;
    boolean stoppedCleanly;
    /**
     * Counts restarts and deletions of the replica. A fetch from before either cannot expand the ISR: the controller
     * rejects the stale broker epoch or partition epoch.
     */
    private int incarnation;
    private boolean restarted;

    /** The ids of the records. */
    final List<Integer> log = new ArrayList<>();
    /** Every record that has ever been in the log. */
    final BitSet everHeld = new BitSet();
    /** The newest leader epoch in the log. A leader's counts even without a record. */
    private int lastEpoch;
    /** The records that a power loss or a new disk took. */
    final Set<Integer> lostRecords = new HashSet<>();
    /** The records in *.saved.log files, which are flushed and outlive the replica. */
    final Set<Integer> savedRecords = new HashSet<>();
    int highWatermark;
    private int recoveryPoint;
    private int highWatermarkCheckpoint;
    /** Whether an observer has stopped fetching, to keep its records. */
    boolean latched;

    PartitionRegistration partition;
    ObserverConfig observers = ObserverConfig.NONE;
    /** The previous configuration, while the broker has a new one but not yet the partition that goes with it. */
    ObserverConfig superseded;
    long metadataTimeMs;
    /** When the broker learned of each leader epoch. */
    final NavigableMap<Integer, Long> epochTimes = new TreeMap<>();

    /** What a leader knows about its followers. */
    private final int[] followerEnd = new int[Cluster.BROKERS + 1];
    private final int[] followerIncarnation = new int[Cluster.BROKERS + 1];
    private int epochStart;

    Broker(int id, Cluster cluster, Settings settings, Scope scope, PartitionRegistration partition) {
        this.id = id;
        this.cluster = cluster;
        this.settings = settings;
        hooks = scope.hooks();
        avoidsStaleOffsets = scope.avoided().contains(UpstreamDefect.STALE_FOLLOWER_OFFSET);
        this.partition = partition;
        Arrays.fill(followerEnd, UNKNOWN);
        if (!hooks.isEmpty()) {
            patch = PatchedReplica.create(this, settings, hooks);
            patch.onPartitionState(true);
        }
    }

    boolean leads() {
        return running && partition.leader == id;
    }

    boolean isObserver() {
        return isObserver(id);
    }

    boolean isObserver(int broker) {
        return observers.isObserver(broker, partition);
    }

    private boolean isUnderMinIsr() {
        return partition.isr.length < Math.min(settings.minIsr(), partition.replicas.length);
    }

    /** Applies the controller's metadata. Returns whether the broker now leads in a new epoch, or after a restart. */
    boolean learn(PartitionRegistration newPartition, ObserverConfig newObservers) {
        boolean skippedEpoch = newPartition.leaderEpoch > partition.leaderEpoch + 1;
        boolean led = !restarted && partition.leader == id && !(skippedEpoch && avoidsStaleOffsets);
        boolean newEpoch = restarted || partition.leaderEpoch != newPartition.leaderEpoch;
        restarted = false;
        partition = newPartition;
        observers = newObservers;
        superseded = null;
        metadataTimeMs = cluster.nowMs;
        if (!Replicas.contains(partition.replicas, id)) {
            cut(0);
            lostRecords.clear();
            incarnation++;
        }
        if (newEpoch) {
            latched = false;
            epochStart = log.size();
            epochTimes.putIfAbsent(partition.leaderEpoch, cluster.nowMs);
            lastEpoch = leads() ? partition.leaderEpoch : lastEpoch;
        }
        if (patch != null) {
            patch.onPartitionState(newEpoch);
        }
        for (int broker = 1; broker <= Cluster.BROKERS; broker++) {
            if (newEpoch && !led || !Replicas.contains(partition.replicas, broker)) {
                followerEnd[broker] = UNKNOWN;
            }
        }
        advanceHighWatermark();
        return newEpoch && leads();
    }

    boolean acceptsAcksAll() {
        return !isUnderMinIsr() && (patch == null || patch.acceptsAcksAll());
    }

    void append(int record) {
        log.add(record);
        everHeld.set(record);
        advanceHighWatermark();
    }

    /** The high watermark moves to what all in-sync replicas have, unless there are fewer than min.insync.replicas. */
    private void advanceHighWatermark() {
        if (!leads() || isUnderMinIsr()) {
            return;
        }
        int end = log.size();
        for (int replica : partition.isr) {
            end = Math.min(end, replica == id ? log.size() : followerEnd[replica]);
        }
        if (end > highWatermark && (patch == null || patch.mayCommit())) {
            cluster.checker().commits(this);
            highWatermark = end;
        }
    }

    /** Answers a fetch request with up to limit records. Returns whether it changed anything. */
    boolean answerFetch(Broker follower, int limit) {
        boolean news = followerEnd[follower.id] != follower.log.size()
            || followerIncarnation[follower.id] != follower.incarnation;
        followerEnd[follower.id] = follower.log.size();
        followerIncarnation[follower.id] = follower.incarnation;
        if (patch != null) {
            patch.onFetch(follower.id, follower.log.size());
        }
        advanceHighWatermark();
        int from = follower.log.size();
        for (int record : log.subList(from, from + Math.min(limit, log.size() - from))) {
            follower.log.add(record);
            follower.everHeld.set(record);
            follower.lastEpoch = cluster.epochOf(record);
            follower.lostRecords.remove(record);
            news = true;
        }
        int watermark = Math.max(follower.highWatermark, Math.min(highWatermark, follower.log.size()));
        news |= watermark != follower.highWatermark;
        follower.highWatermark = watermark;
        return news;
    }

    /** Reports whether a leader asks the controller to add a follower to the ISR. */
    boolean wantsInIsr(Broker follower) {
        int end = followerEnd[follower.id];
        return !Replicas.contains(partition.isr, follower.id)
            && followerIncarnation[follower.id] == follower.incarnation
            && end >= highWatermark && end >= epochStart && end != UNKNOWN
            && (patch == null || patch.mayJoin(follower.id));
    }

    void proposesToAdd(int follower) {
        if (patch != null) {
            patch.onJoin(follower);
        }
    }

    /** The answer once replica.lag.time.max.ms has passed. */
    boolean isCaughtUp(int follower) {
        return followerEnd[follower] == log.size();
    }

    /** Returns the ISR that a leader proposes in order to demote observers or to hand over, or null. */
    List<Integer> demotion() {
        return patch == null ? null : patch.demotion();
    }

    /**
     * Truncates the log to what it has in common with the leader's. Returns false if the truncation guard keeps the
     * records.
     */
    boolean truncateTo(int end, Checker checker) {
        latched = patch != null && patch.guard(end, lastEpoch);
        if (latched) {
            return false;
        }
        checker.truncates(this, end);
        cut(end);
        return true;
    }

    private void cut(int end) {
        log.subList(end, log.size()).clear();
        lastEpoch = end == 0 ? UNKNOWN : cluster.epochOf(log.get(end - 1));
        highWatermark = Math.min(highWatermark, end);
        recoveryPoint = Math.min(recoveryPoint, end);
        highWatermarkCheckpoint = Math.min(highWatermarkCheckpoint, end);
    }

    void flush() {
        recoveryPoint = log.size();
        highWatermarkCheckpoint = highWatermark;
    }

    /** Discards unflushed records. */
    void losePower() {
        lostRecords.addAll(log.subList(recoveryPoint, log.size()));
        cut(recoveryPoint);
    }

    void replaceDisk() {
        lostRecords.addAll(log);
        savedRecords.clear();
        cut(0);
    }

    /** Starts the broker again, with what it kept. */
    void restart() {
        running = true;
        connected = true;
        incarnation++;
        restarted = true;
        highWatermark = highWatermarkCheckpoint;
        patch = patch == null ? null : PatchedReplica.create(this, settings, hooks);
    }
}
