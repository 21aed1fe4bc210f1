// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicationControlManager.java; see anchors/ReplicationControlManager.yaml.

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

// region isr-check: an observer joins the ISR only if the controller's observer.ids file allows it too
if (ObserverProposal.rejects(partitionData.newIsrWithEpochs(), partition, observers(topic.name)))
    return INELIGIBLE_REPLICA;
// endregion

// region leader-preferred: the preferred leader is the first replica that is not an observer

    partition.leader == observers(topic).preferredLeader(Replicas.toList(partition.replicas))
// endregion

// region initial-isr: a new partition starts without observers in its ISR
isr = observers(topic.name()).fullReplicasOrAll(isr);
// endregion

// region reassignment-add: if a reassignment removes nothing, new observers usually need not join the ISR
ObserverRoles roles = new ObserverRoles(observers(topics.get(tp.topicId()).name),
    reassignment.replicas(), reassignment.adding(), reassignment.removing());
reassignment.adding().removeAll(roles.observersAddedAtOnce());
// endregion

// region reassignment-cancel: canceling a reassignment never makes an observer the leader
if (revert.unclean()) revert.isr().set(0, observers(topicName).preferredLeader(revert.replicas()));
// endregion

// region placer: a new topic needs as many full replicas as it can get, and an added partition as many as the first
private int wantedFullReplicas(String topic, int replicationFactor) {
    Collection<Integer> brokers = topicsByName.containsKey(topic)
        ? Replicas.toList(topics.get(topicsByName.get(topic)).parts.get(0).replicas)
        : clusterControl.brokerRegistrations().keySet();
    return (int) brokers.stream().filter(id -> !observers(topic).contains(id)).limit(replicationFactor).count();
}

private TopicAssignment placeOn(List<UsableBroker> brokers, PlacementSpec spec) {
    class Subset extends KRaftClusterDescriber {
        @Override
        public Iterator<UsableBroker> usableBrokers() {
            return brokers.iterator();
        }
    }
    return clusterControl.replicaPlacer().place(spec, new Subset());
}

// endregion

// region placer/call: an observer does not take the place of a requested full replica
replicaPlacer(topic.name())
// endregion

// region elr-index: Kafka leaves stale ELR entries, which block broker registration after a topic deletion
clusterControl.brokerRegistrations().keySet().forEach(id -> brokersToElrs.removeTopicEntryForBroker(topic.id, id));
// endregion

// region cordon/declare: the present replicas of the partition whose reassignment is being validated
private int[] reassignedFrom = Replicas.NONE;

private void validateReassignment(PartitionRegistration partition, Runnable validation) {
    reassignedFrom = partition.replicas;
    try {
        validation.run();
    } finally {
        reassignedFrom = Replicas.NONE;
    }
}

// endregion

// region cordon/call: an election changes the order of the replicas, even if one of them is on a cordoned broker
validateReassignment(part, () -> UPSTREAM)
// endregion

// region cordon: a cordoned broker takes no new replica, but may keep one
UPSTREAM && !Replicas.contains(reassignedFrom, brokerId)
// endregion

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
