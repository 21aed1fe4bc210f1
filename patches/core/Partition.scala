// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's Partition.scala; see anchors/Partition.yaml.

// region isr/roles: who is an observer, resolved again when the assignment or the configuration changes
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

def isObserver(replicaId: Int): Boolean = observerRoles.isObserver(replicaId)

// endregion

// region isr: the rules for observers are in these classes, which see the partition through LeaderView
private class LeaderView(clock: Time) extends ObserverIsr.Leader with ObserverWriteGate.Leader {
  override def minIsr: Int = log.fold(1)(_.config.minInSyncReplicas)
  override def isrSize: Int = partitionState.isr.size
  override def isInIsr(replicaId: Int): Boolean = partitionState.isr.contains(replicaId)
  override def isCaughtUp(replicaId: Int): Boolean = isFollowerCaughtUp(replicaId)
  override def logEndOffset: Long = log.fold(Long.MaxValue)(_.logEndOffset)
  override def nowMs: Long = clock.hiResClockMs
}

private val observerIsr = new ObserverIsr(localBrokerId, new LeaderView(time), replicaLagTimeMaxMs)
val observerWriteGate = new ObserverWriteGate(topicPartition, localBrokerId, new LeaderView(time))
val observerFollower = new ObserverFollower
val savedRecords = new ObserverSavedRecords(topicPartition)

private def mayJoinIsr(replicaId: Int): Boolean = observerIsr.mayJoin(observerRoles, replicaId)

private def isFollowerCaughtUp(replicaId: Int): Boolean = leaderLogIfLocal.exists { log =>
  !isFollowerOutOfSync(replicaId, log.logEndOffset, time.milliseconds(), replicaLagTimeMaxMs)
}

def isCaughtUpObserver(replicaId: Int): Boolean =
  isObserver(replicaId) && isFollowerCaughtUp(replicaId) && metadataCache.hasAliveBroker(replicaId) &&
    getReplica(replicaId).exists(_.stateSnapshot.lastFetchTimeMs >= time.milliseconds() - replicaLagTimeMaxMs)

// endregion

// region isr/demotion: observers leave the ISR when they are no longer needed, and give up the leadership when they can
private def maybeDemoteObservers(handOver: Boolean): Unit = {
  def surplus = observerIsr.surplus(observerRoles).toSet
  def isDue = isLeader && (surplus.nonEmpty || handOver && observerIsr.shouldHandOver(observerRoles))
  def prepare(): Option[PendingShrinkIsr] = partitionState match {
    case currentState: CommittedPartitionState if isDue =>
      val demoted = surplus
      info(s"Demoting the observers in ISR ${partitionState.isr}, of which $demoted leave it")
      Some(prepareIsrShrink(currentState, demoted))
    case _ => None
  }
  if (!partitionState.isInflight && isDue) {
    val change: Option[PendingShrinkIsr] = inWriteLock(leaderIsrUpdateLock, () => prepare())
    change.foreach(submitAlterPartition)
  }
}

/** The periodic work of a leader with observers. */
def checkObservers(): Unit = if (isLeader && observerRoles.observers.nonEmpty) {
  maybeDemoteObservers(handOver = true)
  // An expired lease may have held the high watermark back.
  def increment(): Boolean = leaderLogIfLocal.exists(maybeIncrementLeaderHW(_, time.milliseconds()))
  val incremented: Boolean = inReadLock(leaderIsrUpdateLock, () => increment())
  if (incremented) tryCompleteDelayedRequests()
}

// endregion

// region lag: until a replica has fetched from this leader, its lag counts from the start of the leader epoch
@volatile private var epochStartMs = 0L

def lagRecords(replicaId: Int): Long = getReplica(replicaId).fold(0L) { replica =>
  val fetched = replica.stateSnapshot.logEndOffset
  log.fold(0L)(_.logEndOffset - (if (fetched < 0) leaderEpochStartOffsetOpt.getOrElse(0L) else fetched))
}

def lagMs(replicaId: Int): Long =
  if (lagRecords(replicaId) == 0) 0L
  else getReplica(replicaId).fold(0L)(time.milliseconds() - _.stateSnapshot.lastCaughtUpTimeMs.max(epochStartMs))

// endregion

// region lag/epoch: see lagMs
epochStartMs = currentTimeMs
// endregion

// region succession/leader: a replica that has seen only clean elections knows that its tail was never acknowledged
observerFollower.onPartitionState(leaderEpoch, true, false, time.hiResClockMs)
// endregion

// region succession/follower: a replica that has seen only clean elections knows that its tail was never acknowledged
observerFollower.onPartitionState(leaderEpoch, leaderReplicaIdOpt.exists(_ >= 0),
  this.partitionState.leaderRecoveryState == LeaderRecoveryState.RECOVERING, time.hiResClockMs)

// endregion

// region write-gate-epoch: what followers fetched from an earlier leader counts for neither the RPO bound nor the lease
observerWriteGate.onNewLeaderEpoch()
// endregion

// region write-gate-fetch: fetches show how far the observers are, and that they still follow this leader
observerWriteGate.onFetch(observerRoles, replica.brokerId, followerFetchOffsetMetadata.messageOffset)

// endregion

// region write-gate: observer.max.lag.ms and observer.lease.ms refuse writes
observerWriteGate.checkAppend(observerRoles, requiredAcks == -1, origin == AppendOrigin.COORDINATOR)

// endregion

// region lease-commit: a leader without a lease does not commit what it has already appended, either
if (observerWriteGate.isLeaseExpired(observerRoles)) return false
// endregion

// region isr-prompt-eviction: acks=all does not wait for a surplus observer until the next periodic ISR check
if (isObserver(replica.brokerId) && partitionState.isr.contains(replica.brokerId))
  maybeDemoteObservers(handOver = false)
// endregion

// region isr-hold: promoted observers stay for a while after a full replica has returned
observerIsr.onJoin(observerRoles, newInSyncReplicaId)
// endregion

// region under-replicated: a caught-up observer is not missing
UPSTREAM -
  observerRoles.observers.count(id => !partitionState.isr.contains(id) && isCaughtUpObserver(id))
// endregion

// region isr-admission: an observer joins only when it is promoted
mayJoinIsr(followerReplicaId) &&
// endregion

// region hw-wait: the high watermark waits only for replicas that may join
mayJoinIsr(replica.brokerId) &&
// endregion

// region read-stopped: the fetcher reports that the leader answers
def onFetched(): Unit = observerFollower.onFetched(observerRoles, localBrokerId, time.hiResClockMs)

def remainingLeaseMs: java.util.OptionalLong = observerFollower.remainingLeaseMs(observerRoles, time.hiResClockMs)

def sendsConsumersToLeader: Boolean =
  !isLeader && isObserver(localBrokerId) && leaderReplicaIdOpt.exists(_ >= 0) &&
    !observerFollower.isFollowing(time.hiResClockMs, replicaLagTimeMaxMs)

// endregion

// region delete-records: deleting records does not wait for observers
UPSTREAM.filterNot(replica => isObserver(replica.brokerId))
// endregion
