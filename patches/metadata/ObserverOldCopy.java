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
 * Keeps the segments of a compacted log that starts over, until it has copied their records again. The leader may have
 * the only other copy, and can lose it meanwhile. The segments are hard links in a subdirectory, which Kafka ignores.
 */
public final class ObserverOldCopy {
    /** The log that replaces the old copy. */
    public interface Log {
        long endOffset();
        /** Whether the log has a record of this leader epoch, at or after this offset. */
        boolean hasRecordOf(int epoch, long offset);
    }

    /** The numbers are the arguments of {@link #keep}, and a random one. */
    private static final Pattern NAME = Pattern.compile("observer-old-copy-(\\d{1,9})-(\\d{1,18})-(\\d{1,9})-\\d+");

    /** False once the directory is known to have no old copy. */
    private boolean mayExist = true;
    /** The high watermark in the last fetch response since the log has started over. */
    public volatile long leaderHighWatermark = Long.MAX_VALUE;
    /** The path of an old copy whose records the present leader may lack, or null. */
    public volatile String unconfirmed;

    public static boolean existsIn(File dir) throws IOException {
        return Arrays.stream(list(dir)).anyMatch(name -> NAME.matcher(name).matches());
    }

    /**
     * Call before emptying the log. Its valid records have at most the given epoch, and end at the given offset. The
     * leader of leaderEpoch has all of them.
     */
    public synchronized void keep(File dir, int epoch, long end, int leaderEpoch) throws IOException {
        mayExist = true;
        leaderHighWatermark = Long.MAX_VALUE;
        Path copy = Files.createTempDirectory(dir.toPath(), "observer-old-copy-" + epoch + "-" + end + "-" + leaderEpoch + "-");
        for (String segment : list(dir)) {
            if (segment.endsWith(".log")) Files.createLink(copy.resolve(segment), dir.toPath().resolve(segment));
        }
    }

    /**
     * Call periodically. The new log must have caught up, because the newer values of the old keys can lie anywhere in
     * it. A later leader may have lost the old records, so the new log then also needs the last of them, or a later one
     * of its epoch.
     */
    public synchronized void deleteIfReplaced(File dir, int leaderEpoch, Log log) throws IOException {
        if (!mayExist) return;
        boolean found = false;
        String doubtful = null;
        for (String name : list(dir)) {
            Matcher copy = NAME.matcher(name);
            if (!copy.matches()) continue;
            found = true;
            long oldEnd = Long.parseLong(copy.group(2));
            boolean hasSameLeader = leaderEpoch == Integer.parseInt(copy.group(3));
            boolean isReplaced = log.endOffset() >= Math.max(oldEnd, leaderHighWatermark) &&
                (hasSameLeader || log.hasRecordOf(Integer.parseInt(copy.group(1)), oldEnd - 1));
            if (oldEnd == 0 || isReplaced) Utils.delete(new File(dir, name));
            else if (!hasSameLeader) doubtful = new File(dir, name).getPath();
        }
        mayExist = found;
        unconfirmed = doubtful;
    }

    private static String[] list(File dir) throws IOException {
        String[] names = dir.list();
        if (names == null) throw new IOException("Cannot list " + dir);
        return names;
    }
}
