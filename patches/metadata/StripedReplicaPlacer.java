// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's StripedReplicaPlacer.java; see anchors/StripedReplicaPlacer.yaml.

// region placement/split: observers get the fourth and further replicas, and those that the other brokers cannot hold
List<UsableBroker> observers = new ArrayList<>();
List<UsableBroker> others = new ArrayList<>();
cluster.usableBrokers().forEachRemaining(broker ->
    (org.apache.kafka.controller.ObserverReplicas.contains(broker.id()) ? observers : others).add(broker));
int numOthers = placement.numReplicas();
if (!observers.isEmpty() && others.stream().anyMatch(broker -> !broker.fenced())) {
    numOthers = Math.min(numOthers, Math.max(Math.min(3, others.size()), numOthers - observers.size()));
    rackList = new RackList(random, others.iterator());
    Collections.shuffle(observers, random);
}
// endregion

// region placement/full-replicas: the others come first
numOthers
// endregion

// region placement/observers: then the observers
for (int i = numOthers; i < placement.numReplicas(); i++) {
    placements.get(partition).add(observers.get((partition + i) % observers.size()).id());
}
// endregion
