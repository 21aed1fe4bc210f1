// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/core/ReplicaManager.scala; see patches/series.yaml.

// region state-registry: tools read the replicas that need an operator from each broker
ObserverState.replicas = entries => {
  oldCopies.foreach { case (tp, dir) => entries.accept(s"old-copy.$tp", dir) }
  onlinePartitionsIterator.foreach { partition =>
    val (divergence, committed) = (partition.divergence, partition.truncationGuard.committed)
    divergence.foreach(entries.accept(s"diverged.${partition.topicPartition}", _))
    if (divergence.isDefined || partition.log.exists(_.highWatermark < committed))
      entries.accept(s"committed.${partition.topicPartition}", committed.toString)
    partition.unfinishedUntil.foreach(end => entries.accept(s"unfinished.${partition.topicPartition}", end.toString))
    partition.lostStart.foreach(start => entries.accept(s"lost-start.${partition.topicPartition}", start.toString))
  }
}

// endregion
