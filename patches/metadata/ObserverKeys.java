// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.errors.CorruptRecordException;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.Utils;

import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;

/** Tells a loss from compaction, which removes a record only in favor of a later, committed one with the same key. */
final class ObserverKeys {
    /** More keys than this that still wait for their later record count as missing, to bound the memory. */
    private static final int MAX_KEYS = 1_000_000;

    /** One record of a key. */
    private static final class Version {
        final long offset;
        final int epoch;
        final boolean hasValue;

        Version(Record record, int epoch) {
            this.epoch = epoch;
            offset = record.offset();
            hasValue = record.hasValue();
        }
    }

    /** Whether the log in "now", up to its high watermark, lacks a record that "before" has in [from, until). */
    static boolean areMissing(File before, long from, long until, File now, long highWatermark) throws IOException {
        Map<Long, Version> lacking = new HashMap<>();
        // The records of transactions that are open at "until" must be found too, but replace no committed one.
        Map<Long, Version> open = new HashMap<>();
        BiConsumer<Long, Version> found = (key, version) -> {
            remove(lacking, key, version);
            remove(open, key, version);
        };
        try (Reader old = new Reader(before, from, until); Reader present = new Reader(now, from, highWatermark)) {
            for (long offset = old.nextOffset(); offset < until; offset = old.nextOffset()) {
                present.readBelow(Math.min(offset, highWatermark), found);
                // The cleaner keeps the start of each epoch, so another epoch means another history, whatever the keys are.
                int epoch = present.epochAt(offset);
                if (epoch >= 0 && offset >= from && epoch != old.epochAt(offset)) return true;
                old.readBelow(offset + 1, lacking::put);
                if (lacking.size() + old.aborts.size() > MAX_KEYS) return true;
            }
            present.readBelow(Math.min(until, highWatermark), found);
            // Without an abort marker, the producer's next commit would cover the aborted records.
            if (!present.aborts.containsAll(old.aborts)) return true;
            old.readOpen((key, version) -> open.merge(key, version, ObserverKeys::mostNeeded));
            present.readOpen((key, version) -> open.computeIfPresent(key, (k, own) -> own.offset == version.offset ? null : own));
            present.readBelow(highWatermark, found);
        }
        if (hasValues(lacking) || hasValues(open)) return true;

        // Only tombstones are left. They may expire, but only after the values that they have deleted.
        lacking.putAll(open);
        if (lacking.isEmpty()) return false;
        Map<Long, Version> last = new HashMap<>(lacking);
        try (Reader present = new Reader(now, from, highWatermark)) {
            present.readBelow(highWatermark, last::replace);
            present.readOpen((key, version) -> {
                if (version.hasValue && lacking.containsKey(key) && version.offset < lacking.get(key).offset) last.put(key, version);
            });
        }
        return hasValues(last);
    }

    /** Chooses between the records of two open transactions, either of which may be the only one that commits. */
    private static Version mostNeeded(Version a, Version b) {
        if (a.hasValue != b.hasValue) return a.hasValue ? a : b;
        return a.offset > b.offset ? a : b;
    }

    private static void remove(Map<Long, Version> keys, long key, Version successor) {
        keys.computeIfPresent(key, (k, own) -> own.offset <= successor.offset && own.epoch <= successor.epoch ? null : own);
    }

    private static boolean hasValues(Map<Long, Version> keys) {
        return keys.values().stream().anyMatch(version -> version.hasValue);
    }

    /**
     * Reads the records of a directory in [from, until). Those of a transaction appear at its commit, unless a later
     * record has replaced them by then.
     */
    private static final class Reader implements Closeable {
        private final long from;
        private final long until;
        private final Iterator<File> segments;
        private FileRecords segment;
        private Iterator<? extends RecordBatch> batches = Collections.emptyIterator();
        private RecordBatch next;
        private int lastEpoch = RecordBatch.NO_PARTITION_LEADER_EPOCH;
        private final Map<Long, Map<Long, Version>> transactions = new HashMap<>();
        /** The offset and the producer of each abort marker in the range. */
        final Set<List<Long>> aborts = new HashSet<>();

        Reader(File dir, long from, long until) throws IOException {
            this.from = from;
            this.until = until;
            File[] files = dir.listFiles(file -> file.getName().endsWith(".log"));
            if (files == null) throw new IOException("Cannot list " + dir);
            segments = Arrays.stream(files).sorted().iterator();
        }

        /** Visits the records of the transactions that are open at the present position. */
        void readOpen(BiConsumer<Long, Version> visitor) {
            transactions.values().forEach(keys -> keys.forEach(visitor));
        }

        /** Returns the last offset of the next batch, which compaction does not change. */
        long nextOffset() throws IOException {
            while (next == null) {
                try {
                    if (batches.hasNext()) next = batches.next();
                } catch (CorruptRecordException e) { // a preallocated segment ends in zeros
                    batches = Collections.emptyIterator();
                }
                if (next != null) break;
                if (!segments.hasNext()) return Long.MAX_VALUE;
                close();
                segment = FileRecords.open(segments.next(), false);
                batches = segment.batches().iterator();
            }
            return next.lastOffset();
        }

        /** Returns the leader epoch at an offset, or of the last batch before it, or -1. Call after reading below it. */
        int epochAt(long offset) throws IOException {
            return nextOffset() < Long.MAX_VALUE && next.baseOffset() <= offset ? next.partitionLeaderEpoch() : lastEpoch;
        }

        /** The visitor gets a hash of each key. */
        void readBelow(long offset, BiConsumer<Long, Version> visitor) throws IOException {
            BiConsumer<Long, Version> commit =
                visitor.andThen((key, version) -> transactions.values().forEach(keys -> remove(keys, key, version)));
            for (; nextOffset() < offset; next = null) {
                lastEpoch = next.partitionLeaderEpoch();
                for (Record record : next) {
                    boolean isInRange = from <= record.offset() && record.offset() < until;
                    if (next.isControlBatch()) {
                        Map<Long, Version> keys = transactions.remove(next.producerId());
                        boolean isAbort = ControlRecordType.parse(record.key()) == ControlRecordType.ABORT;
                        if (isAbort && isInRange) aborts.add(Arrays.asList(record.offset(), next.producerId()));
                        if (!isAbort && keys != null) keys.forEach(commit);
                    } else if (record.hasKey() && isInRange) {
                        byte[] bytes = Utils.toArray(record.key());
                        long key = (long) Utils.murmur2(bytes) << 32 ^ Arrays.hashCode(bytes);
                        Version version = new Version(record, next.partitionLeaderEpoch());
                        if (!next.isTransactional()) commit.accept(key, version);
                        else transactions.computeIfAbsent(next.producerId(), id -> new HashMap<>()).put(key, version);
                    }
                }
            }
        }

        /** FileRecords.close would trim the segment. */
        @Override
        public void close() throws IOException {
            if (segment != null) segment.channel().close();
        }
    }
}
