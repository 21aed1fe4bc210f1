// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/core/Partition.scala; see patches/series.yaml.

// region isr-rules: ObserverIsr decides who may be in the ISR
private val observerIsr = new ObserverIsr(localBrokerId, new IsrView)

// endregion

// region succession/declare: after a power loss or a disk replacement, an observer may have the last copy of records
/** The leader epoch and the offset of the last refused truncation, and the log end offset at that time. */
@volatile private var refusedTruncation = Option.empty[(Int, Long, Long)]

/** A refusal lasts until the log changes, even if this replica is promoted in the meantime. */
private def refusal = refusedTruncation.filter { case (_, _, endOffset) => log.exists(_.logEndOffset == endOffset) }

/** The value of observer.state.diverged.TOPIC-PARTITION, while this replica is stopped. */
def divergence: Option[String] =
  refusal.collect { case (epoch, from, _) if epoch == getLeaderEpoch => s"$epoch:$from:unsaved" }

/** Throws if an observer would lose committed records. Kafka then stops fetching until the next leader epoch. */
def guardTruncation(offset: Long, epoch: Int, explainedByCompaction: => Boolean): Unit = log.foreach { log =>
  val needsGuard = offset.max(log.logStartOffset) < log.highWatermark && !log.config.uncleanLeaderElectionEnable
  if (needsGuard && (refusal.isDefined || isObserver(localBrokerId) && !explainedByCompaction)) {
    refusedTruncation = Some((epoch, offset, log.logEndOffset))
    throw new IllegalStateException(s"The leader of $topicPartition has lost records after $offset. This replica " +
      s"keeps its own up to ${log.logEndOffset}, and stops fetching. Run 'observerctl status' for the next steps.")
  }
}

// endregion
