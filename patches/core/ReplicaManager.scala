// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaManager.scala; see anchors/ReplicaManager.yaml.

// region read-replica: consumers may read from a caught-up observer in their rack
(UPSTREAM ||
    partition.isCaughtUpObserver(replica.brokerId))
// endregion

// region read-stopped: an observer that no longer follows sends consumers to the leader; some clients ignore an error
if (replicaId == FetchRequest.CONSUMER_REPLICA_ID && partition.sendsConsumersToLeader)
  return partition.leaderReplicaIdOpt
// endregion

// region throttle: an observer that keeps up is exempt from replication throttles, like the ISR
UPSTREAM &&
  !(partition.isObserver(replicaId) && partition.lagMs(replicaId) <= config.replicaLagTimeMaxMs)
// endregion

// region isr-eviction: demote the observers that do not fetch, and those that lead
onlinePartition(topicPartition).foreach(_.checkObservers())
// endregion

// region gauges/names: these gauges are removed with the others on shutdown
"ObserverCount", "ObserverInIsrCount", "ObserverCaughtUpCount", "ObserverMaxLagRecords", "ObserverMaxLagMs",
"ObserverDivergedCount", "ObserverSavedBytes", "ObserverMaxLagRefusedCount", "ObserverLeaseRefusedCount",
"ObserverPatchGeneration",
// endregion

// region gauges: a leader reports the observers of its partitions; an observer reports its diverged logs
private def mapObservers[T](f: (Partition, Int) => T): Iterator[T] =
  leaderPartitionsIterator.flatMap(partition => partition.observerRoles.observers.iterator.map(f(partition, _)))

private def savedFiles: Iterable[File] = config.logDirs.asScala
  .map(new File(_).getAbsoluteFile)
  .filterNot(dir => logDirFailureChannel.hasOfflineLogDir(dir.getPath))
  .flatMap(ObserverSavedRecords.list(_).asScala)

metricsGroup.newGauge("ObserverCount", () => leaderPartitionsIterator.map(_.observerRoles.observers.length).sum)
metricsGroup.newGauge("ObserverInIsrCount", () => mapObservers(_.inSyncReplicaIds.contains(_)).count(identity))
metricsGroup.newGauge("ObserverCaughtUpCount",
  () => mapObservers((partition, id) => id == localBrokerId || partition.isCaughtUpObserver(id)).count(identity))
metricsGroup.newGauge("ObserverMaxLagRecords", () => mapObservers(_.lagRecords(_)).foldLeft(0L)(math.max))
metricsGroup.newGauge("ObserverMaxLagMs", () => mapObservers(_.lagMs(_)).foldLeft(0L)(math.max))
metricsGroup.newGauge("ObserverDivergedCount", () => onlinePartitionsIterator.count(_.observerFollower.isStopped))
metricsGroup.newGauge("ObserverSavedBytes", () => savedFiles.map(_.length).sum)
metricsGroup.newGauge("ObserverMaxLagRefusedCount", () => ObserverWriteGate.Refusal.MAX_LAG.count())
metricsGroup.newGauge("ObserverLeaseRefusedCount", () => ObserverWriteGate.Refusal.LEASE.count())
metricsGroup.newGauge("ObserverPatchGeneration", () => ObserverState.GENERATION)
// endregion

// region state: clients can ask for saved records, refused writes and leases; see ObserverState
ObserverState.register(config.brokerId, state => {
  savedFiles.foreach(state.addSavedFile)
  leaderPartitionsIterator.foreach { partition =>
    val refusal = partition.observerWriteGate.refusal(partition.observerRoles)
    if (refusal != null) state.addRefusal(partition.topicPartition, refusal)
  }
  onlinePartitionsIterator.foreach { partition =>
    val remainingMs = partition.remainingLeaseMs
    if (remainingMs.isPresent) state.addLease(partition.topicPartition, remainingMs.getAsLong)
  }
})
// endregion

// region state/remove: see ObserverState
ObserverState.unregister(config.brokerId)
// endregion

// region config-static: all nodes must agree on the observers, so they cannot be configured per node
if (ObserverConfig.hasObserverKey(config.originalsFromThisConfig.keySet))
  logger.warn("Ignoring observer.* in server.properties; set them with --entity-type brokers --entity-default")
// endregion
