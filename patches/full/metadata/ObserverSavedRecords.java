// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.utils.Utils;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;

/**
 * Saves records of one partition before they are truncated. The files are log segments named
 * FROM.UNTIL.EPOCH.TOPICID.TOPIC-PARTITION.saved.log in the log directory itself, where Kafka neither loads nor deletes
 * files.
 *
 * <p>The fetcher holds a lock that leadership changes need, so it only creates hard links, which keep the records even
 * if Kafka deletes the segments. Kafka modifies a few segments in place; a background thread replaces the links to
 * those with copies, and the truncation waits for it. That thread also enforces observer.saved.max.bytes.
 *
 * <p>Records that are known to be uncommitted get the suffix .uncommitted.log instead. Those files are not reported, do
 * not count toward the limit, and are deleted to make room for newer ones.
 */
public final class ObserverSavedRecords {
    public static final class Segment {
        private final Path file;
        private final long baseOffset;
        private final long nextOffset;

        public Segment(File file, long baseOffset, long nextOffset) {
            this.file = file.toPath();
            this.baseOffset = baseOffset;
            this.nextOffset = nextOffset;
        }
    }

    private static final String SUFFIX = ".saved.log";
    private static final String UNCOMMITTED_SUFFIX = ".uncommitted.log";
    /** The limits for the uncommitted files of a log directory. */
    private static final int MAX_UNCOMMITTED_FILES = 1000;
    private static final long MAX_UNCOMMITTED_BYTES = 256L << 20;
    private static final String TEMP_SUFFIX = ".tmp";
    private static final int MAX_TOPIC_LENGTH = 120;
    /** One thread, so that two copies never claim the same free space. */
    private static final Executor COPIER = Executors.newSingleThreadExecutor(work -> {
        Thread thread = new Thread(work, "observer-saved-records");
        thread.setDaemon(true);
        return thread;
    });
    /** These links await the check against observer.saved.max.bytes, and do not count as used space yet. */
    private static final Set<Path> UNACCOUNTED = ConcurrentHashMap.newKeySet();

    // The header of a record batch.
    private static final int LENGTH_POSITION = 8;
    private static final int LOG_OVERHEAD = 12;
    private static final int MAGIC_POSITION = 16;
    private static final int LAST_OFFSET_DELTA_POSITION = 23;
    private static final int HEADER_BYTES = 27;

    private final TopicPartition partition;
    private final Executor executor;
    /** The latest background task, and the arguments of save with which it was started. */
    private volatile CompletableFuture<Void> work = CompletableFuture.completedFuture(null);
    private int workEpoch = -1;
    private long workCut = -1;
    private boolean workUncommitted;

    public ObserverSavedRecords(TopicPartition partition) {
        this(partition, COPIER);
    }

    ObserverSavedRecords(TopicPartition partition, Executor executor) {
        this.partition = partition;
        this.executor = executor;
    }

    /**
     * Starts saving the records at and after the offset "from". This method is idempotent.
     *
     * @param segments the segments that contain those records, in order
     * @param cut the offset of Kafka's first truncation, which is at least "from"
     * @param lastEpoch the leader epoch at the end of the log
     * @param leaderEpoch the current leader epoch; a new epoch starts a new attempt
     * @param uncommitted whether the records are known to be uncommitted
     */
    public synchronized void save(String topicId, List<Segment> segments, long from, long cut, int lastEpoch,
                                  int leaderEpoch, boolean uncommitted) {
        boolean isRepeated = leaderEpoch == workEpoch && cut == workCut && uncommitted == workUncommitted;
        if (segments.isEmpty() || isRepeated && (uncommitted || isInProgress() || hasFailed())) return;
        workUncommitted = uncommitted;
        workEpoch = leaderEpoch;
        workCut = cut;

        Attempt attempt = new Attempt(topicId, segments, from, uncommitted);
        try {
            attempt.link(cut, lastEpoch);
        } catch (IOException e) {
            work = new CompletableFuture<>();
            work.completeExceptionally(attempt.abandon(e));
            return;
        }
        if (!isRepeated || !attempt.links.isEmpty()) work = CompletableFuture.runAsync(attempt::complete, executor);
    }

    /** Lets the next call of save start a new attempt. */
    public synchronized void allowRetry() {
        workCut = -1;
    }

    public boolean isInProgress() {
        return !work.isDone();
    }

    public boolean hasFailed() {
        return work.isCompletedExceptionally();
    }

    /**
     * Waits until the log may be truncated.
     *
     * @throws java.util.concurrent.CompletionException if saving has failed in this leader epoch
     */
    public synchronized void await(int leaderEpoch) {
        (leaderEpoch == workEpoch ? work : work.exceptionally(failure -> null)).join();
    }

    /** Returns the saved files in a log directory, excluding the links of attempts that are still in progress. */
    public static List<File> list(File logDir) {
        return list(logDir, SUFFIX).stream().filter(f -> !UNACCOUNTED.contains(f.toPath())).collect(Collectors.toList());
    }

    private static List<File> list(File logDir, String... suffixes) {
        File[] files = logDir.listFiles((dir, name) -> Arrays.stream(suffixes).anyMatch(name::endsWith));
        return files == null ? Collections.emptyList() : Arrays.asList(files);
    }

    /** Returns the name of a saved file without its suffix. */
    public static String nameOf(File saved) {
        String name = saved.getName();
        return name.substring(0, name.length() - SUFFIX.length());
    }

    /** One attempt to save the end of the log. */
    private final class Attempt {
        private final List<Segment> segments;
        private final long from;
        private final Path logDir;
        private final boolean uncommitted;
        /** The part of a file's name that identifies the partition. */
        private final String name;
        /** The files that hold the records. Some may belong to an earlier attempt, which deletes them if it fails. */
        private final List<Path> files = new ArrayList<>();
        /** The links that this attempt has created, and their segments. */
        private final Map<Path, Path> links = new HashMap<>();
        /** The inodes of the segments that Kafka may modify. */
        private final Set<Object> modifiable = new HashSet<>();

        Attempt(String topicId, List<Segment> segments, long from, boolean uncommitted) {
            this.segments = segments;
            this.from = from;
            this.uncommitted = uncommitted;
            logDir = segments.get(0).file.toAbsolutePath().getParent().getParent();
            String topic = partition.topic().substring(0, Math.min(partition.topic().length(), MAX_TOPIC_LENGTH));
            name = "." + topicId + "." + topic + "-" + partition.partition();
        }

        void link(long cut, int lastEpoch) throws IOException {
            String suffix = uncommitted ? UNCOMMITTED_SUFFIX : SUFFIX;
            for (Segment segment : segments) {
                long start = Math.max(from, segment.baseOffset);
                Path link = logDir.resolve(start + "." + segment.nextOffset + "." + lastEpoch + name + suffix);
                boolean hasRecords = start < segment.nextOffset;
                if (hasRecords) files.add(link);
                if (hasRecords && !Files.exists(link)) {
                    links.put(link, segment.file);
                    UNACCOUNTED.add(link);
                    Files.createLink(link, segment.file);
                }

                // Kafka may truncate segments that start at or before "cut" in place, and appends to the last one.
                boolean isOuter = segment == segments.get(0) || segment == segments.get(segments.size() - 1);
                if (isOuter || segment.baseOffset <= cut) modifiable.add(inode(segment.file));
            }
        }

        /**
         * Flushes the saved files, and replaces each link to a segment that Kafka may modify with a copy. This includes
         * links left by an earlier attempt that a crash interrupted.
         */
        void complete() {
            try {
                for (File partialCopy : list(logDir.toFile(), SUFFIX + TEMP_SUFFIX, UNCOMMITTED_SUFFIX + TEMP_SUFFIX)) {
                    Files.delete(partialCopy.toPath());
                }
                for (Path file : files) {
                    if (!Files.exists(file)) throw new IOException(file + " was removed before it was complete");
                }
                if (!links.isEmpty()) requireRoom();

                List<Path> toCopy = new ArrayList<>();
                for (File file : list(logDir.toFile(), name + SUFFIX, name + UNCOMMITTED_SUFFIX)) {
                    try (FileChannel channel = FileChannel.open(file.toPath())) {
                        channel.force(true);
                    }
                    if (modifiable.contains(inode(file.toPath()))) toCopy.add(file.toPath());
                }
                Utils.flushDir(logDir);
                for (Path link : toCopy) {
                    replaceWithCopy(link);
                }
            } catch (IOException e) {
                throw abandon(e);
            }
            UNACCOUNTED.removeAll(links.keySet());
            if (uncommitted) {
                ObserverConfig.LOG.info("Saved the uncommitted offsets {} of {} in {}", range(), partition, logDir);
            } else {
                ObserverConfig.LOG.warn("Saved offsets {} of {}, which the leader lacks, in {}", range(), partition, logDir);
            }
        }

        /** Checks the size limit and the free space. Links count in full, as they keep deleted segments on disk. */
        private void requireRoom() throws IOException {
            File dir = logDir.toFile();
            requireSpace(dir, 0); // on a full disk, a retry fails before it reads any segment
            long total = uncommitted ? 0 : list(dir).stream().mapToLong(File::length).sum();
            for (Path link : links.keySet()) {
                total += modifiable.contains(inode(link)) ? new Extent(link).bytes() : Files.size(link);
            }

            long configured = ObserverReplicas.of(partition.topic()).settings.savedMaxBytes;
            long limit = configured == ObserverSettings.OFF ? dir.getTotalSpace() / 10 : configured;
            if (total > limit) {
                throw new IOException("The saved files would take " + total + " bytes, but observer.saved.max.bytes " +
                    "allows " + limit + ". Run 'observerctl salvage' to export the records.");
            }
            if (uncommitted) {
                long room = Math.min(limit, MAX_UNCOMMITTED_BYTES) - total;
                if (room < 0) throw new IOException("Uncommitted records of " + total + " bytes are too large to keep");
                trimUncommitted(dir, MAX_UNCOMMITTED_FILES - links.size(), room);
            }
            requireSpace(dir, total);
        }

        /** Cleans up after a failure by deleting the links whose segments are still part of the log. */
        UncheckedIOException abandon(IOException cause) {
            links.forEach((link, segment) -> {
                try {
                    if (Files.exists(segment) && Files.isSameFile(link, segment)) Files.delete(link);
                } catch (IOException e) {
                    cause.addSuppressed(e);
                }
            });
            UNACCOUNTED.removeAll(links.keySet());
            ObserverConfig.LOG.error("Failed to save offsets {} of {} in {}", range(), partition, logDir, cause);
            return new UncheckedIOException(cause);
        }

        private String range() {
            return from + " to " + (segments.get(segments.size() - 1).nextOffset - 1);
        }
    }

    /** The byte range of a linked segment that contains the offsets FROM to UNTIL in the link's file name. */
    private static final class Extent {
        final long start;
        final long end;

        Extent(Path link) throws IOException {
            String[] offsets = link.getFileName().toString().split("\\.");
            try (FileChannel segment = FileChannel.open(link)) {
                start = positionOf(segment, 0, Long.parseLong(offsets[0]));
                end = positionOf(segment, start, Long.parseLong(offsets[1]));
            }
        }

        long bytes() {
            return end - start;
        }
    }

    private static Object inode(Path file) throws IOException {
        Object key = Files.readAttributes(file, BasicFileAttributes.class).fileKey();
        if (key == null) throw new IOException("The file system of " + file + " does not identify hard links");
        return key;
    }

    private static void replaceWithCopy(Path link) throws IOException {
        Extent extent = new Extent(link);
        requireSpace(link.toFile().getParentFile(), extent.bytes());

        Path temp = Paths.get(link + TEMP_SUFFIX);
        try (FileChannel in = FileChannel.open(link);
             FileChannel out = FileChannel.open(temp, CREATE, WRITE, TRUNCATE_EXISTING)) {
            long position = extent.start;
            long end = extent.end;
            while (position < end) {
                long copied = in.transferTo(position, end - position, out);
                if (copied == 0) throw new IOException(link + " ends at byte " + position + ", not " + end);
                position += copied;
            }
            out.force(true);
            Utils.atomicMoveWithFallback(temp, link);
        } finally {
            Files.deleteIfExists(temp);
        }
    }

    /**
     * Throws unless the disk has room for the bytes plus a reserve, as a full log directory would go offline. If space
     * is short, it first deletes the uncommitted files.
     */
    private static void requireSpace(File logDir, long bytes) throws IOException {
        long required = bytes + Math.min(logDir.getTotalSpace() / 20, (1L << 30) + 100 * bytes);
        if (logDir.getUsableSpace() < required) trimUncommitted(logDir, 0, 0);
        if (logDir.getUsableSpace() < required) {
            throw new IOException("Saving records in " + logDir + " requires " + required + " free bytes");
        }
    }

    /** Deletes the oldest uncommitted files until the rest is within both limits. It ignores attempts in progress. */
    private static void trimUncommitted(File logDir, int maxFiles, long maxBytes) throws IOException {
        Map<File, Long> modifiedMs = list(logDir, UNCOMMITTED_SUFFIX).stream()
            .filter(file -> !UNACCOUNTED.contains(file.toPath()))
            .collect(Collectors.toMap(file -> file, File::lastModified));
        List<File> newestFirst = new ArrayList<>(modifiedMs.keySet());
        newestFirst.sort(Comparator.<File, Long>comparing(modifiedMs::get).reversed());

        long bytes = 0;
        for (int i = 0; i < newestFirst.size(); i++) {
            bytes += newestFirst.get(i).length();
            if (i >= maxFiles || bytes > maxBytes) Files.deleteIfExists(newestFirst.get(i).toPath());
        }
    }

    /**
     * Returns the position of the first batch whose last offset is at least the given offset. If there is no such
     * batch, returns the end of the last complete batch.
     */
    private static long positionOf(FileChannel segment, long startPosition, long offset) throws IOException {
        ByteBuffer header = ByteBuffer.allocate(HEADER_BYTES);
        long size = segment.size();
        long position = startPosition;
        while (position + LOG_OVERHEAD < size) {
            header.clear();
            Utils.readFully(segment, header, position);
            int length = header.getInt(LENGTH_POSITION);
            long next = position + LOG_OVERHEAD + length;
            // A preallocated segment ends with zeros.
            if (length <= 0 || next > size) break;
            // Before message format v2, the offset in the header is the last offset of the batch.
            int delta = header.get(MAGIC_POSITION) < 2 ? 0 : header.getInt(LAST_OFFSET_DELTA_POSITION);
            if (header.getLong(0) + delta >= offset) break;
            position = next;
        }
        return position;
    }
}
