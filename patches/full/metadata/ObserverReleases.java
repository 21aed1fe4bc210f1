// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Parses truncation approvals, which the code and the config key call "releases". An approval allows a replica that
 * {@link ObserverTruncationGuard} has stopped to truncate its diverged records and resume fetching.
 *
 * <p>Each cluster default observer.release.N lists entries of the form BROKER:TOPIC_ID:PARTITION:LEADER_EPOCH. A long
 * list is split across several values of N. The epoch must be the partition's current one, so a leftover approval
 * cannot apply to a later loss. The topic id prevents it from applying to a new topic with the same name.
 */
public final class ObserverReleases {
    private static final Pattern KEY = Pattern.compile("observer\\.release\\.\\d+");
    private static final Pattern ENTRY = Pattern.compile("\\d{1,10}:[\\w-]{22}:\\d{1,10}:\\d{1,10}");

    private static ObserverReleases current;

    private final ObserverConfig config;
    private final Set<String> entries;

    private ObserverReleases(ObserverConfig config) {
        this.config = config;
        entries = config.configs.entrySet().stream()
            .filter(entry -> isRelease(entry.getKey()) && problem(entry.getValue()) == null)
            .flatMap(entry -> Arrays.stream(entry.getValue().split(",")))
            .collect(Collectors.toSet());
    }

    public static synchronized ObserverReleases current() {
        ObserverConfig config = ObserverConfig.current();
        if (current == null || current.config != config) current = new ObserverReleases(config);
        return current;
    }

    public boolean isEmpty() {
        return entries.isEmpty();
    }

    public boolean contains(int brokerId, String topicId, int partition, int leaderEpoch) {
        return entries.contains(brokerId + ":" + topicId + ":" + partition + ":" + leaderEpoch);
    }

    static boolean isRelease(String key) {
        return KEY.matcher(key).matches();
    }

    /** Returns why a value is invalid, or null. */
    static String problem(String value) {
        boolean isValid = Arrays.stream(value.split(",", -1)).allMatch(entry -> ENTRY.matcher(entry).matches());
        return isValid ? null : "Expected comma-separated BROKER:TOPIC_ID:PARTITION:LEADER_EPOCH";
    }
}
