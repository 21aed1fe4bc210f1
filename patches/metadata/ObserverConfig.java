// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.config.ConfigResource;

import org.slf4j.Logger;

import java.util.Collections;
import java.util.Map;
import java.util.Set;

/** Parses and validates the dynamic cluster defaults observer.broker.ids and observer.promotion. */
public final class ObserverConfig {
    /** Loading ObserverIds makes a starting node read observer.ids, so it has a list if the file is damaged later. */
    private static final Logger LOG = ObserverIds.LOG;
    private static final String PREFIX = "observer.";
    private static final String BROKER_IDS = "observer.broker.ids";
    private static final String PROMOTION = "observer.promotion";

    /** The configuration that this node has applied. The KRaft controller uses its own copy, which can be newer. */
    static volatile ObserverConfig current = new ObserverConfig(Collections.emptyMap());

    final Map<String, String> configs;
    /** Null while no list is stored, so that the observer.ids file applies. */
    final Set<Integer> brokerIds;
    final String promotion;

    /**
     * An unpatched controller may have accepted anything. A setting with an invalid value keeps the value that this
     * node has last applied, so that no replica changes its role. If there is none, the setting counts as absent.
     *
     * @param configs all cluster defaults
     */
    public ObserverConfig(Map<String, String> configs) {
        this.configs = configs;
        String list = configs.get(BROKER_IDS);
        if (list == null) brokerIds = null;
        else brokerIds = ObserverList.isIdList(list) ? ObserverList.parseIds(list) : current.brokerIds;

        String policy = configs.getOrDefault(PROMOTION, "none");
        promotion = policy.matches(ObserverList.PROMOTIONS) ? policy : current.promotion;
    }

    /** Whether a list is stored, even an empty or invalid one, or observer.ids lists a broker or is unreadable. */
    public static boolean hasList() {
        if (current.configs.containsKey(BROKER_IDS) || !ObserverIds.last.isEmpty()) return true;
        return !ObserverIds.isConfigured() && !ObserverIds.problem().isEmpty();
    }

    static boolean isListKey(String key) {
        return key.equals(BROKER_IDS);
    }

    /** Replaces this node's current configuration. The map must be an immutable snapshot. */
    public static synchronized void update(Map<String, String> configs) {
        if (configs.equals(current.configs)) return;
        configs.forEach((key, value) -> {
            if (value.equals(current.configs.get(key))) return;
            if (problem(key, value) != null) LOG.error("Ignoring {}: {}", key, problem(key, value));
            else if (key.equals(BROKER_IDS) || key.equals(PROMOTION)) LOG.info("Applying {}={}", key, value);
        });
        current = new ObserverConfig(configs);
    }

    /** Throws a ConfigException if a request sets an invalid key or value. A null value deletes its key. */
    public static void validate(ConfigResource resource, Map<String, String> altered, boolean kraft) {
        altered.forEach((key, value) -> {
            if (!key.startsWith(PREFIX) || value == null) return;
            String problem = resource.isDefault() ? problem(key, value) : "Set it with --entity-default";
            if (problem != null) throw new ConfigException("Invalid config " + key + ": " + problem);
        });
    }

    /** Rejects a legacy AlterConfigs request that omits, and would therefore delete, an observer config. */
    public static void validateRetained(Set<String> before, Set<String> after, Set<String> altered) {
        for (String key : before) {
            if (!isObserverKey(key) || after.contains(key) || altered.contains(key)) continue;
            throw new ConfigException("This request omits, and would delete, " + key + ". " +
                "Include it, or use IncrementalAlterConfigs.");
        }
    }

    /** Whether this profile defines the key. observerctl stores its own state in observer.note.*. */
    public static boolean isObserverKey(String key) {
        return key.equals(BROKER_IDS) || key.equals(PROMOTION) || key.startsWith("observer.note.");
    }

    /** Returns why a cluster default is invalid, or null. The value of an unknown key may be a plugin's secret. */
    private static String problem(String key, String value) {
        if (key.equals(BROKER_IDS) && !ObserverList.isIdList(value))
            return "Expected comma-separated broker ids, but got '" + value + "'";
        if (key.equals(PROMOTION) && !value.matches(ObserverList.PROMOTIONS))
            return "Expected " + ObserverList.PROMOTIONS + ", but got '" + value + "'";
        return key.startsWith(PREFIX) && !isObserverKey(key) ? "It is misspelled, or needs the full profile" : null;
    }
}
