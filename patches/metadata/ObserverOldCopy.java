// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.utils.Utils;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.IntToLongFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Keeps the segments of a compacted log that starts over, until it has copied their records again. The leader may have
 * the only other copy, and can lose it meanwhile. The segments are hard links in a subdirectory, which Kafka ignores.
 */
public final class ObserverOldCopy {
    private static final Pattern NAME = Pattern.compile("observer-old-copy-(\\d{1,9})-(\\d{1,18})-\\d+");

    /** False once the directory is known to have no old copy. */
    private boolean mayExist = true;

    /** Call before emptying the log. Its valid records end at the given offset, and have at most the given epoch. */
    public synchronized void keep(File dir, int epoch, long end) throws IOException {
        mayExist = true;
        Path copy = Files.createTempDirectory(dir.toPath(), "observer-old-copy-" + epoch + "-" + end + "-");
        for (String segment : list(dir)) {
            if (segment.endsWith(".log")) Files.createLink(copy.resolve(segment), dir.toPath().resolve(segment));
        }
    }

    /**
     * Call periodically. An old copy stays for good if the leader has lost its records, because later epochs then
     * take their offsets.
     *
     * @param endOfEpoch returns the offset at which an epoch ends in the new log, or -1
     */
    public synchronized void deleteIfReplaced(File dir, IntToLongFunction endOfEpoch) throws IOException {
        if (!mayExist) return;
        boolean found = false;
        for (String name : list(dir)) {
            Matcher copy = NAME.matcher(name);
            if (!copy.matches()) continue;
            found = true;
            if (endOfEpoch.applyAsLong(Integer.parseInt(copy.group(1))) >= Long.parseLong(copy.group(2)))
                Utils.delete(new File(dir, name));
        }
        mayExist = found;
    }

    private static String[] list(File dir) throws IOException {
        String[] names = dir.list();
        if (names == null) throw new IOException("Cannot list " + dir);
        return names;
    }
}
