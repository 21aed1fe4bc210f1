// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.message.AlterPartitionRequestData.BrokerState;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Checks, on the KRaft controller, the ISR that a leader proposes. The leader's observer.ids file may differ from the
 * controller's, so the controller decides with its own list whether the ISR needs observers.
 *
 * <p>That decision depends on min.insync.replicas, which may be set only in the leader's server.properties. The leader
 * therefore sends its value in a tagged field (KIP-482). Proposals of unpatched leaders lack it, and are not checked.
 */
public final class ObserverProposal {
    /** Far above Kafka's own tags, which start at 0. */
    private static final int MIN_ISR_TAG = 0x0B5E;
    /** Leaders repeat their proposals for every partition, so most rejections are not logged. */
    private static final long WARNING_INTERVAL_MS = 60_000;
    private static volatile long nextWarningMs = Long.MIN_VALUE;

    /** Adds min.insync.replicas to the leader's own entry in a proposed ISR. */
    public static void addMinIsr(BrokerState leader, int minIsr) {
        byte[] value = ByteBuffer.allocate(Integer.BYTES).putInt(minIsr).array();
        leader.unknownTaggedFields().add(new RawTaggedField(MIN_ISR_TAG, value));
    }

    /**
     * Whether a proposal adds an observer that it must not add. Members of the current ISR are never rejected, because
     * a leader that has become an observer could then no longer change its ISR.
     */
    public static boolean rejects(List<BrokerState> proposed, PartitionRegistration partition, ObserverReplicas topic) {
        Optional<Integer> minIsr = proposed.stream()
            .flatMap(member -> member.unknownTaggedFields().stream())
            .filter(field -> field.tag() == MIN_ISR_TAG && field.size() == Integer.BYTES)
            .map(field -> ByteBuffer.wrap(field.data()).getInt())
            .findFirst();
        if (!topic.fromFile || !minIsr.isPresent()) return false;

        ObserverRoles roles =
            new ObserverRoles(topic, partition.replicas, partition.addingReplicas, partition.removingReplicas);
        long fullInIsr = Arrays.stream(partition.isr).filter(id -> !roles.isObserver(id)).count();
        if (fullInIsr < roles.wantedIsrSize(minIsr.get())) return false;

        List<Integer> rejected = proposed.stream()
            .map(BrokerState::brokerId)
            .filter(id -> roles.isObserver(id) && !Replicas.contains(partition.isr, id))
            .collect(Collectors.toList());

        long nowMs = Time.SYSTEM.hiResClockMs();
        if (!rejected.isEmpty() && nowMs >= nextWarningMs) {
            nextWarningMs = nowMs + WARNING_INTERVAL_MS;
            ObserverIds.LOG.warn("Keeping {} out of the ISRs of leader {}, and possibly of others, because of this " +
                "controller's observer.ids. Write the same file on all nodes.", rejected, partition.leader);
        }
        return !rejected.isEmpty();
    }
}
