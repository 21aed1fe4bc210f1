/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

import org.apache.kafka.controller.ReleasedController;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;

/** Tracks acknowledged records and checks the invariants. */
final class Checker {
    private static final int NOBODY = -1;

    private final Cluster cluster;
    private final Settings settings;
    /** The acknowledged records, without those that the history was allowed to lose. */
    private final List<Integer> acknowledged = new ArrayList<>();
    /** The leader epoch in which each record was first acknowledged, including lost ones. */
    private final Map<Integer, Integer> acknowledgedIn = new HashMap<>();
    /** Per broker, the records for which it stopped fetching. */
    private final Map<Integer, Set<Integer>> guarded = new HashMap<>();
    /** The epoch of the last leader that was allowed to lose records. What older leaders acknowledge does not count. */
    private int lossEpoch;
    /** The replicas of which the last clean election took one. */
    private Set<Integer> candidates;
    /** Whether there was an unclean election since a leader last started. */
    private boolean uncleanElection;

    /** Whether the partition has ever been without a leader. */
    private boolean hadOutage;
    /** The brokers that have ever been stopped, or cut off from the controller. */
    private final BitSet missedMetadata = new BitSet();
    /** By leader, the last return of a full replica for which observers stood in. */
    private final Map<Integer, Return> returns = new HashMap<>();

    private record Return(long timeMs, ObserverConfig observers, PartitionRegistration partition) { }

    Checker(Cluster cluster, Settings settings) {
        this.cluster = cluster;
        this.settings = settings;
        candidates = IntStream.rangeClosed(1, settings.replicas()).boxed().collect(Collectors.toSet());
    }

    /** A leader may have moved its high watermark. */
    void acknowledged(Broker leader) {
        if (leader.partition.leaderEpoch < lossEpoch) {
            return;
        }
        for (int offset = 0; offset < leader.highWatermark; offset++) {
            int record = leader.log.get(offset);
            if (offset == acknowledged.size()) {
                acknowledged.add(record);
                acknowledgedIn.putIfAbsent(record, leader.partition.leaderEpoch);
            } else if (acknowledged.get(offset) != record) {
                throw new Violation(Rule.TWO_LEADERS, "leader " + leader.id + " acknowledged record " + record
                    + " at the offset of record " + acknowledged.get(offset));
            }
        }
    }

    /** A leader accepts a write with acks=all. */
    void acceptsAcksAll(Broker leader) {
        int[] copies = leader.observers.remoteCopies(leader.partition);
        if (leader.observers.maxLagMs < 0 || copies.length == 0) {
            return;
        }
        long oldestMs = cluster.nowMs - leader.observers.maxLagMs;
        List<Integer> older = leader.log.stream().filter(record -> cluster.appendTimeOf(record) < oldestMs).toList();
        if (Arrays.stream(copies).noneMatch(id -> older.stream().allMatch(cluster.broker(id).everHeld::get))) {
            throw new Violation(Rule.MAX_LAG_EXCEEDED, "no remote copy has fetched all of " + older);
        }
    }

    /** A leader is about to advance its high watermark. */
    void commits(Broker leader) {
        ObserverConfig config = leader.superseded != null ? leader.superseded : leader.observers;
        if (config.leaseMs < 0) {
            return;
        }
        for (int id : leader.partition.replicas) {
            Map.Entry<Integer, Long> deposed = cluster.broker(id).epochTimes.higherEntry(leader.partition.leaderEpoch);
            if (deposed != null && cluster.nowMs - deposed.getValue() > config.leaseMs) {
                throw new Violation(Rule.LEASE_EXCEEDED, "leader " + leader.id + " commits " +
                    (cluster.nowMs - deposed.getValue()) + " ms after replica " + id + " has learned of its successor");
            }
        }
    }

    void missesMetadata(int broker) {
        missedMetadata.set(broker);
        returns.remove(broker);
    }

    void proposesToAdd(Broker leader, int follower) {
        ObserverConfig observers = leader.observers;
        boolean temporary = observers.promotion.startsWith("under-")
            && observers.fullReplicas(leader.partition) >= settings.minIsr();
        if (temporary && !leader.isObserver(follower) && observers.lacksFullReplicas(leader.partition, settings.minIsr())) {
            returns.put(leader.id, new Return(cluster.nowMs, observers, leader.partition));
        } else if (returns.containsKey(leader.id) && !isSameLayout(returns.get(leader.id), leader)) {
            returns.remove(leader.id);
        }
    }

    private static boolean isSameLayout(Return last, Broker leader) {
        return last.observers() == leader.observers && Cluster.sameAssignment(last.partition(), leader.partition);
    }

    void demotes(Broker leader, List<Integer> isr) {
        Return last = returns.get(leader.id);
        if (last != null && isSameLayout(last, leader) && isr.size() < leader.partition.isr.length
            && cluster.nowMs - last.timeMs() < Cluster.REPLICA_LAG_TIME_MAX_MS) {
            throw new Violation(Rule.OBSERVER_FLAPS, "leader " + leader.id + " demotes observers already");
        }
    }

    void partitionChanged(
        PartitionRegistration before, List<Integer> proposedIsr, PartitionRegistration after, IntPredicate mayLead
    ) {
        if (!settings.uncleanElection() && !Arrays.equals(before.replicas, after.replicas)
            && isKeptBy(before.replicas) && !isKeptBy(after.replicas)
            && Arrays.stream(after.isr).noneMatch(id -> cluster.broker(id).lostRecords.containsAll(missing(id)))) {
            throw new Violation(Rule.LAST_COPY_DELETED, "no replica that is left has all acknowledged records");
        }
        for (int replica : after.isr) {
            if (replica != after.leader && !Replicas.contains(before.isr, replica)) {
                joined(replica, before, after);
            }
        }
        Set<Integer> clean = new HashSet<>(proposedIsr);
        clean.addAll(Replicas.toList(before.isr));
        clean.addAll(Replicas.toList(ReleasedController.elr(before)));
        if (after.leader == before.leader && after.isr.length < Math.min(settings.minIsr(), before.replicas.length)) {
            eligibleStay(before, after, mayLead);
        }
        if (after.leader == NOBODY) {
            hadOutage = true;
            int[] members = after.isr.length > 0 ? after.isr : ReleasedController.elr(after);
            Arrays.stream(members).filter(id -> mayLead.test(id) && Replicas.contains(after.replicas, id)).findFirst().ifPresent(id -> {
                throw new Violation(Rule.OFFLINE, "there is no leader, but broker " + id + " could lead");
            });
        } else if (after.leader != before.leader) {
            elected(before, proposedIsr, clean, after, mayLead);
        }
    }

    private static void eligibleStay(PartitionRegistration before, PartitionRegistration after, IntPredicate mayLead) {
        for (int replica : ReleasedController.elr(before)) {
            if (mayLead.test(replica) && Replicas.contains(after.replicas, replica) && !Replicas.contains(after.isr, replica)
                && !Replicas.contains(ReleasedController.elr(after), replica)) {
                throw new Violation(Rule.ELR_FORGOTTEN, "broker " + replica + " is no longer in the ELR");
            }
        }
    }

    private void joined(int replica, PartitionRegistration before, PartitionRegistration after) {
        ObserverConfig observers = cluster.controller().observers();
        boolean observer = observers.isObserver(replica, before) && observers.isObserver(replica, after);
        boolean promoted = before.isr.length < observers.promisedIsr(before, settings.minIsr())
            || observers.restoresRack(replica, before, settings.minIsr());
        if (ReleasedController.IS_PATCHED && observer && !promoted) {
            throw new Violation(Rule.OBSERVER_JOINED, "observer " + replica + " joined the ISR");
        }
    }

    private void elected(
        PartitionRegistration before, List<Integer> proposedIsr, Set<Integer> clean, PartitionRegistration after, IntPredicate mayLead
    ) {
        int leader = after.leader;
        if (!mayLead.test(leader)) {
            throw new Violation(Rule.LEADER_DOWN, "broker " + leader + " was elected, but it is not available");
        }
        int[] lastKnown = ReleasedController.lastKnownElr(before);
        boolean wasLastLeader = lastKnown.length == 1 && lastKnown[0] == leader;
        boolean observer = ReleasedController.IS_PATCHED && cluster.controller().observers().isListed(leader, after);
        if (!clean.contains(leader) && !wasLastLeader) {
            if (!settings.uncleanElection()) {
                throw new Violation(Rule.UNCLEAN_ELECTION, "broker " + leader + " was elected uncleanly");
            }
            if (observer && cluster.controller().observers().isListed(leader, before)) {
                throw new Violation(Rule.OBSERVER_ELECTED, "observer " + leader + " was elected uncleanly");
            }
            uncleanElection = true;
            return;
        }
        candidates = clean.stream().filter(mayLead::test).collect(Collectors.toSet());
        if (observer) {
            // One change can move a replica from the ELR into the ISR, and elect it from there.
            boolean fromElr = Replicas.contains(ReleasedController.elr(before), leader) && !proposedIsr.contains(leader);
            IntStream.concat(Arrays.stream(after.isr), Arrays.stream(fromElr ? ReleasedController.elr(after) : new int[0]))
                .filter(id -> mayLead.test(id) && !cluster.controller().observers().isListed(id, after))
                .findFirst().ifPresent(id -> {
                    throw new Violation(Rule.OBSERVER_PREFERRED,
                        "observer " + leader + " was elected, but broker " + id + " could lead");
                });
        }
    }

    /** An operator cancels a reassignment although no original replica is in sync. That is an unclean election. */
    void uncleanCancellation() {
        uncleanElection = true;
    }

    /** A broker starts to lead, or comes back as the leader. What it does not have is lost for all. */
    void leads(Broker leader) {
        List<Integer> missing = missing(leader.id);
        if (!missing.isEmpty() && !uncleanElection) {
            boolean otherHasAll = candidates.stream().anyMatch(id -> cluster.controller().isActive(id) && missing(id).isEmpty());
            if (otherHasAll || !leader.lostRecords.containsAll(missing)) {
                throw new Violation(Rule.RECORDS_LOST, "broker " + leader.id + " leads without records " + missing);
            }
        }
        if (!missing.isEmpty() || uncleanElection) {
            acknowledged.subList(acknowledged.size() - missing.size(), acknowledged.size()).clear();
            lossEpoch = leader.partition.leaderEpoch;
        }
        uncleanElection = false;
    }

    /** Returns the acknowledged records that a broker does not have. */
    private List<Integer> missing(int broker) {
        List<Integer> log = cluster.broker(broker).log;
        int offset = 0;
        while (offset < acknowledged.size() && offset < log.size() && acknowledged.get(offset).equals(log.get(offset))) {
            offset++;
        }
        return List.copyOf(acknowledged.subList(offset, acknowledged.size()));
    }

    private boolean isKeptBy(int[] replicas) {
        return Arrays.stream(replicas).anyMatch(id -> missing(id).isEmpty());
    }

    /** A follower is about to truncate its log. */
    void truncates(Broker follower, int end) {
        boolean isGuarded = ReleasedController.IS_MINIMAL ? follower.observers.hasList() : follower.isObserver();
        if (isGuarded && end < follower.highWatermark && !settings.uncleanElection()) {
            throw new Violation(Rule.OBSERVER_CUT, "broker " + follower.id + " cut its log at " + end
                + ", below its high watermark " + follower.highWatermark);
        }
        if (!ReleasedController.IS_MINIMAL) {
            checkSaved(follower, end);
        }
    }

    private void checkSaved(Broker follower, int end) {
        boolean routine = !hadOutage && !settings.uncleanElection() && !missedMetadata.get(follower.id) && lossEpoch == 0;
        if (routine && !follower.savedRecords.isEmpty()) {
            throw new Violation(Rule.NEEDLESS_SAVE, "broker " + follower.id + " saved " + follower.savedRecords);
        }
        int protectedEnd = follower.isObserver() ? follower.log.size() : follower.highWatermark;
        for (int offset = end; offset < protectedEnd; offset++) {
            int record = follower.log.get(offset);
            // What a leader commits that the follower has not heard of is like a record that it has yet to fetch.
            boolean wasAcknowledged = acknowledgedIn.getOrDefault(record, Integer.MAX_VALUE) <= follower.partition.leaderEpoch;
            if (wasAcknowledged && !follower.savedRecords.contains(record) && follower.observers.hasList()) {
                throw new Violation(Rule.NOT_SAVED, "broker " + follower.id + " deleted record " + record);
            }
        }
    }

    void diskReplaced(int broker) {
        guarded.remove(broker);
    }

    /** The available brokers have caught up; the others are fenced. */
    void settled() {
        Controller controller = cluster.controller();
        PartitionRegistration partition = controller.partition();
        int promised = controller.observers().promisedIsr(partition, settings.minIsr());
        if (partition.leader == NOBODY) {
            return;
        }
        for (int id : partition.replicas) {
            if (!controller.isActive(id) || cluster.broker(id).latched || Replicas.contains(partition.isr, id)) {
                continue;
            }
            if (partition.isr.length < promised) {
                throw new Violation(Rule.NOT_PROMOTED,
                    "broker " + id + " stays out of an ISR smaller than " + promised);
            }
            if (controller.observers().restoresRack(id, partition, settings.minIsr())) {
                throw new Violation(Rule.RACK_NOT_RESTORED, "observer " + id + " stays out of the ISR");
            }
        }
    }

    /** An observer stopped fetching instead of truncating its log to this offset. */
    void latched(Broker observer, int end) {
        if (!ReleasedController.IS_MINIMAL) { // only saved files survive a reassignment, or a promotion and a restart
            guarded.computeIfAbsent(observer.id, id -> new HashSet<>())
                .addAll(observer.log.subList(end, observer.log.size()));
        }
        if (lossEpoch == 0) {
            throw new Violation(Rule.NEEDLESS_LATCH, "observer " + observer.id + " stopped fetching, but no record was lost");
        }
    }

    /** All brokers have been back for a while. */
    void atRest() {
        guarded.forEach((id, records) -> {
            for (int record : records) {
                if (!cluster.broker(id).log.contains(record) && !cluster.broker(id).savedRecords.contains(record)) {
                    throw new Violation(Rule.GUARDED_RECORDS_LOST, "broker " + id + " no longer has record " + record);
                }
            }
        });
        PartitionRegistration partition = cluster.controller().partition();
        ObserverConfig observers = cluster.controller().observers();
        if (partition.leader == NOBODY) {
            throw new Violation(Rule.STUCK_LEADERLESS, "there is no leader, although all brokers are back");
        }
        if (cluster.controller().isReassigning()) {
            // A promoted observer that stopped fetching resumes only in a new leader epoch, or after a restart.
            // A reassignment also waits for a stopped observer that writes will depend on.
            boolean needsObservers = settings.minIsr() > Arrays.stream(partition.replicas)
                .filter(id -> !observers.isListed(id, partition))
                .filter(id -> !Replicas.contains(partition.removingReplicas, id)).count();
            if (Arrays.stream(partition.replicas)
                .anyMatch(id -> cluster.broker(id).latched && (needsObservers || !observers.isObserver(id, partition)))) {
                return;
            }
            throw new Violation(Rule.STUCK_REASSIGNMENT, "the reassignment does not complete");
        }
        boolean patched = ReleasedController.IS_PATCHED;
        for (int replica : partition.replicas) {
            boolean excused = cluster.broker(replica).latched || patched && observers.isObserver(replica, partition);
            if (!Replicas.contains(partition.isr, replica) && !excused) {
                throw new Violation(Rule.STUCK_FOLLOWER, "broker " + replica + " does not join the ISR");
            }
        }
        long others = Arrays.stream(partition.isr).filter(id -> !observers.isObserver(id, partition)).count();
        int enough = Math.max(settings.minIsr(), observers.promisedIsr(partition, settings.minIsr()));
        if (patched && others >= enough && others < partition.isr.length) {
            throw new Violation(Rule.STUCK_OBSERVER, "an observer stays in the ISR");
        }
        if (patched && observers.isObserver(partition.leader, partition) && others > 0) {
            throw new Violation(Rule.STUCK_HANDOVER, "observer " + partition.leader + " stays the leader");
        }
        int preferred = Arrays.stream(partition.replicas).filter(id -> !observers.isObserver(id, partition))
            .findFirst().orElseThrow();
        boolean balanced = partition.leader == preferred || partition.leader == partition.replicas[0];
        if (!balanced && Replicas.contains(partition.isr, preferred)) {
            throw new Violation(Rule.STUCK_LEADER, "broker " + preferred + " does not become the leader");
        }
        boolean latched = Arrays.stream(partition.replicas).anyMatch(id -> cluster.broker(id).latched);
        if (patched && !latched && partition.isr.length < Math.min(settings.minIsr(), partition.replicas.length)) {
            throw new Violation(Rule.STUCK_WRITES, "the ISR stays below min.insync.replicas");
        }
        if (patched && !latched && !cluster.broker(partition.leader).acceptsAcksAll()) {
            throw new Violation(Rule.STUCK_REFUSAL, "leader " + partition.leader + " refuses writes");
        }
    }
}
