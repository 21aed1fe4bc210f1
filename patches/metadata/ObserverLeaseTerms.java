// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.metadata.ConfigRecord;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.Replicas;
import org.apache.kafka.metadata.observer.ObserverSettings.Setting;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Where in the metadata log the terms of each topic's leases last changed. The terms are the length of the lease, and
 * the replicas that a leader must hear from: those on active brokers.
 *
 * <p>This class looks at single records, not at images. A change that is undone within one batch leaves no trace in an
 * image, but a leader that was cut off in between still has it.
 */
public final class ObserverLeaseTerms {
    /** The next metadata image changes the terms of these topics. DEFAULTS stands for all topics. */
    private static final Set<String> CHANGING = ConcurrentHashMap.newKeySet();
    private static final Map<String, Long> CHANGED_AT = new ConcurrentHashMap<>();
    /** By broker: the offset of the last image with a record that may have changed whether it is active. */
    private static final Map<Integer, Long> BROKER_CHANGED_AT = new ConcurrentHashMap<>();

    private ObserverLeaseTerms() { }

    /** Whether leaders expect a broker to follow them. Only then does its silence end a lease, or prove anything. */
    static boolean isActive(ObserverConfig config, int brokerId) {
        BrokerRegistration broker = config.isKRaft() ? config.brokers.get(brokerId) : null;
        return broker != null && !broker.fenced() && !broker.inControlledShutdown();
    }

    /** @param before the configs of the record's resource in the last image */
    public static void onConfig(ConfigRecord record, Map<String, String> before) {
        if (record.resourceType() != ConfigResource.Type.BROKER.id()) return;

        String scope = ObserverConfig.scopeOf(record.name(), Setting.LEASE_MS);
        if (scope != null && !Objects.equals(record.value(), before.get(record.name()))) CHANGING.add(scope);
    }

    /** @param after null if the record leaves the assignment alone */
    public static void onAssignment(String topic, int[] before, List<Integer> after) {
        if (after != null && !Replicas.toSet(before).equals(new HashSet<>(after))) CHANGING.add(topic);
    }

    /** Call before anything else sees the image. A snapshot hides its history, so it counts as a change. */
    public static void onImage(MetadataDelta delta, MetadataImage image, boolean isSnapshot) {
        if (delta.clusterDelta() != null) {
            delta.clusterDelta().changedBrokers().keySet().forEach(id -> BROKER_CHANGED_AT.put(id, image.offset()));
        }

        if (isSnapshot) CHANGING.add(ObserverConfig.DEFAULTS);
        if (CHANGING.isEmpty()) return;

        CHANGING.forEach(scope -> CHANGED_AT.put(scope, image.offset()));
        CHANGING.clear();
        CHANGED_AT.keySet().removeIf(scope ->
            !scope.equals(ObserverConfig.DEFAULTS) && image.topics().getTopic(scope) == null);
    }

    /** Returns an offset since which the terms of a topic have not changed, as far as they concern one follower. */
    static long unchangedSince(String topic, int followerId) {
        long ofDefaults = CHANGED_AT.getOrDefault(ObserverConfig.DEFAULTS, 0L);
        long ofTopic = CHANGED_AT.getOrDefault(topic, 0L);
        long ofFollower = BROKER_CHANGED_AT.getOrDefault(followerId, 0L);
        return Math.max(Math.max(ofDefaults, ofTopic), ofFollower);
    }
}
