// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaFetcherThread.scala; see anchors/ReplicaFetcherThread.yaml.

// region truncation-guard: an observer saves what it would truncate, and stops if the leader lost committed records
private def guardTruncation(tp: TopicPartition, offset: Long, isLastRound: Boolean): Unit = {
  val partition = replicaMgr.getPartitionOrException(tp)
  val log = partition.localLogOrException
  val isObserver = partition.isObserver(brokerConfig.brokerId)
  val committed = offset < log.highWatermark && log.size > 0
  val lastEpoch: Int = latestEpoch(tp).orElse(-1)
  // A leader that replicated a compacted log can lack whole epochs without having lost an offset.
  def explainedByCompaction = log.config.compact && leaderEpochEnd(tp, lastEpoch).endOffset >= log.highWatermark
  // An observer's high watermark trails the leader's. Any other replica may have been an observer until just now.
  if (offset < log.logEndOffset && (isObserver || committed)) {
    val stop = isObserver && committed && !log.config.uncleanLeaderElectionEnable && !explainedByCompaction
    val from = if (stop && !isLastRound) divergenceOffset(tp, lastEpoch).min(offset) else offset
    partition.divergedInEpoch = Some(partition.getLeaderEpoch)
    saveRecords(partition, from, offset, lastEpoch)
    warn(s"Saved offsets $from to ${log.logEndOffset - 1} of $tp, which the leader lacks, in ${log.parentDir}")
    if (stop)
      throw new IllegalStateException(s"The leader of $tp has lost records after $from. This observer keeps " +
        s"its own up to ${log.highWatermark}, and stops fetching. Run 'observer-patch elect' to resolve this.")
    partition.divergedInEpoch = None
  }
}

/** Returns where all rounds of truncation would end (KIP-279), or 0 if the leader does not answer. */
private def divergenceOffset(tp: TopicPartition, epoch: Int): Long = {
  val remote = leaderEpochEnd(tp, epoch)
  val local = endOffsetForEpoch(tp, remote.leaderEpoch)
  if (local.isEmpty) 0L
  else if (local.get.epoch < remote.leaderEpoch) divergenceOffset(tp, local.get.epoch)
  else local.get.offset.min(remote.endOffset)
}

private def leaderEpochEnd(tp: TopicPartition, epoch: Int) = {
  val request = new EpochData().setPartition(tp.partition).setLeaderEpoch(epoch)
  leader.fetchEpochEndOffsets(java.util.Map.of(tp, request)).get(tp)
}

// endregion

// region truncation-guard/call: this may be the last copy of acknowledged records
if (org.apache.kafka.controller.ObserverReplicas.of(tp.topic).isConfigured)
  guardTruncation(tp, offsetTruncationState.offset, offsetTruncationState.truncationCompleted)
// endregion

// region salvage: saves records in the log directory itself, where Kafka neither loads nor deletes files
import java.io.{File, FileOutputStream, IOException}
import java.nio.file.Files
import org.apache.kafka.common.utils.Utils
import org.apache.kafka.storage.internals.log.LogSegment

/** Saves the records from offset on. Idempotent. If it throws, the log must not be truncated. */
private def saveRecords(partition: kafka.cluster.Partition, offset: Long, firstCut: Long, lastEpoch: Int): Unit = {
  val log = partition.localLogOrException
  val segments = log.logSegments(offset, Long.MaxValue).toArray(Array.empty[LogSegment])
  val name = s"${partition.topicId.getOrElse("none")}.${partition.topic.take(120)}-${partition.partitionId}.saved.log"
  // Hard links come first: they need no space, and already outlive retention and reassignment.
  for (segment <- segments) {
    val (from, until) = (offset.max(segment.baseOffset), segment.readNextOffset)
    val file = new File(log.parentDir, s"$from.$until.$lastEpoch.$name")
    segment.flush()
    if (from < until && !file.exists) Files.createLink(file.toPath, segment.log.file.toPath)
  }
  Utils.flushDir(log.parentDirFile.toPath)
  // Kafka truncates in place, at firstCut and below, and appends to the last segment: links to these become copies.
  for (file <- replicaMgr.savedSegments(log.parentDirFile) if file.getName.endsWith(name);
       segment <- Set(segments.head, segments.last) ++ segments.filter(_.baseOffset <= firstCut))
    if (Files.isSameFile(file.toPath, segment.log.file.toPath)) replaceWithCopy(file, segment)
}

private def replaceWithCopy(link: File, segment: LogSegment): Unit = classOf[ReplicaFetcherThread].synchronized {
  val from = link.getName.takeWhile(_.isDigit).toLong
  var position = Option(segment.read(from, 0)).fold(0L)(_.fetchOffsetMetadata.relativePositionInSegment.toLong)
  val temp = new File(s"$link.tmp")
  val out = new FileOutputStream(temp).getChannel
  try {
    // A full disk would take the log directory offline. The lock keeps two fetchers from claiming the same space.
    val bytes = segment.size - position
    val needed = bytes + math.min(link.getTotalSpace / 20, (1L << 30) + 100 * bytes)
    if (link.getUsableSpace < needed) throw new IOException(s"Saving $link requires $needed free bytes")
    while (position < segment.size) position += segment.log.channel.transferTo(position, segment.size - position, out)
    out.force(true)
    Utils.atomicMoveWithFallback(temp.toPath, link.toPath)
  } finally {
    out.close()
    Files.deleteIfExists(temp.toPath)
  }
}

// endregion
