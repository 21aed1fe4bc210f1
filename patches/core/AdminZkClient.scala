// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's AdminZkClient.scala; see anchors/AdminZkClient.yaml.

// region zk-placement/helper: new replicas go to observer brokers only where the others do not suffice
def placeable(brokers: Seq[BrokerMetadata], replicationFactor: Int): Seq[BrokerMetadata] = {
  val others = brokers.filterNot(broker => ObserverReplicas.of("").contains(broker.id))
  if (others.size < replicationFactor) brokers else others
}

// endregion

// region zk-placement/new-partitions: the same for partitions that are added to a topic
placeable(allBrokers,
  existingAssignmentPartition0.size)
// endregion
