/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.EnumSet;
import java.util.List;
import java.util.Set;

import org.apache.kafka.controller.ReleasedController;

/** Upstream defects, with their shortest histories: see docs/maintain/patch.md. */
enum UpstreamDefect {
    ELR_KEEPS_FORMER_REPLICAS(Rule.RECORDS_LOST, new Settings(3, 2, false, true),
        Step.reassign(List.of(3)), Step.write(3), Step.shutDown(1), Step.shutDown(3), Step.reassign(List.of(3, 1)),
        Step.restart(1), Step.unfence(1)),

    DIRECTORY_CLEARS_ELR(Rule.ELR_FORGOTTEN, new Settings(3, 3, false, true),
        Step.shutDown(3), Step.restart(3), Step.unfence(3), Step.assignDirectory(1)),

    LAST_LEADER_DOWN(Rule.LEADER_DOWN, new Settings(1, 1, false, true),
        Step.kill(1), Step.fence(1), Step.restart(1)),

    FORMER_LEADER_STOPS_CONTROLLER(Rule.CONTROLLER_FAILS, new Settings(2, 1, true, true),
        Step.kill(2), Step.fence(2), Step.kill(1), Step.fence(1), Step.restart(1), Step.reassign(List.of(2)),
        Step.cancelReassignment(), Step.reassign(List.of(2)), Step.unfence(1), Step.restart(2)),

    CHANGED_REASSIGNMENT_HANGS(Rule.STUCK_REASSIGNMENT, new Settings(3, 1, false, false),
        Step.reassign(List.of(1, 2, 4)), Step.reassign(List.of(1, 2, 3))),

    STALE_FOLLOWER_OFFSET(Rule.RECORDS_LOST, new Settings(3, 2, false, false),
        Step.disconnect(1), Step.write(1), Step.fetch(3), Step.fetch(3), Step.reassign(List.of(2, 1, 3)),
        Step.electPreferredLeader(), Step.fetch(3), Step.reassign(List.of(1, 3)), Step.reconnect(1), Step.kill(1),
        Step.fence(1));

    final History history;
    private final Rule rule;

    UpstreamDefect(Rule rule, Settings settings, Step... steps) {
        this.rule = rule;
        history = new History(settings, List.of(steps));
    }

    /** Returns the defects that the release on the class path has. */
    static Set<UpstreamDefect> present() {
        Set<UpstreamDefect> present = EnumSet.noneOf(UpstreamDefect.class);
        for (UpstreamDefect defect : values()) {
            if (!defect.history.settings().elr() || ReleasedController.HAS_ELR) {
                Violation violation = defect.history.play(Scope.STOCK);
                if (violation != null && violation.rule == defect.rule) {
                    present.add(defect);
                }
            }
        }
        return present;
    }
}
