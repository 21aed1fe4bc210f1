// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.OffsetFetchRequest;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.RequestContext;
import org.apache.kafka.common.utils.Time;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ToIntFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.CRC32;

/**
 * Makes clients wait while observerctl repairs transactions and consumer groups after an unclean election. Without the
 * hold, a client that is already retrying gets there first:
 *
 * <ol>
 * <li>A transaction writes a debit and a credit, and only the debit reaches the observers.
 * <li>The leaders are lost, and the producer keeps retrying its commit.
 * <li>The observers are elected, and the commit succeeds before observerctl has aborted the transaction.
 * </ol>
 *
 * <p>The cluster defaults observer.note.hold.KIND.N list what is held. Each entry is the hexadecimal CRC-32 of a name,
 * because names can be long and can contain any character. The hold ends at observer.note.hold.expiry, in Unix
 * milliseconds, and at the latest two minutes after this broker has seen that value.
 *
 * <p>The hold is not a security boundary. Any client can claim to be observerctl.
 */
public final class ObserverHold {
    /** Stands for the coordinator's partition if the client may not use the group or the transactional id. */
    public static final int DENIED = -1;

    /**
     * TOPIC or TOPIC:PARTITION. Consumers get no records. If it is a coordinator's partition, all of its groups or
     * transactional ids are held.
     */
    private static final String PARTITIONS = "partitions";
    /** Their producers cannot start, write, or end a transaction. */
    private static final String TRANSACTIONAL_IDS = "transactional-ids";
    /** Producer ids whose coordinators cannot write markers, because an earlier transaction's marker is missing. */
    private static final String MARKERS = "markers";
    /** They accept no new members, and no offsets in a transaction. */
    private static final String GROUPS = "groups";
    /**
     * Groups that have lost their members. They accept no commit without a member id until a member has joined. This
     * makes no client wait, so it outlasts the other lists. Behind a silent link, a member needs minutes to return.
     */
    private static final String EVICTED = "evicted";

    /** These are strings, and the requests are read by reflection, because older Kafka versions lack some of them. */
    private static final List<String> GROUP_APIS = Arrays.asList("JOIN_GROUP", "SYNC_GROUP", "CONSUMER_GROUP_HEARTBEAT",
        "STREAMS_GROUP_HEARTBEAT", "OFFSET_COMMIT", "TXN_OFFSET_COMMIT");
    private static final String EXPIRY_KEY = "observer.note.hold.expiry";
    private static final Pattern LIST_KEY = Pattern.compile("observer\\.note\\.hold\\.([a-z-]+)\\.\\d+");
    private static final long MAX_DURATION_MS = 120_000;
    private static final long EVICTED_EXTRA_MS = 480_000;

    /** False unless a hold may be in force. Every hook checks this first. */
    private static volatile boolean isSet;
    private static volatile ObserverHold current = new ObserverHold(Collections.emptyMap(), Time.SYSTEM, 0);

    private final Map<String, String> configs;
    private final Time time;
    /** By the monotonic clock. */
    private final long deadlineMs;
    private final Map<String, Set<String>> digestsByKind = new HashMap<>();
    /** The evicted groups that a member has joined since. */
    private Set<String> rejoined = ConcurrentHashMap.newKeySet();
    /** The evicted groups whose members observerctl has removed through this broker, until a consumer starts over. */
    private Set<String> emptied = ConcurrentHashMap.newKeySet();

    private ObserverHold(Map<String, String> configs, Time time, long deadlineMs) {
        this.configs = configs;
        this.time = time;
        this.deadlineMs = deadlineMs;
        configs.forEach((key, value) -> {
            Matcher parts = LIST_KEY.matcher(key);
            if (!parts.matches()) return;
            Set<String> digests = digestsByKind.computeIfAbsent(parts.group(1), kind -> new HashSet<>());
            Collections.addAll(digests, value.split(","));
        });
    }

    public static boolean isSet() {
        return isSet;
    }

    /** Call after {@link ObserverConfig#update}. */
    public static synchronized void update(Time time) {
        Map<String, String> configs = ObserverConfig.current().configs;
        ObserverHold previous = current;
        if (configs == previous.configs) return;

        String expiry = configs.getOrDefault(EXPIRY_KEY, "");
        boolean isValid = expiry.matches("\\d{1,18}");
        long remainingMs = isValid ? Long.parseLong(expiry) - time.milliseconds() : -EVICTED_EXTRA_MS;
        long deadlineMs = expiry.equals(previous.configs.get(EXPIRY_KEY)) ? previous.deadlineMs
            : time.hiResClockMs() + Math.min(remainingMs, MAX_DURATION_MS);

        ObserverHold next = new ObserverHold(configs, time, deadlineMs);
        next.rejoined = previous.rejoined;
        next.rejoined.removeIf(group -> next.has(GROUPS, group) || !next.has(EVICTED, group));
        next.emptied = previous.emptied;
        next.emptied.removeIf(group -> !next.has(EVICTED, group));
        current = next;
        refresh();
    }

    private static synchronized void refresh() {
        if (isSet == current.hasEffect()) return;
        isSet = !isSet;
        ObserverConfig.LOG.info(isSet ? "Holding clients while observerctl repairs transactions and groups"
            : "The hold on clients has ended");
    }

    /**
     * Returns the error with which to answer a request, or NONE. Clients retry as they do while a coordinator loads.
     * A request that Kafka is going to deny is left alone, because another error would reveal that its name is held.
     *
     * @param groupPartition maps a group id to its partition of __consumer_offsets
     * @param transactionPartition maps a transactional id to its partition of __transaction_state
     */
    public static Errors admit(RequestContext context, AbstractRequest request, ToIntFunction<String> groupPartition,
                               ToIntFunction<String> transactionPartition) {
        ObserverHold hold = current;
        if (!hold.hasEffect()) refresh();
        if (!hold.hasEffect()) return Errors.NONE;
        if (ObserverIsolation.isObserverctl(context)) {
            if (request.apiKey() == ApiKeys.LEAVE_GROUP) hold.onEmptied((String) field(request, "groupId"));
            return Errors.NONE;
        }

        String id = ObserverIsolation.transactionalIdOf(request);
        if (id != null && !id.isEmpty() && hold.hasTransactionalId(id, transactionPartition.applyAsInt(id))) {
            return request instanceof ProduceRequest ? Errors.NOT_ENOUGH_REPLICAS : Errors.COORDINATOR_LOAD_IN_PROGRESS;
        }
        if (request instanceof OffsetFetchRequest) hold.onFetch(((OffsetFetchRequest) request).data(), groupPartition);
        if (!GROUP_APIS.contains(request.apiKey().name())) return Errors.NONE;

        String group = (String) field(request, "groupId");
        int partition = groupPartition.applyAsInt(group);
        return partition == DENIED ? Errors.NONE : hold.admitToGroup(request, group, hold.hasGroup(group, partition));
    }

    /** Whether a consumer's fetch must find no records. */
    public static boolean holdsFetch(TopicPartition partition) {
        return current.hasPartition(partition.topic(), partition.partition());
    }

    /** Whether a coordinator must send its marker again later, because it would also end an earlier transaction. */
    public static boolean holdsMarker(RequestContext context, long producerId) {
        return !ObserverIsolation.isObserverctl(context) && current.has(MARKERS, "" + producerId);
    }

    /**
     * Returns the producer epoch to increment when observerctl or a timeout fences a producer. For a held id, this uses
     * up all epochs, so that the next producer gets a new producer id. One increment would not be enough:
     *
     * <ol>
     * <li>A producer commits in epoch 5, and continues in epoch 6 (KIP-890).
     * <li>The coordinator loses that commit, and fences the producer by moving from epoch 5 to 6.
     * <li>The producer's epoch is valid again, and it commits a transaction whose first records are lost.
     * </ol>
     */
    public static short epochToFence(String id, int partition, short epoch) {
        // Kafka 4.0.0 increments the epoch twice when it aborts a transaction, so a higher one would overflow.
        return current.hasTransactionalId(id, partition) ? (short) Math.max(epoch, Short.MAX_VALUE - 2) : epoch;
    }

    /** Lets the requests of existing members pass, because the answers tell a member that it has been removed. */
    private Errors admitToGroup(AbstractRequest request, String group, boolean isHeld) {
        switch (request.apiKey().name()) {
            case "JOIN_GROUP":
                return retryIf(isHeld && field(request, "memberId").equals(""));
            case "SYNC_GROUP":
                if (!isHeld) onJoined(group);
                if (!isHeld) emptied.remove(group);
                return Errors.NONE;
            case "OFFSET_COMMIT":
                return admitCommit(group, (int) field(request, "generationIdOrMemberEpoch") >= 0);
            case "TXN_OFFSET_COMMIT":
                return isHeld ? Errors.COORDINATOR_LOAD_IN_PROGRESS
                    : admitInTransaction(group, !field(request, "memberId").equals(""));
            default: // a heartbeat
                boolean joins = field(request, "memberEpoch").equals(0);
                if (joins && !isHeld) onJoined(group);
                return retryIf(joins && isHeld);
        }
    }

    /**
     * Kafka accepts a commit without a generation while a group is empty. Some clients, such as aiokafka, send one
     * after their removal, which would undo the rewind.
     */
    private Errors admitCommit(String group, boolean isFromMember) {
        boolean awaitsMember = has(EVICTED, group) && !rejoined.contains(group);
        return awaitsMember && !isFromMember ? Errors.UNKNOWN_MEMBER_ID : Errors.NONE;
    }

    /**
     * Kafka accepts offsets in a transaction from anyone who sends no member id. Fencing the producer is not enough:
     *
     * <ol>
     * <li>An application reads records that are then lost, and begins a transaction.
     * <li>observerctl removes its consumer, rewinds the group, and fences its producer.
     * <li>The application repeats the transaction with a new producer, and so commits the lost offsets.
     * </ol>
     *
     * <p>Only the broker that has seen the removal rejects these offsets. A later coordinator cannot tell whether a
     * member has rejoined, and would reject the offsets of a healthy application.
     */
    private Errors admitInTransaction(String group, boolean isFromMember) {
        return !isFromMember && emptied.contains(group) && has(EVICTED, group) ? Errors.UNKNOWN_MEMBER_ID : Errors.NONE;
    }

    /**
     * With KIP-848, a consumer rejoins in the background, so only its request for the committed offsets shows that the
     * application has started over. Consumers ask for stable offsets, also in committed(); Admin clients do not.
     */
    private void onFetch(OffsetFetchRequestData request, ToIntFunction<String> groupPartition) {
        if (!request.requireStable()) return;
        request.groups().stream().map(group -> group.groupId())
            .filter(group -> emptied.contains(group) && !hasGroup(group, groupPartition.applyAsInt(group)))
            .forEach(emptied::remove);
    }

    private void onEmptied(String group) {
        if (has(EVICTED, group)) emptied.add(group);
    }

    private void onJoined(String group) {
        if (has(EVICTED, group)) rejoined.add(group);
    }

    private static Errors retryIf(boolean isHeld) {
        return isHeld ? Errors.COORDINATOR_LOAD_IN_PROGRESS : Errors.NONE;
    }

    private static Object field(AbstractRequest request, String name) {
        try {
            return request.data().getClass().getMethod(name).invoke(request.data());
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(request.apiKey() + " has no field " + name, e);
        }
    }

    private boolean hasEffect() {
        return isInForce(digestsByKind.containsKey(EVICTED) ? EVICTED : PARTITIONS);
    }

    private boolean isInForce(String kind) {
        return time.hiResClockMs() < deadlineMs + (kind.equals(EVICTED) ? EVICTED_EXTRA_MS : 0);
    }

    private boolean hasTransactionalId(String id, int partition) {
        return partition != DENIED && (has(TRANSACTIONAL_IDS, id) || hasPartition("__transaction_state", partition));
    }

    private boolean hasGroup(String group, int partition) {
        return has(GROUPS, group) || hasPartition("__consumer_offsets", partition);
    }

    private boolean hasPartition(String topic, int partition) {
        return has(PARTITIONS, topic) || has(PARTITIONS, topic + ":" + partition);
    }

    private boolean has(String kind, String name) {
        Set<String> digests = digestsByKind.get(kind);
        if (digests == null || !isInForce(kind)) return false;

        CRC32 digest = new CRC32();
        digest.update(name.getBytes(StandardCharsets.UTF_8));
        return digests.contains(Long.toHexString(digest.getValue()));
    }
}
