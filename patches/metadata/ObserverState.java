// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResourceResult;
import org.apache.kafka.common.message.DescribeConfigsResponseData.DescribeConfigsResult;
import org.apache.kafka.common.requests.DescribeConfigsResponse;

import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** Exposes a node's state as read-only observer.state.* entries in DescribeConfigs, which avoids a new request type. */
public final class ObserverState {
    public static final int GENERATION = 5;
    /** Reports the name and the value of an entry for each replica that needs an operator. */
    public static volatile Consumer<BiConsumer<String, Object>> replicas = entries -> { };

    /** Adds the entries to the result if the resource is a node. Kafka has already rejected the ids of other nodes. */
    public static void describe(DescribeConfigsResource resource, DescribeConfigsResult result) {
        if (resource.resourceType() != ConfigResource.Type.BROKER.id() || resource.resourceName().isEmpty()) return;
        List<String> keys = resource.configurationKeys();
        if (keys != null && !keys.isEmpty() && keys.stream().noneMatch(key -> key.startsWith("observer.state"))) return;

        // The source is DEFAULT_CONFIG, because tools that reconcile a broker's configs leave defaults alone.
        result.setConfigs(new ArrayList<>(result.configs()));
        BiConsumer<String, Object> entries = (name, value) -> result.configs().add(new DescribeConfigsResourceResult()
            .setName("observer.state." + name)
            .setValue(value.toString())
            .setReadOnly(true)
            .setConfigSource(DescribeConfigsResponse.ConfigSource.DEFAULT_CONFIG.id())
            .setConfigType(DescribeConfigsResponse.ConfigType.STRING.id()));

        entries.accept("generation", GENERATION);
        entries.accept("node.profile", "minimal");
        entries.accept("node.guarded", ObserverConfig.hasList());
        entries.accept("node.problem", ObserverIds.problem());
        if (ObserverIds.isConfigured()) entries.accept("node.file", new TreeSet<>(ObserverIds.last));
        replicas.accept(entries);
    }
}
