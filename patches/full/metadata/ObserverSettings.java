// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/** The syntax of all observer.* settings, and their parsed values for one topic. This class only parses. */
public final class ObserverSettings {
    /** The value of a numeric setting that is absent, or set to -1. */
    static final int OFF = -1;

    enum Setting {
        BROKER_IDS("broker.ids", ObserverList::isIdList, "comma-separated broker ids"),
        RACKS("racks", "[^\\[\\]]*", "comma-separated rack names, without brackets"),
        COUNT("count", "\\d{1,4}", "a number of replicas"),
        PROMOTION("promotion", ObserverList.PROMOTIONS, "none, under-min-isr, under-replicated or always"),
        MAX_LAG_MS("max.lag.ms", "-1|[1-9]\\d{3,8}", "1000 to 999999999 milliseconds, or -1 for no bound"),
        LEASE_MS("lease.ms", "-1|[1-9]\\d{3,8}", "1000 to 999999999 milliseconds, or -1 for no lease"),
        SAVED_MAX_BYTES("saved.max.bytes", "\\d{1,18}", "a number of bytes");

        final String key;
        private final Predicate<String> valid;
        private final String expected;

        Setting(String key, String regex, String expected) {
            this(key, value -> value.matches(regex), expected);
        }

        Setting(String key, Predicate<String> valid, String expected) {
            this.key = key;
            this.valid = valid;
            this.expected = expected;
        }

        static Setting of(String key) {
            return Arrays.stream(values()).filter(setting -> setting.key.equals(key)).findFirst().get();
        }

        /** Returns why a value is invalid, or null. */
        String problem(String value) {
            return valid.test(value) ? null : "Expected " + expected;
        }

        boolean worksWithZooKeeper() {
            return this != RACKS && this != COUNT && this != LEASE_MS;
        }
    }

    /** Whether broker ids or racks are set, even if they are empty. */
    final boolean hasList;
    final Set<Integer> brokerIds;
    final Set<String> racks;
    final String promotion;
    /** The number of observers in a new partition. If OFF, observers never take the place of full replicas. */
    final int count;
    /** The lag of remote replicas above which the leader rejects acks=all writes; see ObserverWriteGate. */
    final int maxLagMs;
    /** How long an isolated leader goes on committing; see ObserverWriteGate. */
    final int leaseMs;
    /** The space for saved records in a log directory. If OFF, a tenth of the disk; see ObserverSavedRecords. */
    final long savedMaxBytes;

    /** @param values the configured settings, already validated with {@link Setting#problem} */
    ObserverSettings(Map<Setting, String> values) {
        hasList = values.containsKey(Setting.BROKER_IDS) || values.containsKey(Setting.RACKS);
        brokerIds = ObserverList.parseIds(values.getOrDefault(Setting.BROKER_IDS, ""));
        racks = Arrays.stream(values.getOrDefault(Setting.RACKS, "").split(","))
            .map(String::trim)
            .filter(rack -> !rack.isEmpty())
            .collect(Collectors.toSet());

        promotion = values.getOrDefault(Setting.PROMOTION, "none");
        count = (int) parseNumber(values.get(Setting.COUNT));
        maxLagMs = (int) parseNumber(values.get(Setting.MAX_LAG_MS));
        leaseMs = (int) parseNumber(values.get(Setting.LEASE_MS));
        savedMaxBytes = parseNumber(values.get(Setting.SAVED_MAX_BYTES));
    }

    private static long parseNumber(String value) {
        return value == null ? OFF : Long.parseLong(value);
    }
}
