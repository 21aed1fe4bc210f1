/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.net.InetAddress;
import java.util.List;
import java.util.Map;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.AddOffsetsToTxnRequestData;
import org.apache.kafka.common.message.AddPartitionsToTxnRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.EndTxnRequestData;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.InitProducerIdRequestData;
import org.apache.kafka.common.message.JoinGroupRequestData;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.network.ClientInformation;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AddOffsetsToTxnRequest;
import org.apache.kafka.common.requests.AddPartitionsToTxnRequest;
import org.apache.kafka.common.requests.ConsumerGroupHeartbeatRequest;
import org.apache.kafka.common.requests.EndTxnRequest;
import org.apache.kafka.common.requests.HeartbeatRequest;
import org.apache.kafka.common.requests.InitProducerIdRequest;
import org.apache.kafka.common.requests.JoinGroupRequest;
import org.apache.kafka.common.requests.LeaveGroupRequest;
import org.apache.kafka.common.requests.OffsetCommitRequest;
import org.apache.kafka.common.requests.OffsetFetchRequest;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.RequestContext;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatRequest;
import org.apache.kafka.common.requests.SyncGroupRequest;
import org.apache.kafka.common.requests.TxnOffsetCommitRequest;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.MockTime;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.observer.ObserverHold;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

/** Which requests a hold rejects, and for how long. */
public class HoldRulesTest {
    private static final Errors LOADING = Errors.COORDINATOR_LOAD_IN_PROGRESS;

    private final MockTime time = new MockTime();
    private String clientId = "application";
    private String software = "library";

    @AfterEach
    public void endTheHold() {
        Holds.end();
    }

    /** Returns a request for the transactional id t or the group g. */
    private static AbstractRequest request(String name) {
        short version = 3;
        boolean isMember = name.startsWith("member's ");
        String member = isMember ? "m" : "";
        return switch (name.replace("member's ", "")) {
            case "plain Produce" -> new ProduceRequest(new ProduceRequestData(), version);
            case "Produce" -> new ProduceRequest(new ProduceRequestData().setTransactionalId("t"), version);
            case "plain InitProducerId", "InitProducerId" -> new InitProducerIdRequest.Builder(
                new InitProducerIdRequestData().setTransactionTimeoutMs(1)
                    .setTransactionalId(name.startsWith("plain") ? null : "t")).build();
            case "AddPartitionsToTxn" -> new AddPartitionsToTxnRequest(
                new AddPartitionsToTxnRequestData().setV3AndBelowTransactionalId("t"), version);
            case "broker's AddPartitionsToTxn" -> new AddPartitionsToTxnRequest(
                new AddPartitionsToTxnRequestData(), (short) 4);
            case "AddOffsetsToTxn" -> new AddOffsetsToTxnRequest(
                new AddOffsetsToTxnRequestData().setTransactionalId("t"), version);
            case "TxnOffsetCommit" -> new TxnOffsetCommitRequest(
                new TxnOffsetCommitRequestData().setTransactionalId("t").setGroupId("g").setMemberId(member), version);
            case "EndTxn" -> new EndTxnRequest.Builder(new EndTxnRequestData().setTransactionalId("t"), true).build();
            case "JoinGroup" -> new JoinGroupRequest(
                new JoinGroupRequestData().setGroupId("g").setMemberId(member), version);
            case "LeaveGroup" -> new LeaveGroupRequest.Builder("g", List.of(new MemberIdentity())).build();
            case "OffsetFetch", "stable OffsetFetch" -> OffsetFetchRequest.Builder.forTopicNames(
                new OffsetFetchRequestData().setRequireStable(name.startsWith("stable"))
                    .setGroups(List.of(new OffsetFetchRequestData.OffsetFetchRequestGroup().setGroupId("g"))), false).build();
            case "SyncGroup" -> new SyncGroupRequest(new SyncGroupRequestData().setGroupId("g"), version);
            case "Heartbeat" -> new HeartbeatRequest.Builder(new HeartbeatRequestData().setGroupId("g")).build();
            case "ConsumerGroupHeartbeat" -> new ConsumerGroupHeartbeatRequest(
                new ConsumerGroupHeartbeatRequestData().setGroupId("g").setMemberEpoch(isMember ? 1 : 0), (short) 0);
            case "StreamsGroupHeartbeat" -> new StreamsGroupHeartbeatRequest(
                new StreamsGroupHeartbeatRequestData().setGroupId("g").setMemberEpoch(isMember ? 1 : 0), (short) 0);
            case "OffsetCommit" -> new OffsetCommitRequest(
                new OffsetCommitRequestData().setGroupId("g").setGenerationIdOrMemberEpoch(isMember ? 1 : -1), version);
            default -> throw new IllegalArgumentException(name);
        };
    }

    /** The group's coordinator leads partition 3, and the transaction's coordinator leads partition 7. */
    private Errors admit(String name) {
        AbstractRequest request = request(name);
        var context = new RequestContext(new RequestHeader(request.apiKey(), request.version(), clientId, 0), "1",
            InetAddress.getLoopbackAddress(), KafkaPrincipal.ANONYMOUS, new ListenerName("PLAINTEXT"),
            SecurityProtocol.PLAINTEXT, new ClientInformation(software, "1"), false);
        return ObserverHold.admit(context, request, group -> 3, id -> 7);
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
        transactional-ids=t,              Produce,                         NOT_ENOUGH_REPLICAS
        transactional-ids=t,              InitProducerId,                  COORDINATOR_LOAD_IN_PROGRESS
        transactional-ids=t,              AddPartitionsToTxn,              COORDINATOR_LOAD_IN_PROGRESS
        transactional-ids=t,              AddOffsetsToTxn,                 COORDINATOR_LOAD_IN_PROGRESS
        transactional-ids=t,              TxnOffsetCommit,                 COORDINATOR_LOAD_IN_PROGRESS
        transactional-ids=t,              EndTxn,                          COORDINATOR_LOAD_IN_PROGRESS
        transactional-ids=other,          EndTxn,                          NONE
        partitions=__transaction_state:7, EndTxn,                          COORDINATOR_LOAD_IN_PROGRESS
        partitions=__transaction_state:3, EndTxn,                          NONE
        partitions=__transaction_state,   EndTxn,                          COORDINATOR_LOAD_IN_PROGRESS
        partitions=__transaction_state,   plain Produce,                   NONE
        partitions=__transaction_state,   plain InitProducerId,            NONE
        partitions=__transaction_state,   broker's AddPartitionsToTxn,     NONE
        groups=g,                         JoinGroup,                       COORDINATOR_LOAD_IN_PROGRESS
        groups=g,                         ConsumerGroupHeartbeat,          COORDINATOR_LOAD_IN_PROGRESS
        groups=g,                         StreamsGroupHeartbeat,           COORDINATOR_LOAD_IN_PROGRESS
        groups=g,                         member's TxnOffsetCommit,        COORDINATOR_LOAD_IN_PROGRESS
        groups=g,                         OffsetCommit,                    NONE
        groups=g,                         member's OffsetCommit,           NONE
        groups=g,                         member's JoinGroup,              NONE
        groups=g,                         member's SyncGroup,              NONE
        groups=g,                         member's Heartbeat,              NONE
        groups=g,                         member's ConsumerGroupHeartbeat, NONE
        groups=g,                         member's StreamsGroupHeartbeat,  NONE
        groups=other,                     JoinGroup,                       NONE
        partitions=__consumer_offsets:3,  JoinGroup,                       COORDINATOR_LOAD_IN_PROGRESS
        partitions=__consumer_offsets:7,  JoinGroup,                       NONE
        evicted=g,                        OffsetCommit,                    UNKNOWN_MEMBER_ID
        evicted=g groups=g,               TxnOffsetCommit,                 COORDINATOR_LOAD_IN_PROGRESS
        evicted=g,                        TxnOffsetCommit,                 NONE
        evicted=g,                        member's OffsetCommit,           NONE
        evicted=g,                        member's TxnOffsetCommit,        NONE
        evicted=g,                        JoinGroup,                       NONE
        """)
    public void requests(String hold, String request, Errors expected) {
        Holds.set(time, hold);
        assertEquals(expected, admit(request));

        software = "observer-patch";
        assertEquals(Errors.NONE, admit(request));
        software = "library";
        clientId = "observer-patch";
        assertEquals(Errors.NONE, admit(request));
    }

    @ParameterizedTest
    @CsvSource({"partitions=foo, true", "partitions=foo:1, true", "partitions=foo:2, false"})
    public void fetches(String hold, boolean held) {
        var partition = new TopicPartition("foo", 1);
        Holds.set(time, hold + " evicted=g");
        assertEquals(held, ObserverHold.holdsFetch(partition));

        time.sleep(60_000);
        assertFalse(ObserverHold.holdsFetch(partition));
    }

    @Test
    public void anEvictedGroupOutlastsTheHoldByEightMinutes() {
        Map<String, String> stored = Holds.configs(time.milliseconds() + 60_000, "evicted=g groups=g");
        Holds.apply(time, stored);
        time.sleep(539_999);
        assertEquals(Errors.NONE, admit("JoinGroup"));
        assertEquals(Errors.UNKNOWN_MEMBER_ID, admit("OffsetCommit"));

        Holds.end();
        Holds.apply(time, stored);
        assertEquals(Errors.UNKNOWN_MEMBER_ID, admit("OffsetCommit"), "after a restart");
        time.sleep(1);
        assertEquals(Errors.NONE, admit("OffsetCommit"));
        assertFalse(ObserverHold.isSet());
    }

    @ParameterizedTest
    @ValueSource(strings = {"SyncGroup", "ConsumerGroupHeartbeat", "StreamsGroupHeartbeat"})
    public void anEvictedGroupAcceptsAllCommitsOnceAMemberHasJoined(String join) {
        for (String hold : List.of("groups=g", "partitions=__consumer_offsets:3")) {
            Holds.set(time, "evicted=g " + hold);
            admit(join);
            assertEquals(Errors.UNKNOWN_MEMBER_ID, admit("OffsetCommit"), hold);
        }

        Holds.set(time, "evicted=g");
        admit(join);
        Holds.set(time, "evicted=g evicted=other");
        assertEquals(Errors.NONE, admit("OffsetCommit"));

        Holds.set(time, "evicted=g groups=g");
        assertEquals(Errors.UNKNOWN_MEMBER_ID, admit("OffsetCommit"), "evicted again");
    }

    private void removeMembers() {
        Holds.set(time, "evicted=g groups=g");
        clientId = "observer-patch";
        admit("LeaveGroup");
        clientId = "application";
        Holds.set(time, "evicted=g");
    }

    @ParameterizedTest
    @ValueSource(strings = {"SyncGroup", "stable OffsetFetch"})
    public void aRemovedMemberCannotCommitInATransactionUntilAConsumerStartsOver(String start) {
        removeMembers();
        Holds.set(time, "evicted=g groups=g");
        admit(start);
        Holds.set(time, "evicted=g");
        admit("ConsumerGroupHeartbeat");
        admit("OffsetFetch");
        assertEquals(Errors.UNKNOWN_MEMBER_ID, admit("TxnOffsetCommit"));
        assertEquals(Errors.NONE, admit("member's TxnOffsetCommit"), "Kafka checks the member id");

        admit(start);
        assertEquals(Errors.NONE, admit("TxnOffsetCommit"));
    }

    @Test
    public void onlyARemovalInThisRepairRejectsCommitsInTransactions() {
        removeMembers();
        Holds.set(time, "groups=other");
        Holds.set(time, "evicted=g");
        admit("LeaveGroup");
        assertEquals(Errors.NONE, admit("TxnOffsetCommit"));
    }

    private void assertEndsAfter(long ms) {
        time.sleep(ms - 1);
        assertEquals(LOADING, admit("JoinGroup"));
        assertTrue(ObserverHold.isSet());
        time.sleep(1);
        assertEquals(Errors.NONE, admit("JoinGroup"));
        assertFalse(ObserverHold.isSet());
    }

    @Test
    public void aRenewalExtendsTheHold() {
        Holds.set(time, "groups=g");
        for (int i = 0; i < 3; i++) {
            time.sleep(50_000);
            Holds.set(time, "groups=g");
        }
        assertEndsAfter(60_000);
    }

    @Test
    public void aBrokerWhoseClockIsBehindHoldsForTwoMinutes() {
        long expiry = time.milliseconds() + 3_600_000;
        Holds.apply(time, Holds.configs(expiry, "groups=g"));
        assertEndsAfter(120_000);

        Holds.apply(time, Holds.configs(expiry, "groups=g groups=other"));
        assertFalse(ObserverHold.isSet(), "only a new expiry renews the hold");
    }

    @Test
    public void aStepOfTheWallClockDoesNotEndTheHold() {
        Time stepping = mock();
        when(stepping.hiResClockMs()).thenAnswer(call -> time.hiResClockMs());
        Holds.set(stepping, "groups=g");
        when(stepping.milliseconds()).thenReturn(3_600_000L);
        assertEndsAfter(60_000);
    }

    @Test
    public void aRestartNeitherExtendsNorRevivesTheHold() {
        Map<String, String> stored = Holds.configs(time.milliseconds() + 60_000, "groups=g");
        time.sleep(50_000);
        Holds.apply(time, stored);
        assertEndsAfter(10_000);

        Holds.end();
        Holds.apply(time, stored);
        assertFalse(ObserverHold.isSet());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "soon", "-1", "1e15", "99999999999999999999"})
    public void aMalformedExpiryEndsTheHold(String expiry) {
        Holds.set(time, "groups=g");
        Holds.apply(time, Holds.configs(expiry, "groups=g evicted=g"));
        assertFalse(ObserverHold.isSet());
    }

    @Test
    public void malformedEntriesAreIgnored() {
        Map<String, String> configs = Holds.configs(time.milliseconds() + 1000, "groups=other unknown=t");
        configs.put("observer.note.hold.groups.1", ",?,1d41b76"); // the digest of g, without its leading zero
        configs.put("observer.note.hold.transactional-ids.0", "");
        Holds.apply(time, configs);
        assertEquals(LOADING, admit("JoinGroup"));
        assertEquals(Errors.NONE, admit("EndTxn"));
    }
}
