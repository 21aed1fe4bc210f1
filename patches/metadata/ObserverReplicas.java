// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.controller;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** The observer brokers of one topic. Their replicas fetch everything, but join the ISR only when promoted. */
public final class ObserverReplicas {
    static final ObserverReplicas NONE =
        new ObserverReplicas(new ObserverConfig(Collections.singletonMap("observer.broker.ids", ""), null), "");

    private final ObserverConfig config;
    private final boolean fromFile;
    private final Set<Integer> brokerIds;
    private final String promotion;
    /** How many replicas of a new partition are observers; -1 if unset. */
    final int count;

    ObserverReplicas(ObserverConfig config, String topic) {
        this.config = config;
        String override = "observer.topic." + topic + ".";
        promotion = config.get(override + "promotion", config.get("observer.promotion", "none"));
        count = Integer.parseInt(config.get(override + "count", config.get("observer.count", "-1")));
        // Ids and racks form one list: overriding either replaces both.
        String scope = listsBrokers(override) ? override : ObserverConfig.PREFIX;
        fromFile = !listsBrokers(scope);
        brokerIds = fromFile ? ObserverIds.last : parseIds(config.get(scope + "broker.ids", ""));
        for (String rack : config.get(scope + "racks", "").split(",")) {
            if (rack.trim().isEmpty()) continue;
            config.brokers.forEach((id, broker) -> {
                if (rack.trim().equals(broker.rack().orElse(null))) brokerIds.add(id);
            });
        }
    }

    private boolean listsBrokers(String scope) {
        return config.get(scope + "broker.ids", config.get(scope + "racks", null)) != null;
    }

    /** Resolves a topic against this node's configuration. Keep the result while {@link #isCurrent}. */
    public static ObserverReplicas of(String topic) {
        return new ObserverReplicas(ObserverConfig.current, topic);
    }

    public boolean isCurrent() {
        return config == ObserverConfig.current && (!fromFile || brokerIds == ObserverIds.last);
    }

    /** Whether the topic has a list of observers. After the last promotion, that list is empty. */
    public boolean isConfigured() {
        return !fromFile || !brokerIds.isEmpty() || ObserverIds.lastModified != null;
    }

    public boolean contains(int brokerId) {
        return brokerIds.contains(brokerId);
    }

    /** Returns the ISR size below which observers join. All join if the full replicas could never accept a write. */
    public int promoteBelow(int fullReplicas, int minIsr) {
        if (fullReplicas < minIsr) return Integer.MAX_VALUE;
        if (promotion.equals("under-replicated")) return fullReplicas;
        return promotion.equals("under-min-isr") ? minIsr : 0;
    }

    /** Returns the replicas that are not on observer brokers, or all of them if there are no such replicas. */
    List<Integer> exclude(List<Integer> replicas) {
        List<Integer> others = replicas.stream().filter(id -> !contains(id)).collect(Collectors.toList());
        return others.isEmpty() ? replicas : others;
    }

    static Set<Integer> parseIds(String text) {
        return Arrays.stream(text.split("[\\s,]+")).filter(word -> word.matches("\\d{1,9}"))
            .map(Integer::valueOf).collect(Collectors.toSet());
    }
}
