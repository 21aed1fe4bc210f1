// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaManager.scala; see anchors/ReplicaManager.yaml.

// Layer: observers

// region isr-eviction: periodically remove unneeded observers from the ISR, and make observers resign as leaders
onlinePartition(topicPartition).foreach(_.maybeDemoteObservers(handOver = true))
// endregion

// region tombstones/declare: a replica of an idle partition is caught up for as long as its leader answers
private def renewCaughtUp(): Unit = onlinePartitionsIterator.filter(_.tracksTombstones).foreach { partition =>
  val tp = partition.topicPartition
  partition.renewAsLeader()
  replicaFetcherManager.getFetcher(tp).foreach(_.withLastAnswer(tp)(partition.renewCaughtUp))
}

// endregion

// region tombstones: this has a task of its own, because it waits for the fetchers' locks
scheduler.schedule("observer-caught-up", () => renewCaughtUp(), 2000L, 2000L)
// endregion

// region start-over: deleting an old copy can take long, so the fetchers leave it to this task
scheduler.schedule("observer-old-copy", () => onlinePartitionsIterator.foreach { partition =>
  scala.util.Try(partition.storeDeletions())
  scala.util.Try(partition.deleteOldCopy())
}, 2000L, 2000L)
// endregion

// region abort-markers/list: the cleaner starts after this class has been created
org.apache.kafka.storage.internals.log.Cleaner.hasObserverList = () => ObserverConfig.hasList
// endregion

// region lost-start: after a crash, a topic that was created again would otherwise inherit the start of the old one
logManager.checkpointLogStartOffsets()
// endregion

// region refusal: Kafka starts that thread once the broker has applied its first metadata
def isStarting: Boolean = !highWatermarkCheckPointThreadStarted.get

// endregion

// region stored-configs: with KRaft, the metadata cache has a change before the logs and the fetchers get it
private def configsIn(store: ConfigResource => java.util.Properties, executor: java.util.concurrent.Executor) = {
  val staticUnclean = config.dynamicConfig.staticBrokerConfigs.get("unclean.leader.election.enable").orNull
  new ObserverStoredConfigs(config.brokerId, staticUnclean, store(_), executor)
}

@volatile private[server] var storedConfigs: Option[ObserverStoredConfigs] = metadataCache match {
  case cache: org.apache.kafka.metadata.KRaftMetadataCache => Some(configsIn(cache.config, ObserverStoredConfigs.AT_ONCE))
  case _ => None
}

def awaitsConfigs(tp: TopicPartition, offset: () => Long): Boolean =
  storedConfigs.exists(stored => onlinePartition(tp).exists(_.awaitsConfigs(stored, offset)))

// endregion

// region stored-configs/zk: a broker hears of config changes by notifications, which can be late or expire
zkClient.map(kafka.server.metadata.ZkConfigRepository(_))
  .foreach(store => storedConfigs = Some(configsIn(store.config, ObserverStoredConfigs.IN_BACKGROUND)))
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
      scala.util.Try(new ObserverOldCopy().keep(copy.get.dir, 0, 0, ObserverOldCopy.Check.NONE)) // a full disk must not stop the broker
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
  scala.util.Try(if (!dir.list.exists(_.startsWith("observer-old-copy-0-0-"))) new ObserverOldCopy().keep(dir, 0, 0, ObserverOldCopy.Check.NONE))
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

// region state-registry: tools read the replicas that need an operator from each broker
ObserverState.replicas = entries => {
  oldCopies.foreach { case (tp, dir) => entries.accept(s"old-copy.$tp", dir) }
  onlinePartitionsIterator.foreach { partition =>
    val (divergence, committed) = (partition.divergence, partition.truncationGuard.committed)
    divergence.foreach(entries.accept(s"diverged.${partition.topicPartition}", _))
    if (divergence.isDefined || partition.log.exists(_.highWatermark < committed))
      entries.accept(s"committed.${partition.topicPartition}", committed.toString)
    partition.oldKeys.foreach(entries.accept(s"old-keys.${partition.topicPartition}", _))
    partition.unfinishedUntil.foreach(end => entries.accept(s"unfinished.${partition.topicPartition}", end.toString))
    partition.lostStart.foreach(start => entries.accept(s"lost-start.${partition.topicPartition}", start.toString))
  }
}

// endregion
