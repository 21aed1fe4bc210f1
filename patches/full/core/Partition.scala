// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's Partition.scala; see anchors/Partition.yaml.

// Layer: promotion

// region isr-rules: ObserverPromotion decides who may be in the ISR
private val observerIsr = new ObserverPromotion(localBrokerId, new IsrView)

// endregion

// Layer: truncation-guard

// region read-stopped: redirect consumers if this observer stops replicating; they would stall or read lost records
@volatile private var leaderAnsweredMs = 0L

def onFetched(): Unit = {
  leaderAnsweredMs = time.hiResClockMs
  truncationGuard.onFetched()
}

def sendsConsumersToLeader: Boolean = {
  def isCutOff = time.hiResClockMs - leaderAnsweredMs > replicaLagTimeMaxMs
  !isLeader && isObserver(localBrokerId) && leaderReplicaIdOpt.exists(_ >= 0) && (truncationGuard.isStopped || isCutOff)
}

// endregion

// region read-stopped/epoch: give a new leader replica.lag.time.max.ms to respond before redirecting consumers
if (isNewLeaderEpoch) leaderAnsweredMs = time.hiResClockMs

// endregion

// region succession/declare: the replica fetcher consults these before it truncates the log
val truncationGuard = new ObserverTruncationGuard
val savedRecords = new ObserverSavedRecords(topicPartition)

private def hasObserverList: Boolean = ObserverReplicas.of(topic).isConfigured

private def committedEnd: Long = localLogOrException.highWatermark

/** The full replicas of a lost site return as observers. Salvage copies those again, so they must not do it too. */
def tracksTombstones: Boolean = log.exists(_.config.compact) && isObserver(localBrokerId)

/** The value of observer.state.diverged.TOPIC-PARTITION, while this replica is stopped. */
def divergence: Option[String] = Option(truncationGuard.stop).map(stop => stop.describe(tailOf(stop)))

// endregion

// region succession/leader: the truncation guard tracks whether each leader election was clean
val isUncleanElection = partitionRegistration.leaderRecoveryState == LeaderRecoveryState.RECOVERING
truncationGuard.onPartitionState(leaderEpoch, true, isUncleanElection, true)
// endregion

// region succession/follower: the truncation guard tracks whether each leader election was clean
truncationGuard.onPartitionState(leaderEpoch, leaderReplicaIdOpt.exists(_ >= 0),
  this.partitionState.leaderRecoveryState == LeaderRecoveryState.RECOVERING, false)
truncationGuard.onFollower(observerRoles.observers.exists(id => partitionRegistration.isr.contains(id)))

// endregion

// region lineage/declare: tracks whether each leader has received all committed records; see ObserverLineage
val lineage = new ObserverLineage

def onAppendedAsFollower(response: FetchResponseData.PartitionData, fetchOffset: Long): Unit =
  lineage.onFetched(ObserverLineage.reportIn(response), fetchOffset, localLogOrException.logEndOffset)

// endregion

// region lineage/kraft: canceling a reassignment can elect a leader uncleanly, without marking it as recovering
val marksUncleanElections = !leaderLog.config.uncleanLeaderElectionEnable
val isCreation = false
// endregion

// region lineage/zk: KRaft does not mark the election for a canceled reassignment, and protocols before 3.2 mark none
val usesZooKeeper = metadataCache.isInstanceOf[kafka.server.metadata.ZkMetadataCache]
val marksUncleanElections =
  if (usesZooKeeper) interBrokerProtocolVersion.isLeaderRecoverySupported
  else !leaderLog.config.uncleanLeaderElectionEnable
// With KRaft, isNew is also set after a restart.
val isCreation = usesZooKeeper && partitionState.isNew && partitionState.partitionEpoch == 0
// endregion

// region lineage/leader: an unclean election, even an unmarked one, leaves only the leader in the ISR
val election =
  if (isCreation) ObserverLineage.Election.CREATION
  else if (isUncleanElection || !marksUncleanElections && isr.size == 1) ObserverLineage.Election.POSSIBLY_UNCLEAN
  else ObserverLineage.Election.CLEAN
lineage.onLeader(leaderEpoch, partitionRegistration.partitionEpoch, election, leaderEpochStartOffset)
// endregion

// region lineage/follower: a follower can continue the lineage only while it has all committed records
lineage.onFollower(partitionRegistration.leader, leaderEpoch, partitionEpoch,
  partitionRegistration.isr.contains(localBrokerId))

// endregion

// region lineage-truncate: the removed records may have been committed
if (!isFuture && log.exists(offset < _.logEndOffset)) lineage.markIncomplete()
// endregion

// region failover-offset/declare: for a log whose last epoch is lastEpoch, the first offset lost in a failover
def lostFrom(lastEpoch: Int): Long =
  if (ObserverFailovers.current.isEmpty) Long.MaxValue // the usual case of every fetch, which must not allocate
  else failoverAfter(lastEpoch).fold(Long.MaxValue)(_.getValue.longValue)

/** Whether a leader other than a failover's winner wants to remove records that the failover is going to keep. */
def awaitsElection(lastEpoch: Int, from: Long): Boolean = failoverAfter(lastEpoch).exists(from < _.getValue) &&
  ObserverFailovers.current.hasOtherWinner(topicId.get.toString, partitionId, leaderReplicaIdOpt.getOrElse(-1))

private def failoverAfter(lastEpoch: Int) = topicId.filter(_ => hasObserverList)
  .flatMap(id => Option(ObserverFailovers.current.after(id.toString, partitionId, lastEpoch)))

/** Whether this log contains a supposedly lost record, which means that the recorded failover never took place. */
private def refutesFailover(log: UnifiedLog, lastEpoch: Int): Boolean = failoverAfter(lastEpoch).forall { failover =>
  val latestEpoch: Int = log.latestEpoch.get
  val epoch = failover.getKey.longValue.min(latestEpoch.toLong).toInt
  val end = lastOffsetForLeaderEpoch(Optional.empty[Integer], epoch, fetchOnlyFromLeader = false)
  val from = lostFrom(end.leaderEpoch).max(log.logStartOffset)
  def isOffloaded = log.remoteLogEnabled() && from < log.localLogStartOffset()
  from < end.endOffset && (isOffloaded || log.logSegments(from, end.endOffset).asScala.exists { segment =>
    Option(segment.read(from, Int.MaxValue)).exists(_.records.batches.iterator.next().baseOffset < end.endOffset)
  })
}

// endregion

// region failover-offset: prefer the failover's recorded offset, as retention and compaction distort leader epochs
val hasLostRecords = lostFrom(fetchEpoch) < fetchOffset && !refutesFailover(localLog, fetchEpoch)
if (hasLostRecords) epochEndOffset.setEndOffset(lostFrom(epochEndOffset.leaderEpoch).min(epochEndOffset.endOffset))
// A former leader that had lost its disk can have newer records than this log, at offsets below this log's start.
def hasDiverged = hasLostRecords || epochEndOffset.leaderEpoch < fetchEpoch && failoverAfter(fetchEpoch).isDefined

// endregion

// region failover-offset/range: report the divergence first, because an out-of-range follower deletes its log
UPSTREAM && !hasDiverged
// endregion

// region restore-epochs/declare: rebuilds the epochs of records that reappear when a crash undoes DeleteRecords
private def restoreEpochs(log: UnifiedLog): Unit = Option(log.leaderEpochCache).foreach { cache =>
  import org.apache.kafka.storage.internals.log.EpochEntry
  val known = cache.epochEntries.asScala.toList
  val from = log.logStartOffset
  val until = known.headOption.fold(log.logEndOffset)(_.startOffset).max(from)

  val forgotten = scala.collection.mutable.LinkedHashMap.empty[Int, EpochEntry]
  log.logSegments(from, until).forEach { segment =>
    // Stop at message formats v0 and v1. They have no epochs, so the whole log would be scanned at every startup.
    segment.log.batches.iterator.asScala.takeWhile(batch => batch.magic >= 2 && batch.baseOffset < until).foreach { batch =>
      val epoch = batch.partitionLeaderEpoch
      if (epoch >= 0 && batch.lastOffset >= from)
        forgotten.getOrElseUpdate(epoch, new EpochEntry(epoch, batch.baseOffset.max(from)))
    }
  }
  if (forgotten.nonEmpty) cache.assign((forgotten.values.toList ++ known).asJava)
}

// endregion

// region restore-epochs: Kafka cannot detect that a log has diverged if its leader epochs are missing
try {
  if (hasObserverList) restoreEpochs(log)
} catch {
  // Any other kind of exception would keep the broker's remaining partitions from starting.
  case e: org.apache.kafka.common.KafkaException =>
    throw new KafkaStorageException(s"Cannot restore the leader epochs of $topicPartition", e)
}
// endregion

// region release/move: the copy in another log directory packs the compacted segments into its active one
log.filter(_.config.compact && hasObserverList)
  .foreach(log => observerGaps.raiseTo(log.dir, log.activeSegment.baseOffset, getLeaderEpoch))
// endregion

// region release: truncates the diverged records (the "tail") once they are saved and an operator has approved
def tailOf(stop: ObserverTruncationGuard.Stop): ObserverTruncationGuard.Tail = {
  import ObserverTruncationGuard.Tail
  // The cleaner never reads the active segment, but that can be a copy of segments that it has read.
  def mayBeCleaned = log.exists { log =>
    log.config.compact && (stop.from < log.activeSegment.baseOffset || stop.from < observerGaps.end(log.dir))
  }

  if (savedRecords.isInProgress) Tail.SAVING
  else if (savedRecords.hasFailed) Tail.UNSAVED
  else if (mayBeCleaned) Tail.COMPACTED
  else Tail.SAVED
}

def maybeRelease(releases: ObserverReleases): Unit = Option(truncationGuard.stop).foreach { stop =>
  val isReleased = topicId.exists(id => releases.contains(localBrokerId, id.toString, partitionId, stop.leaderEpoch))
  if (isReleased && tailOf(stop) == ObserverTruncationGuard.Tail.SAVED) truncationGuard.release(stop)
}

// endregion

// Layer: lease

// region write-gate/declare: ObserverWriteGate enforces observer.max.lag.ms and observer.lease.ms on the leader
private class GateView(clock: Time) extends ObserverWriteGate.Replica {
  override def roles: ObserverRoles = observerRoles
  override def leaderId: Int = leaderReplicaIdOpt.getOrElse(-1)
  override def logEndOffset: Long = log.fold(Long.MaxValue)(_.logEndOffset)
  override def nowMs: Long = clock.hiResClockMs
}

val observerWriteGate = new ObserverWriteGate(topicPartition, localBrokerId, new GateView(time))

// endregion

// region write-gate-epoch: the known lag of the followers remains valid after a clean election only
if (isNewLeaderEpoch) observerWriteGate.onNewLeaderEpoch(truncationGuard.isCleanSuccession)
// endregion

// region write-gate-fetch: record the follower's progress, for observer.max.lag.ms
// Every fetch visits all idle partitions, where reading the gate would be a cache miss.
if (ObserverWriteGate.isLagLimitUsed)
  observerWriteGate.onFetch(replica.brokerId, followerFetchOffsetMetadata.messageOffset)

// endregion

// region write-gate: enforce the lag limit and the lease; exempt transaction markers, whose retries have no backoff
val isMarker = origin == AppendOrigin.COORDINATOR && Option(records.firstBatch).exists(_.isControlBatch)
if (!isMarker) observerWriteGate.checkAppend(requiredAcks == -1)

// endregion

// region lease-commit: do not advance the high watermark while the leader's lease is expired
// Returning true wakes up the pending produce requests, so that they fail.
if (observerWriteGate.isLeaseExpired) return leaderLog.highWatermark < leaderLog.logEndOffset
// endregion

// region lease-pending: fail pending writes when the lease expires, so that producers look for a new leader
case Some(leaderLog) if leaderLog.highWatermark < requiredOffset && observerWriteGate.isLeaseExpired =>
  (false, Errors.NOT_LEADER_OR_FOLLOWER)
// endregion

// region lease-commit/resume: advances the high watermark after a lease was renewed, or min.insync.replicas lowered
def maybeResumeCommits(inRecovery: Boolean): Unit = if (inRecovery || observerWriteGate.hasBeenUsed) {
  def increment(): Boolean = leaderLogIfLocal.exists(maybeIncrementLeaderHW(_, time.milliseconds()))
  val incremented: Boolean = inReadLock(leaderIsrUpdateLock, () => increment())
  if (incremented) tryCompleteDelayedRequests()
}

// endregion

// region fencing/declare: tracks when the leases of a leaderless partition's former leaders expire
val observerFencing = new ObserverFencing(observerWriteGate)

// endregion

// region fencing/leader: the partition has a leader again, so stop counting down the former leader's lease
observerFencing.onNewLeaderEpoch(leaderEpoch, true)
// endregion

// region fencing/follower: start counting down the former leader's lease when the partition loses its leader
if (isNewLeaderEpoch) observerFencing.onNewLeaderEpoch(leaderEpoch, leaderReplicaIdOpt.exists(_ >= 0))

// endregion

// Layer: hold

// region hold-fetch: a held consumer waits as if there were no new records, even if its offset is out of range
def isExempt = fetchParams.clientMetadata.filter(c => ObserverIsolation.isObserverctl(c.clientId, c.rackId)).isPresent
if (ObserverHold.isSet && fetchParams.isFromConsumer && ObserverHold.holdsFetch(topicPartition) && !isExempt) {
  val offsets = fetchOffsetSnapshot(fetchPartitionData.currentLeaderEpoch, fetchParams.fetchOnlyLeader)
  // A delayed fetch does not complete early because of a partition whose offset is unknown.
  val nothing = new FetchDataInfo(LogOffsetMetadata.UNKNOWN_OFFSET_METADATA, MemoryRecords.EMPTY)
  return new LogReadInfo(nothing, Optional.empty(), offsets.highWatermark.messageOffset, offsets.logStartOffset,
    offsets.logEndOffset.messageOffset, offsets.lastStableOffset.messageOffset)
}

// endregion
