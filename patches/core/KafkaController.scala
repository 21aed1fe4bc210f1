// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's KafkaController.scala; see anchors/KafkaController.yaml.

// region zk-reassignment: wait for the replicas that are added, but not for observers that were there before
assignment.addingReplicas.toSet ++
  PartitionLeaderElectionAlgorithms.withoutObservers(assignment.targetReplicas)
// endregion

// region zk-handover: an observer that leads hands over as soon as another in-sync replica can lead
val ledByObserver = partitionResponses.toSeq.collect {
  case (tp, Right(state))
    if !PartitionLeaderElectionAlgorithms.withoutObservers(state.isr).contains(state.leader) => tp
}
partitionStateMachine.handleStateChanges(ledByObserver, OnlinePartition,
  Some(OfflinePartitionLeaderElectionStrategy(allowUnclean = false)))

// endregion

// region zk-leader-preferred: the preferred leader is the first replica that is not an observer
PartitionLeaderElectionAlgorithms.withoutObservers(assignedReplicas).head
// endregion
