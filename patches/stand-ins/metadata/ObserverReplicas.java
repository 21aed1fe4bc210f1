// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Set;

/** The observer brokers at one moment, according to the observer.ids file. All topics have the same list. */
public final class ObserverReplicas extends ObserverList {
    static final String PROFILE = "minimal";

    private final Set<Integer> brokerIds = ObserverIds.last;

    /** Returns the current observer list. The result may be cached while {@link #isCurrent} is true. */
    public static ObserverReplicas of(String topic) {
        return ofCluster();
    }

    public static ObserverReplicas ofCluster() {
        return new ObserverReplicas();
    }

    public boolean isCurrent() {
        return brokerIds == ObserverIds.last;
    }

    public boolean isConfigured() {
        return ObserverIds.isConfigured();
    }

    @Override
    public boolean contains(int brokerId) {
        return brokerIds.contains(brokerId);
    }
}
