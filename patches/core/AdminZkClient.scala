// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's AdminZkClient.scala; see anchors/AdminZkClient.yaml.

// region zk-placement/helper: observer brokers only get the replicas for which there are no other brokers
// A new partition needs as many full replicas as "expected" has non-observers. If too few of the other brokers are
// running, Kafka rejects the request, as it would without observers.
def placeable(live: Seq[BrokerMetadata], replicationFactor: Int, expected: => Seq[Int]): Seq[BrokerMetadata] = {
  val observers = ObserverReplicas.ofCluster
  val (listed, others) = live.partition(broker => observers.contains(broker.id))
  val added = listed.take(replicationFactor - others.size)
  if (added.isEmpty || others.size < expected.count(!observers.contains(_))) others else others ++ added
}

/** ZooKeeper has no registrations of stopped brokers, so they are found in the assignments of all topics. */
def knownBrokers(live: Seq[BrokerMetadata]): Seq[Int] = {
  val assignments = zkClient.getReplicaAssignmentForTopics(zkClient.getAllTopicsInCluster().toSet)
  (live.map(_.id) ++ assignments.values.flatten).distinct
}

// endregion

// region zk-placement/new-partitions: an added partition gets at least as many full replicas as the first
placeable(allBrokers,
  existingAssignmentPartition0.size, existingAssignmentPartition0)
// endregion

// region zk-placement/repeat: Kafka needs a running broker for each replica, which an observer must not make harder
// If there are too few, the added partitions repeat the assignments that have an observer and a running full replica.
def repeatedAssignments: Option[Map[Int, Seq[Int]]] = {
  val observers = ObserverReplicas.ofCluster
  val running = allBrokers.map(_.id).filterNot(observers.contains)
  val models = existingAssignment.values.map(_.replicas).toVector
    .filter(replicas => replicas.exists(observers.contains) && replicas.exists(running.contains(_)))
  val factor = existingAssignmentPartition0.size
  if (models.isEmpty || placeable(allBrokers, factor, existingAssignmentPartition0).size >= factor) None
  else Some((existingAssignment.size until numPartitions).map(id => id -> models(id % models.size)).toMap)
}

// endregion

// region zk-placement/stopped: a topic with an observer can get more partitions while a broker is down
UPSTREAM.orElse(repeatedAssignments)
// endregion
