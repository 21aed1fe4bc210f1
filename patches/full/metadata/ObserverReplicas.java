// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.Replicas;

import java.util.Collections;
import java.util.List;
import java.util.Set;

/** The observer brokers of one topic: the configured ids and racks or, if neither is set, the observer.ids file. */
public final class ObserverReplicas extends ObserverList {
    final ObserverConfig config;
    final ObserverSettings settings;
    final String promotion;
    /** Whether the topic has a lag limit, so that acks=all writes can fail while its observers are far behind. */
    final boolean boundsLag;
    /** Whether the list comes from this node's observer.ids file, so that other nodes may have a different one. */
    final boolean fromFile;

    private final Set<Integer> brokerIds;
    private final Set<String> racks;

    ObserverReplicas(ObserverConfig config, ObserverSettings settings) {
        this.config = config;
        this.settings = settings;
        promotion = settings.promotion;
        boundsLag = settings.maxLagMs != ObserverSettings.OFF;
        fromFile = !settings.hasList;
        brokerIds = fromFile ? ObserverIds.last : settings.brokerIds;
        racks = settings.racks;
    }

    /** Returns a topic's observer list on this node. The result may be cached while {@link #isCurrent} is true. */
    public static ObserverReplicas of(String topic) {
        return ObserverConfig.current().forTopic(topic);
    }

    /** Returns the observer list for topics without an override. In ZooKeeper mode, that is every topic. */
    public static ObserverReplicas ofCluster() {
        return of(ObserverConfig.DEFAULTS);
    }

    public boolean isCurrent() {
        return config == ObserverConfig.current() && !hasFileChanged();
    }

    boolean hasFileChanged() {
        return fromFile && brokerIds != ObserverIds.last;
    }

    /** Whether the topic has an observer list, even one that an operator has emptied to promote all observers. */
    public boolean isConfigured() {
        return !fromFile || ObserverIds.isConfigured();
    }

    /** Whether a broker is on the list, by id or by rack. */
    @Override
    public boolean contains(int brokerId) {
        if (!brokerIds.isEmpty() && brokerIds.contains(brokerId)) return true;
        return !racks.isEmpty() && racks.contains(rackOf(brokerId));
    }

    /** If observers are selected by rack, an unregistered broker does not count, because its rack is unknown. */
    @Override
    boolean countsAsFullReplica(int brokerId) {
        boolean hasLostRack = !racks.isEmpty() && !config.brokers.containsKey(brokerId);
        return !hasLostRack && super.countsAsFullReplica(brokerId);
    }

    /** Like {@link ObserverRoles#observersAddedAtOnce}, unless the lag limit would block writes until they catch up. */
    public List<Integer> addedAtOnce(ObserverRoles roles) {
        return boundsLag && roles.observers.length == 0 ? Collections.emptyList() : roles.observersAddedAtOnce();
    }

    /** Whether an observer's rack also has a full replica of the partition, as in a stretched cluster. */
    boolean isBesideFullReplica(ObserverRoles roles, int observer) {
        for (int id : roles.replicas) {
            if (!contains(id) && !Replicas.contains(roles.adding, id) && shareRack(id, observer)) return true;
        }
        return false;
    }

    boolean shareRack(int broker, int other) {
        String rack = rackOf(broker);
        return rack != null && rack.equals(rackOf(other));
    }

    /** Returns null if the broker has no rack or no registration. */
    private String rackOf(int brokerId) {
        BrokerRegistration broker = config.isKRaft() ? config.brokers.get(brokerId) : null;
        return broker == null ? null : broker.rack().orElse(null);
    }
}
