// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.Replicas;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;

/**
 * Determines which replicas of a partition are observers, for both leaders and controllers. The rest are full replicas.
 *
 * <p>A replica is an observer if its broker is on the observer list and no reassignment is still adding it. If all of a
 * partition's target replicas are on the list, the partition has no observers.
 */
public final class ObserverRoles {
    /** The result of {@link #wantedIsrSize} if all observers belong in the ISR. */
    static final int ALL = Integer.MAX_VALUE;

    public final ObserverReplicas topic;
    final int[] replicas;
    final int[] adding;
    final int[] removing;
    /** Callers must not modify this array. */
    public final int[] observers;
    private final boolean keepsFullReplica;
    /** The number of full replicas after the ongoing reassignment, if there is one. */
    private final int fullAfter;
    /** The smaller of the numbers of full replicas before and after it. */
    private final int fullReplicas;

    /** @param replicas the assignment, including the replicas that are being added or removed */
    public ObserverRoles(ObserverReplicas topic, int[] replicas, int[] adding, int[] removing) {
        this.topic = topic;
        this.replicas = replicas;
        this.adding = adding;
        this.removing = removing;

        int[] before = Replicas.copyWithout(replicas, adding);
        int[] after = Replicas.copyWithout(replicas, removing);
        keepsFullReplica = !Arrays.stream(after).allMatch(topic::contains);
        observers = keepsFullReplica ? Arrays.stream(before).filter(topic::contains).toArray() : Replicas.NONE;
        fullAfter = (int) Arrays.stream(after).filter(topic::countsAsFullReplica).count();
        fullReplicas = (int) Math.min(Arrays.stream(before).filter(topic::countsAsFullReplica).count(), fullAfter);
    }

    public ObserverRoles(ObserverReplicas topic, List<Integer> replicas, List<Integer> adding, List<Integer> removing) {
        this(topic, Replicas.toArray(replicas), Replicas.toArray(adding), Replicas.toArray(removing));
    }

    public boolean isObserver(int brokerId) {
        return Replicas.contains(observers, brokerId);
    }

    /**
     * Returns the ISR size below which observers join, according to observer.promotion. They always join if the
     * assignment has too few full replicas to ever accept an acks=all write.
     */
    int wantedIsrSize(int minIsr) {
        if (fullReplicas < minIsr || topic.promotion.equals("always")) return ALL;
        if (topic.promotion.equals("under-replicated")) return fullReplicas;
        return topic.promotion.equals("under-min-isr") ? minIsr : 0;
    }

    /** Returns the observers that a reassignment need not wait for. Empty if they are needed to reach minIsr. */
    public List<Integer> observersNotAwaited(int minIsr) {
        return fullAfter < minIsr ? Collections.emptyList() : Replicas.toList(observers);
    }

    /**
     * Returns the replicas that the reassignment adds as observers right away. They replace nothing, so they need not
     * pass through the ISR, where writes would wait for them.
     */
    public List<Integer> observersAddedAtOnce() {
        boolean onlyAdds = removing.length == 0 && keepsFullReplica;
        if (!onlyAdds) return Collections.emptyList();

        return Replicas.toList(Arrays.stream(adding).filter(topic::contains).toArray());
    }
}
