// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.HashMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The cluster defaults observer.note.failovers.N, which say where the failovers of an open recovery have cut the logs.
 * The logs themselves do not always tell: a leader does not know where an epoch began if those records were deleted or
 * compacted, and a replica that has crashed returns with an old high watermark.
 *
 * <p>A value lists TOPIC_ID:PARTITION:LEADER_EPOCH:OFFSET. A log that ends in that epoch, or in an earlier one after the
 * partition's previous entry, differs from the leader's from that offset on. N only divides a long list.
 */
public final class ObserverFailovers {
    private static final String PREFIX = "observer.note.failovers.";
    private static final Pattern ENTRY = Pattern.compile("([\\w-]{22}:\\d{1,10}):(\\d{1,10}):(\\d{1,18})");

    private static ObserverFailovers current;

    private final ObserverConfig config;
    /** The offsets by TOPIC_ID:PARTITION and leader epoch. */
    private final Map<String, NavigableMap<Long, Long>> offsets = new HashMap<>();

    private ObserverFailovers(ObserverConfig config) {
        this.config = config;
        config.configs.forEach((key, value) -> {
            if (key.startsWith(PREFIX)) parse(value);
        });
    }

    private void parse(String list) {
        for (String text : list.split(",")) {
            Matcher entry = ENTRY.matcher(text);
            if (!entry.matches()) continue;
            offsets.computeIfAbsent(entry.group(1), partition -> new TreeMap<>())
                .put(Long.parseLong(entry.group(2)), Long.parseLong(entry.group(3)));
        }
    }

    public static synchronized ObserverFailovers current() {
        ObserverConfig config = ObserverConfig.current();
        if (current == null || current.config != config) current = new ObserverFailovers(config);
        return current;
    }

    /** Returns the leader epoch and the offset of the entry for a log that ends in lastEpoch, or null. */
    public Map.Entry<Long, Long> after(String topicId, int partition, int lastEpoch) {
        NavigableMap<Long, Long> byEpoch = offsets.get(topicId + ":" + partition);
        return byEpoch == null ? null : byEpoch.ceilingEntry((long) lastEpoch);
    }
}
