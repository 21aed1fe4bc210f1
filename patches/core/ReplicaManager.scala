// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaManager.scala; see anchors/ReplicaManager.yaml.

// Layer: observers

// region isr-eviction: periodically remove unneeded observers from the ISR, and make observers resign as leaders
onlinePartition(topicPartition).foreach(_.maybeDemoteObservers(handOver = true))
// endregion

// region tombstones/declare: an observer of an idle partition is caught up for as long as its leader answers
private def renewCaughtUpObservers(): Unit = onlinePartitionsIterator.foreach { partition =>
  val tp = partition.topicPartition
  partition.renewCaughtUp(() => replicaFetcherManager.getFetcher(tp).fold(0L)(_.caughtUpMs(tp)))
}

// endregion

// region tombstones: this has a task of its own, because it waits for the fetchers' locks
scheduler.schedule("observer-caught-up", () => renewCaughtUpObservers(), 2000L, 2000L)
// endregion

// region start-over: deleting an old copy can take long, so the fetchers leave it to this task
scheduler.schedule("observer-old-copy", () => onlinePartitionsIterator.foreach { partition =>
  scala.util.Try(partition.storeDeletions())
  scala.util.Try(partition.deleteOldCopy())
}, 2000L, 2000L)
// endregion

// region lost-start: after a crash, a topic that was created again would otherwise inherit the start of the old one
logManager.checkpointLogStartOffsets()
// endregion

// region refusal: Kafka starts that thread once the broker has applied its first metadata
def isStarting: Boolean = !highWatermarkCheckPointThreadStarted.get

// endregion

// region move-files: a crash can strike after the controller has heard of a move, and before the copy is complete
def cancelIncompleteMoves(topics: org.apache.kafka.image.TopicsImage): Unit = topics.topicsById.values.forEach { topic =>
  topic.partitions.forEach { (id, partition) =>
    val tp = new TopicPartition(topic.name, id)
    val (log, copy) = (logManager.getLog(tp), logManager.getLog(tp, true))
    val isAssigned = !copy.isEmpty && partition.replicas.contains(config.brokerId) &&
      !logManager.directoryId(copy.get.parentDir).filter(_ == partition.directory(config.brokerId)).isEmpty
    if (isAssigned && !log.isEmpty) {
      if (logDirFailureChannel.hasOfflineLogDir(log.get.parentDir))
        throw new KafkaStorageException(s"Cannot end the move of $tp; repair ${log.get.parentDir}, or remove it from log.dirs")
      // Either log can have lost records, so the copy is set aside and reported.
      scala.util.Try(new ObserverOldCopy().keep(copy.get.dir, 0, 0, false)) // a full disk must not stop the broker
      logManager.asyncDelete(tp, true, true, true)
    }
  }
}

// endregion

// region set-aside/declare: a removed replica is reported until an operator deletes its directory
private def mayHaveLastCopy(dir: File): Boolean =
  new File(dir, "observer-refusal").exists || scala.util.Try(ObserverOldCopy.existsIn(dir)).getOrElse(false)

private def setAsideDirs: Iterable[File] = config.logDirs.asScala.map(new File(_).getAbsoluteFile)
  .filterNot(dir => logDirFailureChannel.hasOfflineLogDir(dir.getPath))
  .flatMap(dir => Option(dir.listFiles).toList.flatten)
  .filter(dir => dir.getName.endsWith("-stray") && mayHaveLastCopy(dir))

/** Kafka loads such a directory at startup, and deletes the segments below the start of the partition's present log. */
private def protectSetAside(): Unit = setAsideDirs.filter(new File(_, "observer-refusal").exists).foreach { dir =>
  scala.util.Try(if (!dir.list.exists(_.startsWith("observer-old-copy-0-0-"))) new ObserverOldCopy().keep(dir, 0, 0, false))
}

/** The values of observer.state.old-copy.TOPIC-PARTITION: directories with records that the leader may lack. */
private def oldCopies: Map[String, String] = {
  val setAside = setAsideDirs.map(dir => dir.getName.take(dir.getName.lastIndexOf('.')) -> dir.getPath)
  val unconfirmed = onlinePartitionsIterator
    .flatMap(partition => Option(partition.observerOldCopy.unconfirmed).map(partition.topicPartition.toString -> _))
  setAside.toMap ++ unconfirmed
}

// endregion

// region set-aside/schedule: Kafka itself sets a replica aside if it was removed while the broker was offline
scheduler.schedule("observer-set-aside", () => protectSetAside(), 2000L, 2000L)
// endregion

// region set-aside/zk: the ZooKeeper controller tells no offline broker to remove a replica
if (config.requiresZookeeper) scheduler.schedule("observer-removed", () => replicaStateChangeLock.synchronized {
  val removed: Set[StopPartition] = logManager.allLogs.filter { log =>
    val partition = metadataCache.getPartitionInfo(log.topicPartition.topic, log.topicPartition.partition)
    partition.exists(!_.replicas.contains(config.brokerId)) && !log.isFuture && mayHaveLastCopy(log.dir)
  }.map(log => StopPartition(log.topicPartition, deleteLocalLog = true)).toSet
  if (removed.nonEmpty) stopPartitions(removed)
}, 2000L, 2000L)
// endregion

// region set-aside: a reassignment that was under way must not delete records that the leader may lack
partitionsToDelete.filter(tp => metadataCache.contains(tp.topic)).foreach { tp =>
  val log = logManager.getLog(tp)
  // The last argument makes Kafka rename the directory to *-stray, and keep it.
  if (!log.isEmpty && mayHaveLastCopy(log.get.dir)) logManager.asyncDelete(tp, false, true, true)
}
// endregion

// Layer: visibility

// region gauges/names: these gauges are removed with the others on shutdown
"ObserverCount", "ObserverInIsrCount", "ObserverCaughtUpCount", "ObserverMaxLagRecords", "ObserverMaxLagMs",
"ObserverDivergedCount", "ObserverListed", "ObserverPatchGeneration",
// endregion

// region gauges: a leader reports the observers of its partitions
private def mapObservers[T](f: (Partition, Int) => T): Iterator[T] =
  leaderPartitionsIterator.flatMap(partition => partition.observerRoles.observers.iterator.map(f(partition, _)))

metricsGroup.newGauge("ObserverCount", () => leaderPartitionsIterator.map(_.observerRoles.observers.length).sum)
metricsGroup.newGauge("ObserverInIsrCount", () => mapObservers(_.inSyncReplicaIds.contains(_)).count(identity))
metricsGroup.newGauge("ObserverCaughtUpCount",
  () => mapObservers((partition, id) => id == localBrokerId || partition.isCaughtUpObserver(id)).count(identity))
metricsGroup.newGauge("ObserverMaxLagRecords", () => mapObservers(_.lagRecords(_)).foldLeft(0L)(math.max))
metricsGroup.newGauge("ObserverMaxLagMs", () => mapObservers(_.lagMs(_)).foldLeft(0L)(math.max))
metricsGroup.newGauge("ObserverDivergedCount", () => onlinePartitionsIterator.count(_.divergence.isDefined))
metricsGroup.newGauge("ObserverListed", () => if (ObserverReplicas.ofCluster().contains(config.brokerId)) 1 else 0)
metricsGroup.newGauge("ObserverPatchGeneration", () => ObserverState.GENERATION)

// endregion

// Layer: configuration

// region state-registry: tools read the profile, the observer.ids file and the stopped replicas from each broker
ObserverState.register(config.brokerId, "node", entries => ObserverState.describeNode(entries))
ObserverState.register(config.brokerId, "diverged", entries =>
  onlinePartitionsIterator.foreach(partition => partition.divergence.foreach(entries.add(partition.topicPartition, _))))
ObserverState.register(config.brokerId, "old-copy", entries => oldCopies.foreach { case (tp, dir) => entries.add(tp, dir) })
ObserverState.register(config.brokerId, "lost-start", entries =>
  leaderPartitionsIterator.foreach(partition => partition.lostStart.foreach(entries.add(partition.topicPartition, _))))

// endregion

// region state-registry/remove: a broker that shuts down no longer reports its state
ObserverState.unregister(config.brokerId)
// endregion

// region config-static: all nodes must agree on the observers, so they cannot be configured per node
if (ObserverConfig.hasObserverKey(config.originalsFromThisConfig.keySet))
  logger.warn("Ignoring observer.* in server.properties; set them with --entity-type brokers --entity-default")
// endregion

// Layer: reads

// region read-replica: consumers may read from a caught-up observer in their rack
(UPSTREAM ||
    partition.isCaughtUpObserver(replica.brokerId))
// endregion

// region throttle: an observer that keeps up is exempt from replication throttles, like the ISR
UPSTREAM &&
  !(partition.isObserver(replicaId) && partition.lagMs(replicaId) <= config.replicaLagTimeMaxMs)
// endregion

// Layer: truncation-guard

// region read-stopped: a stalled observer redirects consumers to the leader, as some clients would ignore an error
if (replicaId == FetchRequest.CONSUMER_REPLICA_ID && partition.sendsConsumersToLeader)
  return partition.leaderReplicaIdOpt
// endregion

// region guard-state/names: this gauge is removed with the others on shutdown
"ObserverSavedBytes",
// endregion

// region guard-state: a broker reports the bytes in each saved file, and since when elections were clean
private def savedFiles: Iterable[File] = config.logDirs.asScala
  .map(new File(_).getAbsoluteFile)
  .filterNot(dir => logDirFailureChannel.hasOfflineLogDir(dir.getPath))
  .flatMap(ObserverSavedRecords.list(_).asScala)

metricsGroup.newGauge("ObserverSavedBytes", () => savedFiles.map(_.length).sum)
ObserverState.register(config.brokerId, "saved", entries =>
  savedFiles.foreach(file => entries.add(ObserverSavedRecords.nameOf(file), file.length)))
ObserverState.register(config.brokerId, ObserverState.CLEAN_SINCE, entries => onlinePartitionsIterator
  .filter(partition => partition.truncationGuard.cleanSinceEpoch < partition.getLeaderEpoch)
  .foreach(partition => entries.add(partition.topicPartition, partition.truncationGuard.cleanSinceEpoch)))

// endregion

// region release: performs the truncations that an operator has approved; the lock prevents leader changes
private def forEachStoppedReplica(action: Partition => Unit): Unit =
  onlinePartitionsIterator.filter(_.truncationGuard.isStopped).foreach { stopped =>
    replicaStateChangeLock.synchronized(onlinePartition(stopped.topicPartition).foreach(action))
  }

private def releaseDivergedReplicas(): Unit = {
  val releases = ObserverReleases.current
  if (!releases.isEmpty) forEachStoppedReplica(_.maybeRelease(releases))
}

// endregion

// region release/schedule: poll, because an approval can arrive before the replica has stopped or saved its records
scheduler.schedule("observer-release", () => releaseDivergedReplicas(), 500L, 500L)
scheduler.schedule("observer-retry", () => forEachStoppedReplica(_.truncationGuard.retry()), 5000L, 5000L)
// endregion

// Layer: lease

// region lease-commit: an idle partition needs this check to advance its high watermark after a lease renewal
onlinePartition(topicPartition).foreach(_.maybeResumeCommits(inRecovery = false))
// endregion

// region write-gate-state/names: these gauges are removed with the others on shutdown
"ObserverMaxLagRefusedCount", "ObserverLeaseRefusedCount",
// endregion

// region write-gate-state: report which setting makes a leader reject writes, and the age of the broker's metadata
metricsGroup.newGauge("ObserverMaxLagRefusedCount", () => ObserverWriteGate.Refusal.MAX_LAG.count())
metricsGroup.newGauge("ObserverLeaseRefusedCount", () => ObserverWriteGate.Refusal.LEASE.count())
ObserverState.register(config.brokerId, "metadata", entries => ObserverLeaseClock.describe(time, entries))
ObserverState.register(config.brokerId, "refused", entries => leaderPartitionsIterator.foreach { partition =>
  val refusal = partition.observerWriteGate.refusal
  if (refusal != null) entries.add(partition.topicPartition, refusal.config)
})

// endregion

// region gossip: brokers exchange lease and lag data in replica fetches; see ObserverGossip
private class GossipView(clock: Time) extends ObserverGossip.Broker {
  override def partition(tp: TopicPartition): ObserverWriteGate = onlinePartition(tp).map(_.observerWriteGate).orNull
  override def nowMs: Long = clock.hiResClockMs
}

val observerGossip = new ObserverGossip(config.brokerId, new GossipView(time))

// endregion

// region fencing: report when the leases of former leaders expire, which a failover waits for
ObserverState.register(config.brokerId, "fencing", entries => onlinePartitionsIterator.foreach { partition =>
  Option(partition.observerFencing.describe(observerGossip)).foreach(entries.add(partition.topicPartition, _))
})

// endregion

// region isolation: sends clients to other brokers while this broker is cut off from the cluster
val observerIsolation =
  new ObserverIsolation(observerGossip, () => onlinePartitionsIterator.map(_.observerWriteGate).asJava)

// endregion

// region isolation-read: reject consumer fetches if this broker is cut off and the leader may have been replaced
if (params.replicaId == FetchRequest.CONSUMER_REPLICA_ID && ObserverIsolation.isPossible) {
  val client = params.clientMetadata
  val isExempt = client.isPresent && ObserverIsolation.isObserverctl(client.get.clientId, client.get.rackId)
  if (!isExempt) observerIsolation.checkRead(partition.observerWriteGate)
}

// endregion

// Layer: hold

// region recovery-commit: a failover lowers min.insync.replicas after the election, and a sole replica gets no fetch
private def resumeCommitsInRecovery(): Unit = if (ObserverTruncationGuard.isRecoveryOpen(ObserverConfig.current)) {
  onlinePartitionsIterator.foreach(_.maybeResumeCommits(inRecovery = true))
}

// endregion

// region recovery-commit/schedule: Kafka does not tell a partition that its min.insync.replicas has changed
scheduler.schedule("observer-commit", () => resumeCommitsInRecovery(), 250L, 250L)
// endregion
