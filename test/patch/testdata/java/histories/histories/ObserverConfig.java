/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package histories;

import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;

import org.apache.kafka.controller.ReleasedController;
import org.apache.kafka.controller.ReleasedController.TopicObservers;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.Replicas;

/**
 * The observer.* cluster defaults. Elections, promotion and saving follow {@link #resolved}, which the patch computes.
 * The checker uses the methods of this class, which restate docs/reference/configuration.md.
 */
final class ObserverConfig {
    static final Map<Integer, String> RACKS = Map.of(1, "a", 2, "a", 3, "b", 4, "b", 5, "c");
    static final String TOPIC = "ledger";
    private static final String DEFAULT = "observer.";
    private static final String OVERRIDE = "observer.topic." + TOPIC + ".";
    private static final String OTHER_TOPIC = "observer.topic." + TOPIC + ".eu.";

    static final ObserverConfig NONE = new ObserverConfig(Map.of());

    /** Null on an unpatched release. */
    final TopicObservers resolved;
    private final Map<String, String> configs;
    private final boolean[] listed = new boolean[Cluster.BROKERS + 1];
    final String promotion;
    /** -1 if off. */
    final int maxLagMs;
    final int leaseMs;
    private final ObserverConfig[] switchovers = new ObserverConfig[Cluster.BROKERS + 1];

    private ObserverConfig(Map<String, String> configs) {
        this.configs = configs;
        resolved = ReleasedController.IS_PATCHED ? new TopicObservers(configs, RACKS, TOPIC) : null;
        promotion = setting("promotion", "none");
        maxLagMs = Integer.parseInt(setting("max.lag.ms", "-1"));
        leaseMs = Integer.parseInt(setting("lease.ms", "-1"));
        String scope = hasList(OVERRIDE) ? OVERRIDE : DEFAULT;
        RACKS.forEach((id, rack) ->
            listed[id] = values(scope + "broker.ids").contains(id.toString())
                || values(scope + "racks").contains(rack));
    }

    private String setting(String name, String fallback) {
        return configs.getOrDefault(OVERRIDE + name, configs.getOrDefault(DEFAULT + name, fallback));
    }

    static ObserverConfig random(RandomGenerator random) {
        Map<String, String> configs = new TreeMap<>();
        for (String scope : List.of(DEFAULT, OVERRIDE, OTHER_TOPIC)) {
            int percent = scope.equals(DEFAULT) ? 70 : 25;
            if (random.nextInt(100) < percent) {
                configs.put(scope + "broker.ids", oneOf(random, "", "1", "2", "3", "4", "4", "5", "1,4", "2,3", "4,5"));
            }
            if (random.nextInt(100) < percent / 2) {
                configs.put(scope + "racks", oneOf(random, "", "a", "b", "c", "b,c", "unknown"));
            }
            if (random.nextInt(100) < percent) {
                configs.put(scope + "promotion", oneOf(random, "none", "under-min-isr", "under-replicated", "always"));
            }
            if (random.nextInt(100) < percent / 2) {
                configs.put(scope + "max.lag.ms", oneOf(random, "-1", "1000", "2000"));
            }
            if (random.nextInt(100) < percent / 2) {
                configs.put(scope + "lease.ms", oneOf(random, "-1", "1000", "2000"));
            }
        }
        if (ReleasedController.IS_MINIMAL) {
            configs.keySet().retainAll(List.of(DEFAULT + "broker.ids", DEFAULT + "promotion"));
        }
        return new ObserverConfig(configs);
    }

    private static String oneOf(RandomGenerator random, String... values) {
        return values[random.nextInt(values.length)];
    }

    /** Returns this configuration with the brokers in the leader's rack as the topic's only observers. */
    ObserverConfig switchOverFrom(int leader) {
        if (switchovers[leader] == null) {
            Map<String, String> next = new TreeMap<>(configs);
            if (ReleasedController.IS_MINIMAL) {
                next.put(DEFAULT + "broker.ids", RACKS.keySet().stream().sorted()
                    .filter(id -> RACKS.get(id).equals(RACKS.get(leader)))
                    .map(String::valueOf).collect(Collectors.joining(",")));
            } else {
                next.remove(OVERRIDE + "broker.ids");
                next.put(OVERRIDE + "racks", RACKS.get(leader));
            }
            switchovers[leader] = next.equals(configs) ? this : new ObserverConfig(next);
        }
        return switchovers[leader];
    }

    private List<String> values(String key) {
        return Arrays.asList(configs.getOrDefault(key, "").split(","));
    }

    private boolean hasList(String scope) {
        return configs.containsKey(scope + "broker.ids") || configs.containsKey(scope + "racks");
    }

    /** Reports whether the topic has a list of observers, even an empty one. */
    boolean hasList() {
        return hasList(OVERRIDE) || hasList(DEFAULT);
    }

    /** Reports whether a replica is on a listed broker, and some replica that is to stay is not. */
    boolean isListed(int broker, PartitionRegistration partition) {
        return listed[broker] && fullReplicas(partition, partition.removingReplicas) > 0;
    }

    /** Reports whether a replica is an observer. One that a reassignment adds is not, until it is in sync. */
    boolean isObserver(int broker, PartitionRegistration partition) {
        return isListed(broker, partition) && !Replicas.contains(partition.addingReplicas, broker);
    }

    /** Returns the replicas of which one must be within observer.max.lag.ms. */
    int[] remoteCopies(PartitionRegistration partition) {
        int[] observers = Arrays.stream(partition.replicas).filter(id -> isObserver(id, partition)).toArray();
        List<String> activeRacks = Arrays.stream(partition.replicas)
            .filter(id -> !listed[id] && !Replicas.contains(partition.addingReplicas, id)).mapToObj(RACKS::get).toList();
        int[] standby = Arrays.stream(observers).filter(id -> !activeRacks.contains(RACKS.get(id))).toArray();
        int[] elsewhere = Arrays.stream(partition.replicas)
            .filter(id -> !RACKS.get(id).equals(RACKS.get(partition.leader))).toArray();
        if (observers.length == 0 || elsewhere.length == 0) {
            return observers;
        }
        List<String> observerRacks = Arrays.stream(observers).mapToObj(RACKS::get).toList();
        int[] observed = Arrays.stream(elsewhere).filter(id -> observerRacks.contains(RACKS.get(id))).toArray();
        return standby.length > 0 ? standby : observed.length > 0 ? observed : elsewhere;
    }

    /** Returns the ISR size that promotion maintains. */
    int promisedIsr(PartitionRegistration partition, int minIsr) {
        int full = fullReplicas(partition);
        if (full < minIsr) {
            return partition.replicas.length;
        }
        return switch (promotion) {
            case "always" -> partition.replicas.length;
            case "under-replicated" -> full;
            case "under-min-isr" -> minIsr;
            default -> 0;
        };
    }

    /** Reports whether observers stand in, because the ISR has fewer other replicas than the policy promises. */
    boolean lacksFullReplicas(PartitionRegistration partition, int minIsr) {
        return Arrays.stream(partition.isr).filter(id -> !isObserver(id, partition)).count() < promisedIsr(partition, minIsr);
    }

    /** Reports whether an observer's rack has a full replica, but no member of an ISR that lacks full replicas. */
    boolean restoresRack(int observer, PartitionRegistration partition, int minIsr) {
        IntPredicate sameRack = id -> RACKS.get(id).equals(RACKS.get(observer));
        return !ReleasedController.IS_MINIMAL && lacksFullReplicas(partition, minIsr)
            && Arrays.stream(partition.isr).noneMatch(sameRack)
            && Arrays.stream(partition.replicas).filter(sameRack)
                .anyMatch(id -> !listed[id] && !Replicas.contains(partition.addingReplicas, id));
    }

    /** Returns the number of replicas on unlisted brokers before or after a reassignment, whichever is lower. */
    int fullReplicas(PartitionRegistration partition) {
        return Math.min(fullReplicas(partition, partition.addingReplicas),
            fullReplicas(partition, partition.removingReplicas));
    }

    private int fullReplicas(PartitionRegistration partition, int[] except) {
        int count = 0;
        for (int replica : partition.replicas) {
            if (!listed[replica] && !Replicas.contains(except, replica)) {
                count++;
            }
        }
        return count;
    }

    @Override
    public String toString() {
        return configs.toString();
    }
}
