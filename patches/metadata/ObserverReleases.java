// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The decisions with which an operator has given up committed records. observerctl stores them as comma-separated lists
 * in cluster defaults, and splits a long list across several values of N. An invalid entry is ignored.
 *
 * <ul>
 * <li>observer.note.accepted.N lists BROKER:TOPIC_ID:PARTITION:LEADER_EPOCH. That replica may follow the leader of that
 * epoch. A leader cannot lose records within its epoch, so the entry does not cover a later loss.
 * <li>observer.note.elected.N lists TOPIC_ID/ELECTION/ELECTION..., where each {@link Election} is
 * PARTITION:LEADER_EPOCH:END@LAST_EPOCH. @0 is omitted, and so is a PARTITION that equals the position. Until the
 * election is known to have taken place, it ends with :BROKER, and applies only while that broker leads right after
 * LEADER_EPOCH.
 * </ul>
 */
final class ObserverReleases {
    /** An election after the given leader epoch, of a log that had the given end offset and last epoch. */
    static final class Election {
        final int epoch;
        final long end;
        private final int lastEpoch;
        private final String winner;

        private Election(Matcher entry) {
            epoch = Integer.parseInt(entry.group(2));
            end = Long.parseLong(entry.group(3));
            lastEpoch = entry.group(4) == null ? 0 : Integer.parseInt(entry.group(4));
            winner = entry.group(5);
        }

        /**
         * Whether a leader's answer about this election's epoch shows that it has the elected log, and no other record
         * from before. An epoch and an offset identify a log (KIP-101). A log without such records echoes the question, with
         * its own start. Retention can have moved that beyond the elected log.
         */
        boolean endsAt(int answerEpoch, long answerEnd) {
            boolean isEcho = answerEpoch == epoch;
            return answerEnd == end ? answerEpoch == lastEpoch || isEcho : answerEnd > end && isEcho && isConfirmed();
        }

        boolean isConfirmed() {
            return winner == null;
        }

        /** The new order of the replicas and the election take two epochs. Later, an old leader may have returned. */
        boolean hasTakenPlace(int leaderId, int leaderEpoch) {
            return isConfirmed() || winner.equals(":" + leaderId) && leaderEpoch <= epoch + 2;
        }
    }

    private static final Pattern ELECTION = Pattern.compile("(\\d{0,10}):(\\d{1,9}):(\\d{1,18})(?:@(\\d{1,9}))?(:\\d+)?");
    private static ObserverReleases current;

    private final ObserverConfig config = ObserverConfig.current;
    private final Set<String> accepted = new HashSet<>();
    private final Map<String, List<Election>> elections = new HashMap<>();

    private ObserverReleases() {
        config.configs.forEach((key, value) -> {
            List<String> entries = Arrays.asList(value.split(","));
            if (key.startsWith("observer.note.accepted.")) accepted.addAll(entries);
            if (key.startsWith("observer.note.elected.")) entries.forEach(this::addElections);
        });
    }

    private void addElections(String ofTopic) {
        String[] parts = ofTopic.split("/");
        for (int i = 1; i < parts.length; i++) {
            Matcher entry = ELECTION.matcher(parts[i]);
            if (!entry.matches()) continue;
            String partition = entry.group(1).isEmpty() ? String.valueOf(i - 1) : entry.group(1);
            elections.computeIfAbsent(parts[0] + ":" + partition, key -> new ArrayList<>()).add(new Election(entry));
        }
    }

    static synchronized ObserverReleases current() {
        if (current == null || current.config != ObserverConfig.current) current = new ObserverReleases();
        return current;
    }

    /** @param partition TOPIC_ID:PARTITION */
    boolean isAccepted(int brokerId, String partition, int leaderEpoch) {
        return accepted.contains(brokerId + ":" + partition + ":" + leaderEpoch);
    }

    /** @param partition TOPIC_ID:PARTITION */
    List<Election> electionsOf(String partition) {
        return elections.getOrDefault(partition, Collections.emptyList());
    }
}
