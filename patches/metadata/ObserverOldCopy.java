// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.utils.Utils;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Keeps the segments of a log that starts over, until it has copied their records again or a leader has deleted them.
 * The leader may have lost them, or can lose them meanwhile. They are hard links in a subdirectory, which Kafka ignores.
 */
public final class ObserverOldCopy {
    /** What else allows deleting an old copy, besides that a leader has deleted its records. */
    public enum Check {
        /** Nothing. */
        NONE(""),
        /** The new log must have its keys. */
        KEYS("keys-"),
        /** The same, but a key can also be missing because it was deleted, and its tombstone has expired. */
        UNDELETED_KEYS("away-"),
        /** That comparison has found keys missing. Only an operator can tell why. */
        OPERATOR("deleted-");

        private final String label;

        Check(String label) {
            this.label = label;
        }
    }

    /** The name has the arguments of {@link #keep}, and a random number. */
    private static final Pattern NAME = Pattern.compile("observer-old-copy-(\\d{1,18})-(\\d{1,9})-(|keys-|away-|deleted-)\\d+");

    /** False once the directory is known to have no old copy. */
    private volatile boolean mayExist = true;
    /** The first leader epoch in which the new log has caught up, and its latest end at such a moment. */
    private volatile int caughtUpIn = -1;
    private volatile long caughtUpAt;
    /** A comparison that has found keys missing is repeated after this time. */
    private long nextComparisonNs = System.nanoTime();
    /** The path of an old copy whose records the present leader may lack, or null. */
    public volatile String unconfirmed;
    /** The path of an old copy that waits for {@link Check#OPERATOR}, or null. */
    public volatile String withDeletedKeys;

    public static boolean existsIn(File dir) throws IOException {
        return Arrays.stream(list(dir)).anyMatch(name -> NAME.matcher(name).matches());
    }

    /** Call before emptying the log. The leader of the given epoch should have all records that are valid, up to "end". */
    public synchronized void keep(File dir, long end, int leaderEpoch, Check check) throws IOException {
        mayExist = true;
        caughtUpIn = -1;
        Path copy = Files.createTempDirectory(dir.toPath(), "observer-old-copy-" + end + "-" + leaderEpoch + "-" + check.label);
        for (String segment : list(dir)) {
            if (segment.endsWith(".log")) Files.createLink(copy.resolve(segment), dir.toPath().resolve(segment));
        }
    }

    /** The newer values of the old keys can lie anywhere in the leader's log, so only a complete copy replaces them. */
    public void onAppended(int leaderEpoch, long logEnd, long leaderHighWatermark) {
        if (!mayExist || logEnd < leaderHighWatermark) return;
        synchronized (this) {
            if (caughtUpIn < 0) caughtUpIn = leaderEpoch;
            if (caughtUpIn == leaderEpoch) caughtUpAt = logEnd;
        }
    }

    /**
     * Call periodically. Any later leader may have lost records, so a copy stays after a change, unless that leader
     * must have its keys and does.
     *
     * @param start where the new log starts
     * @param isCompacted if the topic no longer is, a newer record does not replace an old one with the same key
     * @param deletions tells which records the leaders have deleted
     */
    public void deleteIfReplaced(File dir, int leaderEpoch, long start, long highWatermark, boolean isCompacted,
                                 ObserverLogStart deletions) throws IOException {
        if (!mayExist) return;
        String[] names;
        synchronized (this) { // the fetcher needs this lock, so the copies are read and deleted without it
            names = list(dir);
            mayExist = Arrays.stream(names).anyMatch(name -> NAME.matcher(name).matches());
        }

        String doubtful = null;
        String compared = null;
        for (String name : names) {
            Matcher copy = NAME.matcher(name);
            if (!copy.matches()) continue;
            long oldEnd = Long.parseLong(copy.group(1));
            int keptIn = Integer.parseInt(copy.group(2));
            File segments = new File(dir, name);
            Check check = Arrays.stream(Check.values()).filter(value -> value.label.equals(copy.group(3))).findAny().get();
            boolean hasCaughtUp = (caughtUpIn == keptIn || caughtUpIn >= 0 && check == Check.KEYS) && caughtUpAt >= oldEnd;
            boolean isOutOfReach =
                check == Check.NONE || !isCompacted || start > deletions.get(dir) && start > firstOffset(segments);
            if (oldEnd <= deletions.get(dir)) {
                Utils.delete(segments);
            } else if (check == Check.OPERATOR) {
                compared = segments.getPath();
            } else if (isOutOfReach || !hasCaughtUp) {
                if (leaderEpoch != keptIn || isOutOfReach && caughtUpIn >= 0) doubtful = segments.getPath();
            } else {
                Keys keys = compare(segments, start, oldEnd, dir, highWatermark);
                if (keys == Keys.PRESENT) Utils.delete(segments);
                else if (keys == Keys.UNKNOWN || check == Check.KEYS) doubtful = segments.getPath();
                else compared = leaveToOperator(segments.toPath());
            }
        }
        unconfirmed = doubtful;
        withDeletedKeys = compared;
    }

    private enum Keys { PRESENT, MISSING, UNKNOWN }

    /** Spends at most 1% of the time on repeated comparisons. One can fail while the cleaner replaces a segment. */
    private Keys compare(File segments, long start, long oldEnd, File dir, long highWatermark) {
        long startNs = System.nanoTime();
        if (startNs - nextComparisonNs < 0) return Keys.UNKNOWN;
        Keys keys = Keys.MISSING;
        try {
            if (!ObserverKeys.areMissing(segments, start, oldEnd, dir, highWatermark)) return Keys.PRESENT;
        } catch (IOException | RuntimeException e) {
            ObserverIds.LOG.warn("Cannot compare {} with the present log: {}", segments, e.toString());
            keys = Keys.UNKNOWN;
        }
        nextComparisonNs = startNs + 100 * (System.nanoTime() - startNs);
        return keys;
    }

    private static String leaveToOperator(Path segments) throws IOException {
        String name = segments.getFileName().toString().replace(Check.UNDELETED_KEYS.label, Check.OPERATOR.label);
        return Files.move(segments, segments.resolveSibling(name)).toString();
    }

    private static long firstOffset(File segments) throws IOException {
        return Arrays.stream(list(segments)).filter(name -> name.matches("\\d{20}\\.log"))
            .mapToLong(name -> Long.parseLong(name.substring(0, 20))).min().orElse(Long.MAX_VALUE);
    }

    private static String[] list(File dir) throws IOException {
        String[] names = dir.list();
        if (names == null) throw new IOException("Cannot list " + dir);
        return names;
    }
}
