// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.observer.ObserverLineage.Verdict;

import java.util.Arrays;
import java.util.Locale;
import java.util.function.Consumer;

/**
 * Decides what the local replica of a partition does with records that its leader lacks.
 *
 * <p>After a power loss or a disk replacement, a leader can return with fewer records than it acknowledged. An observer
 * may then hold the last copy, so it saves the diverged records (its "tail") and stops fetching. An operator can then
 * elect the observer, or approve the truncation, which the code calls a "release".
 */
public final class ObserverTruncationGuard {
    public enum Truncation {
        /** Truncate, as Kafka does. */
        DISCARD,
        /** Try to save the records as uncommitted ones, which are not reported as a loss. Truncate in any case. */
        SAVE_UNCOMMITTED,
        /** Save the records, then truncate. */
        SAVE,
        /** Save the records, keep the log and stop fetching, so that an operator can elect this replica. */
        SAVE_AND_STOP
    }

    /** The state of a stopped replica's diverged records. An approval takes effect only in the state SAVED. */
    public enum Tail {
        SAVING,
        SAVED,
        /** Saving has failed. */
        UNSAVED,
        /** The cleaner may have removed older values of the tail's keys, which a truncation would not bring back. */
        COMPACTED
    }

    /** The leader epoch in which a replica stopped fetching, and the offset at which its log diverges. */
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
    private volatile boolean isCleanSuccession;
    /** Since this epoch, every leader is known to have taken over from its predecessor in a clean election. */
    private volatile int cleanSinceEpoch;
    private volatile Stop stop;
    private volatile boolean guardsFullReplica;

    /**
     * Call on every partition state change, on both leaders and followers, under the partition's write lock.
     *
     * @param recovering whether the controller has marked the election as unclean (KIP-704)
     * @param leads whether this broker is the new leader. If so, it cannot have missed an unclean election in the
     *     epochs that it has not seen, because that would have removed it from the ISR.
     */
    public void onPartitionState(int newEpoch, boolean newHasLeader, boolean recovering, boolean leads) {
        if (newEpoch == leaderEpoch) return;
        boolean isClean = hasLeader && newHasLeader && !recovering;
        isCleanSuccession = isClean && newEpoch == leaderEpoch + 1;
        if (!isCleanSuccession && !(isClean && leads)) cleanSinceEpoch = newEpoch;
        leaderEpoch = newEpoch;
        hasLeader = newHasLeader;
    }

    /**
     * Call on every partition state change on a follower. While an observer is in the ISR, full replicas are guarded
     * too, whichever replica leads:
     *
     * <ol>
     * <li>The full replicas fail in turn, and the promoted observer becomes the leader.
     * <li>It loses its last records in a power failure, and is elected again.
     * <li>A full replica that never had those records returns, catches up, and takes over from the observer.
     * <li>The full replicas that have the records return.
     * </ol>
     *
     * <p>A replica that has stopped remains guarded, because the observer must be stopped for the election.
     */
    public void onFollower(boolean hasObserverInIsr) {
        guardsFullReplica = hasObserverInIsr || guardsFullReplica && stop != null;
    }

    /**
     * Whether a replica stops fetching instead of truncating committed records. During a recovery, an operator has
     * chosen the leader, so a full replica only saves them.
     */
    public boolean guards(ObserverRoles roles, int brokerId) {
        return roles.isObserver(brokerId) || guardsFullReplica && !isRecoveryOpen(roles.topic.config);
    }

    /** Whether this broker has seen the current leader take over from its predecessor in a clean election. */
    public boolean isCleanSuccession() {
        return isCleanSuccession;
    }

    /** In KRaft mode, the leader has all records that were committed in this leader epoch or later. */
    public int cleanSinceEpoch() {
        return cleanSinceEpoch;
    }

    /**
     * Decides what to do with local records that the leader lacks.
     *
     * @param committed whether any of those records are below the local high watermark
     * @param lastEpoch the leader epoch at the end of the local log
     * @param uncleanElection the topic's unclean.leader.election.enable
     * @param explainedByCompaction whether compaction, rather than data loss, can explain why the leader lacks an epoch
     * @param verdict the result of {@link ObserverLineage#judge}
     */
    public Truncation onDivergence(ObserverRoles roles, int brokerId, boolean committed, int lastEpoch,
                                   boolean uncleanElection, boolean explainedByCompaction, Verdict verdict) {
        // If Kafka has restarted the fetcher, this decision replaces the last one.
        stop = null;

        if (committed && guards(roles, brokerId)) {
            return uncleanElection || explainedByCompaction ? Truncation.SAVE : Truncation.SAVE_AND_STOP;
        }
        boolean routine = !uncleanElection && isRoutine(roles.topic.config, lastEpoch, verdict);
        if (!roles.isObserver(brokerId)) {
            // A full replica may have just been an observer, or may be the old leader returning after a failover.
            boolean needed = committed || isRecoveryOpen(roles.topic.config) && !routine;
            return needed && roles.topic.isConfigured() ? Truncation.SAVE : Truncation.DISCARD;
        }
        if (routine) return Truncation.DISCARD;
        // A recovery examines all diverged records itself. After a quorum recovery, leader epochs may also repeat.
        boolean isHarmless = verdict == Verdict.UNCOMMITTED && !isRecoveryOpen(roles.topic.config);
        return isHarmless ? Truncation.SAVE_UNCOMMITTED : Truncation.SAVE;
    }

    /**
     * Whether records above the high watermark need no copy. A follower's high watermark trails the leader's, so they
     * may have been acknowledged. Clean elections rule that out, unless a broker has lost records in a power failure
     * and remained in the ISR. ZooKeeper permits that. KRaft does so only if the broker registers before it is fenced.
     */
    private boolean isRoutine(ObserverConfig config, int lastEpoch, Verdict verdict) {
        return config.isKRaft() && lastEpoch >= cleanSinceEpoch && lastEpoch < leaderEpoch
            && verdict != Verdict.POSSIBLY_LOST;
    }

    /**
     * Whether the truncation may be postponed while the records are saved. This requires a newer leader epoch. Within
     * one epoch, the divergence becomes undetectable as soon as the leader's log grows past the end of the local log.
     */
    public boolean mayDelayTruncation(int lastEpoch) {
        return lastEpoch != NO_EPOCH && lastEpoch < leaderEpoch;
    }

    /**
     * Records that the replica has stopped fetching. It resumes after {@link #release}, or in the next leader epoch.
     *
     * @param from the offset from which the log differs from the leader's
     * @param resume truncates the log to that offset, and starts the fetcher
     * @param retry repeats a failed save, and resumes the replica if it stopped only because of that failure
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

    /** Truncates a stopped replica and resumes fetching. The caller must prevent concurrent leader changes. */
    public void release(Stop released) {
        stop = null;
        released.resume.run();
    }

    /** Retries a failed save. Call periodically, while preventing concurrent leader changes. */
    public void retry() {
        Stop stopped = stop();
        if (stopped != null) stopped.retry.accept(stopped);
    }

    /** Whether the replica must keep its log if saving fails. If false, it truncates as in unpatched Kafka. */
    public boolean mustSave(ObserverRoles roles) {
        return roles.observers.length > 0 || isRecoveryOpen(roles.topic.config);
    }

    /** Call when the leader has answered a fetch without an error. */
    public void onFetched() {
        stop = null;
    }

    public static boolean isRecoveryOpen(ObserverConfig config) {
        return Arrays.stream(RECOVERY_NOTES).anyMatch(config.configs::containsKey);
    }
}
