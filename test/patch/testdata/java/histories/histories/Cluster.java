/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

import org.apache.kafka.controller.ReleasedController;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;

/**
 * Five brokers, a controller and one partition. Each method is something that can happen; it returns false if it
 * cannot now.
 */
final class Cluster {
    static final int BROKERS = 5;
    static final int REPLICA_LAG_TIME_MAX_MS = 2000;
    private static final int ALL = Integer.MAX_VALUE;

    private final Set<UpstreamDefect> avoided;
    private final Settings settings;
    private final Checker checker;
    private final Controller controller;
    private final Broker[] brokers = new Broker[BROKERS + 1];
    /** When, and in which leader epoch, each record was appended. The first record has the id 1. */
    private final List<Append> appends = new ArrayList<>();
    long nowMs;

    private record Append(long timeMs, int leaderEpoch) { }

    Cluster(Settings settings, Scope scope) {
        this.settings = settings;
        avoided = scope.avoided();
        checker = new Checker(this, settings);
        controller = new Controller(settings, checker);
        for (int id = 1; id <= BROKERS; id++) {
            brokers[id] = new Broker(id, this, settings, scope, controller.partition());
        }
    }

    Controller controller() {
        return controller;
    }

    Broker broker(int id) {
        return brokers[id];
    }

    Checker checker() {
        return checker;
    }

    int epochOf(int record) {
        return appends.get(record - 1).leaderEpoch();
    }

    long appendTimeOf(int record) {
        return appends.get(record - 1).timeMs();
    }

    static boolean sameAssignment(PartitionRegistration a, PartitionRegistration b) {
        return Arrays.equals(a.replicas, b.replicas)
            && Arrays.equals(a.addingReplicas, b.addingReplicas)
            && Arrays.equals(a.removingReplicas, b.removingReplicas);
    }

    /** Appends a record that nothing refuses, as with acks=1. It counts as acknowledged once it is committed. */
    boolean produce(int id) {
        if (!brokers[id].leads()) {
            return false;
        }
        appends.add(new Append(nowMs, brokers[id].partition.leaderEpoch));
        brokers[id].append(appends.size());
        checker.acknowledged(brokers[id]);
        return true;
    }

    boolean produceWithAcksAll(int id) {
        if (!brokers[id].leads() || !brokers[id].acceptsAcksAll()) {
            return false;
        }
        checker.acceptsAcksAll(brokers[id]);
        return produce(id);
    }

    /** The controllers keep writing metadata meanwhile, which reaches the brokers that are connected. */
    boolean passTime(int ms) {
        nowMs += ms;
        return publish();
    }

    boolean fetch(int id) {
        return fetch(id, ALL);
    }

    boolean fetchOne(int id) {
        return fetch(id, 1);
    }

    private boolean fetch(int id, int limit) {
        Broker follower = brokers[id];
        Broker leader = leaderOf(follower);
        if (leader == null || follower.latched) {
            return false;
        }
        int common = 0;
        while (common < follower.log.size() && common < leader.log.size()
            && follower.log.get(common).equals(leader.log.get(common))) {
            common++;
        }
        if (common < follower.log.size()) {
            if (!follower.truncateTo(common, checker)) {
                checker.latched(follower, common);
                return true;
            }
        }
        boolean news = leader.answerFetch(follower, limit);
        checker.acknowledged(leader);
        return news;
    }

    /** Returns the broker that a follower fetches from, or null if there is none that answers. */
    private Broker leaderOf(Broker follower) {
        int id = follower.partition.leader;
        if (!follower.running || id < 1 || id == follower.id || !Replicas.contains(follower.partition.replicas, follower.id)) {
            return null;
        }
        Broker leader = brokers[id];
        boolean answers = leader.leads() && leader.partition.leaderEpoch == follower.partition.leaderEpoch
            && Replicas.contains(leader.partition.replicas, follower.id);
        return answers ? leader : null;
    }

    /** A leader adds a follower to the ISR. */
    boolean expandIsr(int id) {
        Broker leader = leaderOf(brokers[id]);
        if (leader == null || !leader.wantsInIsr(brokers[id])) {
            return false;
        }
        List<Integer> isr = new ArrayList<>(Replicas.toList(leader.partition.isr));
        isr.add(id);
        leader.proposesToAdd(id);
        checker.proposesToAdd(leader, id);
        return alterPartition(leader, isr);
    }

    /** A leader takes replicas out of the ISR. */
    boolean shrinkIsr(int id) {
        Broker leader = brokers[id];
        if (!leader.leads()) {
            return false;
        }
        List<Integer> isr = Arrays.stream(leader.partition.isr).boxed()
            .filter(replica -> replica == id || leader.isCaughtUp(replica)).toList();
        return isr.size() < leader.partition.isr.length && alterPartition(leader, isr);
    }

    /** A leader demotes observers, or hands over because it is one. */
    boolean demote(int id) {
        List<Integer> isr = brokers[id].leads() ? brokers[id].demotion() : null;
        if (isr == null) {
            return false;
        }
        checker.demotes(brokers[id], isr);
        return alterPartition(brokers[id], isr);
    }

    private boolean alterPartition(Broker leader, List<Integer> isr) {
        return leader.connected && controller.alterPartition(leader.partition, isr) && publish();
    }

    boolean kill(int id) {
        if (!brokers[id].running) {
            return false;
        }
        brokers[id].running = false;
        checker.missesMetadata(id);
        brokers[id].stoppedCleanly = false;
        return true;
    }

    boolean losePower(int id) {
        if (!kill(id)) {
            return false;
        }
        brokers[id].losePower();
        return true;
    }

    boolean replaceDisk(int id) {
        if (!kill(id)) {
            return false;
        }
        brokers[id].replaceDisk();
        checker.diskReplaced(id);
        return true;
    }

    boolean flush(int id) {
        if (!brokers[id].running) {
            return false;
        }
        brokers[id].flush();
        return true;
    }

    boolean shutDown(int id) {
        if (!brokers[id].running || !brokers[id].connected || !controller.isActive(id)) {
            return false;
        }
        controller.deactivate(id);
        publish();
        brokers[id].flush();
        kill(id);
        brokers[id].stoppedCleanly = true;
        return true;
    }

    /** A broker starts again. The controller refuses it until its last session has ended. */
    boolean restart(int id) {
        if (brokers[id].running || controller.isActive(id)) {
            return false;
        }
        controller.register(id, brokers[id].stoppedCleanly);
        brokers[id].restart();
        return publish();
    }

    boolean disconnect(int id) {
        boolean can = brokers[id].running && brokers[id].connected;
        brokers[id].connected &= !can;
        if (can) {
            checker.missesMetadata(id);
        }
        return can;
    }

    boolean reconnect(int id) {
        if (!brokers[id].running || brokers[id].connected) {
            return false;
        }
        Broker broker = brokers[id];
        broker.connected = true;
        // A broker applies configs before partition states, and serves requests in between.
        if (broker.leads() && broker.observers != controller.observers()) {
            broker.superseded = broker.observers;
            broker.observers = controller.observers();
            produceWithAcksAll(id);
            for (int follower : broker.partition.isr) {
                fetch(follower);
                fetch(follower);
            }
        }
        return publish();
    }

    /** The controller has not heard from a broker for broker.session.timeout.ms. */
    boolean fence(int id) {
        if (!controller.isActive(id) || brokers[id].running && brokers[id].connected) {
            return false;
        }
        controller.deactivate(id);
        return publish();
    }

    boolean unfence(int id) {
        if (controller.isActive(id) || !brokers[id].running || !brokers[id].connected) {
            return false;
        }
        controller.activate(id);
        return publish();
    }

    boolean electPreferredLeader() {
        return controller.electPreferredLeader() && publish();
    }

    boolean electUncleanLeader() {
        return controller.electUncleanLeader() && publish();
    }

    boolean assignDirectory(int id) {
        return !avoidsWithElr(UpstreamDefect.DIRECTORY_CLEARS_ELR)
            && controller.assignDirectory(id) && publish();
    }

    boolean reassign(List<Integer> target) {
        return !avoidsWithElr(UpstreamDefect.ELR_KEEPS_FORMER_REPLICAS)
            && !(controller.isReassigning() && avoided.contains(UpstreamDefect.CHANGED_REASSIGNMENT_HANGS))
            && controller.reassign(target) && publish();
    }

    boolean cancelReassignment() {
        return !avoidsWithElr(UpstreamDefect.FORMER_LEADER_STOPS_CONTROLLER) && controller.cancelReassignment() && publish();
    }

    private boolean avoidsWithElr(UpstreamDefect defect) {
        return settings.elr() && avoided.contains(defect);
    }

    boolean configure(ObserverConfig config) {
        if (!ReleasedController.IS_PATCHED || config.equals(controller.observers())) {
            return false;
        }
        controller.configure(config);
        return publish();
    }

    /** Cuts the leader off from the controller, alone or together with its ISR. */
    boolean isolate(boolean withIsr) {
        PartitionRegistration partition = controller.partition();
        if (partition.leader < 0 || !disconnect(partition.leader)) {
            return false;
        }
        for (int id : withIsr ? partition.isr : Replicas.NONE) {
            disconnect(id);
        }
        return true;
    }

    boolean switchOver() {
        int leader = controller.partition().leader;
        return leader > 0 && configure(controller.observers().switchOverFrom(leader));
    }

    /** Time passes without new faults or repairs. Then promotion has to have done its work. */
    boolean settle() {
        for (int id = 1; id <= BROKERS; id++) {
            fence(id);
        }
        work();
        checker.settled();
        return true;
    }

    /** Propagates metadata to all connected brokers. */
    private boolean publish() {
        for (int id = 1; id <= BROKERS; id++) {
            if (brokers[id].running && brokers[id].connected) {
                if (brokers[id].learn(controller.partition(), controller.observers())) {
                    checker.leads(brokers[id]);
                }
                if (brokers[id].leads()) {
                    checker.acknowledged(brokers[id]);
                }
            }
        }
        return true;
    }

    /** Brings all brokers back and lets them do their work. Then the partition has to be healthy. */
    void rest() {
        for (int id = 1; id <= BROKERS; id++) {
            fence(id);
            restart(id);
            reconnect(id);
            unfence(id);
        }
        work();
        if (controller.repeatReassignment()) {
            publish();
            work();
        }
        passTime(REPLICA_LAG_TIME_MAX_MS);
        work();
        checker.atRest();
    }

    /** Runs all brokers to a fixed point. */
    private void work() {
        boolean changed = true;
        for (int round = 0; changed && round < 20; round++) {
            changed = electPreferredLeader() | electUncleanLeader();
            for (int id = 1; id <= BROKERS; id++) {
                changed |= fetch(id) | expandIsr(id) | shrinkIsr(id) | demote(id);
            }
        }
    }

    @Override
    public String toString() {
        PartitionRegistration partition = controller.partition();
        StringBuilder text = new StringBuilder("leader ").append(partition.leader < 0 ? "none" : partition.leader)
            .append(", ISR ").append(join(partition.isr));
        if (ReleasedController.elr(partition).length > 0) {
            text.append(", ELR ").append(join(ReleasedController.elr(partition)));
        }
        text.append(", replicas ").append(join(partition.replicas));
        if (partition.addingReplicas.length > 0) {
            text.append(", adding ").append(join(partition.addingReplicas));
        }
        if (partition.removingReplicas.length > 0) {
            text.append(", removing ").append(join(partition.removingReplicas));
        }
        return text.append(", records ").append(new TreeSet<>(Replicas.toSet(partition.replicas)).stream()
            .map(id -> id + ":" + brokers[id].log).collect(Collectors.joining(" "))).toString();
    }

    private static String join(int[] ids) {
        return ids.length == 0 ? "none" : Arrays.stream(ids).mapToObj(String::valueOf).collect(Collectors.joining(","));
    }
}
