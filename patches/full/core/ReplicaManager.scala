// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's ReplicaManager.scala; see anchors/ReplicaManager.yaml.

// Layer: configuration

// region state-registry: tools read the profile, the observer.ids file and the stopped replicas from each broker
ObserverState.register(config.brokerId, "node", entries => ObserverState.describeNode(entries))
ObserverState.register(config.brokerId, "diverged", entries =>
  onlinePartitionsIterator.foreach(partition => partition.divergence.foreach(entries.add(partition.topicPartition, _))))
ObserverState.register(config.brokerId, "old-copy", entries => oldCopies.foreach { case (tp, dir) => entries.add(tp, dir) })
ObserverState.register(config.brokerId, "old-keys", entries =>
  onlinePartitionsIterator.foreach(partition => partition.oldKeys.foreach(entries.add(partition.topicPartition, _))))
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
