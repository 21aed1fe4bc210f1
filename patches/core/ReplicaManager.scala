// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaManager.scala; see anchors/ReplicaManager.yaml.

// region read-replica: consumers may read from a caught-up observer in their rack
(UPSTREAM ||
    partition.isCaughtUpObserver(replica.brokerId))
// endregion

// region throttle: an observer that keeps up is exempt from replication throttles, like the ISR
UPSTREAM &&
  !(partition.isObserver(replicaId) && partition.lagMs(replicaId) <= config.replicaLagTimeMaxMs)
// endregion

// region gauges/names: these gauges are removed with the others on shutdown
"ObserverCount", "ObserverInIsrCount", "ObserverCaughtUpCount", "ObserverMaxLagRecords", "ObserverMaxLagMs",
"ObserverDivergedCount", "ObserverSavedBytes", "ObserverPatchGeneration",
// endregion

// region gauges: a leader reports the observers of its partitions; an observer reports its diverged logs
private def mapObservers[T](f: (Partition, Int) => T): Iterator[T] =
  leaderPartitionsIterator.flatMap(partition => partition.observers.iterator.map(f(partition, _)))

def savedSegments(logDir: File): List[File] =
  Option(logDir.listFiles).toList.flatten.filter(_.getName.endsWith(".saved.log"))

metricsGroup.newGauge("ObserverCount", () => leaderPartitionsIterator.map(_.observers.size).sum)
metricsGroup.newGauge("ObserverInIsrCount", () => mapObservers(_.inSyncReplicaIds.contains(_)).count(identity))
metricsGroup.newGauge("ObserverCaughtUpCount",
  () => mapObservers((partition, id) => id == localBrokerId || partition.isCaughtUpObserver(id)).count(identity))
metricsGroup.newGauge("ObserverMaxLagRecords", () => mapObservers(_.lagRecords(_)).foldLeft(0L)(math.max))
metricsGroup.newGauge("ObserverMaxLagMs", () => mapObservers(_.lagMs(_)).foldLeft(0L)(math.max))
metricsGroup.newGauge("ObserverDivergedCount",
  () => onlinePartitionsIterator.count(partition => partition.divergedInEpoch.contains(partition.getLeaderEpoch)))
metricsGroup.newGauge("ObserverSavedBytes", () => logManager.liveLogDirs.flatMap(savedSegments).map(_.length).sum)
metricsGroup.newGauge("ObserverPatchGeneration", () => 2)
// endregion

// region config-static: all nodes must agree on the observers, so they cannot be configured per node
if (org.apache.kafka.controller.ObserverConfig.hasObserverKey(config.originalsFromThisConfig.keySet))
  logger.warn("Ignoring observer.* in server.properties; set them with --entity-type brokers --entity-default")
// endregion
