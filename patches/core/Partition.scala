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

private def startOver(end: Long, check: ObserverOldCopy.Check): Unit = observerOldCopy.synchronized {
  observerOldCopy.keep(localLogOrException.dir, end, getLeaderEpoch, check)
  trackTruncation(isFuture = false)(truncateFullyAndStartAt(0, isFuture = false))
}

def onAppended(end: Long, leadersHighWatermark: Long): Unit =
  observerOldCopy.onAppended(getLeaderEpoch, end, leadersHighWatermark)

def keepsOldCopy: Boolean = log.exists(log => ObserverOldCopy.existsIn(log.dir))

/** The value of observer.state.old-keys.TOPIC-PARTITION. */
def oldKeys: Option[String] = Option(observerOldCopy.withDeletedKeys)

def deleteOldCopy(): Unit = log.foreach { log =>
  observerOldCopy.deleteIfReplaced(
    log.dir, getLeaderEpoch, log.logStartOffset, log.highWatermark, log.config.compact, observerLogStart)
}

// endregion

// region gaps: a copy of a compacted log depends on the later records for which a cleaner has made its gaps
private val observerGaps = new ObserverGaps

def mustTrackGap(fetchOffset: Long, records: MemoryRecords): Boolean =
  records.sizeInBytes > 0 && hasObserverList && ObserverTombstones.hasGap(fetchOffset, records)

def trackGaps(log: UnifiedLog, fetchOffset: Long, records: MemoryRecords, highWatermark: Long, epoch: => Int): Unit =
  if (log.config.compact && mustTrackGap(fetchOffset, records)) observerGaps.raiseTo(log.dir, highWatermark, epoch)

// endregion

// region tombstones: a replica copies a compacted log again if it may have missed records that have expired
private val observerTombstones = new ObserverTombstones

def emptyIfTombstonesMissed(fetchOffset: Long, records: MemoryRecords, highWatermark: Long, ageMs: Long): Boolean = {
  val log = localLogOrException
  def lastAppendMs = if (log.size > 0) log.activeSegment.lastModified.min(time.milliseconds()) else 0L
  if (tracksTombstones) observerTombstones.startIfNew(log.dir, () => lastAppendMs)
  val mayHaveMissed = tracksTombstones && observerTombstones.mayHaveMissed(
    log.dir, log.config.deleteRetentionMs, fetchOffset, records, highWatermark, time.milliseconds(), ageMs)
  // A full replica catches up as in Kafka, unless it could miss a commit marker, and take a later abort marker for it.
  // It also does if an unclean election could choose its empty log.
  val startsOver = mayHaveMissed && (isObserver(localBrokerId) ||
    !log.config.uncleanLeaderElectionEnable && log.producerStateManager.firstUndecidedOffset.isPresent)
  if (startsOver) {
    warn("This replica was behind for longer than delete.retention.ms, and may have missed tombstones. Copying again.")
    startOver(fetchOffset, ObserverOldCopy.Check.UNDELETED_KEYS)
    observerTombstones.onEmptied(log.dir)
  }
  startsOver
}

def renewCaughtUp(answeredMs: Long, hasNoLag: Boolean): Unit =
  log.foreach(log => observerTombstones.renew(log.dir, log.config.deleteRetentionMs, answeredMs, hasNoLag))

/** A clean election chooses a member of the ISR, so no other broker has led while they all fetched from this one. */
def renewAsLeader(): Unit = leaderLogIfLocal.foreach { log =>
  val followers = remoteReplicas.filter(replica => partitionState.isr.contains(replica.brokerId))
  val fetchedMs = followers.foldLeft(time.milliseconds())(_ min _.stateSnapshot.lastFetchTimeMs)
  observerTombstones.onCaughtUp(log.dir, log.config.deleteRetentionMs, fetchedMs)
}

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
    .foreach(log => observerOldCopy.keep(log.dir, log.logEndOffset, getLeaderEpoch, ObserverOldCopy.Check.NONE))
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

// region lost-start/fork: a follower whose records are newer than this log's first ones is not merely behind
if (fetchOffset < initialLogStartOffset && epochEndOffset.leaderEpoch < fetchEpoch &&
  fetchIsolation == FetchIsolation.LOG_END && guardsStart(localLog))
  return divergeAt(localLog, fetchOffset, epochEndOffset.leaderEpoch, epochEndOffset.endOffset)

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

private def divergeAt(log: UnifiedLog, fetchOffset: Long, epoch: Int, end: Long): LogReadInfo = {
  val fork = new FetchResponseData.EpochEndOffset().setEpoch(epoch).setEndOffset(end)
  new LogReadInfo(FetchDataInfo.empty(fetchOffset), Optional.of(fork), log.highWatermark, 0, log.logEndOffset,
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
  divergeAt(localLog, fetchPartitionData.fetchOffset, 0, firstUndeleted(localLog))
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

// region stored-configs: a replica checks that the configs which let it delete committed records are still stored
/** The leader epoch of the last check, and whether it has found a change that is not applied yet. */
@volatile private var configCheck: Option[(Int, java.util.concurrent.Future[java.lang.Boolean])] = None

def awaitsConfigs(stored: ObserverStoredConfigs, offset: () => Long): Boolean = log.exists { log =>
  val isUnclean = log.config.uncleanLeaderElectionEnable
  val mayDelete = isUnclean || !hasObserverList || ObserverStoredConfigs.hasElections
  mayDelete && offset().max(log.logStartOffset) < committedEnd && {
    val last = configCheck.collect { case (epoch, isPending) if epoch == getLeaderEpoch => isPending }
    val mustRepeat = last.exists(isPending => isPending.isDone && isPending.get)
    if (mustRepeat) warn("This replica waits for a config change before it truncates. If that lasts, restart the broker.")
    val isPending = last.filterNot(_ => mustRepeat).getOrElse(stored.hasPendingChange(topic, isUnclean))
    configCheck = Some((getLeaderEpoch, isPending))
    !isPending.isDone || isPending.get
  }
}

// endregion

// region isr-rules: ObserverIsr decides who may be in the ISR
private val observerIsr = new ObserverIsr(localBrokerId, new IsrView)

// endregion

// region succession/declare: gives ObserverTruncationGuard, which keeps committed records, access to the log
private class GuardView extends ObserverTruncationGuard.Log with PartitionListener {
  private def local = localLogOrException

  override def partition: String = s"${topicId.getOrElse("")}:$partitionId"
  override def dir: java.io.File = local.dir
  override def endOffset: Long = local.logEndOffset
  override def highWatermark: Long = local.highWatermark
  override def lastEpoch: Int = if (local.latestEpoch.isEmpty) -1 else local.latestEpoch.get
  override def endOfEpoch(epoch: Int): EpochEndOffset = lastOffsetForLeaderEpoch(Optional.empty[Integer], epoch, false)
  override def isCompacted: Boolean = local.config.compact
  override def allowsUncleanElections: Boolean = local.config.uncleanLeaderElectionEnable
  override def empty(end: Long, check: ObserverOldCopy.Check): Unit = startOver(end, check)

  override def hasRecords(from: Long, until: Long): Boolean = {
    val first = from.max(local.logStartOffset)
    def isOffloaded = local.remoteLogEnabled() && first < local.localLogStartOffset()
    def batches = local.read(first, 1, FetchIsolation.LOG_END, true).records.batches.iterator.asScala
    first < until && (isOffloaded || batches.exists(_.baseOffset < until))
  }

  override def onHighWatermarkUpdated(partition: TopicPartition, offset: Long): Unit =
    if (log.isDefined) truncationGuard.onHighWatermark(offset)
}

private def newGuard = new ObserverTruncationGuard(localBrokerId, new GuardView, observerGaps)
/** Each log gets a guard of its own. Until there is one, this guard is idle. */
@volatile var truncationGuard: ObserverTruncationGuard = newGuard
listeners.add(new GuardView)

private def hasObserverList: Boolean = ObserverConfig.hasList

private def committedEnd: Long = truncationGuard.committed

def tracksTombstones: Boolean = log.exists(_.config.compact) && hasObserverList

/** The value of observer.state.diverged.TOPIC-PARTITION, while this replica is stopped. */
def divergence: Option[String] =
  if (truncationGuard.isStopped) Some(s"$getLeaderEpoch:${truncationGuard.fork}:unsaved") else None

/** The value of observer.state.unfinished.TOPIC-PARTITION. The log can be deleted at any time. */
def unfinishedUntil: Option[Long] =
  log.filter(_ => scala.util.Try(truncationGuard.isUnfinished).getOrElse(false)).map(log => observerGaps.end(log.dir))

// endregion

// region succession/leader: a replica that is elected has the valid log
truncationGuard.onElected()
// endregion

// region empty-tail: a segment's name outlasts a power loss, and would hide that the records before it are gone
if (hasObserverList && !isFutureReplica && log.activeSegment.size == 0 && log.recoveryPoint < log.logEndOffset) {
  val flushed = log.recoveryPoint.max(log.localLogStartOffset()).max(log.logStartOffset).min(log.logEndOffset)
  val end = log.logSegments(flushed, log.logEndOffset).asScala.filter(_.size > 0).foldLeft(flushed)(_ max _.readNextOffset)
  if (end < log.logEndOffset) truncateTo(end, isFuture = false)
}
// endregion

// region restore-epochs/declare: a crash can undo DeleteRecords, so that records reappear without their leader epochs
private def restoreEpochs(log: UnifiedLog): Unit = Option(log.leaderEpochCache).filterNot(_.nonEmpty).foreach { cache =>
  log.logSegments(log.logStartOffset, log.logEndOffset).forEach { segment =>
    segment.log.batches.iterator.asScala.filter(_.lastOffset >= log.logStartOffset)
      .foreach(batch => cache.assign(batch.partitionLeaderEpoch, batch.baseOffset.max(log.logStartOffset)))
  }
}

// endregion

// region restore-epochs: the guard needs its files, and the leader epochs that reveal whether a log has diverged
// The attempt ends at a batch that is damaged, or whose old format has no epoch.
if (hasObserverList) scala.util.Try(restoreEpochs(log))
if (!isFutureReplica) {
  this.log = Some(log) // the caller does this too, but only after the guard has read the log
  truncationGuard = newGuard
  truncationGuard.load()
}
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
