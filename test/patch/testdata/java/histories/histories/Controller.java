/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.IntPredicate;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.PartitionChangeRecord;
import org.apache.kafka.controller.PartitionChangeBuilder;
import org.apache.kafka.controller.PartitionChangeBuilder.Election;
import org.apache.kafka.controller.ReleasedController;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;

/**
 * The active controller. It asks the release for every change of the partition, at the same moments and with the same
 * arguments as ReplicationControlManager.
 */
final class Controller {
    private static final int NOBODY = -1;

    private final Settings settings;
    private final Checker checker;
    private final Set<Integer> active = new HashSet<>();
    private ObserverConfig observers = ObserverConfig.NONE;
    private PartitionRegistration partition;
    /** Who may lead after the change that is being decided. */
    private IntPredicate mayLead;
    private int directories;

    Controller(Settings settings, Checker checker) {
        this.settings = settings;
        this.checker = checker;
        partition = ReleasedController.newPartition(settings.replicas());
        for (int broker = 1; broker <= Cluster.BROKERS; broker++) {
            active.add(broker);
        }
    }

    PartitionRegistration partition() {
        return partition;
    }

    ObserverConfig observers() {
        return observers;
    }

    /** Reports whether a broker is neither fenced nor shutting down. */
    boolean isActive(int broker) {
        return active.contains(broker);
    }

    void configure(ObserverConfig config) {
        observers = config;
    }

    /** Handles a leader's AlterPartition request. */
    boolean alterPartition(PartitionRegistration known, List<Integer> isr) {
        if (known.partitionEpoch != partition.partitionEpoch || !active.containsAll(isr)) {
            return false;
        }
        PartitionChangeBuilder change = change(this::isActive).setTargetIsr(isr)
            .setTargetLeaderRecoveryState(LeaderRecoveryState.RECOVERED);
        return apply(allowUnclean(change), isr);
    }

    /** The session of a broker ended, or it shuts down. */
    void deactivate(int broker) {
        if (Replicas.contains(partition.isr, broker)) {
            removeFromIsr(broker, false);
        }
        active.remove(broker);
    }

    /** A broker that was restarted registers. It stays fenced until it has caught up with the metadata. */
    void register(int broker, boolean stoppedCleanly) {
        boolean inIsr = Replicas.contains(partition.isr, broker);
        if (settings.elr() && !stoppedCleanly) {
            if (inIsr || Replicas.contains(ReleasedController.elr(partition), broker)) {
                removeFromIsr(broker, true);
            }
        } else if (inIsr) {
            removeFromIsr(broker, false);
        }
    }

    private void removeFromIsr(int broker, boolean uncleanShutdown) {
        PartitionChangeBuilder change = change(b -> b != broker && isActive(b));
        if (uncleanShutdown) {
            ReleasedController.setUncleanShutdown(change, broker);
        }
        apply(allowUnclean(change).setTargetIsr(Replicas.toList(Replicas.copyWithout(partition.isr, broker))), List.of());
    }

    void activate(int broker) {
        if (partition.leader == NOBODY) {
            apply(allowUnclean(change(b -> b == broker || isActive(b))), List.of());
        }
        active.add(broker);
    }

    boolean electPreferredLeader() {
        return partition.leader != partition.replicas[0]
            && apply(change(this::isActive).setElection(Election.PREFERRED), List.of());
    }

    /** Elects any leader, where the topic allows it. The controller does so by itself from 4.0 on. */
    boolean electUncleanLeader() {
        return settings.uncleanElection() && partition.leader == NOBODY
            && apply(allowUnclean(change(this::isActive)), List.of());
    }

    boolean assignDirectory(int broker) {
        if (!ReleasedController.HAS_DIRECTORIES || !Replicas.contains(partition.replicas, broker)) {
            return false;
        }
        PartitionChangeBuilder change = change(this::isActive, settings.elr() && ReleasedController.DIRECTORIES_KEEP_ELR);
        ReleasedController.setDirectory(change, broker, new Uuid(100, ++directories));
        return apply(change, List.of());
    }

    boolean reassign(List<Integer> target) {
        List<Integer> current = Replicas.toList(partition.replicas);
        List<Integer> removing = without(current, target);
        List<Integer> adding = without(target, current);
        List<Integer> all = new ArrayList<>(target);
        all.addAll(removing);
        if (ReleasedController.IS_PATCHED) { // as the hook reassignment-add does
            adding = without(adding, observers.resolved.addedAtOnce(all, adding, removing));
        }
        PartitionChangeBuilder change = change(this::isActive);
        if (!all.equals(current)) {
            change.setTargetReplicas(all);
        }
        if (!removing.isEmpty()) {
            change.setTargetRemoving(removing);
        }
        if (!adding.isEmpty()) {
            change.setTargetAdding(adding);
        }
        try {
            return apply(change, List.of());
        } catch (Violation e) {
            if (e.rule == Rule.CONTROLLER_FAILS) {
                return false; // it refuses the request
            }
            throw e;
        }
    }

    /**
     * An operator submits the running reassignment again. It may have become complete without a change of the ISR that
     * would have ended it: after an unclean election, or when the last missing replica was made an observer.
     */
    boolean repeatReassignment() {
        return isReassigning() && reassign(Replicas.toList(Replicas.copyWithout(partition.replicas, partition.removingReplicas)));
    }

    boolean isReassigning() {
        return partition.addingReplicas.length + partition.removingReplicas.length > 0;
    }

    boolean cancelReassignment() {
        if (!isReassigning()) {
            return false;
        }
        PartitionChangeBuilder change = allowUnclean(change(this::isActive));
        boolean unclean = ReleasedController.cancelReassignment(change, partition, observers.resolved);
        if (unclean && !settings.uncleanElection()) {
            return false;
        }
        if (unclean) {
            checker.uncleanCancellation();
        }
        return apply(change, List.of());
    }

    private static List<Integer> without(List<Integer> list, List<Integer> others) {
        return list.stream().filter(id -> !others.contains(id)).sorted().toList();
    }

    private PartitionChangeBuilder change(IntPredicate mayLeadAfterwards) {
        return change(mayLeadAfterwards, settings.elr());
    }

    private PartitionChangeBuilder change(IntPredicate mayLeadAfterwards, boolean elr) {
        mayLead = mayLeadAfterwards;
        int minIsr = Math.min(settings.minIsr(), partition.replicas.length);
        PartitionChangeBuilder change = ReleasedController.change(partition, this::isAcceptable, minIsr, elr);
        if (ReleasedController.IS_PATCHED) {
            observers.resolved.passTo(change);
        }
        return change;
    }

    /** Answers as upstream's LeaderAcceptor, which looks up the directory of the replica. */
    private boolean isAcceptable(int broker) {
        if (mayLead.test(broker) && !Replicas.contains(partition.replicas, broker)) {
            throw new IllegalArgumentException("Broker " + broker + " has no replica of this partition");
        }
        return mayLead.test(broker);
    }

    private PartitionChangeBuilder allowUnclean(PartitionChangeBuilder change) {
        return settings.uncleanElection() ? change.setElection(Election.UNCLEAN) : change;
    }

    /** Writes what the release decides to the metadata log. */
    private boolean apply(PartitionChangeBuilder change, List<Integer> proposedIsr) {
        PartitionRegistration before = partition;
        try {
            change.build().ifPresent(record -> partition = before.merge((PartitionChangeRecord) record.message()));
        } catch (IllegalArgumentException e) {
            throw new Violation(Rule.CONTROLLER_FAILS, "the controller fails: " + e.getMessage());
        }
        if (partition == before) {
            return false;
        }
        checker.partitionChanged(before, proposedIsr, partition, mayLead);
        return true;
    }
}
