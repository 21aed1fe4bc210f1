// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.observer.ObserverSettings.Setting;

import org.slf4j.Logger;

import java.util.Arrays;
import java.util.Collections;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Parses and validates the observer.* configs, which are dynamic cluster defaults. Each setting has a scope:
 * observer.SETTING applies to all topics, and observer.topic.NAME.SETTING overrides it for one topic.
 */
public final class ObserverConfig {
    public static final String PREFIX = "observer.";
    /** Loading ObserverIds makes a starting node read observer.ids, so it has a list if the file is damaged later. */
    static final Logger LOG = ObserverIds.LOG;

    /** The scope of the settings that apply to all topics. The empty string is never a topic name. */
    static final String DEFAULTS = "";
    private static final String SETTINGS =
        Arrays.stream(Setting.values()).map(setting -> setting.key).collect(Collectors.joining("|"));
    private static final Pattern KEY =
        Pattern.compile("observer\\.(?:topic\\.([\\w.-]{1,249})\\.)?(" + SETTINGS.replace(".", "\\.") + ")");

    /** The configuration that this node has applied. The KRaft controller uses its own copy, which can be newer. */
    static volatile ObserverConfig current = new ObserverConfig(Collections.emptyMap(), null);

    /** The valid settings, by topic or DEFAULTS. */
    private final Map<String, Map<Setting, String>> scopes;
    /** The settings that are enabled in at least one scope. */
    private final Set<Setting> used;
    private final Map<String, ObserverReplicas> resolved = new ConcurrentHashMap<>();
    /** Null in ZooKeeper mode. */
    final Map<Integer, BrokerRegistration> brokers;
    /** All cluster defaults. */
    final Map<String, String> configs;

    /**
     * An unpatched controller may have accepted anything. Invalid keys are ignored, and a setting with an invalid value
     * keeps the value that this node has last applied, so that no replica changes its role. If there is none, the
     * setting counts as absent.
     *
     * @param configs all cluster defaults
     * @param brokers the registrations by id, which are looked up when needed; null in ZooKeeper mode
     */
    public ObserverConfig(Map<String, String> configs, Map<Integer, BrokerRegistration> brokers) {
        this.brokers = brokers;
        this.configs = configs;
        scopes = new HashMap<>();
        used = EnumSet.noneOf(Setting.class);
        configs.forEach((key, stored) -> {
            Matcher parts = KEY.matcher(key);
            if (!parts.matches() || brokers == null && requiresKRaft(parts)) return;
            Setting setting = Setting.of(parts.group(2));
            String value = stored;
            if (setting.problem(stored) != null) {
                value = current.scopes.getOrDefault(scopeOf(parts), Collections.emptyMap()).get(setting);
            }
            if (value == null) return;

            scopes.computeIfAbsent(scopeOf(parts), name -> new EnumMap<>(Setting.class)).put(setting, value);
            if (!value.equals(String.valueOf(ObserverSettings.OFF))) used.add(setting);
        });
    }

    private ObserverConfig(ObserverConfig parsed, Map<Integer, BrokerRegistration> brokers) {
        this.brokers = brokers;
        configs = parsed.configs;
        scopes = parsed.scopes;
        used = parsed.used;
    }

    /** Whether the cluster or any topic has an observer list. */
    public static boolean hasList() {
        return ObserverReplicas.ofCluster().isConfigured() ||
            current.configs.keySet().stream().anyMatch(ObserverConfig::isListKey);
    }

    static boolean isListKey(String key) {
        return key.startsWith(PREFIX) && (key.endsWith(".broker.ids") || key.endsWith(".racks"));
    }

    public static ObserverConfig current() {
        return current;
    }

    /** Replaces this node's current configuration. Both arguments must be immutable snapshots. */
    public static synchronized void update(Map<String, String> configs, Map<Integer, BrokerRegistration> brokers) {
        boolean kraft = brokers != null;
        boolean changed = kraft != current.isKRaft() || !configs.equals(current.configs);
        if (!changed && brokers == current.brokers) return;

        if (changed) {
            configs.forEach((key, value) -> logIfChanged(key, value, kraft));
            current = new ObserverConfig(configs, brokers);
        } else {
            current = new ObserverConfig(current, brokers);
        }
    }

    private static void logIfChanged(String key, String value, boolean kraft) {
        if (!key.startsWith(PREFIX) || ObserverNotes.isNote(key) || value.equals(current.configs.get(key))) return;
        String problem = problem(key, value, kraft);
        if (problem == null) {
            LOG.info("Applying observer configuration {}={}", key, value);
        } else {
            LOG.error("Ignoring invalid observer configuration {}: {}", describe(key, value), problem);
        }
    }

    boolean isKRaft() {
        return brokers != null;
    }

    /** Whether a setting is turned on, by default or for any topic. */
    boolean uses(Setting setting) {
        return used.contains(setting);
    }

    /** Returns the topics that have overrides, and DEFAULTS if any default is set. */
    Set<String> scopes() {
        return scopes.keySet();
    }

    /** Returns the scope of a config key (a topic or DEFAULTS), or null if the key is not for the given setting. */
    static String scopeOf(String key, Setting setting) {
        Matcher parts = KEY.matcher(key);
        return parts.matches() && parts.group(2).equals(setting.key) ? scopeOf(parts) : null;
    }

    private static String scopeOf(Matcher key) {
        return key.group(1) == null ? DEFAULTS : key.group(1);
    }

    /** Returns the settings of a topic. They are resolved once, and shared by all topics without an override. */
    public ObserverReplicas forTopic(String topic) {
        String scope = scopes.containsKey(topic) ? topic : DEFAULTS;
        ObserverReplicas replicas = resolved.get(scope);
        if (replicas == null || replicas.hasFileChanged()) {
            replicas = new ObserverReplicas(this, settingsOf(scope));
            resolved.put(scope, replicas);
        }
        return replicas;
    }

    private ObserverSettings settingsOf(String scope) {
        Map<Setting, String> overrides = scopes.getOrDefault(scope, Collections.emptyMap());
        Map<Setting, String> settings = new HashMap<>(scopes.getOrDefault(DEFAULTS, Collections.emptyMap()));
        // Ids and racks form one list: overriding either replaces both.
        if (overrides.containsKey(Setting.BROKER_IDS) || overrides.containsKey(Setting.RACKS)) {
            settings.remove(Setting.BROKER_IDS);
            settings.remove(Setting.RACKS);
        }
        settings.putAll(overrides);
        return new ObserverSettings(settings);
    }

    /** Throws a ConfigException if a request sets an invalid key or value. A null value deletes its key. */
    public static void validate(ConfigResource resource, Map<String, String> altered, boolean kraft) {
        altered.forEach((key, value) -> {
            if (!key.startsWith(PREFIX) || value == null) return;
            String problem = resource.isDefault() ? problem(key, value, kraft)
                : "Set it with --entity-type brokers --entity-default; for one topic, as observer.topic.NAME.SETTING";
            if (problem != null) throw new ConfigException("Invalid config " + describe(key, value) + ": " + problem);
        });
    }

    /**
     * Rejects a legacy AlterConfigs request that omits, and would therefore delete, all observer configs or any
     * observer.note.* config.
     */
    public static void validateRetained(Set<String> before, Set<String> after, Set<String> altered) {
        if (hasObserverKey(before) && !hasObserverKey(after) && !hasObserverKey(altered)) {
            throw new ConfigException("This request omits, and would delete, all observer.* configs. " +
                "Include them, or use IncrementalAlterConfigs.");
        }
        ObserverNotes.validateRetained(before, after, altered);
    }

    public static boolean hasObserverKey(Set<String> keys) {
        return keys.stream().anyMatch(ObserverConfig::isObserverKey);
    }

    /** Whether this patch defines the key. Other observer.* keys may hold a plugin's secrets, and must stay hidden. */
    public static boolean isObserverKey(String key) {
        return KEY.matcher(key).matches() || ObserverNotes.isNote(key) || ObserverReleases.isRelease(key);
    }

    private static String describe(String key, String value) {
        return isObserverKey(key) ? key + "=" + value : key;
    }

    /** Returns why a config is invalid, or null. */
    private static String problem(String key, String value, boolean kraft) {
        if (ObserverNotes.isNote(key)) return null;
        if (ObserverReleases.isRelease(key)) return ObserverReleases.problem(value);

        Matcher parts = KEY.matcher(key);
        if (!parts.matches()) return "Unknown key; expected observer.[topic.NAME.]{" + SETTINGS + "}";
        if (!kraft && requiresKRaft(parts)) return "Requires KRaft";
        return Setting.of(parts.group(2)).problem(value);
    }

    private static boolean requiresKRaft(Matcher key) {
        return !scopeOf(key).equals(DEFAULTS) || !Setting.of(key.group(2)).worksWithZooKeeper();
    }
}
