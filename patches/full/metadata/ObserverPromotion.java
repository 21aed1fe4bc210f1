// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import java.util.Arrays;

/** While observer.promotion asks for observers, also admits one for each rack that has dropped out of the ISR. */
public final class ObserverPromotion extends ObserverIsr {
    public ObserverPromotion(int leaderId, Leader leader) {
        super(leaderId, leader);
    }

    @Override
    boolean admits(ObserverRoles roles, int observer) {
        return super.admits(roles, observer) || lacksFullReplicas(roles) && restoresRack(roles, observer);
    }

    /** Whether the observer's rack contains a full replica of the partition, but currently no ISR member. */
    private boolean restoresRack(ObserverRoles roles, int observer) {
        return roles.topic.isBesideFullReplica(roles, observer) &&
            Arrays.stream(roles.replicas).noneMatch(id -> leader.isInIsr(id) && roles.topic.shareRack(id, observer));
    }

    /** Whether the ISR has fewer full replicas than wanted. This runs on every observer fetch, so it must be cheap. */
    private boolean lacksFullReplicas(ObserverRoles roles) {
        int fullReplicas = leader.isrSize();
        for (int observer : roles.observers) {
            if (leader.isInIsr(observer)) fullReplicas--;
        }
        return fullReplicas < roles.wantedIsrSize(leader.minIsr());
    }
}
