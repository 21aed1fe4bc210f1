/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;

/**
 * The configuration of observers.
 *
 * @param brokers observer.broker.ids
 * @param promotion whether observer.promotion is under-min-isr
 * @param inTopic whether observer.topics matches the partition's topic
 */
record ObserverConfig(Set<Integer> brokers, boolean promotion, boolean inTopic) {
    static final ObserverConfig NONE = new ObserverConfig(Set.of(), false, true);

    /** Returns the configuration as the patch reads it. */
    Map<String, String> toMap() {
        return Map.of("observer.broker.ids", ids(),
            "observer.promotion", promotion ? "under-min-isr" : "none",
            "observer.topics", inTopic ? ".*" : "another-topic");
    }

    @Override
    public String toString() {
        return "observer.broker.ids=" + ids() + (promotion ? ", observer.promotion=under-min-isr" : "")
            + (inTopic ? "" : ", observer.topics=another-topic");
    }

    private String ids() {
        return brokers.stream().map(String::valueOf).collect(Collectors.joining(","));
    }

    /** Reports whether a replica is on a listed broker, and some replica that is to stay is not. */
    boolean isListed(int broker, PartitionRegistration partition) {
        if (!brokers.contains(broker)) {
            return false;
        }
        for (int replica : partition.replicas) {
            if (!brokers.contains(replica) && !Replicas.contains(partition.removingReplicas, replica)) {
                return true;
            }
        }
        return false;
    }

    /** Reports whether a replica is an observer. One that a reassignment adds is not, until it is in sync. */
    boolean isObserver(int broker, PartitionRegistration partition) {
        return inTopic && isListed(broker, partition) && !Replicas.contains(partition.addingReplicas, broker);
    }
}
