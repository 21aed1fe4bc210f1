// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's PartitionChangeBuilder.java; see anchors/PartitionChangeBuilder.yaml.

// region controller-config: the controller passes in the observers of the topic
private ObserverReplicas observers = ObserverReplicas.ofCluster();

PartitionChangeBuilder setObservers(ObserverReplicas observers) {
    this.observers = observers;
    return this;
}

// endregion

// region leader-preferred: the preferred leader is the first replica that is not an observer
observers.preferredLeader(targetReplicas)
// endregion

// region leader-preferred/fallback: the preferred leader is not always the first replica
.filter(replica -> replica != preferredReplica)
// endregion

// region reassignment: a reassignment does not wait for existing observers, unless writes will depend on them
if (reassignmentReplicas.isReassignmentInProgress()) reassignmentReplicas.notAwaited =
    new ObserverRoles(observers, targetReplicas, targetAdding, targetRemoving).observersNotAwaited(minISR);
// endregion

// region leader-unclean: an unclean election never picks an observer
.filter(observers.fullReplicasOrAll(targetReplicas)::contains)
// endregion

// region leader: an observer leads only while no other in-sync replica can
if (observers.contains(replica) && targetReplicas.stream().anyMatch(other ->
    !observers.contains(other) && isValidNewLeader(other))) return false;
// endregion

// region elr-assignment: drop unassigned replicas from the ELR, as they may come back with an empty log
.filter(replica -> targetReplicas.contains(replica) || !observers.isConfigured())
// endregion
