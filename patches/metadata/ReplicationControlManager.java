// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicationControlManager.java; see anchors/ReplicationControlManager.yaml.

// region controller-config: the controller resolves observers from its own state, never from the published image
private ObserverReplicas observers(String topic) {
    return new ObserverReplicas(
        new ObserverConfig(configurationControl.clusterConfig(), clusterControl.brokerRegistrations()), topic);
}

// endregion

// Every PartitionChangeBuilder can elect a leader, so each needs the observers.

// region controller-config/topic: elections honor the topic's observers
builder.setObservers(observers(topic.name));
// endregion

// region controller-config/reassignment: elections honor the topic's observers
builder.setObservers(observers(topics.get(tp.topicId()).name));
// endregion

// region controller-config/election: elections honor the topic's observers
.setObservers(observers(topicInfo.name))UPSTREAM
// endregion

// region controller-config/balance: elections honor the topic's observers
.setObservers(observers(topic.name))UPSTREAM
// endregion

// region leader-preferred: the preferred leader is the first replica that is not an observer

    partition.leader == observers(topic).exclude(Replicas.toList(partition.replicas)).get(0)
// endregion

// region initial-isr: a new partition starts without observers in its ISR
isr = observers(topic.name()).exclude(isr);
// endregion

// region reassignment-cancel: canceling a reassignment never makes an observer the leader
if (revert.unclean()) revert.isr().set(0, observers(topicName).exclude(revert.replicas()).get(0));
// endregion

// region placement: full replicas first (three, unless observer.count is set), then observers
private TopicAssignment place(String topic, PlacementSpec spec, ClusterDescriber cluster) {
    ObserverReplicas observers = observers(topic);
    List<UsableBroker> listed = new ArrayList<>();
    List<UsableBroker> others = new ArrayList<>();
    cluster.usableBrokers().forEachRemaining(b -> (observers.contains(b.id()) ? listed : others).add(b));
    int total = spec.numReplicas();
    if (listed.isEmpty() || others.stream().allMatch(UsableBroker::fenced) || total > listed.size() + others.size())
        return clusterControl.replicaPlacer().place(spec, cluster);

    int wantedFull = Math.min(others.size(), observers.count < 0 ? 3 : Math.max(1, total - observers.count));
    int numObservers = Math.min(listed.size(), total - wantedFull);
    if (numObservers <= 0) return placeOn(others, spec, total);

    // Use fenced observers only where the live ones do not suffice. The placer refuses to start on a fenced one.
    listed.sort(java.util.Comparator.comparing(UsableBroker::fenced));
    while (listed.size() > numObservers && listed.get(listed.size() - 1).fenced()) listed.remove(listed.size() - 1);
    listed.replaceAll(broker -> new UsableBroker(broker.id(), broker.rack(), false));

    Iterator<PartitionAssignment> tails = placeOn(listed, spec, numObservers).assignments().iterator();
    List<PartitionAssignment> assignments = new ArrayList<>();
    for (PartitionAssignment full : placeOn(others, spec, total - numObservers).assignments()) {
        List<Integer> replicas = new ArrayList<>(full.replicas());
        replicas.addAll(tails.next().replicas());
        assignments.add(new PartitionAssignment(replicas, cluster));
    }
    return new TopicAssignment(assignments);
}

private TopicAssignment placeOn(List<UsableBroker> brokers, PlacementSpec spec, int numReplicas) {
    class Subset extends KRaftClusterDescriber {
        @Override
        public Iterator<UsableBroker> usableBrokers() {
            return brokers.iterator();
        }
    }
    return clusterControl.replicaPlacer().place(
        new PlacementSpec(spec.startPartition(), spec.numPartitions(), (short) numReplicas), new Subset());
}

// endregion

// region placement/topic: place observers last
place(topic.name(), new
// endregion

// region placement/partitions: place observers last
place(topic.name(),
// endregion
