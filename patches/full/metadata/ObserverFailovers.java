// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.HashMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The first lost offsets of each recent failover. observerctl stores them in the cluster defaults
 * observer.note.failovers.N until the recovery is finished. A long list is split across several values of N.
 *
 * <p>Brokers cannot always derive these offsets from their logs. A leader does not know where an epoch began if those
 * records were deleted or compacted, and a replica restarts with an outdated high watermark after a crash.
 *
 * <p>Each entry is TOPIC_ID:PARTITION:LEADER_EPOCH:OFFSET. A log diverges from the leader's at the OFFSET of the first
 * entry whose LEADER_EPOCH is greater than or equal to the log's last epoch. A partition's latest entry also
 * ends in :BROKER_ID, the winner of its election.
 */
public final class ObserverFailovers {
    private static final String PREFIX = "observer.note.failovers.";
    private static final Pattern ENTRY = Pattern.compile("([\\w-]{22}:\\d{1,10}):(\\d{1,10}):(\\d{1,18})(:\\d+)?");

    private static volatile ObserverFailovers current = new ObserverFailovers(ObserverConfig.current());

    private final ObserverConfig config;
    /** The offsets by TOPIC_ID:PARTITION and leader epoch. */
    private final Map<String, NavigableMap<Long, Long>> offsets = new HashMap<>();
    private final Map<String, String> winners = new HashMap<>();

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
            if (entry.group(4) != null) winners.put(entry.group(1), entry.group(4));
        }
    }

    /** Takes no lock, because every fetch calls it. Threads that race after a change only repeat each other's work. */
    public static ObserverFailovers current() {
        ObserverFailovers cached = current;
        if (cached.config != ObserverConfig.current()) current = cached = new ObserverFailovers(ObserverConfig.current());
        return cached;
    }

    public boolean isEmpty() {
        return offsets.isEmpty();
    }

    /** Whether the partition's latest failover has chosen a broker other than this one. */
    public boolean hasOtherWinner(String topicId, int partition, int brokerId) {
        return !winners.getOrDefault(topicId + ":" + partition, ":" + brokerId).equals(":" + brokerId);
    }

    /** Returns the leader epoch and the offset of the entry for a log that ends in lastEpoch, or null. */
    public Map.Entry<Long, Long> after(String topicId, int partition, int lastEpoch) {
        NavigableMap<Long, Long> byEpoch = offsets.get(topicId + ":" + partition);
        return byEpoch == null ? null : byEpoch.ceilingEntry((long) lastEpoch);
    }
}
