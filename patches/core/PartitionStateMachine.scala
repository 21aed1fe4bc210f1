// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's PartitionStateMachine.scala; see anchors/PartitionStateMachine.yaml.

// region zk-initial-isr: a new partition starts without observers in its ISR
PartitionLeaderElectionAlgorithms.withoutObservers(UPSTREAM)
// endregion

// region zk-notify: tell observers about the new partition, too
(UPSTREAM ++
  controllerContext.partitionReplicaAssignment(partition)).distinct
// endregion

// region zk-leader/helpers: an observer leads only while no other in-sync replica can
def withoutObservers(replicas: Seq[Int]): Seq[Int] = {
  val others = replicas.filterNot(ObserverReplicas.of("").contains)
  if (others.isEmpty) replicas else others
}

private def ranked(replicas: Seq[Int]): Seq[Int] = replicas.sortBy(ObserverReplicas.of("").contains)

// endregion

// region zk-leader/offline: an observer is the last choice
ranked(UPSTREAM)
// endregion

// region zk-leader-unclean: an unclean election never picks an observer
withoutObservers(UPSTREAM)
// endregion

// region zk-leader/reassignment: an observer is the last choice
ranked(UPSTREAM)
// endregion

// region zk-leader-preferred: the preferred leader is the first replica that is not an observer
withoutObservers(UPSTREAM)
// endregion

// region zk-leader/shutdown: an observer is the last choice
ranked(UPSTREAM)
// endregion
