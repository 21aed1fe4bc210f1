// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.placement.UsableBroker;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;

/** Assigns the replicas of new partitions by running Kafka's placer twice: for full replicas, then for observers. */
public final class ObserverPlacement {
    public interface Placer {
        /** Returns the replicas of each new partition. */
        List<List<Integer>> place(List<UsableBroker> brokers, int replicasPerPartition);
    }

    /** With a single full replica, stopping one broker would leave the partition without a leader. */
    private static final int MIN_FULL_REPLICAS = 2;

    private final ObserverReplicas topic;
    private final int replicationFactor;
    private final List<UsableBroker> listed = new ArrayList<>();
    private final List<UsableBroker> others = new ArrayList<>();

    /** @param usable the brokers that are neither shutting down nor cordoned */
    public ObserverPlacement(ObserverReplicas topic, Iterator<UsableBroker> usable, int replicationFactor) {
        this.topic = topic;
        this.replicationFactor = replicationFactor;
        usable.forEachRemaining(broker -> (topic.contains(broker.id()) ? listed : others).add(broker));
    }

    /** Whether to use Kafka's placement unchanged, which also rejects a replication factor that is too large. */
    public boolean isLeftToKafka() {
        if (listed.isEmpty() || replicationFactor > listed.size() + others.size()) return true;
        // Observer brokers may lead a new partition if all other brokers are down, but not if those are only cordoned.
        if (others.isEmpty()) return topic.config.brokers.keySet().stream().allMatch(topic::contains);
        return others.stream().allMatch(UsableBroker::fenced);
    }

    /**
     * Returns the replicas of each new partition.
     *
     * @param wantedFull the number of full replicas unless observer.count is set
     */
    public List<List<Integer>> place(int wantedFull, Placer placer) {
        int full = topic.settings.count == ObserverSettings.OFF
            ? Math.max(1, wantedFull)
            : Math.min(others.size(), Math.max(MIN_FULL_REPLICAS, replicationFactor - topic.settings.count));
        int observers = Math.min(listed.size(), replicationFactor - full);
        if (observers <= 0 || others.isEmpty()) return placer.place(others, replicationFactor);

        Iterator<List<Integer>> tails = placer.place(observerBrokers(observers), observers).iterator();
        List<List<Integer>> assignments = new ArrayList<>();
        for (List<Integer> fullReplicas : placer.place(others, replicationFactor - observers)) {
            List<Integer> replicas = new ArrayList<>(fullReplicas);
            replicas.addAll(tails.next());
            assignments.add(replicas);
        }
        return assignments;
    }

    /** Returns the unfenced observer brokers, plus fenced ones if needed to reach count. */
    private List<UsableBroker> observerBrokers(int count) {
        listed.sort(Comparator.comparing(UsableBroker::fenced));
        List<UsableBroker> brokers = new ArrayList<>();
        for (UsableBroker broker : listed) {
            // Present each broker as unfenced, because Kafka's placer never puts the first replica on a fenced broker.
            if (!broker.fenced() || brokers.size() < count) {
                brokers.add(new UsableBroker(broker.id(), broker.rack(), false));
            }
        }
        return brokers;
    }
}
