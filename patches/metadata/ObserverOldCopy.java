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
    /** The numbers are the last two arguments of {@link #keep}, and a random one. */
    private static final Pattern NAME = Pattern.compile("observer-old-copy-(\\d{1,18})-(\\d{1,9})-\\d+");

    /** False once the directory is known to have no old copy. */
    private volatile boolean mayExist = true;
    /** The first leader epoch in which the new log has caught up, and its latest end at such a moment. */
    private int caughtUpIn = -1;
    private long caughtUpAt;
    /** The path of an old copy whose records the present leader may lack, or null. */
    public volatile String unconfirmed;

    public static boolean existsIn(File dir) throws IOException {
        return Arrays.stream(list(dir)).anyMatch(name -> NAME.matcher(name).matches());
    }

    /** Call before emptying the log. The leader of the given epoch has all records that are valid, up to "end". */
    public synchronized void keep(File dir, long end, int leaderEpoch) throws IOException {
        mayExist = true;
        caughtUpIn = -1;
        Path copy = Files.createTempDirectory(dir.toPath(), "observer-old-copy-" + end + "-" + leaderEpoch + "-");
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
     * Call periodically. Any later leader may have lost records, so only an operator deletes the copy after a change.
     *
     * @param start where the new log starts
     * @param deletions tells which records the leaders have deleted
     */
    public synchronized void deleteIfReplaced(File dir, int leaderEpoch, long start, ObserverLogStart deletions)
        throws IOException {
        if (!mayExist) return;
        boolean found = false;
        String doubtful = null;
        for (String name : list(dir)) {
            Matcher copy = NAME.matcher(name);
            if (!copy.matches()) continue;
            found = true;
            long oldEnd = Long.parseLong(copy.group(1));
            int keptIn = Integer.parseInt(copy.group(2));
            File segments = new File(dir, name);
            boolean startsLate = start > deletions.get(dir) && start > firstOffset(segments);
            boolean isReplaced = caughtUpIn == keptIn && caughtUpAt >= oldEnd && !startsLate;
            if (isReplaced || oldEnd <= deletions.get(dir)) Utils.delete(segments);
            else if (leaderEpoch != keptIn || startsLate && caughtUpIn >= 0) doubtful = segments.getPath();
        }
        mayExist = found;
        unconfirmed = doubtful;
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
