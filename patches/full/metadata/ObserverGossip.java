// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.types.ArrayOf;
import org.apache.kafka.common.protocol.types.Field;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.metadata.observer.ObserverFollowers.Follower;
import org.apache.kafka.metadata.observer.ObserverSettings.Setting;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

import static org.apache.kafka.metadata.observer.ObserverLeaseClock.NEVER;
import static org.apache.kafka.metadata.observer.ObserverSettings.OFF;

/**
 * Exchanges data between brokers while observer.lease.ms or observer.max.lag.ms is set; see {@link ObserverWriteGate}.
 * A few times a second, a follower adds a tagged field (KIP-482) to a fetch request, and the leader adds one to its
 * response. Brokers without this patch ignore the field.
 *
 * <p>The follower's field is the "question", and the leader's is the "answer". One exchange consists of
 * {@link Fetcher#ask}, {@link #answer} and {@link Fetcher#onResponse}. It serves three independent purposes.
 *
 * <p><b>Renewing the lease</b> (leader_clock_ms, cut_off). The arrival of a fetch proves little, because the request
 * may have been delayed while its sender turned to a new leader. The follower therefore echoes the leader's clock:
 * <ol>
 * <li>The leader answers when its clock shows 1000.
 * <li>The follower puts 1000 in its next question.
 * <li>Whenever that question arrives, the leader knows that it still had this follower at 1000, and counts the lease
 *     from then.
 * <li>If the lease expires because a follower has stopped asking, the leader sets cut_off in its answers to the other
 *     followers; see {@link ObserverIsolation}.
 * </ol>
 *
 * <p><b>Confirming the lease setting</b> (applied). A failover can rely on a lease only if the lost brokers knew of it:
 * <ol>
 * <li>An operator sets the lease, at metadata offset 70.
 * <li>Follower 2 applies that offset, and reports it in a question to leader 1.
 * <li>The leader includes its own offset and broker 2's offset in its answer to observer 3.
 * <li>Brokers 1 and 2 are lost. Broker 3 knows that both obey the lease; see {@link ObserverFencing}.
 * </ol>
 *
 * <p><b>Passing on the lag of remote copies</b> (wants_remote_copies, topics). These are the replicas that would
 * survive the loss of the leader's site:
 * <ol>
 * <li>Follower 2 asks for their lag when its own clock shows 5000.
 * <li>The leader answers that observer 3 lags by 300 ms.
 * <li>Broker 2 notes that broker 3 had caught up at 4700. If broker 2 becomes the leader, it can enforce the lag limit
 *     before broker 3 has fetched from it.
 * </ol>
 */
public final class ObserverGossip {
    /** Provides access to the local broker. */
    public interface Broker {
        /** Returns null if the partition has no online replica here. */
        ObserverWriteGate partition(TopicPartition partition);

        /** A monotonic clock. */
        long nowMs();
    }

    /** Far above Kafka's own tags, which start at 0. Use a new tag whenever the schemas below change. */
    private static final int TAG = 0x0B5E;
    private static final short FIRST_FLEXIBLE_FETCH_VERSION = 12;
    private static final long INTERVAL_MS = 250;
    /** The lag of remote copies is sent less often, because the list grows with the number of partitions. */
    private static final long REMOTE_COPIES_INTERVAL_MS = 1000;

    private static final Schema APPLIED = new Schema(
        new Field("broker", Type.VARINT),
        new Field("offset", Type.VARLONG, "The broker has applied the metadata at least up to here."));
    private static final Schema REMOTE_COPY = new Schema(
        new Field("partition", Type.VARINT),
        new Field("broker", Type.VARINT),
        new Field("lag_ms", Type.VARLONG, "The broker has all records that are older than this."));
    private static final Schema TOPIC = new Schema(
        new Field("name", Type.STRING),
        new Field("remote_copies", new ArrayOf(REMOTE_COPY)));
    private static final Schema QUESTION = new Schema(
        new Field("applied", new ArrayOf(APPLIED), "All that the sender knows, since followers never meet each other."),
        new Field("leader_clock_ms", Type.INT64, "From the last answer. The follower still followed after that time."),
        new Field("wants_remote_copies", Type.BOOLEAN));
    private static final Schema ANSWER = new Schema(
        new Field("applied", new ArrayOf(APPLIED)),
        new Field("leader_clock_ms", Type.INT64),
        new Field("cut_off", Type.BOOLEAN, "Whether isCutOff holds for any partition of the request."),
        new Field("topics", new ArrayOf(TOPIC), "What a successor of the leader needs to continue the bound."));

    final Broker broker;
    private final int brokerId;
    private final Map<Integer, Long> appliedOffsets = new ConcurrentHashMap<>();
    /** For each leader, when it last responded, and when it last reported being cut off (see isCutOff). */
    private final Map<Integer, Long> answeredMs = new ConcurrentHashMap<>();
    private final Map<Integer, Long> cutOffMs = new ConcurrentHashMap<>();
    /** Maps each follower to a time after which it is known to have fetched from this broker. */
    private final Map<Integer, Long> fetchingMs = new ConcurrentHashMap<>();

    public ObserverGossip(int brokerId, Broker broker) {
        this.brokerId = brokerId;
        this.broker = broker;
    }

    public static boolean isEnabled() {
        ObserverConfig config = ObserverConfig.current();
        return config.uses(Setting.LEASE_MS) || config.uses(Setting.MAX_LAG_MS);
    }

    /** Handles the follower's side of the exchange. Each fetcher thread has its own instance. */
    public final class Fetcher {
        private final int leaderId;
        private long askedMs = NEVER;
        private long askedForRemoteCopiesMs = NEVER;
        private long leaderClockMs = NEVER;

        private Fetcher(int leaderId) {
            this.leaderId = leaderId;
        }

        /** Returns the fetch request to send, with the tagged field added at most once per INTERVAL_MS. */
        public AbstractRequest.Builder<FetchRequest> ask(AbstractRequest.Builder<FetchRequest> fetch) {
            long nowMs = broker.nowMs();
            if (nowMs - askedMs < INTERVAL_MS) return fetch;
            askedMs = nowMs;

            boolean wantsRemoteCopies = nowMs - askedForRemoteCopiesMs >= REMOTE_COPIES_INTERVAL_MS;
            if (wantsRemoteCopies) askedForRemoteCopiesMs = nowMs;
            Struct question = new Struct(QUESTION)
                .set("applied", describeAppliedOffsets())
                .set("leader_clock_ms", leaderClockMs)
                .set("wants_remote_copies", wantsRemoteCopies);

            // Echo each clock value only once, because a leader that restarts has a different monotonic clock.
            leaderClockMs = NEVER;
            return new TaggedFetch(fetch, question);
        }

        public void onResponse(FetchResponse response) {
            ByteBuffer field = find(response.data());
            if (field == null) return;

            Struct answer = ANSWER.read(field);
            mergeAppliedOffsets(answer);
            leaderClockMs = answer.getLong("leader_clock_ms");
            answeredMs.put(leaderId, broker.nowMs());
            if ((Boolean) answer.get("cut_off")) cutOffMs.put(leaderId, broker.nowMs());
            for (Object topic : answer.getArray("topics")) {
                mergeRemoteCopies((Struct) topic);
            }
        }

        /**
         * Records when each remote copy was last caught up, by subtracting its lag from the time of the request. The
         * leader measured the lag after that time, so the result never makes a copy seem more recent than it is.
         */
        private void mergeRemoteCopies(Struct topic) {
            for (Object element : topic.getArray("remote_copies")) {
                Struct copy = (Struct) element;
                TopicPartition partition = new TopicPartition(topic.getString("name"), copy.getInt("partition"));
                ObserverWriteGate gate = broker.partition(partition);
                if (gate == null || gate.replica.leaderId() != leaderId) continue;

                Follower follower = gate.followers(gate.replica.roles()).get(copy.getInt("broker"));
                if (follower != null) follower.onCaughtUp(askedMs - copy.getLong("lag_ms"));
            }
        }
    }

    private static final class TaggedFetch extends AbstractRequest.Builder<FetchRequest> {
        private final AbstractRequest.Builder<FetchRequest> fetch;
        private final Struct question;

        TaggedFetch(AbstractRequest.Builder<FetchRequest> fetch, Struct question) {
            super(ApiKeys.FETCH, fetch.oldestAllowedVersion(), fetch.latestAllowedVersion());
            this.fetch = fetch;
            this.question = question;
        }

        @Override
        public FetchRequest build(short version) {
            FetchRequest request = fetch.build(version);
            if (version >= FIRST_FLEXIBLE_FETCH_VERSION) add(request.data(), question);
            return request;
        }
    }

    public Fetcher newFetcher(int leaderId) {
        return new Fetcher(leaderId);
    }

    public static boolean isAsked(FetchRequest request) {
        return isEnabled() && find(request.data()) != null;
    }

    /**
     * Handles a follower's gossip on the leader. The request must satisfy {@link #isAsked}, and come from a broker.
     *
     * @param fetched the partitions of the fetch session that have no error
     */
    public void answer(FetchRequest request, Iterable<TopicPartition> fetched, FetchResponse response) {
        Struct question = QUESTION.read(find(request.data()));
        mergeAppliedOffsets(question);
        long followedMs = question.getLong("leader_clock_ms");
        boolean wantsRemoteCopies = (Boolean) question.get("wants_remote_copies");
        if (isRegistered(request.replicaId())) {
            fetchingMs.merge(request.replicaId(), Math.min(followedMs, broker.nowMs()), Math::max);
        }

        boolean cutOff = false;
        Map<String, List<Struct>> remoteCopies = new HashMap<>();
        for (TopicPartition partition : fetched) {
            ObserverWriteGate gate = broker.partition(partition);
            if (gate == null || !gate.isLeader()) continue;

            gate.onFollowed(request.replicaId(), followedMs);
            cutOff |= isCutOff(gate);
            Struct copy = wantsRemoteCopies ? describeRemoteCopy(gate, request.replicaId()) : null;
            if (copy != null) remoteCopies.computeIfAbsent(partition.topic(), name -> new ArrayList<>()).add(copy);
        }

        List<Struct> topics = new ArrayList<>();
        remoteCopies.forEach((name, copies) ->
            topics.add(new Struct(TOPIC).set("name", name).set("remote_copies", copies.toArray())));
        add(response.data(), new Struct(ANSWER)
            .set("applied", describeAppliedOffsets())
            .set("leader_clock_ms", broker.nowMs())
            .set("cut_off", cutOff)
            .set("topics", topics.toArray()));
    }

    /** Returns the highest metadata offset that a broker with this patch is known to have applied, or -1. */
    long appliedOffset(int id) {
        return appliedOffsets.getOrDefault(id, -1L);
    }

    /**
     * Whether the lease has expired and one of the followers has stopped fetching all partitions from this broker. A
     * single stalled replica can also make a lease expire, but does not indicate a failover, because a fenced broker
     * loses its followers on all partitions.
     */
    boolean isCutOff(ObserverWriteGate gate) {
        if (!gate.isLeaseExpired()) return false;

        ObserverRoles roles = gate.replica.roles();
        long leaseStartMs = broker.nowMs() - roles.topic.settings.leaseMs;
        return Arrays.stream(gate.followers(roles).active)
            .anyMatch(follower -> fetchingMs.getOrDefault(follower.brokerId, NEVER) < leaseStartMs);
    }

    /** Whether a leader has responded since timeMs, and has not reported being cut off since then. */
    boolean isLeadingSince(int leaderId, long timeMs) {
        return answeredMs.getOrDefault(leaderId, NEVER) >= timeMs && cutOffMs.getOrDefault(leaderId, NEVER) < timeMs;
    }

    /**
     * Describes the remote copy with the least lag. Returns null if no lag limit applies, or if the follower is an
     * observer in a rack without a full replica, because such a follower would not enforce the limit as leader.
     */
    private Struct describeRemoteCopy(ObserverWriteGate gate, int followerId) {
        ObserverRoles roles = gate.replica.roles();
        boolean isStandby = roles.isObserver(followerId) && !roles.topic.isBesideFullReplica(roles, followerId);
        if (roles.topic.settings.maxLagMs == OFF || isStandby) return null;

        Follower best = gate.followers(roles).bestRemoteCopy();
        if (best == null) return null;
        return new Struct(REMOTE_COPY)
            .set("partition", gate.partition.partition())
            .set("broker", best.brokerId)
            .set("lag_ms", broker.nowMs() - best.caughtUpMs);
    }

    /** Only registered brokers are tracked, so that requests with arbitrary ids cannot exhaust the memory. */
    private static boolean isRegistered(int id) {
        ObserverConfig config = ObserverConfig.current();
        return config.isKRaft() && config.brokers.containsKey(id);
    }

    private void mergeAppliedOffsets(Struct gossip) {
        for (Object element : gossip.getArray("applied")) {
            Struct applied = (Struct) element;
            if (!isRegistered(applied.getInt("broker"))) continue;

            // Cap the offset at our own. After a quorum recovery, a higher offset may refer to the old metadata log.
            long offset = Math.min(applied.getLong("offset"), ObserverLeaseClock.offset);
            appliedOffsets.merge(applied.getInt("broker"), offset, Math::max);
        }
    }

    private Object[] describeAppliedOffsets() {
        appliedOffsets.keySet().removeIf(id -> !isRegistered(id));
        appliedOffsets.put(brokerId, ObserverLeaseClock.offset);
        return appliedOffsets.entrySet().stream()
            .map(entry -> new Struct(APPLIED).set("broker", entry.getKey()).set("offset", entry.getValue()))
            .toArray();
    }

    private static void add(Message message, Struct gossip) {
        ByteBuffer bytes = ByteBuffer.allocate(gossip.sizeOf());
        gossip.writeTo(bytes);
        message.unknownTaggedFields().add(new RawTaggedField(TAG, bytes.array()));
    }

    private static ByteBuffer find(Message message) {
        for (RawTaggedField field : message.unknownTaggedFields()) {
            if (field.tag() == TAG) return ByteBuffer.wrap(field.data());
        }
        return null;
    }
}
