// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's Partition.scala; see anchors/Partition.yaml.

// region isr: a complete replica on a listed broker is an observer, unless the partition keeps no others
private class Roles(val listed: ObserverReplicas, val assignment: AssignmentState) {
  private val (original, target) = assignment match {
    case s: OngoingReassignmentState =>
      (s.replicas.asScala.diff(s.addingReplicas.asScala), s.replicas.asScala.diff(s.removingReplicas.asScala))
    case s => (s.replicas.asScala, s.replicas.asScala)
  }
  val fullReplicas: Int = math.min(original.count(!listed.contains(_)), target.count(!listed.contains(_)))
  val observers: Set[Int] =
    if (target.forall(listed.contains(_))) Set.empty else original.map(_.toInt).filter(listed.contains).toSet
}

@volatile private var cachedRoles: Option[Roles] = None

private def roles: Roles = cachedRoles match {
  case Some(cached) if cached.listed.isCurrent && (cached.assignment eq assignmentState) => cached
  case _ =>
    val resolved = new Roles(ObserverReplicas.of(topic), assignmentState)
    cachedRoles = Some(resolved)
    resolved
}

def observers: Set[Int] = roles.observers
def isObserver(replicaId: Int): Boolean = observers.contains(replicaId)
private def minIsrConfig: Int = log.fold(1)(_.config.minInSyncReplicas)
private def promoteBelow: Int = roles.listed.promoteBelow(roles.fullReplicas, minIsrConfig)

def isCaughtUpObserver(replicaId: Int): Boolean =
  isObserver(replicaId) && isCaughtUp(replicaId) && metadataCache.hasAliveBroker(replicaId) &&
    getReplica(replicaId).exists(_.stateSnapshot.lastFetchTimeMs >= time.milliseconds() - replicaLagTimeMaxMs)

private def isCaughtUp(replicaId: Int): Boolean = leaderLogIfLocal.exists { log =>
  !isFollowerOutOfSync(replicaId, log.logEndOffset, time.milliseconds(), replicaLagTimeMaxMs)
}

// While an observer leads, the first full replica to join becomes leader, so it needs the acks=1 records as well.
private def mayJoinIsr(replicaId: Int): Boolean =
  if (isObserver(replicaId)) partitionState.isr.size < promoteBelow
  else !roles.listed.contains(localBrokerId) || isCaughtUp(replicaId)

// Out-of-sync replicas leave the ISR, and so do the observers once it is large enough without them.
private def toDrop(candidateReplicaIds: Set[Int], isOutOfSync: Int => Boolean): Set[Int] = {
  val outOfSync = candidateReplicaIds.filter(isOutOfSync)
  val all = outOfSync ++ inSyncReplicaIds.filter(isObserver)
  if (all != outOfSync && inSyncReplicaIds.size - all.size >= minIsrConfig.max(promoteBelow)) all else outOfSync
}

// endregion

// region lag: until a replica has fetched from this leader, its lag counts from the start of the leader epoch
def lagRecords(replicaId: Int): Long = getReplica(replicaId).fold(0L) { replica =>
  val fetched = replica.stateSnapshot.logEndOffset
  log.fold(0L)(_.logEndOffset - (if (fetched < 0) leaderEpochStartOffsetOpt.getOrElse(0L) else fetched))
}

def lagMs(replicaId: Int): Long =
  if (lagRecords(replicaId) == 0) 0L
  else getReplica(replicaId).fold(0L)(time.milliseconds() - _.stateSnapshot.lastCaughtUpTimeMs.max(epochStartMs))

@volatile private var epochStartMs = 0L
// The leader epoch in which the truncation guard stopped the local replica.
@volatile var divergedInEpoch: Option[Int] = None

// endregion

// region lag/epoch: see lagMs
epochStartMs = currentTimeMs
// endregion

// region isr-prompt-eviction: acks=all does not wait for a surplus observer until the next periodic ISR check
if (isObserver(replica.brokerId) && partitionState.isr.contains(replica.brokerId) &&
    partitionState.isr.size > minIsrConfig.max(promoteBelow)) maybeShrinkIsr()
// endregion

// region under-replicated: a caught-up observer is not missing
UPSTREAM -
  observers.count(id => !inSyncReplicaIds.contains(id) && isCaughtUpObserver(id))
// endregion

// region isr-admission: an observer joins only when it is promoted
mayJoinIsr(followerReplicaId) &&
// endregion

// region hw-wait: the high watermark waits only for replicas that may join
mayJoinIsr(replica.brokerId) &&
// endregion

// region isr-eviction: observers leave the ISR when they are no longer needed
toDrop(candidateReplicaIds, 
// endregion

// region isr-handover: an observer that leads stays in the ISR that it proposes; the controller elects another leader
(UPSTREAM - localBrokerId)
// endregion

// region delete-records: deleting records does not wait for observers
UPSTREAM.filterNot(replica => isObserver(replica.brokerId))
// endregion
