// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.message.OffsetForLeaderEpochResponseData.EpochEndOffset;
import org.apache.kafka.metadata.observer.ObserverReleases.Election;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.Comparator;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Enforces one rule for the local replica of a partition: while the cluster has an observer list, it deletes no
 * committed records unless an operator has given them up.
 *
 * <p>After a power loss or a disk replacement, a leader can lack committed records. Kafka would truncate the followers
 * to match it. A guarded replica stops instead, and records that in the file observer-refusal. It then neither fetches
 * nor truncates, until it is elected or {@link ObserverReleases} has a decision that covers its records.
 *
 * <p>Only the replica's fetcher changes the refusal. Kafka removes that fetcher before it changes the leader.
 */
public final class ObserverTruncationGuard {
    /** The local log. */
    public interface Log {
        /** Returns TOPIC_ID:PARTITION. */
        String partition();
        File dir();
        long endOffset();
        long highWatermark();
        /** Returns -1 if the log has no leader epochs. */
        int lastEpoch();
        /** Returns this log's answer to OffsetsForLeaderEpoch. */
        EpochEndOffset endOfEpoch(int epoch);
        /** Whether there is a record in [from, until). */
        boolean hasRecords(long from, long until);
        boolean isCompacted();
        boolean allowsUncleanElections();
        /** Starts over; see {@link ObserverOldCopy#keep}. */
        void empty(long end, ObserverOldCopy.Check check);
    }

    /** The broker that the replica follows. */
    public interface Leader {
        int id();
        int epoch();
        /** Whether the leader has a record in [from, until). Empty until it has answered that question. */
        Optional<Boolean> hasRecords(long from, long until);
    }

    /** The content of the file is LEADER_EPOCH:FORK:LAST_EPOCH. LAST_EPOCH is the log's, at the time of the refusal. */
    private static final Pattern REFUSAL = Pattern.compile("(\\d{1,9}):(\\d{1,18}):(\\d{1,9})\n");
    private static final long NOT_STOPPED = Long.MAX_VALUE;
    /** The fork of a damaged file, until the leader has answered. */
    private static final long UNKNOWN = -1;
    private static final int NEVER = Integer.MIN_VALUE;

    private final int brokerId;
    private final Log log;
    private final ObserverGaps gaps;
    private volatile boolean isLoaded;

    /**
     * The highest high watermark that this log has had. Kafka's own is not enough: it is five seconds old after a
     * crash, and a follower lowers it to that of a leader that has restarted.
     */
    private volatile long committed;
    private final ObserverCell storedCommitted = new ObserverCell("observer-committed");

    /** The first offset that a leader has lacked, and the leader epoch in which this replica has stopped. */
    private volatile long fork = NOT_STOPPED;
    private volatile int stoppedIn;
    /** The file that has the current refusal. Null if it could not be written. */
    private volatile File savedTo;

    /** The leader epoch in which a decision has applied. It covers the remaining rounds of that truncation. */
    private volatile int givenUpIn = NEVER;
    /** The last epoch that this log may share with the leader of the epoch askIn; see {@link #epochToCompare}. */
    private volatile int askFor;
    private volatile int askIn = NEVER;
    /** The election whose log this replica has last asked about, the leader epoch then, and whether the answer is due. */
    private volatile Election checkedElection;
    private volatile int electionCheckedIn = NEVER;
    private volatile boolean isCheckingElection;

    /** The last leader epoch in which an unfinished copy has asked for the records that its gaps depend on. */
    private volatile int gapsCheckedIn = NEVER;
    private volatile boolean leaderLacksThem;

    public ObserverTruncationGuard(int brokerId, Log log, ObserverGaps gaps) {
        this.brokerId = brokerId;
        this.log = log;
        this.gaps = gaps;
    }

    /** Call once the log exists, with the high watermark of Kafka's checkpoint. */
    public void load() {
        setCommitted(Math.min(Math.max(storedCommitted.get(log.dir()), log.highWatermark()), log.endOffset()));
        if (file().exists()) readRefusal();
        isLoaded = true;
    }

    public void onHighWatermark(long offset) {
        if (isLoaded && (offset > committed || committed > log.endOffset())) setCommitted(offset);
    }

    private void setCommitted(long offset) {
        committed = offset;
        if (offset != storedCommitted.get(log.dir())) storedCommitted.set(log.dir(), offset);
    }

    public boolean isStopped() {
        return fork != NOT_STOPPED;
    }

    /** Whether the replica has to compare epochs with its leader before it fetches. */
    public boolean mustCompareEpochs() {
        return isStopped() || isUnfinished() || isCheckingElection;
    }

    /** See {@link ObserverGaps}. Such a copy fetches from a new leader only after it has compared epochs with it. */
    public boolean isUnfinished() {
        return isLoaded && log.endOffset() < gaps.end(log.dir());
    }

    private boolean mustCheckGaps(int leaderEpoch) {
        return gapsCheckedIn != leaderEpoch && isUnfinished() && log.lastEpoch() >= 0 && gaps.epoch(log.dir()) < leaderEpoch;
    }

    public long committed() {
        return committed;
    }

    /** Returns the offset from which a stopped replica has records that a leader has lacked. */
    public long fork() {
        return Math.max(fork, 0);
    }

    /**
     * Returns the epoch that the fetcher asks the leader about. Kafka finds a fork in several rounds, and truncates
     * after each (KIP-279). A stopped replica goes through the same rounds without truncating.
     */
    public int epochToCompare(int leaderEpoch, int lastEpoch) {
        if (mustCheckGaps(leaderEpoch)) return gaps.epoch(log.dir());
        return askIn == leaderEpoch ? askFor : lastEpoch;
    }

    /**
     * Decides whether the replica may truncate its log to match the leader's. If not, the fetcher asks again later.
     *
     * @param answer the leader's last epoch up to the one that was compared, and its end offset. Both can be -1.
     */
    public boolean mayTruncate(Leader leader, EpochEndOffset answer) {
        int leaderEpoch = leader.epoch();
        if (mustCheckGaps(leaderEpoch)) {
            // An answer about an earlier epoch describes other records at those offsets.
            leaderLacksThem = answer.leaderEpoch() != gaps.epoch(log.dir()) || answer.endOffset() < gaps.end(log.dir());
            gapsCheckedIn = leaderEpoch;
            return false;
        }

        askIn = NEVER;
        if (isCheckingElection) { // this answer says nothing about where the two logs differ
            isCheckingElection = false;
            if (electionCheckedIn == leaderEpoch && checkedElection.endsAt(answer.leaderEpoch(), answer.endOffset()))
                givenUpIn = leaderEpoch;
            return false;
        }

        long leaderEnd = answer.endOffset() >= 0 ? answer.endOffset() : Math.min(fork(), log.endOffset());
        EpochEndOffset own = log.endOfEpoch(answer.leaderEpoch());
        long from = Math.min(leaderEnd, own.endOffset() >= 0 ? own.endOffset() : log.endOffset());
        boolean hasEarlierRound = 0 <= own.leaderEpoch() && own.leaderEpoch() < answer.leaderEpoch();
        boolean hasInvalidGaps =
            gapsCheckedIn == leaderEpoch && leaderLacksThem || from < Math.min(log.endOffset(), gaps.end(log.dir()));

        // Old message formats have no epochs. If such a log were kept, the leader's records would be appended to it.
        boolean isGuarded = ObserverConfig.hasList() && !log.allowsUncleanElections() && log.lastEpoch() >= 0;
        if (isStopped() || isGuarded) {
            boolean isAccepted = ObserverReleases.current().isAccepted(brokerId, log.partition(), leaderEpoch);
            if (isAccepted) givenUpIn = leaderEpoch;
            boolean isGivenUp = givenUpIn == leaderEpoch;

            Election election = lastElection(leader);
            boolean isUnchecked = election != null && (election != checkedElection || electionCheckedIn != leaderEpoch);
            if (!isGivenUp && isUnchecked && (isStopped() || from < committed)) {
                checkedElection = election;
                electionCheckedIn = leaderEpoch;
                isCheckingElection = true;
                askNext(leaderEpoch, election.epoch);
                return false;
            }

            Optional<Boolean> isLoss = isGivenUp ? Optional.of(false) : hasLost(leader, from, leaderEnd);
            if (!isLoss.isPresent()) return false;
            if (isLoss.get()) {
                if (hasEarlierRound) askNext(leaderEpoch, own.leaderEpoch());
                stop(leaderEpoch, from);
                return false;
            }

            // Compaction can also hide a fork from the leader. And a cleaner, here or on the broker that this log was
            // copied from, may have removed older values in favor of the records that are given up.
            boolean mayHideFork = fork() < from && (election == null || !election.endsAt(answer.leaderEpoch(), leaderEnd));
            boolean removesCommitted = log.hasRecords(from, committed);
            if (hasInvalidGaps || log.isCompacted() && (mayHideFork || removesCommitted)) {
                if (isGivenUp && hasEarlierRound) { // an empty log could no longer find the fork
                    askNext(leaderEpoch, own.leaderEpoch());
                    return false;
                }
                // Nothing proves that a leader's gap has had these records, so only an operator may delete them.
                ObserverOldCopy.Check check = removesCommitted && !isGivenUp ? ObserverOldCopy.Check.NONE : ObserverOldCopy.Check.KEYS;
                // An elected log can contain records beyond the fork, so the old copy ends there only after accept-loss.
                log.empty(isAccepted && log.isCompacted() ? Math.min(from, fork()) : isGivenUp ? from : committed, check);
            }
            resume();
        }
        if (from < committed) setCommitted(Math.min(from, log.endOffset()));
        if (hasInvalidGaps || log.lastEpoch() < 0 || !isGuarded) gaps.clear(log.dir());
        leaderLacksThem = false;
        return true;
    }

    private void askNext(int leaderEpoch, int epoch) {
        askFor = epoch;
        askIn = leaderEpoch;
    }

    /**
     * Whether the leader has lost committed records after the offset "from". It has no later epoch before leaderEnd.
     * That is harmless if it has nothing in between, because a copy of a compacted log can lack whole epochs. In any
     * other log, such a gap is what a power loss has left of an unflushed segment.
     */
    private Optional<Boolean> hasLost(Leader leader, long from, long leaderEnd) {
        if (isStopped() || log.hasRecords(leaderEnd, committed)) return Optional.of(true);
        if (!log.hasRecords(from, committed)) return Optional.of(false);
        return log.isCompacted() ? leader.hasRecords(from, leaderEnd) : Optional.of(true);
    }

    /** Returns the last election that may have given up this log's end, or null. None covers a later loss. */
    private Election lastElection(Leader leader) {
        return ObserverReleases.current().electionsOf(log.partition()).stream()
            .filter(election -> log.lastEpoch() <= election.epoch && election.hasTakenPlace(leader.id(), leader.epoch()))
            .filter(election -> !isStopped() || stoppedIn <= election.epoch || election.isConfirmed() && fork >= election.end)
            .max(Comparator.comparingInt(election -> election.epoch)).orElse(null);
    }

    private File file() {
        return new File(log.dir(), "observer-refusal");
    }

    /** Starts a refusal, or lowers its fork. The file is written again until that succeeds. */
    private void stop(int leaderEpoch, long from) {
        boolean isNews = from < log.endOffset() && (from < fork || fork == UNKNOWN);
        if (!isStopped()) stoppedIn = leaderEpoch;
        if (isNews) {
            fork = from;
            ObserverIds.LOG.error("The leader of {} has lost records after {}. This replica keeps its own up to {}, and " +
                "stops fetching. Run 'observerctl status' for the next steps.", log.dir().getName(), from, log.endOffset());
        }
        if (!isNews && (fork == UNKNOWN || file().equals(savedTo) && file().exists())) return;

        try {
            savedTo = null;
            byte[] text = (stoppedIn + ":" + fork + ":" + log.lastEpoch() + "\n").getBytes(StandardCharsets.UTF_8);
            Files.write(file().toPath(), text, StandardOpenOption.CREATE, StandardOpenOption.TRUNCATE_EXISTING,
                StandardOpenOption.SYNC);
            savedTo = file();
        } catch (IOException e) {
            if (isNews) ObserverIds.LOG.warn("Cannot write {}: {}", file(), e.toString());
        }
    }

    /** A damaged file stops the replica too. It is obsolete if the records have expired, or other jars deleted them. */
    private void readRefusal() {
        fork = UNKNOWN;
        int lastEpoch = Integer.MAX_VALUE;
        try {
            boolean isReadable = file().isFile() && file().length() < 100;
            String text = isReadable ? new String(Files.readAllBytes(file().toPath()), StandardCharsets.UTF_8) : "";
            Matcher fields = REFUSAL.matcher(text);
            if (!fields.matches()) throw new IOException("its content is invalid");
            stoppedIn = Integer.parseInt(fields.group(1));
            fork = Long.parseLong(fields.group(2));
            lastEpoch = Integer.parseInt(fields.group(3));
            savedTo = file();
        } catch (IOException e) {
            ObserverIds.LOG.warn("Cannot read {}: {}", file(), e.toString());
        }
        if (log.lastEpoch() > lastEpoch || !log.hasRecords(fork(), log.endOffset())) resume();
    }

    public void onElected() {
        if (isUnfinished()) gaps.clear(log.dir());
        resume();
    }

    private void resume() {
        if (!isStopped()) return;
        ObserverIds.LOG.info("The replica of {} is no longer stopped", log.dir().getName());
        if (!file().delete() && file().exists()) ObserverIds.LOG.warn("Cannot delete {}", file());
        fork = NOT_STOPPED;
        askIn = NEVER;
    }
}
