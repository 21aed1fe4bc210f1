// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.controller;

import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.metadata.BrokerRegistration;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The observer.* cluster defaults. For one topic, observer.topic.NAME.SETTING overrides observer.SETTING. */
public final class ObserverConfig {
    public static final String PREFIX = "observer.";
    static final Logger LOG = LoggerFactory.getLogger("kafka.observers");
    private static final Pattern KEY =
        Pattern.compile("observer\\.(topic\\.[\\w.-]{1,249}\\.)?(broker\\.ids|racks|count|promotion)");

    /** What this node has applied. The KRaft controller uses its own state instead, which can be ahead. */
    static volatile ObserverConfig current = new ObserverConfig(Collections.emptyMap(), null);

    private final Map<String, String> configs;
    /** Null in ZooKeeper mode. */
    final Map<Integer, BrokerRegistration> brokers;

    ObserverConfig(Map<String, String> configs, Map<Integer, BrokerRegistration> brokers) {
        this.configs = configs;
        this.brokers = brokers;
    }

    /** Applies an immutable snapshot of the cluster defaults and the broker registrations. */
    public static synchronized void update(Map<String, String> configs, Map<Integer, BrokerRegistration> brokers) {
        if (brokers == current.brokers && configs.equals(current.configs)) return;
        configs.forEach((key, value) -> {
            if (!key.startsWith(PREFIX) || value.equals(current.configs.get(key))) return;
            String problem = problem(key, value, brokers != null);
            if (problem == null) LOG.info("Applying observer configuration {}={}", key, value);
            else LOG.error("Ignoring invalid observer configuration {}={}: {}", key, value, problem);
        });
        current = new ObserverConfig(configs, brokers);
    }

    /** Returns the value of a key. An invalid one, which only an unpatched controller accepts, counts as unset. */
    String get(String key, String fallback) {
        String value = configs.get(key);
        return value != null && problem(key, value, brokers != null) == null ? value : fallback;
    }

    /** Throws a ConfigException if a request sets an invalid key or value. A null value deletes its key. */
    public static void validate(ConfigResource resource, Map<String, String> altered, boolean kraft) {
        altered.forEach((key, value) -> {
            if (!key.startsWith(PREFIX) || value == null) return;
            String problem = resource.isDefault() ? problem(key, value, kraft)
                : "Set it with --entity-type brokers --entity-default; for one topic, as observer.topic.NAME.SETTING";
            if (problem != null) throw new ConfigException(key, value, problem);
        });
    }

    /** Legacy AlterConfigs deletes every key that it omits. Rejects that from clients unaware of observers. */
    public static void validateRetained(Set<String> before, Set<String> after, Set<String> altered) {
        if (hasObserverKey(before) && !hasObserverKey(after) && !hasObserverKey(altered))
            throw new ConfigException("This request omits, and would delete, all observer.* configs. " +
                "Include them, or use IncrementalAlterConfigs.");
    }

    public static boolean hasObserverKey(Set<String> keys) {
        return keys.stream().anyMatch(key -> key.startsWith(PREFIX));
    }

    private static String problem(String key, String value, boolean kraft) {
        Matcher parts = KEY.matcher(key);
        if (!parts.matches()) return "Unknown key; expected observer.[topic.NAME.]{broker.ids,racks,count,promotion}";
        if (!kraft && !key.equals("observer.broker.ids") && !key.equals("observer.promotion")) return "Requires KRaft";
        switch (parts.group(2)) {
            case "broker.ids": return require(value, " *(\\d{1,9} *(, *\\d{1,9} *)*+)?", "comma-separated broker ids");
            case "racks": return require(value, "[^\\[\\]]*", "comma-separated rack names, without brackets");
            case "count": return require(value, "\\d{1,4}", "a number of replicas");
            default: return require(value, "none|under-(min-isr|replicated)", "none, under-min-isr, under-replicated");
        }
    }

    private static String require(String value, String pattern, String description) {
        return value.matches(pattern) ? null : "Expected " + description;
    }
}
