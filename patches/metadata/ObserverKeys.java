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
import java.util.Iterator;
import java.util.Map;
import java.util.function.BiConsumer;

/** Tells a loss from compaction, which removes a record only in favor of a later, committed one with the same key. */
final class ObserverKeys {
    /** More keys than this that still wait for their later record count as missing, to bound the memory. */
    private static final int MAX_KEYS = 1_000_000;

    /** Whether the log in "now", up to its high watermark, lacks a record that "before" has in [from, until). */
    static boolean areMissing(File before, long from, long until, File now, long highWatermark) throws IOException {
        Map<Long, Boolean> lacking = new HashMap<>();
        try (Reader old = new Reader(before); Reader present = new Reader(now)) {
            old.readBelow(from, (key, hasValue) -> { });
            for (long offset = old.nextOffset(); offset < until; offset = old.nextOffset()) {
                present.readBelow(Math.min(offset, highWatermark), (key, hasValue) -> lacking.remove(key));
                old.readBelow(offset + 1, lacking::put);
                if (lacking.size() > MAX_KEYS) return true;
            }
            present.readBelow(highWatermark, (key, hasValue) -> lacking.remove(key));
        }
        if (lacking.isEmpty() || lacking.containsValue(true)) return !lacking.isEmpty();

        // Only tombstones are left. They may expire, but only after the values that they have deleted.
        try (Reader present = new Reader(now)) {
            present.readBelow(highWatermark, lacking::replace);
        }
        return lacking.containsValue(true);
    }

    /** Reads the segments of a directory in order. The records of a transaction appear at its commit. */
    private static final class Reader implements Closeable {
        private final Iterator<File> segments;
        private FileRecords segment;
        private Iterator<? extends RecordBatch> batches = Collections.emptyIterator();
        private RecordBatch next;
        private final Map<Long, Map<Long, Boolean>> transactions = new HashMap<>();

        Reader(File dir) throws IOException {
            File[] files = dir.listFiles(file -> file.getName().endsWith(".log"));
            if (files == null) throw new IOException("Cannot list " + dir);
            segments = Arrays.stream(files).sorted().iterator();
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

        /** The visitor gets a hash of each key, and whether the record has a value. */
        void readBelow(long offset, BiConsumer<Long, Boolean> visitor) throws IOException {
            for (; nextOffset() < offset; next = null) {
                for (Record record : next) {
                    if (next.isControlBatch()) {
                        Map<Long, Boolean> keys = transactions.remove(next.producerId());
                        if (keys != null && ControlRecordType.parse(record.key()) == ControlRecordType.COMMIT) keys.forEach(visitor);
                    } else if (record.hasKey()) {
                        byte[] bytes = Utils.toArray(record.key());
                        long key = (long) Utils.murmur2(bytes) << 32 ^ Arrays.hashCode(bytes);
                        if (!next.isTransactional()) visitor.accept(key, record.hasValue());
                        else transactions.computeIfAbsent(next.producerId(), id -> new HashMap<>()).put(key, record.hasValue());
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
