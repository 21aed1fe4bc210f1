// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaFetcherThread.scala; see anchors/ReplicaFetcherThread.yaml.

// region tombstones: the fetch has not diverged, so the leader lacks none of the records that are deleted here
// A starting broker may not know yet that the log is compacted, or for how long it keeps tombstones.
if (replicaMgr.isStarting && partition.mustTrackGap(fetchOffset, records)) {
  backOff(topicPartition)
  return None
}
if (partition.emptyIfTombstonesMissed(fetchOffset, records, partitionData.highWatermark, requestAgeMs)) {
  markPartitionsForTruncation(topicPartition, 0)
  return None
}

// endregion

// region gaps: the partition may already be in a later leader epoch than this response
partition.trackGaps(log, fetchOffset, records, partitionData.highWatermark,
  fetchState(topicPartition).fold(-1)(_.currentLeaderEpoch))
// endregion

// region lost-start: if this replica is elected, it passes on what its leader has deleted
partition.onLeadersStart(log, partitionData.logStartOffset)
// endregion

// region lost-start/skip: the leader may have lost the records that Kafka deletes here
partition.skipToLeadersStart(knowsRetention = !replicaMgr.isStarting)(UPSTREAM)
// endregion

// region start-over: the old copy of a log is no longer needed once the new one has caught up
partition.onAppended(log.logEndOffset, partitionData.highWatermark)
// endregion

// region stored-configs: the guard may be off only because this broker has missed a config change
override protected def awaitsConfigs(tp: TopicPartition, offset: () => Long): Boolean = replicaMgr.awaitsConfigs(tp, offset)

// endregion

// region truncation-guard: a stopped replica stays in the state Truncating, where it compares epochs and never fetches
private def guardOf(tp: TopicPartition) =
  scala.util.Try(Option(replicaMgr.getPartitionOrException(tp).truncationGuard)).getOrElse(None)

private def leaderEpochOf(tp: TopicPartition) = fetchState(tp).fold(-1)(_.currentLeaderEpoch)

override protected def mustCompareEpochs(tp: TopicPartition): Boolean = guardOf(tp).exists(_.mustCompareEpochs)

override protected def epochToCompare(tp: TopicPartition, lastEpoch: Int): Int =
  guardOf(tp).fold(lastEpoch)(_.epochToCompare(leaderEpochOf(tp), lastEpoch))

private class LeaderView(endPoint: LeaderEndPoint, tp: TopicPartition)
  extends org.apache.kafka.metadata.observer.ObserverTruncationGuard.Leader {
  override def id: Int = endPoint.brokerEndPoint().id
  override def epoch: Int = leaderEpochOf(tp)
  override def hasRecords(from: Long, until: Long): java.util.Optional[java.lang.Boolean] =
    endPoint.asInstanceOf[RemoteLeaderEndPoint].hasRecords(tp, epoch, from, until)
}

override protected def mayTruncate(tp: TopicPartition, answer: EpochEndOffset): Boolean = {
  // A starting broker fetches before it has applied its dynamic defaults, such as unclean.leader.election.enable.
  val isTooEarly =
    answer.leaderEpoch >= 0 && org.apache.kafka.metadata.observer.ObserverConfig.hasList && replicaMgr.isStarting
  val isAllowed = try !isTooEarly && guardOf(tp).forall(_.mayTruncate(new LeaderView(leader, tp), answer)) catch {
    case e: Exception =>
      error(s"Cannot check whether $tp may be truncated", e)
      false
  }
  if (!isAllowed) markPartitionsForTruncation(tp, Long.MaxValue)
  isAllowed
}

// endregion

// region truncation-guard/call: Kafka also truncates without comparing epochs, for example if an offset is out of range
if (!mayTruncate(tp, new EpochEndOffset().setEndOffset(offsetTruncationState.offset)))
  throw new IllegalStateException(s"Truncating $tp would delete committed records")
// endregion
