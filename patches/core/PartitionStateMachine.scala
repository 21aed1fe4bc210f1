// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's PartitionStateMachine.scala; see anchors/PartitionStateMachine.yaml.

// region zk-initial-isr: a new partition starts without observers in its ISR
PartitionLeaderElectionAlgorithms.fullReplicasOrAll(UPSTREAM)
// endregion

// region zk-notify: notify observers of the new partition, although they are not in its ISR
(UPSTREAM ++
  controllerContext.partitionReplicaAssignment(partition).filter(ObserverReplicas.ofCluster.contains)).distinct
// endregion

// region zk-leader/helpers: an observer leads only while no other in-sync replica can
def fullReplicasOrAll(replicas: Seq[Int]): Seq[Int] = {
  import scala.jdk.CollectionConverters._
  ObserverReplicas.ofCluster.fullReplicasOrAll(replicas.map(Int.box).asJava).asScala.map(_.toInt).toList
}

private def ranked(replicas: Seq[Int]): Seq[Int] = replicas.sortBy(ObserverReplicas.ofCluster.contains)

// endregion

// region zk-leader/offline: an observer is the last choice
ranked(UPSTREAM)
// endregion

// region zk-leader-unclean: an unclean election never picks an observer
fullReplicasOrAll(UPSTREAM)
// endregion

// region zk-leader/reassignment: an observer is the last choice
ranked(UPSTREAM)
// endregion

// region zk-leader-preferred: the preferred leader is the first replica that is not an observer
fullReplicasOrAll(UPSTREAM)
// endregion

// region zk-leader/shutdown: an observer is the last choice
ranked(UPSTREAM)
// endregion
