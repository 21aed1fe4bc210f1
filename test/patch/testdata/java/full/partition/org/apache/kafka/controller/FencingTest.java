/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.stream.Stream;

import kafka.server.BlockingSend;
import kafka.server.RemoteLeaderEndPoint;
import kafka.server.ReplicaManager;

import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.metadata.ConfigRecord;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.metadata.FenceBrokerRecord;
import org.apache.kafka.common.metadata.PartitionChangeRecord;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.metadata.UnfenceBrokerRecord;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.metadata.observer.ObserverGossip;
import org.apache.kafka.raft.Batch;
import org.apache.kafka.raft.internals.MemoryBatchReader;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.fault.MockFaultHandler;
import org.apache.kafka.server.network.BrokerEndPoint;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

/** What a follower can prove about a lost leader. Metadata passes through a real loader, and fetches a real endpoint. */
public class FencingTest extends FullPartitionFixture {
    private static final String LEASE = "observer.lease.ms";
    /** The patch keeps offsets in static state, so they must not start over with each test. */
    private static long nextOffset = 1000;

    private final long brokerEpoch = nextOffset;
    private MetadataLoader loader;
    private ObserverGossip leader;
    private ObserverGossip otherFollower;

    @BeforeEach
    public void followUnderALease() {
        loader = new MetadataLoader.Builder().setFaultHandler(new MockFaultHandler("FencingTest")).setTime(time())
            .setHighWaterMarkAccessor(() -> OptionalLong.of(0)).build();
        commit(
            new FeatureLevelRecord().setName(MetadataVersion.FEATURE_NAME)
                .setFeatureLevel(MetadataVersion.latestProduction().featureLevel()),
            registration(LEADER), registration(102), registration(103), config(LEASE, "9000"),
            new TopicRecord().setName(partition().topic()).setTopicId(topicId().get()),
            new PartitionRecord().setTopicId(topicId().get()).setPartitionId(0).setReplicas(List.of(LEADER, 102, 103)));
        follow(1, 102);

        ObserverGossip.Broker remote = mock();
        when(remote.nowMs()).thenAnswer(call -> time().hiResClockMs());
        leader = new ObserverGossip(102, remote);
        otherFollower = new ObserverGossip(103, remote);
    }

    @AfterEach
    public void closeLoader() throws Exception {
        loader.close();
    }

    /** Applies records as one batch. */
    private void commit(ApiMessage... records) {
        var batch = Stream.of(records).map(record -> new ApiMessageAndVersion(record, (short) 0)).toList();
        loader.handleCommit(
            MemoryBatchReader.of(List.of(Batch.data(nextOffset, 1, time().milliseconds(), 100, batch)), reader -> { }));
        nextOffset += records.length;
        Reflect.call(loader, "waitForAllEventsToBeHandled");
    }

    private static ConfigRecord config(String key, String value) {
        return new ConfigRecord().setResourceType(ConfigResource.Type.BROKER.id()).setResourceName("")
            .setName(key).setValue(value);
    }

    private static RegisterBrokerRecord registration(int broker) {
        return new RegisterBrokerRecord().setBrokerId(broker).setBrokerEpoch(nextOffset).setFenced(false);
    }

    private FenceBrokerRecord fence(int broker) {
        return new FenceBrokerRecord().setId(broker).setEpoch(brokerEpoch);
    }

    private UnfenceBrokerRecord unfence(int broker) {
        return new UnfenceBrokerRecord().setId(broker).setEpoch(brokerEpoch);
    }

    private PartitionChangeRecord assignment(Integer... replicas) {
        return new PartitionChangeRecord().setTopicId(topicId().get()).setPartitionId(0).setReplicas(List.of(replicas));
    }

    private static FetchRequest.Builder fetchOf(int follower) {
        return FetchRequest.Builder.forReplica(ApiKeys.FETCH.latestVersion(), follower, 1, 0, 0, Map.of());
    }

    private FetchResponse answer(FetchRequest request) {
        FetchResponse response = FetchResponse.of(new FetchResponseData());
        if (ObserverGossip.isAsked(request)) {
            leader.answer(request, List.of(), response);
        }
        return response;
    }

    /** Broker 103 fetches from the leader, and then this broker does. Returns this broker's request. */
    private FetchRequest replicate(ReplicaManager replicas) {
        answer(otherFollower.newFetcher(102).ask(fetchOf(103)).build());

        List<FetchRequest> sent = new ArrayList<>();
        BlockingSend sender = mock();
        when(sender.brokerEndPoint()).thenReturn(new BrokerEndPoint(102, "localhost", 9092));
        when(sender.sendRequest(any())).thenAnswer(call -> {
            FetchRequest request = call.<AbstractRequest.Builder<FetchRequest>>getArgument(0).build();
            sent.add(request);
            var header = new RequestHeader(ApiKeys.FETCH, request.version(), "fetcher", 0);
            return new ClientResponse(header, null, "102", 0, 0, false, null, null, answer(request));
        });
        new RemoteLeaderEndPoint("", sender, mock(), brokerConfig(), replicas, null, null, null).fetch(fetchOf(LEADER));
        return sent.get(0);
    }

    private String report() {
        return describe().get("fencing." + topicPartition());
    }

    private void assertReportAfter(String expected, ApiMessage... change) {
        withReplicaManager(replicas -> {
            replicate(replicas);
            assertNull(report());
            commit(change);
            assertEquals(expected, report());
            replicate(replicas);
            assertNull(report(), "the next fetches confirm the change");
        });
    }

    @Test
    public void fetchesConfirmTheLeaseOfEveryReplica() {
        withReplicaManager(replicas -> {
            assertEquals("1:-1:102,103", report());
            replicate(replicas);
            assertNull(report());
        });
    }

    @Test
    public void withoutALeaseOrABoundFetchesAreUnchanged() {
        commit(config(LEASE, "-1"));
        withReplicaManager(replicas -> assertEquals(fetchOf(LEADER).build().data(), replicate(replicas).data()));
    }

    @Test
    public void theLeaseRunsFromWhenTheFetcherHasStopped() {
        withReplicaManager(replicas -> {
            replicate(replicas);
            follow(2, -1);
            time().sleep(5000);
            assertEquals("2:9001:", report(), "the metadata is still being published");
            commit(config("unrelated", "1"));
            time().sleep(9001);
            assertEquals("2:0:", report());
            follow(4, -1);
            assertEquals("4:9001:", report(), "epoch 3 may have had a leader");
        });
    }

    @Test
    public void aNewLeaseNeedsANewConfirmation() {
        assertReportAfter("1:-1:102,103", config(override("lease.ms"), "5000"));
    }

    @Test
    public void aLeaseThatIsLiftedAndRestoredInOneBatchNeedsANewConfirmation() {
        assertReportAfter("1:-1:102,103", config(LEASE, null), config(LEASE, "9000"));
    }

    @Test
    public void aReplicaThatIsRemovedAndAddedInOneBatchNeedsANewConfirmation() {
        assertReportAfter("1:-1:102,103", assignment(102, 103, 104), assignment(LEADER, 102, 103));
    }

    @Test
    public void aBrokerThatRestartsNeedsToConfirmAgain() {
        assertReportAfter("1:-1:103", registration(103));
    }

    @Test
    public void aFencedWitnessProvesNothing() {
        commit(fence(LEADER));
        withReplicaManager(replicas -> {
            replicate(replicas);
            assertEquals("1:-1:102,103", report());
        });
    }

    @Test
    public void aWitnessThatIsFencedAndUnfencedInOneBatchNeedsANewConfirmation() {
        assertReportAfter("1:-1:102,103", fence(LEADER), unfence(LEADER));
    }

    @Test
    public void unregisteredBrokersDoNotEnlargeTheGossip() {
        int before = answerSizeFor(103);
        for (int stranger = 1000; stranger < 1100; stranger++) {
            assertEquals(before, answerSizeFor(stranger));
        }
    }

    private int answerSizeFor(int follower) {
        FetchRequest request = new ObserverGossip(follower, mock()).newFetcher(102).ask(fetchOf(follower)).build();
        return answer(request).data().unknownTaggedFields().get(0).size();
    }

    @Test
    public void aBrokerReportsTheAgeOfItsMetadata() {
        withReplicaManager(replicas -> {
            applyMetadata(6000);
            time().sleep(300);
            assertEquals("6300", describe().get("metadata.age.ms"));
            assertEquals("6000", describe().get("metadata.delay.ms"));

            applyMetadata(-6000);
            assertEquals("0", describe().get("metadata.age.ms"));
            assertEquals("-6000", describe().get("metadata.delay.ms"), "the controller's clock is ahead");
        });
    }

    @Test
    public void otherChangesKeepTheConfirmation() {
        assertReportAfter(null, config(LEASE, "9000"), config("observer.topic.other.lease.ms", "-1"),
            config("observer.racks", ""), assignment(103, 102, LEADER), fence(102), fence(103));
    }
}
