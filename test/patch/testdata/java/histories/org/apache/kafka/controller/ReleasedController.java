/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntPredicate;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverRoles;
import org.apache.kafka.metadata.observer.ObserverReplicas;
import org.apache.kafka.server.common.MetadataVersion;

/**
 * The release's own classes that the histories drive, and the only place that knows how releases differ. It is in their
 * package because some of them are package-private.
 */
public final class ReleasedController {
    /** The class of the patch that holds the list of observers. */
    private static final String OBSERVERS = "org.apache.kafka.metadata.observer.ObserverReplicas";

    private static final Constructor<?> BUILDER = PartitionChangeBuilder.class.getConstructors()[0];
    private static final Method SET_ELR_ENABLED = find(PartitionChangeBuilder.class, "setEligibleLeaderReplicasEnabled");
    private static final Method SET_DEFAULT_DIRECTORY = find(PartitionChangeBuilder.class, "setDefaultDirProvider");
    private static final Method SET_DIRECTORY = find(PartitionChangeBuilder.class, "setDirectory");
    private static final Method SET_UNCLEAN_SHUTDOWN = find(PartitionChangeBuilder.class, "setUncleanShutdownReplicas");
    private static final Method SET_DIRECTORIES = find(PartitionRegistration.Builder.class, "setDirectories");
    private static final Uuid DIRECTORY = new Uuid(11, 13);
    private static final Object DEFAULT_DIRECTORY = SET_DEFAULT_DIRECTORY == null ? null : Proxy.newProxyInstance(
        ReleasedController.class.getClassLoader(), SET_DEFAULT_DIRECTORY.getParameterTypes(), (proxy, method, args) -> DIRECTORY);

    /** The newest metadata version that the release allows in production. */
    private static final MetadataVersion METADATA_VERSION = latestProduction();

    /** Whether the patch is on the class path. */
    public static final boolean IS_PATCHED =
        ReleasedController.class.getResource("/" + OBSERVERS.replace('.', '/') + ".class") != null;

    /** Whether that is the minimal profile, which knows no racks or overrides, and saves no records. */
    public static final boolean IS_MINIMAL = "minimal".equals(System.getProperty("observer.profile"));

    /** Whether eligible leader replicas can be turned on in production. */
    public static final boolean HAS_ELR = Boolean.TRUE.equals(
        call(find(MetadataVersion.class, "isElrSupported"), METADATA_VERSION));

    /** Whether brokers tell the controller in which directory a replica is. */
    public static final boolean HAS_DIRECTORIES = SET_DIRECTORY != null;

    /**
     * Whether assigning a directory is decided with the ELR in mind. Until 4.2 the controller does not say that it
     * is on.
     */
    public static final boolean DIRECTORIES_KEEP_ELR = SET_ELR_ENABLED == null;

    private ReleasedController() { }

    /** The patch's ObserverReplicas of one topic. An unpatched release never loads this class. */
    public static final class TopicObservers {
        private static final ObserverReplicas EMPTY_LIST =
            new TopicObservers(Map.of("observer.broker.ids", ""), Map.of(), "").topic;

        private final ObserverConfig config;
        private final ObserverReplicas topic;

        /** Resolves a topic against the cluster defaults and the rack of each broker. */
        public TopicObservers(Map<String, String> configs, Map<Integer, String> racks, String name) {
            Map<Integer, BrokerRegistration> brokers = new HashMap<>();
            racks.forEach((id, rack) ->
                brokers.put(id, BrokerRegistration.fromRecord(
                    new RegisterBrokerRecord().setBrokerId(id).setRack(rack).setFenced(false))));
            config = Profile.parse(configs, brokers);
            topic = Profile.resolve(config, name);
        }

        public ObserverConfig config() {
            return config;
        }

        public ObserverReplicas topic() {
            return topic;
        }

        /** Passes an unset list as an empty one, so that histories need not avoid upstream's ELR defect. */
        public void passTo(PartitionChangeBuilder builder) {
            builder.setObservers(topic.isConfigured() ? topic : EMPTY_LIST);
        }

        public List<Integer> addedAtOnce(List<Integer> replicas, List<Integer> adding, List<Integer> removing) {
            return Profile.addedAtOnce(new ObserverRoles(topic, replicas, adding, removing));
        }

        private int firstFullReplica(List<Integer> replicas) {
            return topic.preferredLeader(replicas);
        }
    }

    /** Returns a partition that brokers 1 to count replicate. All are in sync, and broker 1 leads. */
    public static PartitionRegistration newPartition(int count) {
        int[] replicas = new int[count];
        Arrays.setAll(replicas, i -> i + 1);
        PartitionRegistration.Builder builder = new PartitionRegistration.Builder()
            .setReplicas(replicas).setIsr(replicas).setLeader(1).setLeaderEpoch(0).setPartitionEpoch(0)
            .setLeaderRecoveryState(LeaderRecoveryState.RECOVERED);
        if (SET_DIRECTORIES != null) {
            Uuid[] directories = new Uuid[count];
            Arrays.fill(directories, DIRECTORY);
            call(SET_DIRECTORIES, builder, (Object) directories);
        }
        return builder.build();
    }

    /** Returns a change of a partition. What it leads to is decided by the release, in build(). */
    public static PartitionChangeBuilder change(PartitionRegistration partition, IntPredicate mayLead, int minIsr, boolean elr) {
        Object[] arguments = {partition, new Uuid(1, 2), 0, mayLead, METADATA_VERSION, minIsr, elr};
        PartitionChangeBuilder builder =
            (PartitionChangeBuilder) create(BUILDER, Arrays.copyOf(arguments, BUILDER.getParameterCount()));
        if (SET_ELR_ENABLED != null) {
            call(SET_ELR_ENABLED, builder, elr);
        }
        if (SET_DEFAULT_DIRECTORY != null) {
            call(SET_DEFAULT_DIRECTORY, builder, DEFAULT_DIRECTORY);
        }
        return builder;
    }

    /** Makes the change an assignment of a replica to a directory. */
    public static void setDirectory(PartitionChangeBuilder builder, int broker, Uuid directory) {
        call(SET_DIRECTORY, builder, broker, directory);
    }

    /** Makes the change the consequence of an unclean shutdown. */
    public static void setUncleanShutdown(PartitionChangeBuilder builder, int broker) {
        call(SET_UNCLEAN_SHUTDOWN, builder, List.of(broker));
    }

    /** Makes the change a cancellation of the partition's reassignment. Returns whether that is an unclean election. */
    public static boolean cancelReassignment(
        PartitionChangeBuilder builder, PartitionRegistration partition, TopicObservers observers
    ) {
        PartitionReassignmentRevert revert = new PartitionReassignmentRevert(partition);
        if (IS_PATCHED && revert.unclean()) { // models the hook reassignment-cancel
            revert.isr().set(0, observers.firstFullReplica(revert.replicas()));
        }
        builder.setTargetIsr(revert.isr()).setTargetReplicas(revert.replicas())
            .setTargetRemoving(List.of()).setTargetAdding(List.of());
        return revert.unclean();
    }

    /** Returns the partition's eligible leader replicas. */
    public static int[] elr(PartitionRegistration partition) {
        return HAS_ELR ? partition.elr : new int[0];
    }

    /** Returns the last known ELR, which from 4.0 on holds the last known leader alone. */
    public static int[] lastKnownElr(PartitionRegistration partition) {
        return HAS_ELR ? partition.lastKnownElr : new int[0];
    }

    private static MetadataVersion latestProduction() {
        Method method = find(MetadataVersion.class, "latestProduction");
        return (MetadataVersion) call(method != null ? method : find(MetadataVersion.class, "latest"), null); // 3.6
    }

    private static Object create(Constructor<?> constructor, Object... arguments) {
        try {
            return constructor.newInstance(arguments);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns the method with this name, or null if the release has none. */
    private static Method find(Class<?> type, String name) {
        return Arrays.stream(type.getDeclaredMethods()).filter(m -> m.getName().equals(name)).findFirst().orElse(null);
    }

    private static Object call(Method method, Object target, Object... arguments) {
        try {
            return method == null ? null : method.invoke(target, arguments);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }
}
