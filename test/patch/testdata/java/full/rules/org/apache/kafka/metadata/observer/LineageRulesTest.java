/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.metadata.observer;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;

import org.apache.kafka.common.message.FetchResponseData.PartitionData;
import org.apache.kafka.metadata.observer.ObserverLineage.Election;
import org.apache.kafka.metadata.observer.ObserverLineage.Verdict;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

/**
 * Runs ObserverLineage in a model of a partition with ZooKeeper's weak guarantees: a broker can lose records and keep
 * its place in the ISR, or even its leader epoch. Followers can miss partition states and fetch responses.
 */
class LineageRulesTest {
    private static final int OBSERVER = 3;
    private static final int ALL = Integer.MAX_VALUE;

    private record Entry(int epoch, int id) { }

    private static final class Replica {
        final List<Entry> log = new ArrayList<>();
        ObserverLineage lineage = new ObserverLineage();
        int knownEpoch = -1;
        /** Identifies the leader's process with which this replica has a fetch session. */
        Object session;
    }

    /** Brokers 0 to 2 are full replicas, and 0 is the first leader. Every verdict is checked against the truth. */
    private static final class Model {
        final Replica[] replicas = {new Replica(), new Replica(), new Replica(), new Replica()};
        final Set<Integer> isr = new HashSet<>(Set.of(0, 1, 2));
        final Set<Entry> committed = new HashSet<>();
        final List<Verdict> verdicts = new ArrayList<>();
        final String name;
        int[] fetched;
        int leader;
        int epoch;
        int partitionEpoch;
        int epochStart;
        int highWatermark;
        int written;

        Model(String name, Election first) {
            this.name = name;
            lead(first);
            replicate();
        }

        private void lead(Election election) {
            fetched = new int[replicas.length];
            highWatermark = 0;
            epochStart = replicas[leader].log.size();
            replicas[leader].lineage.onLeader(epoch, partitionEpoch, election, epochStart);
        }

        void elect(int id) {
            boolean clean = isr.contains(id);
            if (!clean) isr.clear();
            isr.add(id);
            leader = id;
            epoch++;
            partitionEpoch++;
            lead(clean ? Election.CLEAN : Election.POSSIBLY_UNCLEAN);
        }

        void notifyFollower(int id) {
            if (id == leader) return;
            replicas[id].knownEpoch = epoch;
            replicas[id].lineage.onFollower(leader, epoch, partitionEpoch, isr.contains(id));
        }

        void shrink(int id) {
            if (id != leader && isr.remove(id)) partitionEpoch++;
            commit();
        }

        /** Restarts a broker without its last records. The controller does not notice. */
        void restart(int id, int lost) {
            List<Entry> log = replicas[id].log;
            replicas[id] = new Replica();
            replicas[id].log.addAll(log.subList(0, Math.max(0, log.size() - lost)));
            if (id == leader) lead(Election.CLEAN);
        }

        void write() {
            replicas[leader].log.add(new Entry(epoch, written++));
            commit();
        }

        private void commit() {
            fetched[leader] = replicas[leader].log.size();
            highWatermark = Math.max(highWatermark, isr.stream().mapToInt(id -> fetched[id]).min().getAsInt());
            committed.addAll(replicas[leader].log.subList(0, highWatermark));
        }

        void fetch(int id, int limit, boolean isAnswered) {
            if (id == leader) return;
            Replica follower = replicas[id];
            Replica source = replicas[leader];
            if (follower.knownEpoch != epoch) notifyFollower(id);
            if (follower.session != source) follower.lineage.onNewSession();
            follower.session = isAnswered ? source : null;

            int common = (int) follower.log.stream().takeWhile(source.log::contains).count();
            boolean diverges = common < follower.log.size();
            if (!diverges) {
                fetched[id] = common;
                if (id != OBSERVER && common >= Math.max(highWatermark, epochStart) && isr.add(id)) partitionEpoch++;
                commit();
            }
            if (!isAnswered) return;

            PartitionData response = new PartitionData();
            source.lineage.report(response, highWatermark);
            if (diverges) {
                truncate(follower, common, ObserverLineage.reportIn(response));
            } else {
                source.log.stream().skip(common).limit(limit).forEach(follower.log::add);
                follower.lineage.onFetched(ObserverLineage.reportIn(response), common, follower.log.size());
            }
        }

        private void truncate(Replica follower, int from, ObserverLineage.Report report) {
            List<Entry> tail = follower.log.subList(from, follower.log.size());
            Verdict verdict = follower.lineage.judge(report, from,
                last -> follower.log.stream().filter(entry -> entry.epoch <= last).count());
            assertTrue(verdict != Verdict.UNCOMMITTED || Collections.disjoint(committed, tail), name + " hides a loss");
            if (follower == replicas[OBSERVER]) verdicts.add(verdict);
            follower.lineage.markIncomplete();
            tail.clear();
        }

        /** Three fetches are enough to truncate, to copy the log, and to join the ISR. */
        void catchUp(int id) {
            for (int i = 0; i < 3; i++) fetch(id, ALL, true);
        }

        void replicate() {
            for (int id = 0; id < replicas.length; id++) catchUp(id);
        }

        void writeToObserver() {
            write();
            catchUp(OBSERVER);
        }

        void restartLeaderCleanly() {
            int old = leader;
            elect((old + 1) % OBSERVER);
            shrink(old);
            restart(old, 0);
            for (int id = 0; id < OBSERVER; id++) catchUp(id);
        }
    }

    private final Model model = new Model("the history", Election.CLEAN);

    private void assertVerdict(Verdict expected) {
        model.verdicts.clear();
        model.catchUp(OBSERVER);
        assertEquals(List.of(expected), model.verdicts);
    }

    @Test
    void aLineageSurvivesARollingRestart() {
        for (int i = 0; i < 6; i++) {
            model.writeToObserver();
            model.restartLeaderCleanly();
            assertVerdict(Verdict.UNCOMMITTED);
        }
    }

    @Test
    void aLineageSurvivesALeaderThatNobodyHasFetchedFrom() {
        model.writeToObserver();
        model.elect(1);
        model.notifyFollower(2);
        model.elect(2);
        assertVerdict(Verdict.UNCOMMITTED);
    }

    @Test
    void aRestartedObserverCanJudgeAllButTheFirstEpochOfALineage() {
        for (Verdict expected : List.of(Verdict.POSSIBLY_LOST, Verdict.UNCOMMITTED)) {
            model.writeToObserver();
            model.restart(OBSERVER, 0);
            for (int i = 0; i < 3; i++) model.restartLeaderCleanly();
            assertVerdict(expected);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aFollowerCanJoinAShortenedLeaderWithoutReceivingAResponse(boolean seesItsRemoval) {
        model.shrink(2);
        model.notifyFollower(1);
        model.shrink(1);
        if (seesItsRemoval) model.notifyFollower(1);
        model.writeToObserver();
        model.restart(0, 1);
        model.fetch(1, ALL, false);
        assertTrue(model.isr.contains(1));
        model.notifyFollower(1);
        model.elect(1);
        assertVerdict(Verdict.POSSIBLY_LOST);
    }

    @Test
    void noRandomHistoryHidesALoss() {
        List<Verdict> verdicts = new ArrayList<>();
        for (int seed = 0; seed < 20_000; seed++) {
            Random random = new Random(seed);
            Model history = new Model("seed " + seed, seed % 2 == 0 ? Election.CREATION : Election.CLEAN);
            for (int step = 0; step < 80; step++) {
                int id = random.nextInt(OBSERVER + 1);
                switch (random.nextInt(13)) {
                    case 0, 1 -> history.write();
                    case 2, 3 -> history.elect(random.nextInt(OBSERVER));
                    case 4 -> history.shrink(id);
                    case 5 -> history.restart(id, random.nextInt(4));
                    case 6 -> history.notifyFollower(id);
                    case 7 -> history.fetch(id, ALL, false);
                    case 8, 9 -> history.catchUp(id);
                    default -> history.fetch(id, random.nextInt(3), true);
                }
            }
            verdicts.addAll(history.verdicts);
        }
        assertEquals(Set.of(Verdict.UNCOMMITTED, Verdict.POSSIBLY_LOST), Set.copyOf(verdicts));
    }
}
