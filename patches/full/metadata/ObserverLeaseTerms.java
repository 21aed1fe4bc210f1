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
 * Tracks the metadata offset at which each topic's lease terms last changed. The terms determine when an isolated
 * leader stops accepting writes. They consist of observer.lease.ms and the set of replicas on active brokers.
 * {@link ObserverFencing} relies on a leader's lease only if that leader has applied the current terms.
 *
 * <p>This class inspects individual records. A change that is reverted within one batch is not visible in the metadata
 * image, but a leader that was cut off between the two records still uses the changed terms.
 */
public final class ObserverLeaseTerms {
    /** The topics whose terms change in the next metadata image. DEFAULTS means all topics. */
    private static final Set<String> CHANGING = ConcurrentHashMap.newKeySet();
    private static final Map<String, Long> CHANGED_AT = new ConcurrentHashMap<>();
    /** Maps each broker to the offset of the last image that changed its registration. */
    private static final Map<Integer, Long> BROKER_CHANGED_AT = new ConcurrentHashMap<>();

    private ObserverLeaseTerms() { }

    /** Whether leaders expect this broker to fetch. Only an active broker's missing fetches make a lease expire. */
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

    /** @param after the new replicas, or null if the record does not change the assignment */
    public static void onAssignment(String topic, int[] before, List<Integer> after) {
        if (after != null && !Replicas.toSet(before).equals(new HashSet<>(after))) CHANGING.add(topic);
    }

    /** Call before publishing the image. A snapshot counts as a change, because it omits the individual records. */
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

    /** Returns the offset of the last change to the topic's terms or to the given follower's registration. */
    static long unchangedSince(String topic, int followerId) {
        long ofDefaults = CHANGED_AT.getOrDefault(ObserverConfig.DEFAULTS, 0L);
        long ofTopic = CHANGED_AT.getOrDefault(topic, 0L);
        long ofFollower = BROKER_CHANGED_AT.getOrDefault(followerId, 0L);
        return Math.max(Math.max(ofDefaults, ofTopic), ofFollower);
    }
}
