/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;

/**
 * Something that happens to a cluster.
 *
 * @param text a human-readable description
 * @param action does it, and returns false if it is not possible now
 */
record Step(String text, Predicate<Cluster> action) {
    /** Steps other than reassignments come from a fixed pool: creating one costs more than playing it. */
    private static final Step[] POOL = new Step[1 << 14];

    static {
        Random random = new Random(0);
        Arrays.setAll(POOL, i -> generate(random));
    }

    static Step write(int leader) {
        return new Step("a record is written to broker " + leader, c -> c.produce(leader));
    }

    static Step writeWithAcksAll(int leader) {
        return new Step("a record is written to broker " + leader + " with acks=all", c -> c.produceWithAcksAll(leader));
    }

    static Step passTime(int ms) {
        return new Step(ms + " ms pass", c -> c.passTime(ms));
    }

    static Step demote(int leader) {
        return new Step("leader " + leader + " demotes observers", c -> c.demote(leader));
    }

    static Step isolate(boolean withIsr) {
        return new Step((withIsr ? "the ISR" : "the leader") + " is cut off from the controller", c -> c.isolate(withIsr));
    }

    static Step fetch(int follower) {
        return new Step("broker " + follower + " fetches", c -> c.fetch(follower));
    }

    static Step fetchOne(int follower) {
        return new Step("broker " + follower + " fetches one record", c -> c.fetchOne(follower));
    }

    static Step expandIsr(int follower) {
        return new Step("broker " + follower + " joins the ISR", c -> c.expandIsr(follower));
    }

    static Step shrinkIsr(int leader) {
        return new Step("leader " + leader + " removes replicas from the ISR", c -> c.shrinkIsr(leader));
    }

    static Step shutDown(int broker) {
        return new Step("broker " + broker + " shuts down", c -> c.shutDown(broker));
    }

    static Step kill(int broker) {
        return new Step("broker " + broker + " is killed", c -> c.kill(broker));
    }

    static Step losePower(int broker) {
        return new Step("broker " + broker + " loses power, and what it has not flushed", c -> c.losePower(broker));
    }

    static Step replaceDisk(int broker) {
        return new Step("broker " + broker + " stops and gets an empty disk", c -> c.replaceDisk(broker));
    }

    static Step flush(int broker) {
        return new Step("broker " + broker + " flushes its log", c -> c.flush(broker));
    }

    static Step fence(int broker) {
        return new Step("the session of broker " + broker + " ends", c -> c.fence(broker));
    }

    static Step restart(int broker) {
        return new Step("broker " + broker + " starts and registers", c -> c.restart(broker));
    }

    static Step unfence(int broker) {
        return new Step("broker " + broker + " is unfenced", c -> c.unfence(broker));
    }

    static Step disconnect(int broker) {
        return new Step("broker " + broker + " loses its connection to the controller", c -> c.disconnect(broker));
    }

    static Step reconnect(int broker) {
        return new Step("broker " + broker + " reaches the controller again", c -> c.reconnect(broker));
    }

    static Step electPreferredLeader() {
        return new Step("a preferred leader election runs", Cluster::electPreferredLeader);
    }

    static Step electUncleanLeader() {
        return new Step("an unclean leader election runs", Cluster::electUncleanLeader);
    }

    static Step assignDirectory(int broker) {
        return new Step("broker " + broker + " reports the directory of its replica", c -> c.assignDirectory(broker));
    }

    static Step reassign(List<Integer> replicas) {
        return new Step("the partition is reassigned to " + replicas, c -> c.reassign(replicas));
    }

    static Step cancelReassignment() {
        return new Step("the reassignment is cancelled", Cluster::cancelReassignment);
    }

    static Step configure(ObserverConfig config) {
        return new Step("set " + config, c -> c.configure(config));
    }

    static Step switchOver() {
        return new Step("the leader's rack becomes the topic's observer rack", Cluster::switchOver);
    }

    static Step settle() {
        return new Step("unreachable brokers are fenced, and the others catch up", Cluster::settle);
    }

    /** Returns a random step, weighted toward normal operation over faults. */
    static Step random(RandomGenerator random) {
        return random.nextInt(100) < 2 ? reassign(randomReplicas(random)) : POOL[random.nextInt(POOL.length)];
    }

    private static Step generate(Random random) {
        int broker = 1 + random.nextInt(Cluster.BROKERS);
        int percent = random.nextInt(110);
        if ((percent -= 8) < 0) return write(broker);
        if ((percent -= 10) < 0) return writeWithAcksAll(broker);
        if ((percent -= 3) < 0) return passTime(random.nextBoolean() ? 500 : 1500);
        if ((percent -= 4) < 0) return demote(broker);
        if ((percent -= 1) < 0) return random.nextInt(3) == 0 ? isolate(random.nextBoolean()) : demote(broker);
        if ((percent -= 22) < 0) return fetch(broker);
        if ((percent -= 4) < 0) return fetchOne(broker);
        if ((percent -= 10) < 0) return expandIsr(broker);
        if ((percent -= 5) < 0) return shrinkIsr(broker);
        if ((percent -= 2) < 0) return flush(broker);
        if ((percent -= 2) < 0) return shutDown(broker);
        if ((percent -= 3) < 0) return kill(broker);
        if ((percent -= 2) < 0) return losePower(broker);
        if ((percent -= 1) < 0) return replaceDisk(broker);
        if ((percent -= 6) < 0) return fence(broker);
        if ((percent -= 6) < 0) return restart(broker);
        if ((percent -= 6) < 0) return unfence(broker);
        if ((percent -= 1) < 0) return disconnect(broker);
        if ((percent -= 2) < 0) return reconnect(broker);
        if ((percent -= 2) < 0) return electPreferredLeader();
        if ((percent -= 1) < 0) return electUncleanLeader();
        if ((percent -= 2) < 0) return assignDirectory(broker);
        if ((percent -= 1) < 0) return cancelReassignment();
        if ((percent -= 1) < 0) return random.nextInt(3) == 0 ? settle() : switchOver();
        return configure(ObserverConfig.random(random));
    }

    private static List<Integer> randomReplicas(RandomGenerator random) {
        List<Integer> brokers = new ArrayList<>(List.of(1, 2, 3, 4, 5));
        Collections.shuffle(brokers, new Random(random.nextLong()));
        return List.copyOf(brokers.subList(0, 1 + random.nextInt(4)));
    }
}
