// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.StandardCopyOption;

/**
 * A number that is kept in a partition's directory. The file is memory-mapped, so an update costs no system call, and
 * survives whatever the log's own unflushed records survive. A missing or unusable file counts as 0.
 */
public final class ObserverCell {
    private final String name;
    private ByteBuffer buffer = ByteBuffer.allocate(Long.BYTES);
    /** The directory for which the file was opened. */
    private File openedIn;
    /** The directory that was last found to have no such file. */
    private File absentIn;
    private boolean hasWarned;

    ObserverCell(String name) {
        this.name = name;
    }

    synchronized long get(File dir) {
        if (dir != openedIn && dir != absentIn) {
            if (new File(dir, name).exists()) open(dir);
            else absentIn = dir;
        }
        return buffer.getLong(0);
    }

    synchronized void set(File dir, long value) {
        if (dir != openedIn) open(dir);
        buffer.putLong(0, value);
    }

    private void open(File dir) {
        try (RandomAccessFile file = new RandomAccessFile(new File(dir, name), "rw")) {
            // On a full disk, this fails with an exception. The first write to the mapping would cause a signal.
            if (file.length() < Long.BYTES) file.writeLong(buffer.getLong(0));
            openedIn = dir; // an earlier failure is retried, but a failed mapping costs a garbage collection
            buffer = file.getChannel().map(FileChannel.MapMode.READ_WRITE, 0, Long.BYTES);
        } catch (IOException e) {
            if (!hasWarned) ObserverIds.LOG.warn("Cannot use {} in {}, so a restart may forget it: {}", name, dir, e.toString());
            hasWarned = true;
        }
    }

    /** Copies all files of the patch, because Kafka moves only the records to another log directory. */
    public static void copyAll(File from, File to) {
        new File(to, "observer-refusal").delete(); // KRaft asks twice, and a refusal can end in between
        File[] files = from.listFiles(file -> file.getName().startsWith("observer-"));
        for (File file : files == null ? new File[0] : files) {
            try {
                Files.copy(file.toPath(), to.toPath().resolve(file.getName()), StandardCopyOption.REPLACE_EXISTING);
            } catch (IOException e) {
                ObserverIds.LOG.warn("Cannot copy {} to {}: {}", file, to, e.toString());
            }
        }
    }
}
