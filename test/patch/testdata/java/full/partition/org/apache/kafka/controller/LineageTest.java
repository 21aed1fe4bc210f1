/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.List;
import java.util.Map;
import java.util.Optional;

import kafka.server.BlockingSend;
import kafka.server.RemoteLeaderEndPoint;
import kafka.server.ReplicaFetcherThread;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.FetchResponseData.EpochEndOffset;
import org.apache.kafka.common.message.FetchResponseData.PartitionData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverLineage;
import org.apache.kafka.metadata.observer.ObserverLineage.Election;
import org.apache.kafka.metadata.observer.ObserverLineage.Verdict;
import org.apache.kafka.server.authorizer.AuthorizationResult;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import static org.apache.kafka.metadata.LeaderRecoveryState.RECOVERED;
import static org.apache.kafka.metadata.LeaderRecoveryState.RECOVERING;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

/** The hooks of ObserverLineage. This broker has ten records from epoch 1, and follows broker 102 in epoch 2. */
public class LineageTest extends RequestFixture {
    private final ObserverLineage predecessor = new ObserverLineage();

    @BeforeEach
    public void followPredecessor() {
        lead(List.of(LEADER, 102), List.of(), List.of(), LEADER, 102);
        follow(2, 102);
        predecessor.onLeader(0, 0, Election.CREATION, 0);
        predecessor.onLeader(2, 2, Election.CLEAN, 0);
        receive(new PartitionData().setRecords(MemoryRecords.EMPTY));
    }

    private FetchRequest.Builder request() {
        var data = new FetchRequest.PartitionData(Uuid.ZERO_UUID, logEnd(), 0, 1000, Optional.empty());
        return FetchRequest.Builder.forReplica((short) 12, 102, 1, 0, 0, Map.of(topicPartition(), data));
    }

    private void receive(PartitionData response) {
        predecessor.report(response, 0);
        ReplicaFetcherThread fetcher = fetcher();
        when(fetcher.leader().fetch(any())).thenReturn(Map.of(topicPartition(), response));
        fetcher.processFetchRequest(request().fetchData(), null);
        awaitCopies();
    }

    /** Elects this broker, and lets its predecessor judge records that this broker lacks. */
    private void assertVerdictAfterElection(Verdict expected, LeaderRecoveryState recovery) {
        elect(3, recovery, LEADER);
        when(metadataCache().contains(topicPartition())).thenReturn(true);
        withReplicaManager(replicas -> {
            var response = (FetchResponse) call(handle(replicas, "fetcher", request().build()), "sendResponse").get();
            var report = ObserverLineage.reportIn(response.data().responses().get(0).partitions().get(0));
            assertEquals(expected, predecessor.judge(report, logEnd(), epoch -> Long.MAX_VALUE));
        });
    }

    private void failToStartSession(boolean connects) {
        BlockingSend sender = mock();
        when(sender.sendRequest(any())).thenAnswer(call -> {
            if (connects) call.<AbstractRequest.Builder<?>>getArgument(0).build();
            throw new IllegalStateException("disconnected");
        });
        withReplicaManager(replicas -> {
            var leader = new RemoteLeaderEndPoint("", sender, mock(), brokerConfig(), replicas, null, null, null);
            assertThrows(IllegalStateException.class, () -> leader.fetch(request()));
        });
    }

    @Test
    public void aCleanElectionContinuesTheLineage() {
        failToStartSession(false);
        assertVerdictAfterElection(Verdict.UNCOMMITTED, RECOVERED);
    }

    @Test
    public void aClientWithoutPermissionLearnsNothing() {
        elect(3, RECOVERED, LEADER);
        authorization = AuthorizationResult.DENIED;
        withReplicaManager(replicas -> {
            var response = (FetchResponse) call(handle(replicas, "stranger", request().build()), "sendResponse").get();
            var expected = FetchResponse.partitionResponse(topicPartition().partition(), Errors.TOPIC_AUTHORIZATION_FAILED);
            assertEquals(List.of(expected), response.data().responses().get(0).partitions());
            assertEquals(List.of(), response.data().unknownTaggedFields());
        });
    }

    @Test
    public void anUncleanElectionStartsANewLineage() {
        assertVerdictAfterElection(Verdict.POSSIBLY_LOST, RECOVERING);
    }

    @Test
    public void anUnansweredSessionEndsTheLineage() {
        failToStartSession(true);
        assertVerdictAfterElection(Verdict.POSSIBLY_LOST, RECOVERED);
    }

    @Test
    public void aTruncationEndsTheLineage() {
        truncate();
        assertVerdictAfterElection(Verdict.POSSIBLY_LOST, RECOVERED);
    }

    @Test
    public void anObserverTruncatesUncommittedRecordsEvenIfItCannotSaveThem() {
        ObserverConfig.update(Map.of("observer.broker.ids", "101", "observer.saved.max.bytes", "0"), null);
        // The first response starts the save, which may postpone the truncation.
        for (int i = 0; i < 2; i++) {
            receive(new PartitionData().setDivergingEpoch(new EpochEndOffset().setEpoch(1).setEndOffset(0)));
        }
        assertEquals(0, logEnd());
    }
}
