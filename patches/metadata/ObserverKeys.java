// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.Utils;

import java.io.File;
import java.io.IOException;
import java.util.Arrays;
import java.util.BitSet;
import java.util.function.Consumer;

/** Tells a loss from compaction, which never removes the last value of a key. */
final class ObserverKeys {
    /** Each key is one bit of 16 MiB. Among a million keys, a single missing one escapes in under 1% of the cases. */
    private static final int HASH_MASK = (1 << 27) - 1;

    /** Whether the segments in "now" lack a key that had a value at the offsets [from, until) of those in "before". */
    static boolean areMissing(File before, long from, long until, File now) throws IOException {
        BitSet keys = new BitSet();
        read(before, record -> {
            if (from <= record.offset() && record.offset() < until) keys.set(hash(record), record.hasValue());
        });
        read(now, record -> keys.clear(hash(record)));
        return !keys.isEmpty();
    }

    private static int hash(Record record) {
        return Utils.murmur2(Utils.toArray(record.key())) & HASH_MASK;
    }

    private static void read(File dir, Consumer<Record> visitor) throws IOException {
        File[] segments = dir.listFiles(file -> file.getName().endsWith(".log"));
        if (segments == null) throw new IOException("Cannot list " + dir);
        Arrays.sort(segments);
        for (File segment : segments) {
            FileRecords records = FileRecords.open(segment, false);
            try {
                for (RecordBatch batch : records.batches()) {
                    if (!batch.isControlBatch()) batch.forEach(record -> {
                        if (record.hasKey()) visitor.accept(record);
                    });
                }
            } finally {
                records.channel().close(); // close() would trim the segment
            }
        }
    }
}
