// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's Partition.scala; see anchors/Partition.yaml.

// Layer: observers

// region isr/roles: caches which replicas are observers, until the assignment or the configuration changes
@volatile private var cachedRoles: Option[(AssignmentState, ObserverRoles)] = None

def observerRoles: ObserverRoles = cachedRoles match {
  case Some((assignment, roles)) if (assignment eq assignmentState) && roles.topic.isCurrent => roles
  case _ =>
    val assignment = assignmentState
    val replicas = assignment.replicas.asScala.map(_.toInt).toArray
    val removing = assignment match {
      case reassignment: OngoingReassignmentState => reassignment.removingReplicas.asScala.map(_.toInt).toArray
      case _ => Array.empty[Int]
    }
    val adding = replicas.filter(assignment.isAddingReplica)
    val roles = new ObserverRoles(ObserverReplicas.of(topic), replicas, adding, removing)
    cachedRoles = Some((assignment, roles))
    roles
}

// Every fetch calls this for all idle partitions. They share the list, but their roles are rarely in the CPU's cache.
def isObserver(replicaId: Int): Boolean =
  ObserverReplicas.of(topic).contains(replicaId) && observerRoles.isObserver(replicaId)

// endregion

// region isr: gives ObserverIsr, which decides who may be in the ISR, access to this partition's state
private class IsrView extends ObserverIsr.Leader {
  override def minIsr: Int = log.fold(1)(_.config.minInSyncReplicas)
  override def isrSize: Int = partitionState.isr.size
  override def isInIsr(replicaId: Int): Boolean = partitionState.isr.contains(replicaId)
  override def isCaughtUp(replicaId: Int): Boolean = isFollowerCaughtUp(replicaId)
}

private val observerBackoff = new ObserverBackoff

private def mayJoinIsr(replicaId: Int): Boolean =
  observerIsr.mayJoin(observerRoles, replicaId) && !observerBackoff.delays(replicaId, partitionEpoch, time.hiResClockMs)

private def isFollowerCaughtUp(replicaId: Int): Boolean = leaderLogIfLocal.exists { log =>
  !isFollowerOutOfSync(replicaId, log.logEndOffset, time.milliseconds(), replicaLagTimeMaxMs)
}

// endregion

// region isr/demotion: removes unneeded observers from the ISR; with handOver, an observer also resigns as leader
def maybeDemoteObservers(handOver: Boolean): Unit = {
  def surplus = observerIsr.surplus(observerRoles, time.hiResClockMs).toSet
  def isDue = isLeader && (surplus.nonEmpty || handOver && observerIsr.shouldHandOver(observerRoles))
  def prepare(): Option[PendingShrinkIsr] = partitionState match {
    case currentState: CommittedPartitionState if isDue =>
      val demoted = surplus
      info(s"Demoting the observers in ISR ${partitionState.isr}, of which $demoted leave it")
      Some(prepareIsrShrink(currentState, demoted))
    case _ => None
  }
  if (observerRoles.observers.nonEmpty && !partitionState.isInflight && isDue) {
    val change: Option[PendingShrinkIsr] = inWriteLock(leaderIsrUpdateLock, () => prepare())
    change.foreach(submitAlterPartition)
  }
}

// endregion

// region isr-admission: an observer joins the ISR only when it is promoted
mayJoinIsr(followerReplicaId) &&
// endregion

// region hw-wait: the high watermark waits only for replicas that may join the ISR
mayJoinIsr(replica.brokerId) &&
// endregion

// region isr-check-min-isr: the controller needs this leader's min.insync.replicas to check the proposal
ObserverProposal.addMinIsr(brokerState, new IsrView().minIsr)
// endregion

// region isr-backoff: do not propose a rejected follower again at every fetch, and log only its first rejection
proposedIsrState match {
  case expansion: PendingExpandIsr =>
    if (observerBackoff.onRejected(expansion.newInSyncReplicaId, partitionEpoch, time.hiResClockMs)) return false
  case _ =>
}
// endregion

// region isr-hold: keep promoted observers in the ISR for a while after a full replica rejoins
observerIsr.onJoin(observerRoles, newInSyncReplicaId, time.hiResClockMs + replicaLagTimeMaxMs)
// endregion

// region isr-prompt-eviction: remove an unneeded observer from the ISR now, so that acks=all stops waiting for it
if (isObserver(replica.brokerId) && partitionState.isr.contains(replica.brokerId))
  maybeDemoteObservers(handOver = false)
// endregion

// region delete-records: deleting records does not wait for an observer, unless a clean election could choose it
UPSTREAM.filterNot(replica => isObserver(replica.brokerId) && !partitionState.maximalIsr.contains(replica.brokerId))
// endregion

// region start-over: empties a compacted log, and keeps its old segments until it has been copied again
val observerOldCopy = new ObserverOldCopy

private def startOver(end: Long, comparesKeys: Boolean): Unit = observerOldCopy.synchronized {
  observerOldCopy.keep(localLogOrException.dir, end, getLeaderEpoch, comparesKeys)
  trackTruncation(isFuture = false)(truncateFullyAndStartAt(0, isFuture = false))
}

def keepsOldCopy: Boolean = log.exists(log => ObserverOldCopy.existsIn(log.dir))

def deleteOldCopy(): Unit = log.foreach { log =>
  observerOldCopy.deleteIfReplaced(log.dir, getLeaderEpoch, log.logStartOffset, log.highWatermark, observerLogStart)
}

// endregion

// region gaps: a copy of a compacted log depends on the later records for which a cleaner has made its gaps
private val observerGaps = new ObserverGaps

def trackGaps(log: UnifiedLog, fetchOffset: Long, records: MemoryRecords, highWatermark: Long, epoch: => Int): Unit =
  if (records.sizeInBytes > 0 && log.config.compact && hasObserverList && ObserverTombstones.hasGap(fetchOffset, records))
    observerGaps.raiseTo(log.dir, highWatermark, epoch)

// endregion

// region tombstones: an observer copies a compacted log again if deleted keys could otherwise return
private val observerTombstones = new ObserverTombstones

def emptyIfTombstonesMissed(fetchOffset: Long, records: MemoryRecords, highWatermark: Long): Boolean = {
  val log = localLogOrException
  val mayHaveMissed = log.config.compact && isObserver(localBrokerId) && observerTombstones.mayHaveMissed(
    log.dir, log.config.deleteRetentionMs, fetchOffset, records, highWatermark, time.milliseconds())
  if (mayHaveMissed) {
    warn("This observer was behind for longer than delete.retention.ms, and may have missed tombstones. Copying again.")
    startOver(fetchOffset, comparesKeys = false)
    observerTombstones.onEmptied(log.dir)
  }
  mayHaveMissed
}

def renewCaughtUp(answeredMs: java.util.function.LongSupplier): Unit =
  log.filter(_.config.compact && isObserver(localBrokerId)).foreach(log => observerTombstones.renew(log.dir, answeredMs))

// endregion

// region lost-start/declare: deleting records also deletes their leader epochs, but losing a segment file does not
@volatile private var confirmedStart = 0L
private val observerLogStart = new ObserverLogStart

/** Tiered storage is exempt, because it restores older epochs. */
private def guardsStart(log: UnifiedLog): Boolean =
  hasObserverList && !log.remoteLogEnabled() && !log.config.uncleanLeaderElectionEnable

def onLeadersStart(log: UnifiedLog, start: Long): Unit =
  if (guardsStart(log)) observerLogStart.onLeadersStart(log.dir, start, log.logStartOffset)

/** Call periodically, because retention goes on while no follower fetches. */
def storeDeletions(): Unit = leaderLogIfLocal.foreach(startForFollower(_, Long.MaxValue))

/** The leader's log starts after the end of this one. Only its next answer tells whether it has deleted these records. */
def skipToLeadersStart(knowsRetention: Boolean)(truncate: => Unit): Unit = observerOldCopy.synchronized {
  log.filter(log => guardsStart(log) && (if (knowsRetention) hasUnexpiredRecords(log) else log.size > 0))
    .foreach(log => observerOldCopy.keep(log.dir, log.logEndOffset, getLeaderEpoch, false))
  truncate
}

private def hasUnexpiredRecords(log: UnifiedLog): Boolean =
  log.logSegments(log.logStartOffset, log.logEndOffset).asScala.exists { segment =>
    !log.config.delete || log.config.retentionMs < 0 || time.milliseconds - segment.largestTimestamp <= log.config.retentionMs
  }

/** The offset at which the log should start. */
private def intendedStart(log: UnifiedLog, start: Long): Long =
  if (start == confirmedStart || !guardsStart(log)) start
  else {
    val first = Option(log.leaderEpochCache).map(_.earliestEntry).filter(_.isPresent).fold(start)(_.get.startOffset)
    if (first >= start) confirmedStart = start
    first.min(start)
  }

/** The value of observer.state.lost-start.TOPIC-PARTITION, while this leader lacks its first records. */
def lostStart: Option[Long] = leaderLogIfLocal.flatMap { log =>
  val start = log.logStartOffset
  Some(intendedStart(log, start)).filter(_ < start)
}

/** Followers delete the records below this offset. One that is behind the real start would delete its whole log. */
private def startForFollower(log: UnifiedLog, fetchOffset: Long): Long = {
  val start = log.logStartOffset
  val intended = intendedStart(log, start)
  if (intended < start && fetchOffset < start)
    throw new ReplicaNotAvailableException(s"$topicPartition has lost its records from $intended until $start")
  val isGuardedLeader = start > 0 && leaderEpochStartOffsetOpt.isDefined && guardsStart(log)
  if (isGuardedLeader) observerLogStart.forFollowers(log.dir, start).min(intended) else intended
}

// endregion

// region lost-start: a leader that has lost its first segments does not make its followers delete theirs
if (fetchIsolation == FetchIsolation.LOG_END) startForFollower(localLog, fetchOffset) else UPSTREAM
// endregion

// region lost-start/leader: only what is deleted from now on is this leader's decision
observerLogStart.onElected(leaderLog.dir, leaderLog.logStartOffset, leaderLog.logEndOffset)
// endregion

// region lost-start/delete: DeleteRecords gives those records up, even if it does not move the start of the log
if (guardsStart(leaderLog)) observerLogStart.onDeleted(leaderLog.dir, convertedOffset)
if (lostStart.isDefined) Option(leaderLog.leaderEpochCache).foreach(_.truncateFromStartAsyncFlush(convertedOffset))
// endregion

// region empty-log/declare: an empty log has no epoch, so Kafka cannot tell that this leader has other records below it
private def wouldSkipRecords(log: UnifiedLog, replicaId: Int, fetch: FetchRequest.PartitionData): Boolean =
  !fetch.lastFetchedEpoch.isPresent && fetch.fetchOffset == fetch.logStartOffset && fetch.fetchOffset > firstUndeleted(log) &&
    (fetch.fetchOffset > log.highWatermark || !mayBeElected(replicaId)) && guardsStart(log)

/** A member of the ISR or the ELR has had every record below the high watermark, and must stay ready to lead. */
private def mayBeElected(replicaId: Int): Boolean = partitionState.maximalIsr.contains(replicaId) || (metadataCache match {
  case cache: org.apache.kafka.metadata.KRaftMetadataCache =>
    topicId.flatMap(id => Option(cache.currentImage().topics.getPartition(id, partitionId))).exists(_.elr.contains(replicaId))
  case _ => false
})

/** A crash can bring deleted records back, and those must not spread. */
private def firstUndeleted(log: UnifiedLog): Long = log.logStartOffset.max(observerLogStart.get(log.dir))

private def divergeAtStart(log: UnifiedLog, fetchOffset: Long): LogReadInfo = {
  val start = new FetchResponseData.EpochEndOffset().setEpoch(0).setEndOffset(firstUndeleted(log))
  new LogReadInfo(FetchDataInfo.empty(fetchOffset), Optional.of(start), log.highWatermark, 0, log.logEndOffset,
    log.lastStableOffset)
}

private def trackTruncation(isFuture: Boolean)(truncate: => Unit): Unit = {
  val truncated = if (isFuture) futureLog else log
  val start = truncated.fold(0L)(_.logStartOffset)
  truncate
  if (!isFuture) log.foreach(log => truncatedTo.accumulateAndGet(log.logEndOffset, _ min _))
  if (truncated.exists(_.logStartOffset < start) && hasObserverList) logManager.checkpointLogStartOffsets()
}

// endregion

// region empty-log: an empty follower goes back to the start of this log, before it can join the ISR
if (wouldSkipRecords(localLog, fetchParams.replicaId, fetchPartitionData))
  divergeAtStart(localLog, fetchPartitionData.fetchOffset)
else UPSTREAM
// endregion

// region empty-log/checkpoint: after a crash, Kafka would apply the old start to the new records
trackTruncation(isFuture)(UPSTREAM)
// endregion

// region move-restart/declare: Kafka does not always pass a truncation on to the copy of a move between log directories
/** The lowest end that the log has had since the move last asked. A copy from before the broker's start is not trusted. */
private val truncatedTo = new java.util.concurrent.atomic.AtomicLong(0)

/** Whether the log was truncated since the last call. If so, a copy that has read beyond that point is emptied. */
def invalidatesCopy(): Boolean = {
  val end = truncatedTo.getAndSet(Long.MaxValue)
  val isTruncated = end != Long.MaxValue && hasObserverList
  if (isTruncated && futureLog.exists(_.logEndOffset > end))
    trackTruncation(isFuture = true)(truncateFullyAndStartAt(0, isFuture = true))
  isTruncated
}

// endregion

// region move-files: Kafka moves only the records to another log directory
(UPSTREAM && log.exists { current =>
  val isCopyValid = truncatedTo.get == Long.MaxValue || !hasObserverList
  val mayMove = isCopyValid && !keepsOldCopy // hard links cannot follow
  if (mayMove) ObserverCell.copyAll(current.dir, futurePartitionLog.dir)
  mayMove
})
// endregion

// Layer: visibility

// region lag: until a replica has fetched from this leader, its lag counts from the start of the leader epoch
@volatile private var epochStartMs = 0L

def lagRecords(replicaId: Int): Long = getReplica(replicaId).fold(0L) { replica =>
  val fetched = replica.stateSnapshot.logEndOffset
  log.fold(0L)(_.logEndOffset - (if (fetched < 0) leaderEpochStartOffsetOpt.getOrElse(0L) else fetched))
}

def lagMs(replicaId: Int): Long =
  if (lagRecords(replicaId) == 0) 0L
  else getReplica(replicaId).fold(0L)(time.milliseconds() - _.stateSnapshot.lastCaughtUpTimeMs.max(epochStartMs))

def isCaughtUpObserver(replicaId: Int): Boolean =
  isObserver(replicaId) && isFollowerCaughtUp(replicaId) && metadataCache.hasAliveBroker(replicaId) &&
    getReplica(replicaId).exists(_.stateSnapshot.lastFetchTimeMs >= time.milliseconds() - replicaLagTimeMaxMs)

// endregion

// region lag/epoch: remember the start of the leader epoch for lagMs
epochStartMs = currentTimeMs
// endregion

// region under-replicated: a caught-up observer does not make the partition under-replicated
UPSTREAM -
  observerRoles.observers.count(id => !partitionState.isr.contains(id) && isCaughtUpObserver(id))
// endregion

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
