/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.List;
import java.util.random.RandomGenerator;

import org.apache.kafka.controller.ReleasedController;

/**
 * The fixed parameters of a history.
 *
 * @param replicas how many brokers replicate the partition at first: brokers 1, 2, ...
 * @param minIsr min.insync.replicas
 * @param uncleanElection unclean.leader.election.enable
 * @param elr whether eligible leader replicas are turned on
 */
record Settings(int replicas, int minIsr, boolean uncleanElection, boolean elr) {
    static Settings random(RandomGenerator random, Scope scope) {
        return new Settings(3 + random.nextInt(2), 1 + random.nextInt(3), random.nextInt(4) == 0,
            random.nextBoolean() && ReleasedController.HAS_ELR && !scope.avoided().contains(UpstreamDefect.LAST_LEADER_DOWN));
    }

    /** Returns settings with one difference each, towards what is easier to understand. */
    List<Settings> simpler() {
        return List.of(new Settings(replicas, minIsr, false, elr), new Settings(replicas, minIsr, uncleanElection, false),
            new Settings(replicas, 1, uncleanElection, elr), new Settings(3, minIsr, uncleanElection, elr));
    }

    @Override
    public String toString() {
        return "min.insync.replicas=" + minIsr + ", unclean.leader.election.enable=" + uncleanElection
            + ", eligible leader replicas " + (elr ? "on" : "off");
    }
}
