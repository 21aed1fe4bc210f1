// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResourceResult;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResult;
import org.apache.kafka.common.requests.DescribeConfigsResponse;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/**
 * Exposes a broker's local state as read-only entries in its DescribeConfigs response, which avoids a new request type.
 * There is one entry per partition or file, because the protocol limits the length of a value.
 *
 * <p>Entries are named observer.state.KIND.SUBJECT. A request for the key observer.state returns all of them, plus
 * observer.state.generation (the revision of this patch), so that clients can recognize a patched broker, and
 * observer.state.time.ms (the broker's clock). A request for observer.state.KIND returns the entries of that kind.
 */
public final class ObserverState {
    public static final int GENERATION = 5;
    /** Most partitions have such an entry, so it is returned only if observer.state.clean-since is requested. */
    public static final String CLEAN_SINCE = "clean-since";
    private static final String KEY = "observer.state";
    /** The reporters by broker id and kind. The id is needed because Kafka's tests run several brokers in one JVM. */
    private static final Map<String, Map<String, Consumer<Entries>>> REPORTERS = new ConcurrentHashMap<>();

    /** Receives the entries of one kind. */
    public interface Entries {
        void add(Object subject, Object value);
    }

    private ObserverState() { }

    public static void register(int brokerId, String kind, Consumer<Entries> reporter) {
        REPORTERS.computeIfAbsent(String.valueOf(brokerId), id -> new ConcurrentHashMap<>()).put(kind, reporter);
    }

    public static void unregister(int brokerId) {
        REPORTERS.remove(String.valueOf(brokerId));
    }

    /** Reports the profile of the patch, the ids that this node has applied from observer.ids, and any problem. */
    public static void describeNode(Entries entries) {
        entries.add("profile", "full");
        if (ObserverIds.isConfigured()) entries.add("file", new TreeSet<>(ObserverIds.last));
        entries.add("problem", ObserverIds.problem());
    }

    /** Adds the entries to the result if the resource is a broker of this process. */
    public static void describe(DescribeConfigsResource resource, DescribeConfigsResult result) {
        if (resource.resourceType() != ConfigResource.Type.BROKER.id() || resource.resourceName() == null) return;
        Map<String, Consumer<Entries>> reporters = REPORTERS.get(resource.resourceName());
        List<String> keys = resource.configurationKeys();
        boolean filtered = keys != null && !keys.isEmpty();
        boolean wantsAll = !filtered || keys.contains(KEY);
        if (reporters == null) return;

        Map<String, Object> entries = new TreeMap<>();
        if (filtered && wantsAll) {
            entries.put("generation", GENERATION);
            entries.put("time.ms", System.currentTimeMillis());
        }
        reporters.forEach((kind, reporter) -> {
            boolean isWanted = wantsAll && !kind.equals(CLEAN_SINCE) || filtered && keys.contains(KEY + "." + kind);
            if (isWanted) reporter.accept((subject, value) -> entries.put(kind + "." + subject, value));
        });

        // The source is DEFAULT_CONFIG, because tools that reconcile a broker's configs leave defaults alone.
        List<DescribeConfigsResourceResult> configs = new ArrayList<>(result.configs());
        entries.forEach((name, value) -> configs.add(new DescribeConfigsResourceResult()
            .setName(KEY + "." + name)
            .setValue(value.toString())
            .setReadOnly(true)
            .setConfigSource(DescribeConfigsResponse.ConfigSource.DEFAULT_CONFIG.id())
            .setConfigType(DescribeConfigsResponse.ConfigType.STRING.id())));
        result.setConfigs(configs);
    }
}
