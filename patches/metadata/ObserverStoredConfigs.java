// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.config.TopicConfig;
import org.apache.kafka.common.utils.internals.ThreadUtils;

import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Compares the configs that a broker has applied with the stored ones. Without that, it could delete committed records:
 *
 * <ol>
 * <li>The broker is frozen or cut off.
 * <li>An operator stores the first observer list, turns unclean elections off, or replaces an election.
 * <li>A leader loses records.
 * <li>The broker returns. Kafka makes it follow that leader before it applies the config changes.
 * </ol>
 */
public final class ObserverStoredConfigs {
    /** ZooKeeper may not answer, and a fetcher must not wait for it. */
    public static final Executor IN_BACKGROUND = new ThreadPoolExecutor(0, 1, 1, TimeUnit.SECONDS,
        new LinkedBlockingQueue<>(), ThreadUtils.createThreadFactory("observer-configs", true));
    public static final Executor AT_ONCE = Runnable::run;

    private static final String UNCLEAN = TopicConfig.UNCLEAN_LEADER_ELECTION_ENABLE_CONFIG;

    private final int brokerId;
    private final String staticUnclean;
    private final Function<ConfigResource, Properties> store;
    private final Executor executor;
    /** A read of the cluster defaults that has not begun, or null. They can be large, so partitions share it. */
    private CompletableFuture<Properties> nextRead;

    /** @param staticUnclean the value of unclean.leader.election.enable in the broker's file, or null */
    public ObserverStoredConfigs(int brokerId, String staticUnclean, Function<ConfigResource, Properties> store,
                                 Executor executor) {
        this.brokerId = brokerId;
        this.staticUnclean = staticUnclean;
        this.store = store;
        this.executor = executor;
    }

    /** Whether this node has applied an election that gives records up. */
    public static boolean hasElections() {
        return !electionsIn(ObserverConfig.current.configs).isEmpty();
    }

    private static Map<?, ?> electionsIn(Map<?, ?> defaults) {
        return defaults.entrySet().stream().filter(entry -> entry.getKey().toString().startsWith("observer.note.elected."))
            .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue));
    }

    /** Whether a change that the broker has not applied could guard the topic. An error counts as yes. */
    public CompletableFuture<Boolean> hasPendingChange(String topic, boolean allowsUncleanElections) {
        ObserverConfig applied = ObserverConfig.current;
        return readDefaults().thenApplyAsync(defaults -> {
            boolean lacksList = defaults.stringPropertyNames().stream()
                .anyMatch(key -> ObserverConfig.isListKey(key) && !applied.configs.containsKey(key));
            return lacksList || !electionsIn(defaults).equals(electionsIn(applied.configs)) ||
                allowsUncleanElections && ObserverConfig.hasList() && !storesUncleanElections(topic, defaults);
        }, executor).exceptionally(error -> {
            ObserverIds.LOG.warn("Cannot read the configs of {}, and will try again: {}", topic, error.toString());
            return true;
        });
    }

    private synchronized CompletableFuture<Properties> readDefaults() {
        if (nextRead != null) return nextRead;
        CompletableFuture<Properties> read = CompletableFuture.supplyAsync(() -> {
            synchronized (this) {
                nextRead = null;
            }
            return store.apply(new ConfigResource(ConfigResource.Type.BROKER, ""));
        }, executor);
        if (!read.isDone()) nextRead = read;
        return read;
    }

    private boolean storesUncleanElections(String topic, Properties defaults) {
        Properties ofTopic = store.apply(new ConfigResource(ConfigResource.Type.TOPIC, topic));
        Properties ofBroker = store.apply(new ConfigResource(ConfigResource.Type.BROKER, String.valueOf(brokerId)));
        return Stream.of(ofTopic.getProperty(UNCLEAN), ofBroker.getProperty(UNCLEAN), defaults.getProperty(UNCLEAN), staticUnclean)
            .filter(Objects::nonNull).findFirst().map(value -> Boolean.valueOf(value.trim())).orElse(false);
    }
}
