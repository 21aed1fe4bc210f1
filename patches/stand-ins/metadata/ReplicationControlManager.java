// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/metadata/ReplicationControlManager.java; see patches/series.yaml.

// region config-cache: look up observers in the controller's own state, because the published image can lag
private ObserverReplicas observers(String topic) {
    return new ObserverReplicas(new ObserverConfig(configurationControl.clusterConfig()));
}

// endregion

// region placement: observer brokers only get the replicas for which there are no other brokers
private ReplicaPlacer replicaPlacer(String topic) {
    return (spec, cluster) -> {
        List<UsableBroker> chosen = new ArrayList<>();
        List<UsableBroker> listed = new ArrayList<>();
        cluster.usableBrokers().forEachRemaining(b -> (observers(topic).contains(b.id()) ? listed : chosen).add(b));
        // Spread topics over the observer brokers, preferring those that are running.
        java.util.Collections.shuffle(listed);
        listed.sort(java.util.Comparator.comparing(UsableBroker::fenced));
        // If too few other brokers are usable right now, Kafka rejects the request, as it would without observers.
        if (chosen.size() >= wantedFullReplicas(topic, spec.numReplicas()))
            listed.stream().limit(Math.max(0, spec.numReplicas() - chosen.size())).forEach(chosen::add);
        return placeOn(chosen, spec);
    };
}

// endregion
