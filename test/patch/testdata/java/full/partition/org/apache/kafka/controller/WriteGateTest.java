/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.List;
import java.util.Map;

import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.ControlRecordType;
import org.apache.kafka.common.record.EndTransactionMarker;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.requests.LeaderAndIsrRequest;
import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverWriteGate.Refusal;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.storage.internals.log.AppendOrigin;
import org.apache.kafka.storage.internals.log.VerificationGuard;

import org.junit.jupiter.api.Test;

import scala.Option;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** When a leader refuses writes for observer.max.lag.ms and observer.lease.ms. */
public class WriteGateTest extends FullPartitionFixture {
    @Test
    public void writesNeedAnObserverWithinTheBound() {
        leadWithBound();
        long refused = Refusal.MAX_LAG.count();
        assertFalse(acceptsAcksAll(), "no observer has fetched yet");
        fetch(105);
        time().sleep(2000);
        assertTrue(acceptsAcksAll(), "one observer is enough");
        time().sleep(1);
        fetch(102, logEnd(), 0);
        assertFalse(acceptsAcksAll());
        assertTrue(accepts(AppendOrigin.CLIENT, 1));
        assertEquals(refused + 2, Refusal.MAX_LAG.count());
    }

    @Test
    public void anObserverThatIsOneFetchBehindIsWithinTheBound() {
        leadWithBound();
        fetch(104, 5, 0);
        assertFalse(acceptsAcksAll(), "it has never caught up");
        time().sleep(1500);
        append();
        fetch(104, 10, 0);
        assertTrue(acceptsAcksAll(), "it has what the leader had 1500 ms ago");
        time().sleep(501);
        fetch(104, 15, 0);
        assertFalse(acceptsAcksAll(), "it still fetches, but too slowly");
    }

    @Test
    public void aMissedElectionNeedsNewEvidenceOfTheLag() {
        leadWithBound();
        fetch(104);
        partition().makeLeader(new LeaderAndIsrRequest.PartitionState().setLeader(LEADER).setLeaderEpoch(3)
            .setPartitionEpoch(3).setIsr(List.of(LEADER, 102, 104)).setReplicas(List.of(LEADER, 102, 104, 105)),
            offsetCheckpoints(), topicId(), Option.empty());
        assertFalse(acceptsAcksAll(), "Kafka assumes that 104, being in the ISR, has just caught up");
    }

    @Test
    public void aPartitionWithoutObserversHasNoBound() {
        configure(Map.of("observer.broker.ids", "104", "observer.max.lag.ms", "1000"));
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        applyMetadata(60_000);
        assertTrue(acceptsAcksAll());
    }

    @Test
    public void theLeaseNeedsTheControllersOrEveryReplica() {
        leadWithLease();
        long cutMs = time().hiResClockMs();
        time().sleep(9000);
        assertTrue(acceptsAcksAll());
        time().sleep(1);
        assertFalse(acceptsAcksAll());
        assertFalse(accepts(AppendOrigin.COORDINATOR, 1), "offset commits");
        assertFalse(accepts(AppendOrigin.CLIENT, 1));
        partition().observerWriteGate().onFollowed(104, time().hiResClockMs());
        partition().observerWriteGate().onFollowed(105, time().hiResClockMs());
        assertFalse(acceptsAcksAll(), "102 may lead by now");
        fetch(102);
        fetch(102);
        partition().observerWriteGate().onFollowed(102, cutMs);
        assertFalse(acceptsAcksAll(), "the network has held these fetches back");
        partition().observerWriteGate().onFollowed(102, time().hiResClockMs());
        assertTrue(acceptsAcksAll(), "only the controllers are down");
        time().sleep(9001);
        applyMetadata(9001);
        assertFalse(acceptsAcksAll(), "the start of a backlog");
        applyMetadata(0);
        assertTrue(acceptsAcksAll(), "only the observers are down");
    }

    @Test
    public void inactiveBrokersAreExcusedOnceTheirMetadataIsPublished() {
        leadWithLease();
        time().sleep(9001);

        // 102 is unregistered.
        var brokers = active(LEADER);
        brokers.put(104, BrokerRegistration.fromRecord(new RegisterBrokerRecord().setBrokerId(104).setFenced(true)));
        brokers.put(105, BrokerRegistration.fromRecord(
            new RegisterBrokerRecord().setBrokerId(105).setFenced(false).setInControlledShutdown(true)));
        ObserverConfig.update(Map.of("observer.broker.ids", "104,105", "observer.lease.ms", "9000"), brokers);
        assertFalse(acceptsAcksAll(), "the same metadata may depose the leader");

        applyMetadata(60_000);
        assertTrue(acceptsAcksAll());
    }

    @Test
    public void aLeaderWithoutALeaseCommitsNothing() {
        leadWithLease();
        time().sleep(9001);
        fetch(102);
        assertEquals(0, partition().localLogOrException().highWatermark());
        applyMetadata(0);
        checkIsr();
        assertEquals(10, partition().localLogOrException().highWatermark());
    }

    @Test
    public void aRecoveryCommitsWithoutAFetch() {
        lead(List.of(LEADER, 104), List.of(), List.of(), LEADER);
        var log = partition().localLogOrException();
        log.updateConfig(logConfig()); // lowers min.insync.replicas to 1
        withReplicaManager(replicas -> Reflect.call(replicas, "resumeCommitsInRecovery"));
        assertEquals(0, log.highWatermark());
        configure(Map.of("observer.broker.ids", "104,105", "observer.note.recovery.0", "open"));
        withReplicaManager(replicas -> Reflect.call(replicas, "resumeCommitsInRecovery"));
        assertEquals(10, log.highWatermark());
    }

    /** When the link heals after a failover, the new list arrives a moment before the partition's new leader. */
    @Test
    public void aConfigRelaxesTheLeaseOnlyOnceItsMetadataIsPublished() {
        leadWithLease();
        time().sleep(9001);
        for (Map<String, String> configs : List.of(
            Map.of("observer.broker.ids", "", "observer.lease.ms", "9000"),
            Map.of("observer.broker.ids", "101,102", "observer.lease.ms", "9000"),
            Map.of("observer.broker.ids", "104,105"))) {
            ObserverConfig.update(configs, active(LEADER, 102, 104, 105));
            fetch(102, 5, 0);
            fetch(102);
            assertFalse(acceptsAcksAll(), configs.toString());
            assertEquals(0, partition().localLogOrException().highWatermark(), configs.toString());
        }
        applyMetadata(60_000);
        assertTrue(acceptsAcksAll());
    }

    @Test
    public void promotingAllObserversDoesNotEndTheLease() {
        leadWithLease();
        configure(Map.of("observer.broker.ids", "", "observer.lease.ms", "9000"));
        time().sleep(9001);
        assertFalse(acceptsAcksAll());
    }

    @Test
    public void aWriteThatWaitsFailsWhenTheLeaseExpires() {
        leadWithLease();
        assertEquals(Errors.NONE, partition().checkEnoughReplicasReachOffset(10)._2());
        time().sleep(9001);
        assertEquals(Errors.NOT_LEADER_OR_FOLLOWER, partition().checkEnoughReplicasReachOffset(10)._2());
    }

    @Test
    public void anObserverBesideTheLeaderDoesNotSatisfyTheBound() {
        ObserverConfig.update(Map.of("observer.broker.ids", "103,104", "observer.max.lag.ms", "2000"), inRacks("abab"));
        lead(List.of(LEADER, 102, 103, 104), List.of(), List.of(), LEADER, 103);
        fetch(103);
        assertFalse(acceptsAcksAll());
        fetch(102);
        assertTrue(acceptsAcksAll(), "the other rack has a copy");
    }

    @Test
    public void promotingOneOfTwoObserversKeepsTheBoundOnTheirRack() {
        ObserverConfig.update(Map.of("observer.broker.ids", "104", "observer.max.lag.ms", "2000"), inRacks("abww"));
        lead(List.of(LEADER, 102, 103, 104), List.of(), List.of(), LEADER, 102);
        fetch(102);
        assertFalse(acceptsAcksAll());
        fetch(104);
        assertTrue(acceptsAcksAll());
    }

    @Test
    public void aCleanElectionKeepsWhatIsLeftOfTheBound() {
        leadWithBound();
        fetch(104);
        time().sleep(2000);
        elect(2, LeaderRecoveryState.RECOVERED, LEADER, 102);
        assertTrue(acceptsAcksAll());
        time().sleep(1);
        assertFalse(acceptsAcksAll());
    }

    @Test
    public void transactionMarkersPassTheBound() {
        leadWithBound();
        assertFalse(accepts(AppendOrigin.COORDINATOR, -1));
        for (ControlRecordType type : List.of(ControlRecordType.ABORT, ControlRecordType.COMMIT)) {
            var marker = MemoryRecords.withEndTransactionMarker(7, (short) 0, new EndTransactionMarker(type, 0));
            assertDoesNotThrow(() -> partition().appendRecordsToLeader(
                marker, AppendOrigin.COORDINATOR, -1, RequestLocal.noCaching(), VerificationGuard.SENTINEL));
        }
    }
}
