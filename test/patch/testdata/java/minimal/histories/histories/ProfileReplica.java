/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.Set;

import org.apache.kafka.metadata.observer.ObserverIsr;

/** A replica with the minimal profile. Its guard needs a log with files, so it is modeled; see TruncationTest. */
final class ProfileReplica extends PatchedReplica {
    ProfileReplica(Broker broker, Settings settings, Set<LeaderHook> hooks) {
        super(broker, settings, hooks, ObserverIsr::new);
    }

    @Override
    boolean guard(int end, int lastEpoch) {
        boolean losesCommitted = end < broker.highWatermark && !settings.uncleanElection();
        return losesCommitted && broker.observers.hasList() && hooks.contains(LeaderHook.LATCH);
    }
}
