// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's Partition.scala; see anchors/Partition.yaml.

// region isr: a complete replica on a listed broker is an observer, unless the partition keeps no others
def isObserver(replicaId: Int): Boolean = ObserverReplicas.contains(replicaId) && ObserverReplicas.inTopic(topic) &&
  !isAddingReplica(replicaId) && (assignmentState match {
    case state: OngoingReassignmentState => state.replicas.asScala.diff(state.removingReplicas.asScala)
    case state => state.replicas.asScala
  }).exists(id => !ObserverReplicas.contains(id))

def isCaughtUpObserver(replicaId: Int): Boolean = isObserver(replicaId) && isCaughtUp(replicaId)

private def isCaughtUp(replicaId: Int): Boolean = leaderLogIfLocal.exists { log =>
  !isFollowerOutOfSync(replicaId, log.logEndOffset, time.milliseconds(), replicaLagTimeMaxMs)
}

// When an observer leads, the first other replica that joins takes over. It must have all records, also of acks=1.
private def mayJoinIsr(replicaId: Int): Boolean =
  if (isObserver(replicaId)) ObserverReplicas.promoteUnderMinIsr && isUnderMinIsr
  else !ObserverReplicas.contains(localBrokerId) || isCaughtUp(replicaId)

// Out-of-sync replicas leave the ISR; observers, too, when the others are enough for min.insync.replicas.
private def toDrop(candidateReplicaIds: Set[Int], isOutOfSync: Int => Boolean): Set[Int] = {
  val outOfSync = candidateReplicaIds.filter(isOutOfSync)
  val all = outOfSync ++ inSyncReplicaIds.filter(isObserver)
  if (all != outOfSync && inSyncReplicaIds.size - all.size >= localLogOrException.config.minInSyncReplicas) all
  else outOfSync
}

// endregion

// region under-replicated: a caught-up observer is not missing
UPSTREAM -
  remoteReplicas.map(_.brokerId).count(id => !inSyncReplicaIds.contains(id) && isCaughtUpObserver(id))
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
