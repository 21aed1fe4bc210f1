// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.metadata.Replicas;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;

/**
 * Which replicas of one partition are observers, and when they are needed. Leaders and controllers share these rules.
 *
 * <p>A replica on a listed broker is an observer, unless a reassignment is still adding it or the partition keeps no
 * replica on any other broker.
 */
public final class ObserverRoles {
    /** The result of {@link #promoteBelow} if all observers belong in the ISR. */
    static final int ALWAYS = Integer.MAX_VALUE;

    public final ObserverReplicas topic;
    final int[] replicas;
    private final int[] adding;
    private final int[] removing;
    private final int[] observers;
    /** The observers in a rack that also has a full replica, as in a stretched cluster. */
    private final int[] observersBesideFullReplicas;
    private final boolean keepsFullReplica;
    /** The number of full replicas before and after the ongoing reassignment, if there is one. */
    private final int fullBefore;
    private final int fullAfter;

    /** @param replicas the assignment, which includes adding and removing */
    public ObserverRoles(ObserverReplicas topic, int[] replicas, int[] adding, int[] removing) {
        this.topic = topic;
        this.replicas = replicas;
        this.adding = adding;
        this.removing = removing;
        int[] before = Replicas.copyWithout(replicas, adding);
        int[] after = Replicas.copyWithout(replicas, removing);
        keepsFullReplica = !Arrays.stream(after).allMatch(topic::contains);
        observers = keepsFullReplica ? Arrays.stream(before).filter(topic::contains).toArray() : Replicas.NONE;
        observersBesideFullReplicas = Arrays.stream(observers)
            .filter(observer -> Arrays.stream(before).anyMatch(id -> !topic.contains(id) && shareRack(id, observer)))
            .toArray();
        fullBefore = countFull(before);
        fullAfter = countFull(after);
    }

    /** Returns the roles in the same assignment under other settings. */
    ObserverRoles under(ObserverReplicas settings) {
        return new ObserverRoles(settings, replicas, adding, removing);
    }

    // An unregistered broker does not return. If it counted, an observer would stand in for a former observer.
    private int countFull(int[] brokers) {
        return (int) Arrays.stream(brokers).filter(id -> !topic.contains(id) && !topic.hasLostRack(id)).count();
    }

    /** The caller must not modify the result. */
    public int[] observers() {
        return observers;
    }

    public boolean isObserver(int brokerId) {
        return Replicas.contains(observers, brokerId);
    }

    boolean isBesideFullReplica(int observer) {
        return Replicas.contains(observersBesideFullReplicas, observer);
    }

    boolean shareRack(int broker, int other) {
        String rack = topic.rackOf(broker);
        return rack != null && rack.equals(topic.rackOf(other));
    }

    /** Returns the ISR size below which observers join. All join if the full replicas could never accept a write. */
    int promoteBelow(int minIsr) {
        int fullReplicas = Math.min(fullBefore, fullAfter);
        if (fullReplicas < minIsr) return ALWAYS;
        switch (topic.promotion) {
            case ALWAYS: return ALWAYS;
            case UNDER_REPLICATED: return fullReplicas;
            case UNDER_MIN_ISR: return minIsr;
            default: return 0;
        }
    }

    /** Returns the observers that the reassignment does not wait for: all, unless writes will depend on them. */
    public List<Integer> observersNotAwaited(int minIsr) {
        return fullAfter < minIsr ? Collections.emptyList() : Replicas.toList(observers);
    }

    /**
     * Returns the added replicas that need not pass through the ISR, where writes would wait for them, because they
     * replace nothing and are to be observers.
     */
    public List<Integer> observersAddedAtOnce() {
        // As the only observer, an empty replica would stop writes until it is within observer.max.lag.ms.
        boolean stopsWrites = topic.maxLagMs != ObserverReplicas.OFF && observers.length == 0;
        if (removing.length > 0 || !keepsFullReplica || stopsWrites) return Collections.emptyList();
        return Replicas.toList(Arrays.stream(adding).filter(topic::contains).toArray());
    }
}
