// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.controller;

import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.config.ConfigResource;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;
import java.util.stream.Collectors;

/**
 * Replicas on the brokers in observer.broker.ids are observers: they copy everything, but join the ISR only when
 * observer.promotion lets them. Both are configs of the whole cluster, which all nodes take from the metadata log.
 */
public final class ObserverReplicas {
    public static final String CONFIG_PREFIX = "observer.";
    public static final ConfigResource CLUSTER = new ConfigResource(ConfigResource.Type.BROKER, "");

    /** The console shows this logger; upstream's log4j2.yaml sends org.apache.kafka.controller to a file only. */
    static final Logger LOG = LoggerFactory.getLogger("kafka.observers");
    private static Map<String, String> lastConfigs = Collections.emptyMap();
    private static volatile ObserverReplicas current = new ObserverReplicas(lastConfigs);

    private final Set<Integer> brokerIds;
    private final boolean promoteUnderMinIsr;
    private final Pattern topics;

    private ObserverReplicas(Map<String, String> configs) {
        String ids = configs.get("observer.broker.ids");
        String promotion = Objects.toString(configs.get("observer.promotion"), "none");
        String regex = Objects.toString(configs.get("observer.topics"), ".*");
        if (ids != null && !ids.matches("\\s*(\\d{1,9}\\s*(,\\s*\\d{1,9}\\s*)*)?"))
            throw new ConfigException("observer.broker.ids", ids, "Expected broker ids separated by commas");
        if (!promotion.matches("none|under-min-isr"))
            throw new ConfigException("observer.promotion", promotion, "Expected none or under-min-isr");
        try {
            topics = Pattern.compile(regex);
        } catch (PatternSyntaxException e) {
            throw new ConfigException("observer.topics", regex, e.getDescription());
        }
        brokerIds = ids == null ? null : parse(ids);
        promoteUnderMinIsr = promotion.equals("under-min-isr");
    }

    /** Checks the configs of one broker, or of the whole cluster if the broker's name is empty. */
    public static void validate(String broker, Map<String, String> configs) {
        if (!broker.isEmpty() && configs.keySet().stream().anyMatch(name -> name.startsWith(CONFIG_PREFIX)))
            throw new ConfigException("Observers are configured for the whole cluster, not for one broker");
        new ObserverReplicas(configs);
    }

    /** Applies the configs of the whole cluster. An unpatched controller accepts invalid ones, which change nothing. */
    public static synchronized void configure(Map<String, String> clusterConfigs) {
        Map<String, String> configs = new HashMap<>(clusterConfigs);
        configs.keySet().removeIf(name -> !name.startsWith(CONFIG_PREFIX));
        if (configs.equals(lastConfigs)) return;
        lastConfigs = configs;
        try {
            current = new ObserverReplicas(configs);
            LOG.info("Observers are configured by {}", configs);
        } catch (ConfigException e) {
            LOG.error("Observers stay as they were: {}", e.getMessage());
        }
    }

    public static boolean contains(int brokerId) {
        Set<Integer> ids = current.brokerIds;
        return (ids == null ? ObserverIds.last : ids).contains(brokerId);
    }

    public static boolean inTopic(String topic) {
        return current.topics.matcher(topic).matches();
    }

    public static boolean promoteUnderMinIsr() {
        return current.promoteUnderMinIsr;
    }

    /** Returns the replicas that are not on observer brokers, or all of them if there are no such replicas. */
    public static List<Integer> exclude(List<Integer> replicas) {
        List<Integer> others = replicas.stream().filter(id -> !contains(id)).collect(Collectors.toList());
        return others.isEmpty() ? replicas : others;
    }

    /** Returns the broker ids in a text. Other words are ignored. */
    static Set<Integer> parse(String text) {
        return Pattern.compile("[\\s,]+").splitAsStream(text).filter(word -> word.matches("\\d{1,9}"))
            .map(Integer::valueOf).collect(Collectors.toSet());
    }
}
