// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResourceResult;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResult;
import org.apache.kafka.common.requests.DescribeConfigsResponse;

import java.io.File;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/**
 * What only a broker knows, as read-only entries in its own DescribeConfigs answer. That needs no new request type.
 * There is one entry per partition or file, because the protocol limits the length of a value.
 *
 * <pre>
 * observer.state.saved.FILE                the bytes in a saved file, whose name lacks the suffix
 * observer.state.refused.TOPIC-PARTITION   the setting for which its leader refuses acks=all
 * observer.state.lease.TOPIC-PARTITION     without a leader: the milliseconds until its last leader has stopped
 * observer.state.generation                the revision of the patch
 * </pre>
 *
 * <p>The key observer.state selects all of them. A request without keys gets all but the last.
 */
public final class ObserverState {
    public static final int GENERATION = 3;
    private static final String KEY = "observer.state";
    /** By broker id. Kafka's tests run several brokers in one JVM. */
    private static final Map<String, Consumer<ObserverState>> REPORTERS = new ConcurrentHashMap<>();

    private final Map<String, String> entries = new TreeMap<>();

    private ObserverState() { }

    public static void register(int brokerId, Consumer<ObserverState> reporter) {
        REPORTERS.put(String.valueOf(brokerId), reporter);
    }

    public static void unregister(int brokerId) {
        REPORTERS.remove(String.valueOf(brokerId));
    }

    public void addSavedFile(File file) {
        entries.put(KEY + ".saved." + ObserverSavedRecords.nameOf(file), String.valueOf(file.length()));
    }

    public void addLease(TopicPartition partition, long remainingMs) {
        entries.put(KEY + ".lease." + partition, String.valueOf(remainingMs));
    }

    public void addRefusal(TopicPartition partition, ObserverWriteGate.Refusal refusal) {
        entries.put(KEY + ".refused." + partition, refusal.config);
    }

    /** Adds the entries to the result if the resource is a broker of this process. */
    public static void describe(DescribeConfigsResource resource, DescribeConfigsResult result) {
        if (resource.resourceType() != ConfigResource.Type.BROKER.id() || resource.resourceName() == null) return;
        Consumer<ObserverState> reporter = REPORTERS.get(resource.resourceName());
        List<String> keys = resource.configurationKeys();
        boolean filtered = keys != null && !keys.isEmpty();
        if (reporter == null || filtered && !keys.contains(KEY)) return;

        ObserverState state = new ObserverState();
        if (filtered) state.entries.put(KEY + ".generation", String.valueOf(GENERATION));
        reporter.accept(state);
        List<DescribeConfigsResourceResult> configs = new ArrayList<>(result.configs());
        // Tools that reconcile a broker's configs leave defaults alone.
        state.entries.forEach((name, value) -> configs.add(new DescribeConfigsResourceResult()
            .setName(name)
            .setValue(value)
            .setReadOnly(true)
            .setConfigSource(DescribeConfigsResponse.ConfigSource.DEFAULT_CONFIG.id())
            .setConfigType(DescribeConfigsResponse.ConfigType.STRING.id())));
        result.setConfigs(configs);
    }
}
