// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's KafkaController.scala; see anchors/KafkaController.yaml.

// region zk-reassignment/awaited: with a lag limit, the first observers of a partition pass through the ISR
private def awaitedReplicas(assignment: ReplicaAssignment): Set[Int] = {
  val roles = new ObserverRoles(ObserverReplicas.ofCluster,
    assignment.replicas.toArray, assignment.addingReplicas.toArray, assignment.removingReplicas.toArray)
  val addedAtOnce = roles.topic.addedAtOnce(roles)
  assignment.targetReplicas.filterNot(id => roles.isObserver(id) || addedAtOnce.contains(id)).toSet
}

// endregion
