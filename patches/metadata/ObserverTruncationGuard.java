// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;
import java.util.Locale;
import java.util.function.Consumer;

/**
 * Decides what the local replica of a partition does with records that its leader lacks.
 *
 * <p>After a power loss or a disk replacement, a leader can return with fewer records than it acknowledged. An observer
 * may then hold the last copy.
 */
public final class ObserverTruncationGuard {
    public enum Truncation {
        /** Truncate, as Kafka does. */
        DISCARD,
        /** Save the records, then truncate. */
        SAVE,
        /** Save the records, keep the log and stop fetching, so that an operator can elect this replica. */
        SAVE_AND_STOP
    }

    /** The state of a stopped replica's tail, the records that its leader lacks. Only a SAVED tail can be released. */
    public enum Tail {
        SAVING,
        SAVED,
        /** Saving has failed. */
        UNSAVED,
        /** The cleaner may have removed older values of the tail's keys, which a truncation would not bring back. */
        COMPACTED
    }

    /** Where a replica has stopped. */
    public static final class Stop {
        public final int leaderEpoch;
        public final long from;
        private final Runnable resume;
        private final Consumer<Stop> retry;

        private Stop(int leaderEpoch, long from, Runnable resume, Consumer<Stop> retry) {
            this.leaderEpoch = leaderEpoch;
            this.from = from;
            this.resume = resume;
            this.retry = retry;
        }

        /** Returns the value of observer.state.diverged.TOPIC-PARTITION. */
        public String describe(Tail tail) {
            return leaderEpoch + ":" + from + ":" + tail.name().toLowerCase(Locale.ROOT);
        }
    }

    private static final int NO_EPOCH = -1;
    /** One of these configs exists from an unclean election until observerctl has finished the recovery. */
    private static final String[] RECOVERY_NOTES = {"observer.note.recovery.0", "observer.note.quorum-recovered"};

    private volatile int leaderEpoch = NO_EPOCH;
    private volatile boolean hasLeader;
    /** Since this epoch, the broker has seen every leader take over from its predecessor in a clean election. */
    private volatile int cleanSinceEpoch;
    private volatile Stop stop;

    /**
     * Call with every state of the partition, also while the local replica leads, under the partition's write lock.
     *
     * @param recovering whether the controller has marked the election as unclean (KIP-704)
     */
    public void onPartitionState(int newEpoch, boolean newHasLeader, boolean recovering) {
        if (newEpoch == leaderEpoch) return;
        boolean succeedsDirectly = newEpoch == leaderEpoch + 1 && hasLeader && newHasLeader;
        if (!succeedsDirectly || recovering) cleanSinceEpoch = newEpoch;
        leaderEpoch = newEpoch;
        hasLeader = newHasLeader;
    }

    /** Whether this broker has seen the current leader take over from its predecessor in a clean election. */
    public boolean isCleanSuccession() {
        return cleanSinceEpoch < leaderEpoch;
    }

    /**
     * Decides about records that the leader lacks.
     *
     * @param committed whether some are below the local high watermark
     * @param lastEpoch the leader epoch at the end of the local log
     * @param uncleanElection the topic's unclean.leader.election.enable
     * @param explainedByCompaction whether the leader lacks whole epochs, but no offset
     */
    public Truncation onDivergence(ObserverRoles roles, int brokerId, boolean committed, int lastEpoch,
                                   boolean uncleanElection, boolean explainedByCompaction) {
        // If Kafka has restarted the fetcher, this decision replaces the last one.
        stop = null;

        // A follower's high watermark trails the leader's, so records above it may have been acknowledged. They were not
        // if every leader since came straight from the ISR. With ZooKeeper, a broker can stay there across a power loss.
        boolean routine = lastEpoch >= cleanSinceEpoch && lastEpoch < leaderEpoch && !uncleanElection
            && roles.topic.config.isKRaft();
        if (!roles.isObserver(brokerId)) {
            // A full replica may have just been an observer, or may be the old leader returning after a failover.
            boolean needed = committed || isRecoveryOpen(roles.topic.config) && !routine;
            return needed && roles.topic.isConfigured() ? Truncation.SAVE : Truncation.DISCARD;
        }
        if (committed) {
            return uncleanElection || explainedByCompaction ? Truncation.SAVE : Truncation.SAVE_AND_STOP;
        }
        return routine ? Truncation.DISCARD : Truncation.SAVE;
    }

    /**
     * Whether the fetcher may go on with other partitions while the records are saved. It may not if the logs diverge
     * at the leader's log end: once that has passed this replica's, nothing would reveal the divergence any more.
     */
    public boolean mayDelayTruncation(int lastEpoch) {
        return lastEpoch != NO_EPOCH && lastEpoch < leaderEpoch;
    }

    /**
     * The replica stops fetching to keep its log. A release, or the next leader epoch, starts the fetcher again.
     *
     * @param from the offset from which the log differs from the leader's
     * @param resume truncates the log to that offset, and starts the fetcher
     * @param retry repeats a failed save, and releases a replica that was only waiting for it
     */
    public void onStop(int stoppedInEpoch, long from, Runnable resume, Consumer<Stop> retry) {
        stop = new Stop(stoppedInEpoch, from, resume, retry);
    }

    /** Returns null unless the replica is stopped. */
    public Stop stop() {
        Stop last = stop;
        return last != null && last.leaderEpoch == leaderEpoch ? last : null;
    }

    public boolean isStopped() {
        return stop() != null;
    }

    /** Drops the tail of a stopped replica. The caller must keep the leader from changing. */
    public void release(Stop released) {
        stop = null;
        released.resume.run();
    }

    /** Call periodically. The caller must keep the leader from changing. */
    public void retry() {
        Stop stopped = stop();
        if (stopped != null) stopped.retry.accept(stopped);
    }

    /** Whether a failed save prevents the truncation. Otherwise the replica rejoins, as it does on stock Kafka. */
    public boolean mustSave(ObserverRoles roles) {
        return roles.observers().length > 0 || isRecoveryOpen(roles.topic.config);
    }

    /** Whether a failover makes saving fail on purpose, so that replicas keep their logs for this leader epoch. */
    public boolean isHeld(ObserverRoles roles) {
        return roles.topic.settings.savedMaxBytes == 0 && isRecoveryOpen(roles.topic.config);
    }

    /** The leader has answered a fetch without an error. */
    public void onFetched() {
        stop = null;
    }

    private static boolean isRecoveryOpen(ObserverConfig config) {
        return Arrays.stream(RECOVERY_NOTES).anyMatch(config.configs::containsKey);
    }
}
