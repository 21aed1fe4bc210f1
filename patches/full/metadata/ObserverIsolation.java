// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.errors.NotLeaderOrFollowerException;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AddOffsetsToTxnRequest;
import org.apache.kafka.common.requests.AddPartitionsToTxnRequest;
import org.apache.kafka.common.requests.EndTxnRequest;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.FindCoordinatorRequest.CoordinatorType;
import org.apache.kafka.common.requests.InitProducerIdRequest;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.RequestContext;
import org.apache.kafka.common.requests.TxnOffsetCommitRequest;
import org.apache.kafka.metadata.observer.ObserverSettings.Setting;

import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

import static org.apache.kafka.metadata.observer.ObserverLeaseClock.NEVER;
import static org.apache.kafka.metadata.observer.ObserverSettings.OFF;

/**
 * Makes clients switch to other brokers while this broker is isolated, because a failover may have replaced it.
 *
 * <p>Rejecting writes is not enough, because a client then refreshes its metadata over an existing connection, and
 * learns that the same broker is still the leader. An isolated broker therefore answers the first such request with "no
 * leader", and closes the connection on the second. Without the first step, librdkafka immediately reconnects to the
 * old leader. Without the second step, clients keep asking the same broker.
 *
 * <p>A broker is isolated if its metadata is older than observer.lease.ms, unless replication still works, which shows
 * that only the controllers are down. Topics without a lease are served as usual.
 */
public final class ObserverIsolation {
    /** A client with this id or software name (KIP-511) is always served, so that it can diagnose the broker. */
    private static final String OBSERVERCTL = "observer-patch";
    /** The requests that find or contact a coordinator. These are strings because older Kafka versions lack some. */
    private static final Set<String> COORDINATOR_APIS = new HashSet<>(Arrays.asList("FIND_COORDINATOR", "HEARTBEAT",
        "JOIN_GROUP", "CONSUMER_GROUP_HEARTBEAT", "SHARE_GROUP_HEARTBEAT", "STREAMS_GROUP_HEARTBEAT"));
    private static final String OFFSETS_TOPIC = "__consumer_offsets";
    private static final String TRANSACTIONS_TOPIC = "__transaction_state";
    private static final int MAX_REMEMBERED_CONNECTIONS = 100_000;
    private static final long MIN_LEASE_MS = 1000;
    /** The result of isIsolated is cached for this long, because computing it visits every partition. */
    private static final long VERDICT_LIFETIME_MS = 250;

    private final ObserverGossip gossip;
    private final Iterable<ObserverWriteGate> partitions;
    private final Set<String> answeredConnections = ConcurrentHashMap.newKeySet();
    private long judgedMs = NEVER;
    private boolean isolated;

    /** @param partitions a live view of the online replicas on this broker */
    public ObserverIsolation(ObserverGossip gossip, Iterable<ObserverWriteGate> partitions) {
        this.gossip = gossip;
        this.partitions = partitions;
    }

    public static boolean isPossible() {
        return ObserverConfig.current().uses(Setting.LEASE_MS);
    }

    /** Call first for each request. Returns whether to close the connection instead of answering. */
    public boolean disconnects(RequestContext context, AbstractRequest request) {
        if (!mayTurnAway(context) || topicsOf(request).stream().noneMatch(this::isIsolatedFor)) return false;
        if (answeredConnections.remove(context.connectionId)) return true;

        // Connections closed by clients stay in the set. Clearing it only delays each disconnect by one request.
        if (answeredConnections.size() >= MAX_REMEMBERED_CONNECTIONS) answeredConnections.clear();
        answeredConnections.add(context.connectionId);
        return false;
    }

    /**
     * Whether to answer a request with COORDINATOR_NOT_AVAILABLE. A transaction coordinator that cannot write its
     * markers would otherwise answer CONCURRENT_TRANSACTIONS, and the producer would not look for another one.
     */
    public boolean hidesCoordinator(RequestContext context, AbstractRequest request) {
        if (!mayTurnAway(context) || request instanceof ProduceRequest) return false;
        if (transactionalIdOf(request) != null) return isIsolatedFor(TRANSACTIONS_TOPIC);
        return COORDINATOR_APIS.contains(request.apiKey().name()) && isIsolatedFor(coordinatorTopicOf(request));
    }

    /**
     * Whether to answer a request with NOT_LEADER_OR_FOLLOWER. A write in a transaction would otherwise fail with
     * NOT_ENOUGH_REPLICAS while its coordinator is unreachable, and the producer would not look for another leader.
     */
    public boolean redirectsProducer(RequestContext context, AbstractRequest request) {
        return request instanceof ProduceRequest && ((ProduceRequest) request).transactionalId() != null &&
            mayTurnAway(context) && isIsolatedFor(TRANSACTIONS_TOPIC);
    }

    /** Removes the leaders from one topic of a Metadata response, if they may have been replaced. */
    public void hideLeaders(RequestContext context, MetadataResponseTopic topic) {
        if (!mayTurnAway(context) || !isIsolatedFor(topic.name())) return;

        topic.partitions().forEach(partition ->
            partition.setLeaderId(MetadataResponse.NO_LEADER_ID).setErrorCode(Errors.LEADER_NOT_AVAILABLE.code()));
    }

    /** Rejects a consumer's fetch if the leader may have been replaced, as no new records would arrive here. */
    public void checkRead(ObserverWriteGate gate) {
        if (isInDoubt(gate, gossip.broker.nowMs())) {
            throw new NotLeaderOrFollowerException("The lease of partition " + gate.partition + " has expired");
        }
    }

    static boolean isObserverctl(RequestContext context) {
        return OBSERVERCTL.equals(context.clientId()) || OBSERVERCTL.equals(context.clientInformation.softwareName());
    }

    /** The software name is not available while a fetch is served, so observerctl also sends it as its rack. */
    public static boolean isObserverctl(String clientId, String rack) {
        return OBSERVERCTL.equals(clientId) || OBSERVERCTL.equals(rack);
    }

    /** Returns null for other requests, and for a producer without transactions. */
    static String transactionalIdOf(AbstractRequest request) {
        switch (request.apiKey()) {
            case PRODUCE:
                return ((ProduceRequest) request).transactionalId();
            case INIT_PRODUCER_ID:
                return ((InitProducerIdRequest) request).data().transactionalId();
            case ADD_PARTITIONS_TO_TXN: // empty in a broker's request
                return ((AddPartitionsToTxnRequest) request).data().v3AndBelowTransactionalId();
            case ADD_OFFSETS_TO_TXN:
                return ((AddOffsetsToTxnRequest) request).data().transactionalId();
            case TXN_OFFSET_COMMIT:
                return ((TxnOffsetCommitRequest) request).data().transactionalId();
            case END_TXN:
                return ((EndTxnRequest) request).data().transactionalId();
            default:
                return null;
        }
    }

    private boolean mayTurnAway(RequestContext context) {
        return gossip.broker.nowMs() - ObserverLeaseClock.writtenMs > MIN_LEASE_MS && !isObserverctl(context);
    }

    private boolean isIsolatedFor(String topic) {
        long nowMs = gossip.broker.nowMs();
        return isStale(ObserverReplicas.of(topic), nowMs) && isIsolated(nowMs);
    }

    /** Returns the topics whose leaders the response to this request would reveal. */
    private static Collection<String> topicsOf(AbstractRequest request) {
        if (COORDINATOR_APIS.contains(request.apiKey().name())) {
            return Collections.singleton(coordinatorTopicOf(request));
        }
        if (!(request instanceof MetadataRequest)) return Collections.emptySet();

        MetadataRequest metadata = (MetadataRequest) request;
        boolean mayBeAny = metadata.isAllTopics() ||
            metadata.topics().stream().anyMatch(name -> name == null || name.isEmpty());
        return mayBeAny ? ObserverConfig.current().scopes() : metadata.topics();
    }

    private static String coordinatorTopicOf(AbstractRequest request) {
        boolean isForTransactions = request instanceof FindCoordinatorRequest &&
            ((FindCoordinatorRequest) request).data().keyType() == CoordinatorType.TRANSACTION.id();
        return isForTransactions ? TRANSACTIONS_TOPIC : OFFSETS_TOPIC;
    }

    private synchronized boolean isIsolated(long nowMs) {
        if (nowMs - judgedMs < VERDICT_LIFETIME_MS) return isolated;

        boolean wasIsolated = isolated && judgedMs > ObserverLeaseClock.writtenMs;
        isolated = !isReplicationIntact(nowMs);
        judgedMs = nowMs;
        if (isolated && !wasIsolated) {
            ObserverConfig.LOG.warn("Turning clients away: this broker has heard from neither the controllers " +
                "nor all replicas within observer.lease.ms");
        }
        return isolated;
    }

    /** Whether replication works for all partitions with a lease. False if this broker replicates none of them. */
    private boolean isReplicationIntact(long nowMs) {
        boolean replicates = false;
        for (ObserverWriteGate gate : partitions) {
            if (isInDoubt(gate, nowMs)) return false;
            ObserverRoles roles = gate.replica.roles();
            replicates |= isStale(roles.topic, nowMs) && roles.replicas.length > 1 && gate.replica.leaderId() >= 0;
        }
        return replicates;
    }

    /** Whether the partition's leader may have changed without this broker's knowledge. */
    private boolean isInDoubt(ObserverWriteGate gate, long nowMs) {
        ObserverReplicas topic = gate.replica.roles().topic;
        if (!isStale(topic, nowMs) || gate.replica.leaderId() < 0) return false;

        // Give replication time to start under a new leader, especially when many partitions are created together.
        long leaseStartMs = nowMs - topic.settings.leaseMs;
        if (!gate.isEpochOlderThan(leaseStartMs)) return false;

        if (gate.isLeader()) return gossip.isCutOff(gate);
        return !gossip.isLeadingSince(gate.replica.leaderId(), leaseStartMs);
    }

    private static boolean isStale(ObserverReplicas topic, long nowMs) {
        return topic.settings.leaseMs != OFF && nowMs - ObserverLeaseClock.writtenMs > topic.settings.leaseMs;
    }
}
