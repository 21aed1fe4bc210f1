// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's AdminZkClient.scala; see anchors/AdminZkClient.yaml.

// region zk-placement/helper: returns the non-observer brokers, or all brokers if there are too few non-observers
def placeable(brokers: Seq[BrokerMetadata], replicationFactor: Int): Seq[BrokerMetadata] = {
  val fullBrokers = brokers.filterNot(broker => ObserverReplicas.ofCluster.contains(broker.id))
  if (fullBrokers.size < replicationFactor) brokers else fullBrokers
}

// endregion

// region zk-placement/new-partitions: partitions that are added to a topic avoid observer brokers
placeable(allBrokers,
  existingAssignmentPartition0.size)
// endregion
