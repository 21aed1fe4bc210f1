// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's ReplicaFetcherThread.scala; see anchors/ReplicaFetcherThread.yaml.

// region divergence: asks the leader where a guarded log diverges, before the fetcher takes its lock
private var divergenceOffsets = Map.empty[TopicPartition, Long]

override protected def examineDivergence(
  answers: collection.Map[TopicPartition, EpochEndOffset]
): Iterable[TopicPartition] = {
  val observed = answers.keys.toList
    .filter(tp => ObserverReplicas.of(tp.topic).isConfigured)
    .flatMap(replicaMgr.onlinePartition(_))
    .filter(partition => partition.truncationGuard.guards(partition.observerRoles, brokerConfig.brokerId))
    .map(partition => (partition, partition.topicPartition, partition.getLeaderEpoch))

  divergenceOffsets = observed.flatMap { case (_, tp, _) => divergenceOffset(tp, answers(tp)).map(tp -> _) }.toMap

  observed.collect {
    case (partition, tp, leaderEpoch) if !divergenceOffsets.contains(tp) || partition.getLeaderEpoch != leaderEpoch => tp
  }
}

/** Returns the log end offset after all rounds of truncation (KIP-279), or None if it cannot be determined. */
private def divergenceOffset(tp: TopicPartition, remote: EpochEndOffset): Option[Long] =
  scala.util.Try(endOffsetForEpoch(tp, remote.leaderEpoch)).toOption.flatMap { local =>
    if (remote.errorCode != 0) None
    else if (local.isEmpty) Some(0L)
    else if (local.get.epoch >= remote.leaderEpoch) Some(local.get.offset.min(remote.endOffset))
    else {
      val request = new EpochData().setPartition(tp.partition).setLeaderEpoch(local.get.epoch)
      divergenceOffset(tp, leader.fetchEpochEndOffsets(java.util.Map.of(tp, request)).get(tp))
    }
  }

// endregion

// region lineage/declare: the last response has the leader's reports for the partitions that have diverged
private var lastResponse: collection.Map[TopicPartition, FetchData] = Map.empty

override protected def beforeProcessing(response: collection.Map[TopicPartition, FetchData]): Unit =
  lastResponse = response

// endregion

// region lineage-fetch: remember which lineage of leaders has supplied the records; see ObserverLineage
partition.onAppendedAsFollower(partitionData, fetchOffset)
// endregion

// region truncation-guard: saves what may be the last copy of records; returns whether the log may be truncated now
private def guardTruncation(tp: TopicPartition, state: OffsetTruncationState, mayDelay: Boolean): Boolean = {
  val partition = replicaMgr.getPartitionOrException(tp)
  val log = partition.localLogOrException
  val guard = partition.truncationGuard
  val lastEpoch: Int = latestEpoch(tp).orElse(-1)
  val removesRecords = state.offset.max(log.logStartOffset) < log.logEndOffset && log.size > 0
  val committed = state.offset < log.highWatermark
  // Check the failover's recorded offset, because the local high watermark can be seconds old after a crash.
  val awaitsSalvage = partition.isObserver(brokerConfig.brokerId) && partition.lostFrom(lastEpoch) < log.logEndOffset
  // Compaction can remove all records of an epoch, so the leader can lack an epoch without having lost data.
  val explainedByCompaction = log.config.compact && leaderEpochEnds.get(tp).exists(_.endOffset >= log.highWatermark)
  def report = lastResponse.get(tp).filter(FetchResponse.isDivergingEpoch).map(ObserverLineage.reportIn).orNull
  def verdict = partition.lineage.judge(report, state.offset, epoch => {
    val end = endOffsetForEpoch(tp, epoch)
    if (end.isEmpty) Long.MaxValue else end.get.offset
  })
  val action =
    if (!removesRecords) Truncation.DISCARD
    else if (awaitsSalvage || partition.awaitsElection(lastEpoch, state.offset)) Truncation.SAVE_AND_STOP
    else guard.onDivergence(partition.observerRoles, brokerConfig.brokerId, committed, lastEpoch,
      log.config.uncleanLeaderElectionEnable, explainedByCompaction, verdict)

  // Old message formats have no epochs. If such a log were kept, the leader's records would later be appended to it.
  val canStop = lastEpoch >= 0
  val stop = canStop && action == Truncation.SAVE_AND_STOP
  // A replica that stops fetching skips the later rounds of truncation, so save what all rounds would remove.
  val from =
    if (stop && !state.truncationCompleted) divergenceOffsets.getOrElse(tp, 0L).min(state.offset) else state.offset

  // Lower the high watermark, because retention and the log cleaner never remove records above it.
  if (stop && awaitsSalvage) log.updateHighWatermark(from.min(log.highWatermark))

  val saved = partition.savedRecords
  val uncommitted = action == Truncation.SAVE_UNCOMMITTED
  // The first segment can still contain records that DeleteRecords has removed.
  def save(): Unit = saveRecords(partition, from.max(log.logStartOffset), state.offset, lastEpoch, uncommitted)
  def mustSave = canStop && !uncommitted && guard.mustSave(partition.observerRoles)
  def mayTruncate = !stop && !saved.isInProgress && !(saved.hasFailed && mustSave)

  if (action != Truncation.DISCARD) save()
  try {
    if (stop)
      throw new IllegalStateException(s"The leader of $tp has lost records after $from. This replica keeps " +
        s"its own up to ${log.logEndOffset}, and stops fetching. Run 'observerctl salvage' to resolve this.")
    val delay = mayDelay && saved.isInProgress && guard.mayDelayTruncation(lastEpoch)
    if (!delay) saved.await(partition.getLeaderEpoch)
    !delay
  } catch {
    case _: java.util.concurrent.CompletionException if mayTruncate => true
    case e: Exception =>
      val fetchedEpoch = fetchState(tp).fold(partition.getLeaderEpoch)(_.currentLeaderEpoch)
      guard.onStop(fetchedEpoch, from, () => truncateAndFollow(partition, from), stopped => {
        if (mayTruncate) guard.release(stopped)
        else if (saved.hasFailed) {
          saved.allowRetry()
          save()
        }
      })
      throw e
  }
}

// endregion

// region release: truncates a stopped replica; the fetcher manager resumes it, as this thread may have exited
private def truncateAndFollow(partition: kafka.cluster.Partition, offset: Long): Unit = {
  val tp = partition.topicPartition
  warn(s"Truncating $tp to offset $offset, because it was released")
  partition.truncateTo(offset, isFuture = false)
  replicaMgr.replicaAlterLogDirsManager.markPartitionsForTruncation(brokerConfig.brokerId, tp, offset)

  val state = InitialFetchState(partition.topicId, leader.brokerEndPoint(), partition.getLeaderEpoch, logEndOffset(tp))
  replicaMgr.replicaFetcherManager.addFetcherForPartitions(Map(tp -> state))
}

// endregion

// region truncation-guard/call: check first whether this would truncate the last copy of acknowledged records
if (ObserverReplicas.of(tp.topic).isConfigured) guardTruncation(tp, offsetTruncationState, mayDelay = false)
// endregion

// region truncation-guard/prepare: starts saving early, so that truncate itself does not have to wait
override protected def isReadyToTruncate(tp: TopicPartition, state: OffsetTruncationState): Boolean =
  !ObserverReplicas.of(tp.topic).isConfigured || guardTruncation(tp, state, mayDelay = true)

// endregion

// region salvage: starts saving the records at and after the offset "from"; see ObserverSavedRecords
private def saveRecords(partition: kafka.cluster.Partition, from: Long, cut: Long, lastEpoch: Int,
                        uncommitted: Boolean): Unit = {
  val segments = new java.util.ArrayList[ObserverSavedRecords.Segment]
  partition.localLogOrException.logSegments(from, Long.MaxValue).forEach { segment =>
    segments.add(new ObserverSavedRecords.Segment(segment.log.file, segment.baseOffset, segment.readNextOffset))
  }
  val topicId = partition.topicId.fold("none")(_.toString)
  partition.savedRecords.save(topicId, segments, from, cut, lastEpoch, partition.getLeaderEpoch, uncommitted)
}

// endregion

// region read-stopped: the fetcher reports success for the whole fetch session, as responses omit idle partitions
private var lastReportMs = Option.empty[Long]

override protected def onFetchResponse(partitions: java.util.Set[TopicPartition],
                                       succeeded: TopicPartition => Boolean): Unit = {
  val nowMs = org.apache.kafka.common.utils.Time.SYSTEM.hiResClockMs
  // Report at most every 250 ms, because a busy fetcher receives thousands of responses in that time.
  if (lastReportMs.forall(nowMs - _ >= 250)) {
    lastReportMs = Some(nowMs)
    partitions.forEach { tp =>
      if (ObserverReplicas.of(tp.topic).isConfigured && succeeded(tp))
        replicaMgr.onlinePartition(tp).foreach(_.onFetched())
    }
  }
}

// endregion
