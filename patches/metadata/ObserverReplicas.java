// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Set;

/** The observer brokers at one moment: observer.broker.ids or, if that is not set, the observer.ids file. */
public final class ObserverReplicas extends ObserverList {
    final String promotion;
    /** Whether the list comes from this node's observer.ids file, so that other nodes may have a different one. */
    final boolean fromFile;
    private final ObserverConfig config;
    private final Set<Integer> fileIds = ObserverIds.last;

    public ObserverReplicas(ObserverConfig config) {
        this.config = config;
        promotion = config.promotion;
        fromFile = config.brokerIds == null;
    }

    /** Returns the current observer list. The result may be cached while {@link #isCurrent} is true. */
    public static ObserverReplicas of(String topic) {
        return ofCluster();
    }

    public static ObserverReplicas ofCluster() {
        return new ObserverReplicas(ObserverConfig.current);
    }

    public boolean isCurrent() {
        return config == ObserverConfig.current && fileIds == ObserverIds.last;
    }

    /** Whether there is an observer list, even one that an operator has emptied to promote all observers. */
    public boolean isConfigured() {
        return !fromFile || ObserverIds.isConfigured();
    }

    @Override
    public boolean contains(int brokerId) {
        return (fromFile ? fileIds : config.brokerIds).contains(brokerId);
    }
}
