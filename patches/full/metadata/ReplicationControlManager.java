// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's ReplicationControlManager.java; see anchors/ReplicationControlManager.yaml.

// region config-cache: look up observers in the controller's own state, because the published image can lag
private ObserverReplicas observers(String topic) {
    return configurationControl.observerConfig(clusterControl).forTopic(topic);
}

// endregion

// region placement: full replicas first, then observers; see ObserverPlacement
private ReplicaPlacer replicaPlacer(String topic) {
    return (spec, cluster) -> {
        ObserverPlacement placement =
            new ObserverPlacement(observers(topic), cluster.usableBrokers(), spec.numReplicas());
        if (placement.isLeftToKafka()) return clusterControl.replicaPlacer().place(spec, cluster);
        List<PartitionAssignment> assignments = new ArrayList<>();
        int wantedFull = wantedFullReplicas(topic, spec.numReplicas());
        for (List<Integer> replicas : placement.place(wantedFull, (brokers, count) -> placeOn(brokers, spec, count))) {
            assignments.add(new PartitionAssignment(replicas, cluster));
        }
        return new TopicAssignment(assignments);
    };
}

private List<List<Integer>> placeOn(List<UsableBroker> brokers, PlacementSpec spec, int numReplicas) {
    PlacementSpec part = new PlacementSpec(spec.startPartition(), spec.numPartitions(), (short) numReplicas);
    List<List<Integer>> replicas = new ArrayList<>();
    for (PartitionAssignment assignment : placeOn(brokers, part).assignments()) {
        replicas.add(assignment.replicas());
    }
    return replicas;
}

// endregion

// region reassignment-add: with a lag limit, the first observers of a partition pass through the ISR
ObserverRoles roles = new ObserverRoles(observers(topics.get(tp.topicId()).name),
    reassignment.replicas(), reassignment.adding(), reassignment.removing());
reassignment.adding().removeAll(roles.topic.addedAtOnce(roles));
// endregion
