// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's AbstractFetcherThread.scala; see anchors/AbstractFetcherThread.yaml.

// region epoch-ends/declare: the leader's answers from which the last truncations were computed
protected var leaderEpochEnds: Map[TopicPartition, EpochEndOffset] = Map.empty

// endregion

// region epoch-ends: the truncation guard needs the leader's answer to tell compaction from a loss of records
leaderEpochEnds = fetchedEpochs
// endregion

// region salvage-wait/declare: a subclass returns false to postpone a truncation, and the fetcher asks again later
protected def isReadyToTruncate(topicPartition: TopicPartition, state: OffsetTruncationState): Boolean = true

// endregion

// region salvage-wait: postpone the truncation while records are being saved, instead of blocking leader changes
if (!isReadyToTruncate(topicPartition, truncationState)) {
  delayPartitions(List(topicPartition), fetchBackOffMs)
  return false
}
// endregion

// region read-stopped/declare: receives the partitions of a fetch session, and whether each fetch succeeded
protected def onFetchResponse(partitions: util.Set[TopicPartition], succeeded: TopicPartition => Boolean): Unit = {}

// endregion

// region read-stopped/call: a fetch succeeded only if this fetcher is still running and still owns the partition
def succeeded(tp: TopicPartition): Boolean =
  !partitionsWithError(tp) && !divergingEndOffsets.contains(tp) && fetchState(tp).isDefined
if (isRunning) onFetchResponse(sessionPartitions.keySet, succeeded)
// endregion

// region divergence/declare: lets a subclass query the leader before locking; returns the partitions to retry
protected def examineDivergence(answers: Map[TopicPartition, EpochEndOffset]): Iterable[TopicPartition] = Nil

// endregion

// region divergence: query the leader before taking the lock, so that a hung leader cannot block leader changes
if (divergingEndOffsets.nonEmpty) {
  val postponed = examineDivergence(divergingEndOffsets)
  divergingEndOffsets --= postponed
  partitionsWithError ++= postponed
}
// endregion

// region divergence/legacy: before inter-broker protocol 2.7, a divergence is detected by OffsetsForLeaderEpoch
examineDivergence(endOffsets)
// endregion

// region lineage/declare: receives each fetch response, which is empty if the request has failed
protected def beforeProcessing(response: Map[TopicPartition, FetchData]): Unit = {}

// endregion

// region lineage: the truncation guard needs the leader's reports, which Kafka drops if a log has diverged
beforeProcessing(responseData)
// endregion
